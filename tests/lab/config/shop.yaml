# A version of the shop with its Service, writing into a group: VERSION, GROUP and NAMESPACE are replaced.
apiVersion: v1
kind: Service
metadata: {name: shop-VERSION, namespace: NAMESPACE, labels: {team: shop}}
spec: {selector: {app: shop, version: VERSION}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop-VERSION, namespace: NAMESPACE, labels: {team: shop}}
spec:
  replicas: 2
  selector: {matchLabels: {app: shop, version: VERSION}}
  template:
    metadata: {labels: {app: shop, version: VERSION, team: shop}}
    spec:
      terminationGracePeriodSeconds: 0
      securityContext: {runAsNonRoot: true, runAsUser: 10001, seccompProfile: {type: RuntimeDefault}}
      containers:
      - name: shop
        image: lab.local/lab:dev
        imagePullPolicy: Never
        args:
        - shop
        - --version=VERSION
        - --host=GROUP-rw.NAMESPACE.svc.cluster.local
        - --database=orders
        - --ca=/ca/ca.crt
        env: [{name: LAB_PASSWORD, valueFrom: {secretKeyRef: {name: GROUP-admin, key: password}}}]
        securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
        readinessProbe: {httpGet: {path: /alive, port: 8080}, periodSeconds: 1, failureThreshold: 2}
        livenessProbe: {tcpSocket: {port: 8080}, periodSeconds: 60}
        resources: {requests: {cpu: 10m, memory: 32Mi}, limits: {cpu: "1", memory: 256Mi}}
        volumeMounts: [{name: ca, mountPath: /ca}]
      volumes: [{name: ca, configMap: {name: GROUP-ca}}]
