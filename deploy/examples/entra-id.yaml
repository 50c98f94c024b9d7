# UNTRIED: this has not met a tenant, and Microsoft's pages disagree on whether Entra ID works in
# containers.
#
# Register an application, and export its certificate as a .pfx file without a password.
#
#   kubectl create secret generic orders-entra -n shop --from-file=entra.pfx
apiVersion: quorate.dev/v1alpha1
kind: AvailabilityGroup
metadata: {name: orders, namespace: shop}
spec:
  acceptEula: true
  image: mcr.microsoft.com/mssql/server:2025-CU10-ubuntu-24.04
  edition: Developer
  synchronous: {replicas: 3}
  databases: [{name: orders}]
  storage: {size: 20Gi}
  resources: {requests: {cpu: "2", memory: 4Gi}, limits: {cpu: "2", memory: 4Gi}}
  configuration:
    network.aadcertificatefilepath: /var/opt/mssql-entra/entra.pfx
    network.aadclientid: 00000000-0000-0000-0000-000000000001
    network.aadprimarytenant: 00000000-0000-0000-0000-000000000002
  serverObjects: {logins: Synchronize}
  pod:
    requireSpread: true
    volumes: [{name: entra, secret: {secretName: orders-entra, defaultMode: 288}}]
    volumeMounts: [{name: entra, mountPath: /var/opt/mssql-entra, readOnly: true}]
