# A group whose server certificate is signed and renewed by cert-manager. docs/guides/clients.md says what its clients have to trust.
#
# The first three objects create a test CA. If you have an issuer, omit them and name yours in
# `issuerRef` below. It must sign names inside your cluster, which public ones such as Let's Encrypt do not.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: {name: self-signed, namespace: shop}
spec: {selfSigned: {}}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: shop-ca, namespace: shop}
spec:
  isCA: true
  commonName: CA of shop
  secretName: shop-ca
  issuerRef: {kind: Issuer, name: self-signed}
  privateKey: {algorithm: RSA, size: 2048}
  duration: 87600h  # 10 years
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: {name: shop-ca, namespace: shop}
spec: {ca: {secretName: shop-ca}}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: orders, namespace: shop}
spec:
  secretName: orders-server-tls
  issuerRef: {kind: Issuer, name: shop-ca}
  commonName: orders-rw.shop.svc
  # The names of both Services and of every pod: `orders` is the group, `shop` its namespace. Add the name of your load balancer.
  dnsNames:
    - orders-rw
    - orders-ro
    - "*.orders-replicas.shop"
    - "*.orders-replicas.shop.svc"
    - "*.orders-replicas.shop.svc.cluster.local"
    - orders-rw.shop
    - orders-rw.shop.svc
    - orders-rw.shop.svc.cluster.local
    - orders-ro.shop
    - orders-ro.shop.svc
    - orders-ro.shop.svc.cluster.local
  usages: [server auth, digital signature, key encipherment]
  # An RSA key, because SQL Server on Linux is not known to work with any other.
  privateKey: {algorithm: RSA, size: 2048, encoding: PKCS8}
  duration: 2160h  # 90 days
  # 30 days. Pods that still serve the old certificate 14 days before it expires are restarted.
  renewBefore: 720h
---
apiVersion: quorate.dev/v1alpha1
kind: AvailabilityGroup
metadata: {name: orders, namespace: shop}
spec:
  acceptEula: true
  image: mcr.microsoft.com/mssql/server:2025-CU10-ubuntu-24.04
  edition: Developer
  synchronous: {replicas: 3}
  pod: {requireSpread: true}
  databases: [{name: orders}]
  tls: {secretName: orders-server-tls}
  storage: {size: 20Gi}
  resources: {requests: {cpu: "2", memory: 4Gi}, limits: {cpu: "2", memory: 4Gi}}
