# A SQL Server that Quorate does not manage. It trusts the S3 server. $PASSWORD is replaced.
apiVersion: v1
kind: Service
metadata: {name: sql1, namespace: legacy}
spec: {selector: {app: sql1}, ports: [{name: sql, port: 1433}]}
---
apiVersion: v1
kind: Pod
metadata: {name: sql1, namespace: legacy, labels: {app: sql1}}
spec:
  terminationGracePeriodSeconds: 0
  securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
  containers:
  - name: mssql
    image: lab.local/sqlservr:dev
    imagePullPolicy: Never
    env:
    - {name: ACCEPT_EULA, value: "Y"}
    - {name: MSSQL_AGENT_ENABLED, value: "true"}
    - {name: MSSQL_SA_PASSWORD, value: $PASSWORD}
    securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
    startupProbe: {tcpSocket: {port: 1433}, periodSeconds: 1, failureThreshold: 60}
    volumeMounts:
    - {name: data, mountPath: /var/opt/mssql}
    - {name: ca, mountPath: /var/opt/mssql/security/ca-certificates/ca.crt, subPath: ca.crt}
  volumes: [{name: data, emptyDir: {}}, {name: ca, secret: {secretName: shop-backups}}]
