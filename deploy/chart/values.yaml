image:
  # Operator image, without a tag. Change it if you mirror the image.
  repository: quorate
  # Image tag, with an optional digest: 0.1.0@sha256:...
  tag: dev

# Image pull Secrets in the operator's namespace: [{name: registry}]. SQL Server pods also pull this image:
# set spec.pod.imagePullSecrets in each group.
pullSecrets: []

# Number of operator pods. One is active, and the others are standbys.
replicas: 2

# Resources of each operator pod.
resources:
  # Resource requests of each operator pod.
  requests: {cpu: 50m, memory: 64Mi}
  # Resource limits of each operator pod.
  limits: {memory: 256Mi}

# Node selector for the operator. Your labels are merged with the defaults, which the image requires.
nodeSelector: {kubernetes.io/os: linux, kubernetes.io/arch: amd64}

# Operator tolerations. The defaults evict it from a lost node after 10 seconds; repeat them if you set your own.
tolerations:
  - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 10}
  - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 10}

# Operator pod affinity. The default prefers different nodes.
affinity:
  podAntiAffinity:
    preferredDuringSchedulingIgnoredDuringExecution:
      - weight: 100
        podAffinityTerm:
          topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels: {app.kubernetes.io/name: quorate}

# Restricts Quorate and its permissions to one existing namespace. Empty: all namespaces.
# With several installations in a cluster, set crds.install and policies.enabled to false in all but the first.
watchNamespace: ""

# Maximum number of groups in a rolling update at once. Empty: 3.
updatesAtOnce:

log:
  # Log filter, such as debug or quorate=debug. Empty: info.
  filter: ""
  # Log format: json or text. Empty: json.
  format: ""

crds:
  # Install the CRDs. They are kept on uninstall.
  install: true

policies:
  # Install the admission policies and user roles. Without the policies, anyone who can create a
  # group can read every Secret in its namespace. The policies are kept on uninstall.
  enabled: true
  # Image prefixes allowed in groups created by users who cannot read Secrets. [""] allows all.
  images: [mcr.microsoft.com/mssql/]

monitoring:
  # Install metrics scraping and alert rules. Requires the Prometheus operator.
  enabled: false
  # Labels by which Prometheus selects the monitoring objects. For kube-prometheus-stack: {release: NAME OF ITS RELEASE}.
  labels: {}
  # Address under which Quorate's source can be read, such as https://git.example.com/quorate/blob/main. It makes each alert's runbook_url a link.
  sourceUrl: ""
