# Rules that Kyverno's and Gatekeeper's libraries and AKS's Deployment Safeguards have. Where they
# differ, this has the strictest: both probes, both limits, and unique selectors whatever the ports.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: lab-strict-pods}
spec:
  matchConstraints:
    namespaceSelector:
      matchExpressions: [{key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, store]}]
    resourceRules:
    - {apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}
    - {apiGroups: [apps, batch], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [deployments, statefulsets, jobs]}
  variables:
  - {name: pod, expression: "object.kind == 'Pod' ? object.spec : object.spec.template.spec"}
  - {name: all, expression: "variables.pod.containers + variables.pod.?initContainers.orValue([])"}
  validations:
  - message: a pod needs an owner
    expression: object.kind != 'Pod' || object.metadata.?ownerReferences.orValue([]).size() > 0
  - message: each container needs a readiness probe and a liveness probe
    expression: variables.pod.containers.all(c, has(c.readinessProbe) && has(c.livenessProbe))
  - message: each container needs limits for CPU and memory
    expression: variables.all.all(c, c.?resources.?limits.?cpu.hasValue() && c.?resources.?limits.?memory.hasValue())
  - message: an image needs a tag or a digest, and not latest
    expression: variables.all.all(c, c.image.matches(':[^/]+$') && !c.image.endsWith(':latest'))
  - message: "restricted: no container may run as root"
    expression: >-
      variables.pod.?securityContext.?runAsUser.orValue(1) != 0 && variables.all.all(c,
        c.?securityContext.?runAsUser.orValue(1) != 0 &&
        c.?securityContext.?runAsNonRoot.orValue(variables.pod.?securityContext.?runAsNonRoot.orValue(false)))
  - message: "restricted: each container needs a seccomp profile"
    expression: >-
      variables.all.all(c, c.?securityContext.?seccompProfile.?type.orValue(
        variables.pod.?securityContext.?seccompProfile.?type.orValue('')) in ['RuntimeDefault', 'Localhost'])
  - message: "restricted: a container gains no privileges, and drops all capabilities but NET_BIND_SERVICE"
    expression: >-
      variables.all.all(c, !c.?securityContext.?allowPrivilegeEscalation.orValue(true) &&
        'ALL' in c.?securityContext.?capabilities.?drop.orValue([]) &&
        c.?securityContext.?capabilities.?add.orValue([]).all(added, added == 'NET_BIND_SERVICE'))
  - message: "restricted: a pod uses no namespace and no folder of its node"
    expression: >-
      !variables.pod.?hostNetwork.orValue(false) && !variables.pod.?hostPID.orValue(false) &&
      !variables.pod.?hostIPC.orValue(false) && variables.pod.?volumes.orValue([]).all(v, !has(v.hostPath))
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: lab-strict-pods}
spec:
  policyName: lab-strict-pods
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: lab-strict-labels}
spec:
  matchConstraints:
    namespaceSelector:
      matchExpressions: [{key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, store, quorate-system]}]
    resourceRules:
    - {apiGroups: ["", apps, batch], apiVersions: [v1], operations: [CREATE], resources: [pods, services, persistentvolumeclaims, deployments, statefulsets, jobs]}
  validations:
  - message: label team is required
    expression: object.metadata.?labels.?team.hasValue()
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: lab-strict-labels}
spec:
  policyName: lab-strict-labels
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: lab-strict-selectors}
spec:
  paramKind: {apiVersion: v1, kind: Service}
  matchConstraints:
    namespaceSelector:
      matchExpressions: [{key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, store, default]}]
    resourceRules:
    - {apiGroups: [""], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [services]}
  validations:
  - messageExpression: "'same selector as service ' + params.metadata.name"
    expression: >-
      params.metadata.name == object.metadata.name ||
      params.spec.?selector.orValue({}) != object.spec.?selector.orValue({})
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: lab-strict-selectors}
spec:
  policyName: lab-strict-selectors
  validationActions: [Deny]
  # The policy is asked once for each Service of the namespace.
  paramRef: {selector: {}, parameterNotFoundAction: Allow}
