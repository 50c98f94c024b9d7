# A sidecar that serves the results of SQL queries as Prometheus metrics, on port 9237 of each pod.
# Tested with Debian's build of this exporter (prometheus-sql-exporter), not with the image below.
# Debian's 0.4.5 crashes when it loses its connection, and Kubernetes restarts it.
# Create its password first. It becomes part of a URL, so use only letters, digits and hyphens:
#   kubectl create secret generic orders-exporter -n shop --from-literal=password=...
apiVersion: v1
kind: ConfigMap
metadata: {name: orders-exporter, namespace: shop}
data:
  # The exporter reads this only when it starts. For most sys.dm_* views, grant its login
  # VIEW SERVER STATE.
  config.yml: |
    jobs:
      - name: instance
        interval: 15s
        connections:
          - "sqlserver://exporter:{{PASSWORD}}@localhost:1433?encrypt=true\
            &certificate=/ca/ca.crt&hostNameInCertificate=orders-rw.shop.svc"
        queries:
          - name: database_online
            help: Whether a database is online on this instance.
            labels: [server, name]
            values: [is_online]
            query: |
              SELECT @@SERVERNAME AS server, name, CASE state WHEN 0 THEN 1 ELSE 0 END AS is_online
              FROM sys.databases
---
apiVersion: quorate.dev/v1alpha1
kind: AvailabilityGroup
metadata: {name: orders, namespace: shop}
spec:
  acceptEula: true
  image: mcr.microsoft.com/mssql/server:2022-CU22-ubuntu-22.04
  edition: Developer
  synchronous: {replicas: 3}
  databases: [{name: orders}]
  storage: {size: 20Gi}
  resources: {requests: {cpu: "2", memory: 4Gi}, limits: {cpu: "2", memory: 4Gi}}
  logins:
    - {name: exporter, passwordSecret: {name: orders-exporter, key: password}}
  pod:
    volumes:
      - {name: exporter-config, configMap: {name: orders-exporter}}
      - {name: exporter-ca, configMap: {name: orders-ca}}
    sidecars:
      # It has no readiness probe, because a pod that is not ready leaves Service orders-ro.
      - name: exporter
        image: ghcr.io/justwatchcom/sql_exporter:v0.9
        env:
          - {name: CONFIG, value: /config/config.yml}
          - {name: LOGLEVEL, value: info}
          - {name: PASSWORD, valueFrom: {secretKeyRef: {name: orders-exporter, key: password}}}
        ports: [{name: sql-metrics, containerPort: 9237}]
        # Requests equal limits, so that the pod keeps the QoS class Guaranteed.
        resources: {requests: {cpu: 100m, memory: 128Mi}, limits: {cpu: 100m, memory: 128Mi}}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
        volumeMounts:
          - {name: exporter-config, mountPath: /config, readOnly: true}
          - {name: exporter-ca, mountPath: /ca, readOnly: true}
