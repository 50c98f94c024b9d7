# Backups to a volume, for sites without a bucket: versitygw serves it as S3 (SQL Server 2022 or later).
# Put the volume on storage that outlives the cluster, such as an NFS share. Tested with a build of
# this version, not with the image. First make a key and a certificate, and keep a copy of them:
#   openssl req -x509 -newkey rsa:2048 -nodes -days 3650 -keyout tls.key -out ca.crt -subj /CN=gateway -addext subjectAltName=DNS:gateway.shop.svc
#   kubectl create secret tls gateway-tls -n shop --cert=ca.crt --key=tls.key
#   openssl rand -hex 24 | tr -d '\n' > secretAccessKey
#   kubectl create secret generic gateway-key -n shop --from-literal=accessKeyId=quorate --from-file=secretAccessKey --from-file=ca.crt
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: backups, namespace: shop}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 100Gi}}}
---
apiVersion: v1
kind: Service
metadata: {name: gateway, namespace: shop}
spec: {selector: {app: gateway}, ports: [{name: https, port: 9000}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: gateway, namespace: shop}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {app: gateway}}
  template:
    metadata: {labels: {app: gateway}}
    spec:
      automountServiceAccountToken: false
      securityContext: {runAsNonRoot: true, runAsUser: 10001, fsGroup: 10001, fsGroupChangePolicy: OnRootMismatch, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: versitygw
          image: versity/versitygw:v1.8.0
          # Each folder of /buckets is a bucket. NFS may lack extended attributes, so they get a folder.
          args: [--port, ":9000", --cert, /tls/tls.crt, --key, /tls/tls.key, --keep-alive, --quiet, posix, --sidecar, /attributes, /buckets]
          env:
            - {name: ROOT_ACCESS_KEY_ID, valueFrom: {secretKeyRef: {name: gateway-key, key: accessKeyId}}}
            - {name: ROOT_SECRET_ACCESS_KEY, valueFrom: {secretKeyRef: {name: gateway-key, key: secretAccessKey}}}
          readinessProbe: {tcpSocket: {port: 9000}, periodSeconds: 2}
          resources: {requests: {cpu: 100m, memory: 128Mi}, limits: {memory: 1Gi}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: tls, mountPath: /tls}
            - {name: backups, mountPath: /buckets, subPath: buckets}
            # This creates the bucket.
            - {name: backups, mountPath: /buckets/backups, subPath: buckets/backups}
            - {name: backups, mountPath: /attributes, subPath: attributes}
      volumes:
        - {name: tls, secret: {secretName: gateway-tls}}
        - {name: backups, persistentVolumeClaim: {claimName: backups}}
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
  backup:
    store: {endpoint: "gateway.shop.svc:9000", bucket: backups, path: prod, secretName: gateway-key}
