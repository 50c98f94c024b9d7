# Each Sunday: DBCC CHECKDB on every replica, since each has its own files, and new statistics on the
# primary. A damaged database fails the Job, so alert on that (kube-prometheus-stack: KubeJobFailed).
# To run it now: kubectl create job now -n shop --from=cronjob/orders-maintenance
apiVersion: batch/v1
kind: CronJob
metadata: {name: orders-maintenance, namespace: shop}
spec:
  schedule: "0 5 * * 0"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # One pod for each synchronous replica, one after another.
      completionMode: Indexed
      completions: 3
      backoffLimitPerIndex: 2
      template:
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          nodeSelector: {kubernetes.io/os: linux, kubernetes.io/arch: amd64}
          securityContext: {runAsNonRoot: true, runAsUser: 10001, runAsGroup: 10001, seccompProfile: {type: RuntimeDefault}}
          containers:
            - name: sqlcmd
              image: mcr.microsoft.com/mssql/server:2025-CU10-ubuntu-24.04
              command:
                - sh
                - -ec
                # The primary's name tells which group has the database. That changes with each staged upgrade.
                - |
                  sql() { /opt/mssql-tools18/bin/sqlcmd -b -I -d orders -U maintenance "$@"; }
                  primary=`sql -S "$HOST" -h -1 -W -Q "SET NOCOUNT ON; SELECT @@SERVERNAME"`
                  group=${primary%-*}
                  sql -S "$group-$REPLICA.$group-replicas.shop.svc" -Q "$0"
              args:
                - |
                  DBCC CHECKDB WITH NO_INFOMSGS, ALL_ERRORMSGS;
                  IF @@ERROR = 0 PRINT CONCAT(N'checked ', DB_NAME(), N' on ', @@SERVERNAME);
                  IF DATABASEPROPERTYEX(DB_NAME(), 'Updateability') = 'READ_WRITE'
                  BEGIN
                      DECLARE @statement nvarchar(600);
                      DECLARE all_tables CURSOR LOCAL STATIC FOR
                          SELECT N'UPDATE STATISTICS ' + QUOTENAME(s.name) + N'.' + QUOTENAME(t.name)
                          FROM sys.tables AS t JOIN sys.schemas AS s ON s.schema_id = t.schema_id;
                      OPEN all_tables;
                      FETCH NEXT FROM all_tables INTO @statement;
                      WHILE @@FETCH_STATUS = 0
                      BEGIN
                          PRINT @statement;
                          EXEC (@statement);
                          FETCH NEXT FROM all_tables INTO @statement;
                      END;
                  END;
              env:
                - {name: REPLICA, valueFrom: {fieldRef: {fieldPath: "metadata.labels['batch.kubernetes.io/job-completion-index']"}}}
                - {name: HOST, valueFrom: {secretKeyRef: {name: orders-maintenance, key: host}}}
                - {name: SQLCMDPASSWORD, valueFrom: {secretKeyRef: {name: orders-maintenance, key: password}}}
                - {name: SSL_CERT_FILE, value: /ca/ca.crt}
              resources: {requests: {cpu: 10m, memory: 64Mi}, limits: {memory: 256Mi}}
              securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
              volumeMounts: [{name: ca, mountPath: /ca}]
          volumes: [{name: ca, secret: {secretName: orders-maintenance, items: [{key: ca.crt, path: ca.crt}]}}]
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
  storage: {size: 20Gi}
  resources: {requests: {cpu: "2", memory: 4Gi}, limits: {cpu: "2", memory: 4Gi}}
  logins:
    - {name: maintenance, connectionSecret: orders-maintenance, databases: [{name: orders, roles: [db_owner]}]}
