# What the operator may do everywhere. Secrets are read and made by name, never listed.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: quorate
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [list, watch]
  - apiGroups: [quorate.dev]
    resources: [availabilitygroups, rollingupgrades]
    verbs: [get, list, watch]
  # The finalizer of an upgrade in the middle of its switch.
  - apiGroups: [quorate.dev]
    resources: [rollingupgrades]
    verbs: [patch]
  - apiGroups: [quorate.dev]
    resources: [backups, failovers]
    verbs: [list, watch, delete]
  - apiGroups: [quorate.dev]
    resources: [availabilitygroups/status, backups/status, failovers/status, rollingupgrades/status]
    verbs: [patch]
  # What the policy for statuses (../policies) asks for; nobody else needs it.
  - apiGroups: [internal.quorate.dev]
    resources: [statuses]
    verbs: [update]
  # Owner references that block deletion, where the cluster checks that right (OpenShift does).
  - apiGroups: [quorate.dev]
    resources: [availabilitygroups/finalizers, rollingupgrades/finalizers]
    verbs: [update]
  # Pods are created only in dry runs, before their predecessors are deleted.
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [""]
    resources: [pods/status]
    verbs: [patch]
  - apiGroups: [""]
    resources: [services]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [get, create, patch]
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, create, patch, delete]
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [get, list, watch, patch]
  - apiGroups: [apps]
    resources: [deployments, statefulsets]
    verbs: [get, list, watch, create, patch, delete]
  # Backups, restores and drills. The script of a staged upgrade, and the pods that users reach.
  - apiGroups: [batch]
    resources: [jobs]
    verbs: [get, list, watch, create, delete]
  - apiGroups: [""]
    resources: [serviceaccounts]
    verbs: [get]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [get, list, watch, create, patch]
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: quorate
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: quorate
subjects:
  - kind: ServiceAccount
    name: quorate
    namespace: quorate-system
---
# The Lease by which one of two pods leads.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: quorate-lease
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, create, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: quorate-lease
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: quorate-lease
subjects:
  - kind: ServiceAccount
    name: quorate
    namespace: quorate-system
