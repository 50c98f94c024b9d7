# For the sidecar of exporter.yaml, with the Prometheus operator and Grafana (docs/guides/monitoring.md).
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {name: sql-server, namespace: shop}
spec:
  selector: {matchExpressions: [{key: quorate.dev/group, operator: Exists}]}
  podMetricsEndpoints:
    - port: sql-metrics
      relabelings: [{sourceLabels: [__meta_kubernetes_pod_label_quorate_dev_group], targetLabel: group}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: sql-server-dashboard, namespace: shop, labels: {grafana_dashboard: "1"}}
data:
  sql-server.json: |
    {
      "uid": "quorate-sql-server", "title": "SQL Server instances", "tags": ["quorate"], "schemaVersion": 39,
      "time": {"from": "now-3h", "to": "now"}, "refresh": "1m", "graphTooltip": 1,
      "templating": {
        "list": [
          {"name": "datasource", "type": "datasource", "query": "prometheus"},
          {"name": "namespace", "type": "query", "refresh": 2, "datasource": {"type": "prometheus", "uid": "$datasource"}, "query": "label_values(sql_performance_counter, namespace)"},
          {"name": "group", "type": "query", "refresh": 2, "datasource": {"type": "prometheus", "uid": "$datasource"}, "query": "label_values(sql_performance_counter{namespace=\"$namespace\"}, group)"}
        ]
      },
      "panels": [
        {
          "title": "Work", "description": "Batches and transactions. Many compilations for each batch mean that plans are not reused.",
          "type": "timeseries", "gridPos": {"x": 0, "y": 0, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "$datasource"}, "fieldConfig": {"defaults": {"unit": "ops", "min": 0}},
          "targets": [
            {"refId": "A", "legendFormat": "batches on {{pod}}", "expr": "rate(sql_performance_counter{counter=\"Batch Requests/sec\", namespace=\"$namespace\", group=\"$group\"}[5m])"},
            {"refId": "B", "legendFormat": "transactions on {{pod}}", "expr": "rate(sql_performance_counter{counter=\"Transactions/sec\", namespace=\"$namespace\", group=\"$group\"}[5m])"},
            {"refId": "C", "legendFormat": "compilations on {{pod}}", "expr": "rate(sql_performance_counter{counter=\"SQL Compilations/sec\", namespace=\"$namespace\", group=\"$group\"}[5m])"}
          ]
        },
        {
          "title": "Sessions", "description": "Open connections, and those that wait for a lock of another one.",
          "type": "timeseries", "gridPos": {"x": 12, "y": 0, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "$datasource"}, "fieldConfig": {"defaults": {"unit": "short", "min": 0}},
          "targets": [
            {"refId": "A", "legendFormat": "connected on {{pod}}", "expr": "sql_performance_counter{counter=\"User Connections\", namespace=\"$namespace\", group=\"$group\"}"},
            {"refId": "B", "legendFormat": "blocked on {{pod}}", "expr": "sql_performance_counter{counter=\"Processes blocked\", namespace=\"$namespace\", group=\"$group\"}"}
          ]
        },
        {
          "title": "Errors", "description": "Errors of any kind, and deadlocks.",
          "type": "timeseries", "gridPos": {"x": 0, "y": 8, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "$datasource"}, "fieldConfig": {"defaults": {"unit": "ops", "min": 0}},
          "targets": [
            {"refId": "A", "legendFormat": "errors on {{pod}}", "expr": "rate(sql_performance_counter{counter=\"Errors/sec\", namespace=\"$namespace\", group=\"$group\"}[5m])"},
            {"refId": "B", "legendFormat": "deadlocks on {{pod}}", "expr": "rate(sql_performance_counter{counter=\"Number of Deadlocks/sec\", namespace=\"$namespace\", group=\"$group\"}[5m])"}
          ]
        },
        {
          "title": "Memory", "description": "What SQL Server uses, and what it may use.",
          "type": "timeseries", "gridPos": {"x": 12, "y": 8, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "$datasource"}, "fieldConfig": {"defaults": {"unit": "kbytes", "min": 0}},
          "targets": [
            {"refId": "A", "legendFormat": "used on {{pod}}", "expr": "sql_performance_counter{counter=\"Total Server Memory (KB)\", namespace=\"$namespace\", group=\"$group\"}"},
            {"refId": "B", "legendFormat": "target on {{pod}}", "expr": "sql_performance_counter{counter=\"Target Server Memory (KB)\", namespace=\"$namespace\", group=\"$group\"}"}
          ]
        },
        {
          "title": "Page life expectancy", "description": "How long a page stays in memory. If it stays low, add memory or indexes.",
          "type": "timeseries", "gridPos": {"x": 0, "y": 16, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "$datasource"}, "fieldConfig": {"defaults": {"unit": "s", "min": 0}},
          "targets": [
            {"refId": "A", "legendFormat": "pages on {{pod}}", "expr": "sql_performance_counter{counter=\"Page life expectancy\", namespace=\"$namespace\", group=\"$group\"}"}
          ]
        },
        {
          "title": "Queries waiting for memory", "description": "This should be 0.",
          "type": "timeseries", "gridPos": {"x": 12, "y": 16, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "$datasource"}, "fieldConfig": {"defaults": {"unit": "short", "min": 0}},
          "targets": [
            {"refId": "A", "legendFormat": "waiting on {{pod}}", "expr": "sql_performance_counter{counter=\"Memory Grants Pending\", namespace=\"$namespace\", group=\"$group\"}"}
          ]
        },
        {
          "title": "Disk latency", "description": "The mean time of a read and of a write. Slow writes delay every commit.",
          "type": "timeseries", "gridPos": {"x": 0, "y": 24, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "$datasource"}, "fieldConfig": {"defaults": {"unit": "ms", "min": 0}},
          "targets": [
            {"refId": "A", "legendFormat": "reads of {{name}} on {{pod}}", "expr": "rate(sql_database_files{col=\"read_ms\", namespace=\"$namespace\", group=\"$group\"}[5m]) / ignoring (col) rate(sql_database_files{col=\"reads\", namespace=\"$namespace\", group=\"$group\"}[5m])"},
            {"refId": "B", "legendFormat": "writes of {{name}} on {{pod}}", "expr": "rate(sql_database_files{col=\"write_ms\", namespace=\"$namespace\", group=\"$group\"}[5m]) / ignoring (col) rate(sql_database_files{col=\"writes\", namespace=\"$namespace\", group=\"$group\"}[5m])"}
          ]
        },
        {
          "title": "Database size", "description": "Data and log files.",
          "type": "timeseries", "gridPos": {"x": 12, "y": 24, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "$datasource"}, "fieldConfig": {"defaults": {"unit": "bytes", "min": 0}},
          "targets": [
            {"refId": "A", "legendFormat": "{{name}} on {{pod}}", "expr": "sql_database_files{col=\"size_bytes\", namespace=\"$namespace\", group=\"$group\"}"}
          ]
        }
      ]
    }
