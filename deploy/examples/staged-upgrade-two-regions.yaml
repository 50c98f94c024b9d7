# staged-upgrade.yaml for the twins of twins.yaml. The stage has a twin, too, and both clusters get a RollingUpgrade of the same
# name with the same script. This is the east's file. For the west's, swap "east" and "west" except in firstLeader.
# Then exchange the cards of the two stages (docs/guides/regions.md).
apiVersion: quorate.dev/v1alpha1
kind: AvailabilityGroup
metadata: {name: orders-v2-east, namespace: shop}
spec:
  stageOf: {group: orders-east}
  acceptEula: true
  image: mcr.microsoft.com/mssql/server:2025-CU10-ubuntu-24.04
  edition: Developer
  synchronous: {replicas: 3}
  pod: {requireSpread: true}
  databases: [{name: orders}]
  storage: {size: 20Gi}
  resources: {requests: {cpu: "2", memory: 4Gi}, limits: {cpu: "2", memory: 4Gi}}
  twin: {card: orders-v2-west-card, firstLeader: orders-v2-east}   # firstLeader: the stage in the region where production leads
  # The addresses of the other region. Also add the annotation by which your cloud keeps this address private.
  services: {twin: {type: LoadBalancer, loadBalancerSourceRanges: [10.0.0.0/8]}}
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
  production: {availabilityGroup: orders-east, endpoint: shop-v1}
  stage: {availabilityGroup: orders-v2-east, endpoint: shop-v2}
  traffic: {service: shop}
  script: {configMap: {name: shop-v2-sql}}
  verify:
    - {database: orders, query: "SELECT COUNT(*) FROM sys.tables WHERE name = N'invoice'", expect: "1"}
  readOnly: {maximumSeconds: 900, drainSeconds: 10}
  approvals: {start: Manual, switch: Manual, retire: Manual}
