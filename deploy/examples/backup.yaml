# A group with backups and a restore drill each Sunday. If only the bucket is left, applying this restores the group (docs/guides/backup.md).
# First: kubectl create secret generic shop-backups -n shop --from-file=accessKeyId --from-file=secretAccessKey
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
    store: {endpoint: s3.eu-central-1.amazonaws.com, bucket: shop-backups, region: eu-central-1, path: prod, secretName: shop-backups}
    drill: {schedule: "0 4 * * 0"}
