# The new version of an application and its database, prepared on a copy of group `orders` (three-synchronous.yaml) and
# switched atomically. Apply it with the new version of the application behind Service `shop-v2`, and point users at
# Service `shop`, which Quorate creates. `kubectl quorate print-upgrade orders` prints such manifests for your group.
apiVersion: quorate.dev/v1alpha1
kind: AvailabilityGroup
metadata: {name: orders-v2, namespace: shop}
spec:
  stageOf: {group: orders, database: orders}
  acceptEula: true
  image: mcr.microsoft.com/mssql/server:2025-CU10-ubuntu-24.04
  edition: Developer
  synchronous: {replicas: 3}
  pod: {requireSpread: true}
  databases: [{name: orders}]
  configuration: {sqlagent.enabled: true}
  storage: {size: 20Gi}
  resources: {requests: {cpu: "2", memory: 4Gi}, limits: {cpu: "2", memory: 4Gi}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: shop-v2-sql, namespace: shop}
data:
  01-invoice.sql: |
    CREATE TABLE dbo.invoice (id bigint NOT NULL PRIMARY KEY);
    GO
---
apiVersion: quorate.dev/v1alpha1
kind: RollingUpgrade
metadata: {name: shop-v2, namespace: shop}
spec:
  production: {availabilityGroup: orders, endpoint: shop-v1}
  stage: {availabilityGroup: orders-v2, endpoint: shop-v2}
  traffic:
    service: shop
    database: orders   # orders-rw and orders-ro follow the switch, for the old application too (docs/guides/upgrades.md)
  script: {configMap: {name: shop-v2-sql}}
  verify:
    - {database: orders, query: "SELECT COUNT(*) FROM sys.tables WHERE name = N'invoice'", expect: "1"}
  rehearsal: First   # tries the script on a copy, and starts only if it fits into maximumSeconds
  readOnly: {maximumSeconds: 900, drainSeconds: 10}
  approvals: {start: Manual, switch: Manual, retire: Manual}
