# UNTRIED: this follows Microsoft's tutorial "Configure Active Directory authentication with SQL
# Server on Linux containers", and has not met a domain.
#
# Create the keytab with adutil. It needs a service principal name for each host name that clients
# use: -rw, -ro, and with read-only routing each pod.
#
#   kubectl create secret generic orders-keytab -n shop --from-file=mssql.keytab
#   kubectl create configmap orders-kerberos -n shop --from-file=krb5.conf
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
    network.kerberoskeytabfile: /var/opt/mssql-ad/mssql.keytab
    network.privilegedadaccount: sqluser
  serverObjects: {logins: Synchronize}
  pod:
    requireSpread: true
    volumes:
      - {name: keytab, secret: {secretName: orders-keytab, defaultMode: 288}}
      - {name: kerberos, configMap: {name: orders-kerberos}}
    volumeMounts:
      - {name: keytab, mountPath: /var/opt/mssql-ad, readOnly: true}
      - {name: kerberos, mountPath: /etc/krb5.conf, subPath: krb5.conf, readOnly: true}
    dnsConfig: {searches: [corp.example]}
    hostAliases: [{ip: 192.0.2.4, hostnames: [dc.corp.example, corp.example, corp]}]
