apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
mode: nftables
bindAddress: @NODE_ADDRESS@
clusterCIDR: @PODS@
detectLocalMode: ClusterCIDR
clientConnection:
  kubeconfig: /etc/lab/proxy.kubeconfig
# Zero leaves the kernel's connection tracking alone: a network namespace may not change it.
conntrack:
  maxPerCore: 0
  min: 0
  tcpEstablishedTimeout: 0s
  tcpCloseWaitTimeout: 0s
nftables:
  minSyncPeriod: 0s
  syncPeriod: 30s
metricsBindAddress: 127.0.0.1:10249
