# The S3 server. Its bucket lasts as long as its pod.
apiVersion: v1
kind: Service
metadata: {name: s3, namespace: store}
spec: {selector: {app: s3}, ports: [{name: https, port: 9000}]}
---
apiVersion: v1
kind: Pod
metadata: {name: s3, namespace: store, labels: {app: s3}}
spec:
  terminationGracePeriodSeconds: 0
  # It waits for a node that was switched off.
  tolerations: [{operator: Exists, effect: NoExecute}]
  securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
  containers:
  - name: s3
    image: lab.local/s3:1
    imagePullPolicy: Never
    # Not every file system has extended attributes, so they get a folder.
    args: [--port, ":9000", --cert, /tls/tls.crt, --key, /tls/tls.key, --keep-alive, posix, --sidecar, /data/attributes, /data/buckets]
    env:
    - {name: ROOT_ACCESS_KEY_ID, valueFrom: {secretKeyRef: {name: s3, key: accessKeyId}}}
    - {name: ROOT_SECRET_ACCESS_KEY, valueFrom: {secretKeyRef: {name: s3, key: secretAccessKey}}}
    securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
    startupProbe: {tcpSocket: {port: 9000}, periodSeconds: 1, failureThreshold: 60}
    volumeMounts:
    - {name: tls, mountPath: /tls}
    - {name: data, mountPath: /data}
    # These two create their folders.
    - {name: data, mountPath: /data/buckets/backups, subPath: buckets/backups}
    - {name: data, mountPath: /data/attributes, subPath: attributes}
  volumes: [{name: tls, secret: {secretName: s3}}, {name: data, emptyDir: {}}]
