image:
  # The name without a version. If you copied the image to a registry of your own, write its name there.
  repository: quorate
  # The version, and the digest if you want one: 0.1.0@sha256:...
  tag: dev

# Secrets for the registry, in the operator's namespace: [{name: registry}]. The pods of SQL Server need the image, too:
# name Secrets for them in spec.pod.imagePullSecrets of each group.
pullSecrets: []

# One pod works. The others wait, and one of them takes over if it is lost.
replicas: 2

# What each pod of the operator gets.
resources:
  requests: {cpu: 50m, memory: 64Mi}
  limits: {memory: 256Mi}

# Labels of nodes on which the operator may run. The image is made for these, so your own labels are added to them.
nodeSelector: {kubernetes.io/os: linux, kubernetes.io/arch: amd64}

# With these two, the operator leaves a lost node after 10 seconds. A list of your own replaces them: repeat them there.
tolerations:
  - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 10}
  - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 10}

# The operator's pods run on different nodes where that is possible.
affinity:
  podAntiAffinity:
    preferredDuringSchedulingIgnoredDuringExecution:
      - weight: 100
        podAffinityTerm:
          topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels: {app.kubernetes.io/name: quorate}

# The only namespace in which Quorate looks after groups and has rights. It has to exist. Empty: all namespaces.
# If you install Quorate several times in a cluster, for one namespace each, only the first installation may have the
# CRDs and the policies. Set crds.install and policies.enabled to false for the others.
watchNamespace: ""

# How many groups may restart their pods for an update at the same time. Empty: 3.
updatesAtOnce:

log:
  # How much is logged, for example debug, or quorate=debug. Empty: info.
  filter: ""
  # json, or text for people. Empty: json.
  format: ""

crds:
  # The definitions of AvailabilityGroup, Failover and RollingUpgrade. They stay when you uninstall the chart.
  install: true

policies:
  # Rules that say who may do what with groups, and roles for people. Without the rules, everybody who can create a
  # group can read every Secret of its namespace. The rules stay when you uninstall the chart.
  enabled: true
  # Users who may not read Secrets can create groups only with images that begin with one of these. [""] allows all.
  images: [mcr.microsoft.com/mssql/]

monitoring:
  # Metrics and alerts, for clusters with the Prometheus operator.
  enabled: false
  # Labels by which your Prometheus finds them. For kube-prometheus-stack: {release: NAME OF ITS RELEASE}.
  labels: {}
