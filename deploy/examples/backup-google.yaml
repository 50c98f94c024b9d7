# UNTRIED: a group with backups in Google Cloud Storage, through its S3 interface (docs/guides/backup.md).
# Create an HMAC key for a service account with roles/storage.objectAdmin on the bucket, and save its access ID and secret in two files.
# Then: kubectl create secret generic shop-backups -n shop --from-file=accessKeyId --from-file=secretAccessKey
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
    store: {endpoint: storage.googleapis.com, bucket: shop-backups, path: prod, secretName: shop-backups}
    drill: {schedule: "0 4 * * 0"}
