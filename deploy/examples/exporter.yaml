# A sidecar that serves SQL Server's own metrics on port 9237 of each pod. exporter-monitoring.yaml
# has a PodMonitor and a dashboard for them.
# Tested with Debian's build of this exporter (prometheus-sql-exporter), not with the image below.
# Debian's 0.4.5 crashes when it loses its connection, and Kubernetes restarts it.
# Create its password first. It becomes part of a URL, so use only letters, digits and hyphens:
#   kubectl create secret generic orders-exporter -n shop --from-literal=password=...
apiVersion: v1
kind: Secret
metadata: {name: orders-exporter-rights, namespace: shop}
stringData: {grant.sql: "GRANT VIEW SERVER STATE TO exporter;"}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: orders-exporter, namespace: shop}
data:
  # The exporter reads this only when it starts: kubectl rollout restart statefulset orders -n shop
  config.yml: |
    jobs:
      - name: instance
        interval: 15s
        connections:
          - "sqlserver://exporter:{{PASSWORD}}@localhost:1433?encrypt=true\
            &certificate=/ca/ca.pem&hostNameInCertificate=orders-rw.shop.svc"
        queries:
          - name: database_online
            help: Whether a database is online on this instance.
            labels: [server, name]
            values: [is_online]
            query: |
              SELECT @@SERVERNAME AS server, name, CASE state WHEN 0 THEN 1 ELSE 0 END AS is_online
              FROM sys.databases
          - name: performance_counter
            help: A counter of SQL Server. Those named /sec count up, so take their rate.
            labels: [counter]
            values: [cntr_value]
            query: |
              SELECT RTRIM(counter_name) AS counter, MAX(cntr_value) AS cntr_value
              FROM sys.dm_os_performance_counters
              WHERE RTRIM(instance_name) IN (N'', N'_Total') AND RTRIM(counter_name) IN (
                N'Batch Requests/sec', N'Transactions/sec', N'SQL Compilations/sec', N'Errors/sec',
                N'Number of Deadlocks/sec', N'User Connections', N'Processes blocked',
                N'Page life expectancy', N'Memory Grants Pending', N'Total Server Memory (KB)',
                N'Target Server Memory (KB)')
              GROUP BY RTRIM(counter_name)
          - name: database_files
            help: The size of a database's files, and their I/O since the instance started.
            labels: [name]
            values: [size_bytes, reads, read_ms, writes, write_ms]
            query: |
              SELECT d.name, SUM(f.size_on_disk_bytes) AS size_bytes,
                SUM(f.num_of_reads) AS reads, SUM(f.io_stall_read_ms) AS read_ms,
                SUM(f.num_of_writes) AS writes, SUM(f.io_stall_write_ms) AS write_ms
              FROM sys.dm_io_virtual_file_stats(NULL, NULL) AS f
              JOIN sys.databases AS d ON d.database_id = f.database_id
              GROUP BY d.name
---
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
  logins:
    - {name: exporter, passwordSecret: {name: orders-exporter, key: password}}
  serverObjects:
    scripts: [{name: exporter, secretName: orders-exporter-rights, key: grant.sql}]
  pod:
    requireSpread: true
    volumes:
      - {name: exporter-config, configMap: {name: orders-exporter}}
      # Its driver reads only files whose names end in .pem or .der.
      - {name: exporter-ca, configMap: {name: orders-ca, items: [{key: ca.crt, path: ca.pem}]}}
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
