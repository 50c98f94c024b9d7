# Two groups for two clusters: apply one in each, and then exchange their cards (docs/guides/regions.md). The east leads at first.
apiVersion: quorate.dev/v1alpha1
kind: AvailabilityGroup
metadata: {name: orders-east, namespace: shop}
spec:
  acceptEula: true
  image: mcr.microsoft.com/mssql/server:2025-CU10-ubuntu-24.04
  edition: Developer
  synchronous: {replicas: 3}
  pod: {requireSpread: true}
  databases: [{name: orders}]
  storage: {size: 20Gi}
  resources: {requests: {cpu: "2", memory: 4Gi}, limits: {cpu: "2", memory: 4Gi}}
  twin: {card: orders-west-card, firstLeader: orders-east}
  # The addresses of the other region. Also add the annotation by which your cloud keeps this address private.
  services: {twin: {type: LoadBalancer, loadBalancerSourceRanges: [10.0.0.0/8]}}
---
apiVersion: quorate.dev/v1alpha1
kind: AvailabilityGroup
metadata: {name: orders-west, namespace: shop}
spec:
  acceptEula: true
  image: mcr.microsoft.com/mssql/server:2025-CU10-ubuntu-24.04
  edition: Developer
  synchronous: {replicas: 3}
  pod: {requireSpread: true}
  databases: [{name: orders}]
  storage: {size: 20Gi}
  resources: {requests: {cpu: "2", memory: 4Gi}, limits: {cpu: "2", memory: 4Gi}}
  twin: {card: orders-east-card, firstLeader: orders-east}
  # The addresses of the other region. Also add the annotation by which your cloud keeps this address private.
  services: {twin: {type: LoadBalancer, loadBalancerSourceRanges: [10.0.0.0/8]}}
