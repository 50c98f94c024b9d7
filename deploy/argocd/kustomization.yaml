# Adds four entries to the ConfigMap of Argo CD and leaves the others alone:
#   kubectl kustomize deploy/argocd | kubectl patch configmap argocd-cm -n argocd --type merge --patch-file /dev/stdin
# The folder quorate.dev has the layout of Argo CD's own resource_customizations, where _ stands for every kind.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
generatorOptions: {disableNameSuffixHash: true}
configMapGenerator:
  - name: argocd-cm
    files:
      - resource.customizations.health.quorate.dev_AvailabilityGroup=quorate.dev/_/health.lua
      - resource.customizations.health.quorate.dev_Backup=quorate.dev/_/health.lua
      - resource.customizations.health.quorate.dev_Failover=quorate.dev/_/health.lua
      - resource.customizations.health.quorate.dev_RollingUpgrade=quorate.dev/_/health.lua
