apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
address: @NODE_ADDRESS@
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
imageServiceEndpoint: unix:///run/containerd/containerd.sock
tlsCertFile: /etc/lab/kubelet.crt
tlsPrivateKeyFile: /etc/lab/kubelet.key
authentication:
  anonymous:
    enabled: false
  webhook:
    enabled: true
  x509:
    clientCAFile: /etc/lab/ca.crt
authorization:
  mode: Webhook
clusterDomain: cluster.local
clusterDNS: ["@DNS@"]
resolvConf: /etc/lab/resolv.conf
cgroupDriver: cgroupfs
cgroupRoot: @CGROUP@
cgroupsPerQOS: true
enforceNodeAllocatable: []
failCgroupV1: false
failSwapOn: false
makeIPTablesUtilChains: false
protectKernelDefaults: false
localStorageCapacityIsolation: false
# The disk belongs to the machine, so nothing is evicted and no image is ever collected.
imageGCHighThresholdPercent: 100
imageGCLowThresholdPercent: 99
evictionHard:
  memory.available: "0%"
  nodefs.available: "0%"
  nodefs.inodesFree: "0%"
  imagefs.available: "0%"
  imagefs.inodesFree: "0%"
nodeStatusUpdateFrequency: 1s
nodeStatusReportFrequency: 30s
nodeLeaseDurationSeconds: 4
syncFrequency: 10s
maxPods: 60
volumeStatsAggPeriod: -1s
serializeImagePulls: false
shutdownGracePeriod: 0s
rotateCertificates: false
# "Watch" makes the first mount of a new pod fail now and then, which costs up to a second.
configMapAndSecretChangeDetectionStrategy: Get
featureGates:
  KubeletCrashLoopBackOffMax: true
crashLoopBackOff:
  maxContainerRestartPeriod: 2s
