# A nightly job, replacing a SQL Server Agent job. It connects to orders-rw, so it follows every failover.
# Login `shop` is one of spec.logins of the group, with `connectionSecret: shop-db`. That Secret has the password
# and the CA, also after a staged upgrade or a restore.
apiVersion: batch/v1
kind: CronJob
metadata: {name: orders-nightly, namespace: shop}
spec:
  schedule: "30 3 * * *"
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 3600
  jobTemplate:
    spec:
      # A failover ends the session, and the job is retried, so make it idempotent.
      backoffLimit: 3
      template:
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          nodeSelector: {kubernetes.io/os: linux, kubernetes.io/arch: amd64}
          securityContext: {runAsNonRoot: true, runAsUser: 10001, runAsGroup: 10001, seccompProfile: {type: RuntimeDefault}}
          containers:
            - name: sqlcmd
              # The image of the group has sqlcmd, and the nodes have it already.
              image: mcr.microsoft.com/mssql/server:2025-CU10-ubuntu-24.04
              # -b: a statement error fails the Job. -I: QUOTED_IDENTIFIER, which filtered indexes need.
              command: [/opt/mssql-tools18/bin/sqlcmd, -b, -I, -S, orders-rw.shop.svc, -d, orders, -U, shop, -Q]
              args: ["SELECT COUNT(*) AS tables FROM sys.tables"]
              env:
                - {name: SQLCMDPASSWORD, valueFrom: {secretKeyRef: {name: shop-db, key: password}}}
                - {name: SSL_CERT_FILE, value: /ca/ca.crt}
              # It waits for the server and writes no files, so only memory has a limit. It listens on no port.
              resources: {requests: {cpu: 10m, memory: 64Mi}, limits: {memory: 256Mi}}
              securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
              volumeMounts: [{name: ca, mountPath: /ca}]
          volumes: [{name: ca, secret: {secretName: shop-db, items: [{key: ca.crt, path: ca.crt}]}}]
