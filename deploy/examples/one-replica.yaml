# For development: one instance, and so no second copy. After a restart it opens only while the operator runs.
# Set `replicas: 3` at any time, and it grows in place (docs/guides/development.md).
apiVersion: quorate.dev/v1alpha1
kind: AvailabilityGroup
metadata: {name: orders, namespace: shop}
spec:
  acceptEula: true
  image: mcr.microsoft.com/mssql/server:2025-CU10-ubuntu-24.04
  edition: Developer
  synchronous: {replicas: 1}
  databases: [{name: orders}]
  storage: {size: 2Gi}
  resources: {requests: {cpu: 250m, memory: 2500Mi}, limits: {memory: 2500Mi}}
