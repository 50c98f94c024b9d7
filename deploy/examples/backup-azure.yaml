# A group with backups in Azure Blob Storage, which also works with SQL Server 2019 (docs/guides/backup.md).
# First: kubectl create secret generic shop-backups -n shop --from-file=sasToken
apiVersion: quorate.dev/v1alpha1
kind: AvailabilityGroup
metadata: {name: orders, namespace: shop}
spec:
  acceptEula: true
  image: mcr.microsoft.com/mssql/server:2025-CU10-ubuntu-24.04
  synchronous: {replicas: 3}
  pod: {requireSpread: true}
  databases: [{name: orders}]
  storage: {size: 20Gi}
  resources: {requests: {cpu: "2"}, limits: {cpu: "2", memory: 4Gi}}
  backup:
    store: {provider: AzureBlob, endpoint: shop.blob.core.windows.net, bucket: backups, path: prod, secretName: shop-backups}
    drill: {schedule: "0 4 * * 0"}
