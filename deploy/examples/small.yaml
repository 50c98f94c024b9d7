# A group for trying things out, on a laptop too: SQL Server does not start with less than 2 GB of memory.
apiVersion: quorate.dev/v1alpha1
kind: AvailabilityGroup
metadata: {name: orders, namespace: shop}
spec:
  acceptEula: true
  image: mcr.microsoft.com/mssql/server:2025-CU10-ubuntu-24.04
  edition: Developer
  synchronous: {replicas: 3}
  databases: [{name: orders}]
  storage: {size: 2Gi}
  # Without a limit for CPU it starts faster. In production, set one as the other examples do.
  resources: {requests: {cpu: 250m, memory: 2500Mi}, limits: {memory: 2500Mi}}
