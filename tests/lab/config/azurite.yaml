# Azurite. The name of the Service is that of the account. Its container lasts as long as its pod.
apiVersion: v1
kind: Service
metadata: {name: shop, namespace: store}
spec: {selector: {app: azurite}, ports: [{name: https, port: 443, targetPort: 10000}]}
---
apiVersion: v1
kind: Pod
metadata: {name: azurite, namespace: store, labels: {app: azurite}}
spec:
  terminationGracePeriodSeconds: 0
  securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
  containers:
  - name: azurite
    image: lab.local/azurite:1
    imagePullPolicy: Never
    args: [/azurite/server.js, /tls]
    # It runs until its input ends.
    stdin: true
    workingDir: /tmp
    securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
    startupProbe: {tcpSocket: {port: 10000}, periodSeconds: 1, failureThreshold: 80}
    volumeMounts: [{name: tls, mountPath: /tls}]
  volumes: [{name: tls, secret: {secretName: azurite}}]
