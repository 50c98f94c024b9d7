apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: availabilitygroups.quorate.dev
spec:
  group: quorate.dev
  names:
    categories:
    - quorate
    kind: AvailabilityGroup
    plural: availabilitygroups
    shortNames:
    - ag
    singular: availabilitygroup
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=='Ready')].status
      name: Ready
      type: string
    - jsonPath: .status.primary
      name: Primary
      type: string
    - jsonPath: .status.synced
      name: Synced
      type: string
    - jsonPath: .status.quorum
      name: Quorum
      type: string
    - jsonPath: .status.failover
      name: Failover
      type: string
    - jsonPath: .status.conditions[?(@.type=='Ready')].reason
      name: Reason
      type: string
    - jsonPath: .status.connected
      name: Replicas
      priority: 1
      type: string
    - jsonPath: .status.effective.failoverMode
      name: Mode
      priority: 1
      type: string
    - jsonPath: .status.sequenceNumber
      name: Sequence
      priority: 1
      type: string
    - jsonPath: .status.version
      name: Version
      priority: 1
      type: string
    - jsonPath: .status.update.updated
      name: Updated
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=='Recoverable')].reason
      name: Recoverable
      priority: 1
      type: string
    - jsonPath: .status.role
      name: Role
      priority: 1
      type: string
    - jsonPath: .status.twin.role
      name: Twin
      priority: 1
      type: string
    - jsonPath: .spec.image
      name: Image
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: "A SQL Server Always On availability group: its pods, certificates, databases, services and failover."
        properties:
          spec:
            description: |-
              A SQL Server Always On availability group: its pods, certificates, databases, Services and
              failover.
            properties:
              acceptEula:
                description: "Must be true: you accept the licence terms of SQL Server."
                type: boolean
                x-kubernetes-validations:
                - message: "spec.acceptEula must be true: read and accept the SQL Server licence terms"
                  rule: self == true
              adminSecret:
                description: "Secret with the `sa` password. Default: a generated password in Secret `<name>-admin`."
                properties:
                  key:
                    description: Key in the Secret, such as `password`.
                    maxLength: 253
                    minLength: 1
                    pattern: ^[-._a-zA-Z0-9]+$
                    type: string
                  name:
                    description: Name of the Secret.
                    maxLength: 253
                    minLength: 1
                    pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                    type: string
                required:
                - key
                - name
                type: object
              asynchronous:
                description: |-
                  Asynchronous-commit replicas, which do not vote and are never promoted automatically: 0 to
                  8.
                properties:
                  pod:
                    description: "Pod fields of these replicas. Default: `spec.pod`."
                    properties:
                      affinity:
                        description: >-
                          Pod affinity. Replaces the default, which prefers a different node for each
                          replica.
                        properties:
                          nodeAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    preference:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                maxLength: 317
                                                type: string
                                              operator:
                                                maxLength: 317
                                                type: string
                                              values:
                                                items:
                                                  maxLength: 317
                                                  type: string
                                                maxItems: 1000
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          maxItems: 1000
                                          type: array
                                        matchFields:
                                          items:
                                            properties:
                                              key:
                                                maxLength: 317
                                                type: string
                                              operator:
                                                maxLength: 317
                                                type: string
                                              values:
                                                items:
                                                  maxLength: 317
                                                  type: string
                                                maxItems: 1000
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          maxItems: 1000
                                          type: array
                                      type: object
                                    weight:
                                      format: int32
                                      type: integer
                                  required:
                                  - preference
                                  - weight
                                  type: object
                                maxItems: 1000
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                properties:
                                  nodeSelectorTerms:
                                    items:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                maxLength: 317
                                                type: string
                                              operator:
                                                maxLength: 317
                                                type: string
                                              values:
                                                items:
                                                  maxLength: 317
                                                  type: string
                                                maxItems: 1000
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          maxItems: 1000
                                          type: array
                                        matchFields:
                                          items:
                                            properties:
                                              key:
                                                maxLength: 317
                                                type: string
                                              operator:
                                                maxLength: 317
                                                type: string
                                              values:
                                                items:
                                                  maxLength: 317
                                                  type: string
                                                maxItems: 1000
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          maxItems: 1000
                                          type: array
                                      type: object
                                    maxItems: 1000
                                    type: array
                                required:
                                - nodeSelectorTerms
                                type: object
                            type: object
                          podAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    podAffinityTerm:
                                      properties:
                                        labelSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    maxLength: 317
                                                    type: string
                                                  operator:
                                                    maxLength: 317
                                                    type: string
                                                  values:
                                                    items:
                                                      maxLength: 317
                                                      type: string
                                                    maxItems: 1000
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              maxItems: 1000
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                maxLength: 317
                                                type: string
                                              maxProperties: 64
                                              type: object
                                          type: object
                                        matchLabelKeys:
                                          items:
                                            maxLength: 317
                                            type: string
                                          maxItems: 1000
                                          type: array
                                        mismatchLabelKeys:
                                          items:
                                            maxLength: 317
                                            type: string
                                          maxItems: 1000
                                          type: array
                                        namespaceSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    maxLength: 317
                                                    type: string
                                                  operator:
                                                    maxLength: 317
                                                    type: string
                                                  values:
                                                    items:
                                                      maxLength: 317
                                                      type: string
                                                    maxItems: 1000
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              maxItems: 1000
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                maxLength: 317
                                                type: string
                                              maxProperties: 64
                                              type: object
                                          type: object
                                        namespaces:
                                          items:
                                            maxLength: 317
                                            type: string
                                          maxItems: 1000
                                          type: array
                                        topologyKey:
                                          maxLength: 317
                                          type: string
                                      required:
                                      - topologyKey
                                      type: object
                                    weight:
                                      format: int32
                                      type: integer
                                  required:
                                  - podAffinityTerm
                                  - weight
                                  type: object
                                maxItems: 1000
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                maxLength: 317
                                                type: string
                                              operator:
                                                maxLength: 317
                                                type: string
                                              values:
                                                items:
                                                  maxLength: 317
                                                  type: string
                                                maxItems: 1000
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          maxItems: 1000
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            maxLength: 317
                                            type: string
                                          maxProperties: 64
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items:
                                        maxLength: 317
                                        type: string
                                      maxItems: 1000
                                      type: array
                                    mismatchLabelKeys:
                                      items:
                                        maxLength: 317
                                        type: string
                                      maxItems: 1000
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                maxLength: 317
                                                type: string
                                              operator:
                                                maxLength: 317
                                                type: string
                                              values:
                                                items:
                                                  maxLength: 317
                                                  type: string
                                                maxItems: 1000
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          maxItems: 1000
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            maxLength: 317
                                            type: string
                                          maxProperties: 64
                                          type: object
                                      type: object
                                    namespaces:
                                      items:
                                        maxLength: 317
                                        type: string
                                      maxItems: 1000
                                      type: array
                                    topologyKey:
                                      maxLength: 317
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                maxItems: 1000
                                type: array
                            type: object
                          podAntiAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    podAffinityTerm:
                                      properties:
                                        labelSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    maxLength: 317
                                                    type: string
                                                  operator:
                                                    maxLength: 317
                                                    type: string
                                                  values:
                                                    items:
                                                      maxLength: 317
                                                      type: string
                                                    maxItems: 1000
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              maxItems: 1000
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                maxLength: 317
                                                type: string
                                              maxProperties: 64
                                              type: object
                                          type: object
                                        matchLabelKeys:
                                          items:
                                            maxLength: 317
                                            type: string
                                          maxItems: 1000
                                          type: array
                                        mismatchLabelKeys:
                                          items:
                                            maxLength: 317
                                            type: string
                                          maxItems: 1000
                                          type: array
                                        namespaceSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    maxLength: 317
                                                    type: string
                                                  operator:
                                                    maxLength: 317
                                                    type: string
                                                  values:
                                                    items:
                                                      maxLength: 317
                                                      type: string
                                                    maxItems: 1000
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              maxItems: 1000
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                maxLength: 317
                                                type: string
                                              maxProperties: 64
                                              type: object
                                          type: object
                                        namespaces:
                                          items:
                                            maxLength: 317
                                            type: string
                                          maxItems: 1000
                                          type: array
                                        topologyKey:
                                          maxLength: 317
                                          type: string
                                      required:
                                      - topologyKey
                                      type: object
                                    weight:
                                      format: int32
                                      type: integer
                                  required:
                                  - podAffinityTerm
                                  - weight
                                  type: object
                                maxItems: 1000
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                maxLength: 317
                                                type: string
                                              operator:
                                                maxLength: 317
                                                type: string
                                              values:
                                                items:
                                                  maxLength: 317
                                                  type: string
                                                maxItems: 1000
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          maxItems: 1000
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            maxLength: 317
                                            type: string
                                          maxProperties: 64
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items:
                                        maxLength: 317
                                        type: string
                                      maxItems: 1000
                                      type: array
                                    mismatchLabelKeys:
                                      items:
                                        maxLength: 317
                                        type: string
                                      maxItems: 1000
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                maxLength: 317
                                                type: string
                                              operator:
                                                maxLength: 317
                                                type: string
                                              values:
                                                items:
                                                  maxLength: 317
                                                  type: string
                                                maxItems: 1000
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          maxItems: 1000
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            maxLength: 317
                                            type: string
                                          maxProperties: 64
                                          type: object
                                      type: object
                                    namespaces:
                                      items:
                                        maxLength: 317
                                        type: string
                                      maxItems: 1000
                                      type: array
                                    topologyKey:
                                      maxLength: 317
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                maxItems: 1000
                                type: array
                            type: object
                        type: object
                      annotations:
                        additionalProperties:
                          maxLength: 65536
                          type: string
                        description: Additional pod annotations.
                        maxProperties: 64
                        type: object
                      dnsConfig:
                        description: Additional name servers, search domains and resolver options, as in a pod.
                        maxProperties: 64
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      dnsPolicy:
                        description: "ClusterFirst, or None with a `dnsConfig` that resolves cluster names. Default: ClusterFirst."
                        maxLength: 32
                        type: string
                      env:
                        description: "Additional variables of the SQL Server container, such as `{name: TZ, value: Europe/Berlin}`."
                        items:
                          maxProperties: 64
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 64
                        type: array
                      envFrom:
                        description: |-
                          ConfigMaps and Secrets with variables of the SQL Server container. Quorate does not check
                          their keys.
                        items:
                          maxProperties: 64
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 16
                        type: array
                      hostAliases:
                        description: Additional entries for `/etc/hosts`, as in a pod.
                        items:
                          maxProperties: 64
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 64
                        type: array
                      imagePullSecrets:
                        description: "Secrets for pulling images, such as `{name: registry}`."
                        items:
                          properties:
                            name:
                              maxLength: 253
                              type: string
                          required:
                          - name
                          type: object
                        maxItems: 16
                        type: array
                      labels:
                        additionalProperties:
                          maxLength: 63
                          type: string
                        description: "Additional pod labels, such as `team: shop`."
                        maxProperties: 64
                        type: object
                        x-kubernetes-validations:
                        - message: "pod.labels must not have the labels that the operator sets: quorate.dev/*, and app.kubernetes.io/name, instance, managed-by and component; remove them"
                          rule: >-
                            self.all(key, !key.startsWith('quorate.dev/') && !(key in
                            ['app.kubernetes.io/name', 'app.kubernetes.io/instance', 'app.kubernetes.io/managed-by',
                            'app.kubernetes.io/component']))
                      nodeSelector:
                        additionalProperties:
                          maxLength: 63
                          type: string
                        description: |-
                          Labels that a node must have to run the pods, such as `disk: fast`. Unless you set them,
                          `kubernetes.io/arch: amd64` and `kubernetes.io/os: linux` are added.
                        maxProperties: 64
                        type: object
                      priorityClassName:
                        description: "Pod priority class. Default: the cluster's default."
                        maxLength: 253
                        type: string
                      requireSpread:
                        description: "If true, two replicas of the group never share a node. Default: false (best effort)."
                        type: boolean
                      securityContext:
                        description: "Pod security context. Each field replaces Quorate's default, such as `runAsUser: 10001`."
                        maxProperties: 64
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      serviceAccountName:
                        description: "Service account of the pods. Its token is not mounted. Default: `default`."
                        maxLength: 253
                        type: string
                      sidecars:
                        description: |-
                          Additional containers, as in a pod. A failing one causes no failover. With `restartPolicy:
                          Always` it is a native sidecar, which starts before SQL Server and stops after it.
                        items:
                          maxProperties: 64
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 8
                        type: array
                      terminationGracePeriodSeconds:
                        description: |-
                          Seconds that a replica's pod has to stop, of which up to 20 are for a switchover: at least
                          30. If SQL Server is killed after that, it needs a crash recovery. Default: 1800.
                        format: int32
                        minimum: 30
                        type: integer
                      tolerations:
                        description: "Pod tolerations, such as `{key: databases, operator: Exists}`."
                        items:
                          properties:
                            effect:
                              maxLength: 317
                              type: string
                            key:
                              maxLength: 317
                              type: string
                            operator:
                              maxLength: 317
                              type: string
                            tolerationSeconds:
                              format: int64
                              type: integer
                            value:
                              maxLength: 317
                              type: string
                          type: object
                        maxItems: 64
                        type: array
                      topologySpreadConstraints:
                        description: |-
                          Topology spread constraints. They replace the default, which prefers a different zone for
                          each replica.
                        items:
                          properties:
                            labelSelector:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key:
                                        maxLength: 317
                                        type: string
                                      operator:
                                        maxLength: 317
                                        type: string
                                      values:
                                        items:
                                          maxLength: 317
                                          type: string
                                        maxItems: 1000
                                        type: array
                                    required:
                                    - key
                                    - operator
                                    type: object
                                  maxItems: 1000
                                  type: array
                                matchLabels:
                                  additionalProperties:
                                    maxLength: 317
                                    type: string
                                  maxProperties: 64
                                  type: object
                              type: object
                            matchLabelKeys:
                              items:
                                maxLength: 317
                                type: string
                              maxItems: 1000
                              type: array
                            maxSkew:
                              format: int32
                              type: integer
                            minDomains:
                              format: int32
                              type: integer
                            nodeAffinityPolicy:
                              maxLength: 317
                              type: string
                            nodeTaintsPolicy:
                              maxLength: 317
                              type: string
                            topologyKey:
                              maxLength: 317
                              type: string
                            whenUnsatisfiable:
                              maxLength: 317
                              type: string
                          required:
                          - maxSkew
                          - topologyKey
                          - whenUnsatisfiable
                          type: object
                        maxItems: 16
                        type: array
                      volumeMounts:
                        description: Where the SQL Server container mounts `volumes`.
                        items:
                          maxProperties: 64
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 32
                        type: array
                      volumes:
                        description: Additional volumes, as in a pod.
                        items:
                          maxProperties: 64
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 32
                        type: array
                    type: object
                  replicas:
                    description: Number of replicas. Synchronous and asynchronous ones together are 1 to 9.
                    format: int32
                    type: integer
                    x-kubernetes-validations:
                    - message: replicas must not be negative
                      rule: self >= 0
                  resources:
                    description: "Resources of these replicas. Default: `spec.resources`."
                    properties:
                      limits:
                        additionalProperties:
                          anyOf:
                          - type: integer
                          - type: string
                          maxLength: 64
                          pattern: >-
                            ^\+?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                          x-kubernetes-int-or-string: true
                        description: >-
                          Resource limits. `memory` is required and must be at least `2Gi`. SQL Server
                          uses 80% of it.
                        maxProperties: 8
                        type: object
                      requests:
                        additionalProperties:
                          anyOf:
                          - type: integer
                          - type: string
                          maxLength: 64
                          pattern: >-
                            ^\+?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                          x-kubernetes-int-or-string: true
                        description: "Resource requests, such as `cpu: \"2\"`. Default: the limits."
                        maxProperties: 8
                        type: object
                    type: object
                    x-kubernetes-validations:
                    - message: resources.limits.memory must be at least 2Gi, the minimum for SQL Server
                      rule: >-
                        has(self.limits) && 'memory' in self.limits &&
                        isQuantity(string(self.limits['memory'])) && quantity(string(self.limits['memory'])).compareTo(quantity('2Gi'))
                        >= 0
                  storage:
                    description: "Volumes of these replicas. Default: `spec.storage`."
                    properties:
                      deletionPolicy:
                        description: |-
                          Whether the volumes and their Secrets are retained or deleted when the `AvailabilityGroup`
                          is deleted. Default: Retain.
                        enum:
                        - Retain
                        - Delete
                        type: string
                      log:
                        description: |-
                          Separate volume for transaction logs. Cannot be added or removed later. Default: logs are on
                          the data volume.
                        properties:
                          maxSize:
                            description: "Size up to which the log volumes grow by themselves. Default: they do not."
                            maxLength: 32
                            minLength: 1
                            type: string
                          size:
                            description: |-
                              Log volume size, such as `10Gi`. Volumes cannot shrink, so an increase can be reverted only
                              until a volume has been expanded.
                            maxLength: 32
                            minLength: 1
                            type: string
                        required:
                        - size
                        type: object
                        x-kubernetes-validations:
                        - fieldPath: .size
                          message: >-
                            storage.log.size must be at least 16Mi, for the log of a new database; write it
                            like 10Gi
                          rule: isQuantity(self.size) && !quantity(self.size).isLessThan(quantity('16Mi'))
                        - fieldPath: .maxSize
                          message: >-
                            storage.log.maxSize must be a quantity of at least storage.log.size, such as
                            200Gi; raise or remove it
                          rule: "!has(self.maxSize) || isQuantity(self.maxSize) && (!isQuantity(self.size) || !quantity(self.maxSize).isLessThan(quantity(self.size)))"
                      maxSize:
                        description: |-
                          Size up to which the data volumes grow by themselves, whenever one is 80% full. Default: they
                          do not.
                        maxLength: 32
                        minLength: 1
                        type: string
                      size:
                        description: |-
                          Data volume size, such as `20Gi`. Volumes cannot shrink, so an increase can be reverted only
                          until a volume has been expanded.
                        maxLength: 32
                        minLength: 1
                        type: string
                      storageClassName:
                        description: |-
                          Storage class of the volumes. A change affects only new claims; the status lists those with
                          the old class. Default: the cluster's default class.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - size
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .size
                      message: >-
                        storage.size must be at least 128Mi, which the system databases need; write it
                        like 20Gi
                      rule: isQuantity(self.size) && !quantity(self.size).isLessThan(quantity('128Mi'))
                    - fieldPath: .maxSize
                      message: >-
                        storage.maxSize must be a quantity of at least storage.size, such as 200Gi;
                        raise or remove it
                      rule: "!has(self.maxSize) || isQuantity(self.maxSize) && (!isQuantity(self.size) || !quantity(self.maxSize).isLessThan(quantity(self.size)))"
                    - message: "storage.log cannot be added or removed later: the log files already exist"
                      rule: has(self.log) == has(oldSelf.log)
                required:
                - replicas
                type: object
              backup:
                description: |-
                  Backups to S3 or Azure Blob Storage, for point-in-time restore. Default: none, so transaction
                  logs grow until you back them up yourself.
                properties:
                  drill:
                    description: "Scheduled restore test on a separate instance. Default: none."
                    properties:
                      schedule:
                        description: |-
                          Cron schedule for the drill, in UTC unless it has a prefix such as `CRON_TZ=Europe/Berlin`:
                          `0 4 * * 0` is Sundays at 4:00. A new or changed drill also runs immediately.
                        maxLength: 100
                        type: string
                        x-kubernetes-validations:
                        - message: >-
                            spec.backup.drill.schedule must have five fields, such as '0 4 * * 0' for
                            Sundays at 4:00 UTC
                          rule: >-
                            self.contains('@') || self.contains('TZ=') ||
                            self.matches('^[[:space:]]*[^[:space:]]+([[:space:]]+[^[:space:]]+){4}[[:space:]]*$')
                      verify:
                        description: Queries that verify the restored databases. DBCC CHECKDB always runs.
                        items:
                          description: A query and its expected result.
                          properties:
                            database:
                              description: The database in which the query runs.
                              maxLength: 128
                              minLength: 1
                              type: string
                            expect:
                              description: "Expected value: a string, a number, or true or false for a bit."
                              maxLength: 1024
                              x-kubernetes-preserve-unknown-fields: true
                            query:
                              description: |-
                                The query, such as `SELECT COUNT(*) FROM dbo.invoice`. Only the first column of its first
                                row is compared.
                              maxLength: 8192
                              minLength: 1
                              type: string
                          required:
                          - database
                          - expect
                          - query
                          type: object
                        maxItems: 10
                        type: array
                    required:
                    - schedule
                    type: object
                  encryptionCertificate:
                    description: |-
                      One of the Secrets in `spec.encryption.certificates`. Its certificate encrypts new backups
                      with AES-256. Default: none.
                    maxLength: 253
                    minLength: 1
                    type: string
                  logIntervalSeconds:
                    description: |-
                      Seconds between log backups, and so the possible data loss if all volumes are lost: 30 to
                      3600. Default: 300.
                    format: int32
                    type: integer
                    x-kubernetes-validations:
                    - message: spec.backup.logIntervalSeconds must be from 30 to 3600; the default is 300
                      rule: self >= 30 && self <= 3600
                  retentionDays:
                    description: "Point-in-time restore window in days: 1 to 3650. Older files are deleted. Default: 14."
                    format: int32
                    type: integer
                    x-kubernetes-validations:
                    - message: spec.backup.retentionDays must be from 1 to 3650; the default is 14
                      rule: self >= 1 && self <= 3650
                  schedule:
                    description: |-
                      Cron schedule for full or differential backups, in UTC unless it has a prefix such as
                      `CRON_TZ=Europe/Berlin`. Default: `0 2 * * *`.
                    maxLength: 100
                    type: string
                    x-kubernetes-validations:
                    - message: >-
                        spec.backup.schedule must have five fields, such as '0 2 * * *' for daily at
                        2:00 UTC
                      rule: >-
                        self.contains('@') || self.contains('TZ=') ||
                        self.matches('^[[:space:]]*[^[:space:]]+([[:space:]]+[^[:space:]]+){4}[[:space:]]*$')
                  startEmptyAfterLine:
                    description: |-
                      A backup line, in quotes. A new group then starts with empty databases instead of restoring
                      that line. The field has no effect once the namespace has a later line, so it can stay in
                      Git. Default: a new group restores its backups.
                    maxLength: 8
                    pattern: ^[0-9a-fA-F]{8}$
                    type: string
                  store:
                    description: |-
                      Object store for the backups. A change triggers a full backup to the new location; the old
                      files are kept.
                    properties:
                      bucket:
                        description: |-
                          An existing bucket or Azure container, such as `shop-backups`. A folder, as in
                          `s3://shop-backups/prod`, is prepended to `path`.
                        maxLength: 120
                        type: string
                        x-kubernetes-validations:
                        - message: >-
                            store.bucket must have 3 to 63 lower-case letters, digits, '-' and '.', such as
                            shop-backups or s3://shop-backups/folder
                          rule: >-
                            self.matches('^[[:space:]]*(s3://|/)?[a-z0-9][-a-z0-9.]{1,61}[a-z0-9](/+[a-zA-Z0-9][-a-zA-Z0-9_.]*)*/*[[:space:]]*$') && !self.contains('..')
                      endpoint:
                        description: |-
                          Host, which must support HTTPS: `s3.eu-central-1.amazonaws.com`, `s3.example:9000`, or for
                          AzureBlob `shop.blob.core.windows.net`.
                        maxLength: 120
                        type: string
                        x-kubernetes-validations:
                        - message: >-
                            store.endpoint must be an HTTPS host, such as https://s3.example:9000; SQL
                            Server does not use HTTP
                          rule: >-
                            self.matches('^(?i)[[:space:]]*((https|s3)://)?[a-z0-9]([-a-z0-9.]*[a-z0-9])?(:[0-9]{1,5})?(/.*)?[[:space:]]*$')
                      path:
                        description: |-
                          Folder in the bucket, such as `prod/shop`. Each group gets a subfolder. Folders that
                          are only read may have any name. Default: the namespace.
                        maxLength: 120
                        type: string
                        x-kubernetes-validations:
                        - message: store.path must have no control characters, and no folder named '.' or '..'
                          rule: >-
                            self.matches('^[[:space:]]*[^[:cntrl:]]*[[:space:]]*$') &&
                            !self.matches(r'(^|[/\\])[.][.]?([/\\]|$)')
                      provider:
                        description: |-
                          `S3` needs SQL Server 2022 or later; `AzureBlob`, or `Azure`, also works with 2019. Default:
                          AzureBlob for a host in `blob.core.windows.net`, otherwise S3.
                        enum:
                        - S3
                        - AzureBlob
                        - Azure
                        type: string
                      region:
                        description: "Region of an S3 bucket. AzureBlob ignores it. Default: us-east-1."
                        maxLength: 40
                        pattern: ^[-a-zA-Z0-9_]+$
                        type: string
                      secretName:
                        description: |-
                          Secret with the keys `accessKeyId` and `secretAccessKey` (S3) or `sasToken` (AzureBlob) and,
                          for a private CA, `ca.crt`. SQL Server reads CAs only at startup, so a new CA causes a
                          rolling restart.
                        maxLength: 253
                        minLength: 1
                        pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                        type: string
                    required:
                    - bucket
                    - endpoint
                    - secretName
                    type: object
                    x-kubernetes-validations:
                    - message: "store.endpoint, bucket and path must have at most 120 characters together: SQL Server limits URLs to 259; shorten the path"
                      rule: "self.endpoint.size() + self.bucket.size() + (has(self.path) ? self.path.size() : 0) <= 120"
                    - message: >-
                        store.endpoint must be a DNS name without a port for AzureBlob, such as
                        shop.blob.core.windows.net; SQL Server accepts no IP address and only port 443
                      rule: "!has(self.provider) || self.provider == 'S3' || self.endpoint.matches('^(?i)[[:space:]]*(https://)?[-a-z0-9.]*[a-z][-a-z0-9.]*(:443)?(/.*)?[[:space:]]*$')"
                    - message: >-
                        store.endpoint has a path; the bucket belongs in store.bucket, and folders in
                        store.path
                      rule: "!self.endpoint.matches('[^:/]/+[^/[:space:]]') || self.endpoint.endsWith('/' + self.bucket) || self.endpoint.endsWith('/' + self.bucket + '/')"
                    - message: >-
                        store.path must consist of names with letters, digits, '-', '_' and '.',
                        separated by '/'
                      rule: "!has(self.path) || self.path.matches(r'^[[:space:]]*[/\\\\]*([a-zA-Z0-9_][-a-zA-Z0-9_.]*([/\\\\]+|[[:space:]]*$))*[[:space:]]*$')"
                required:
                - store
                type: object
                x-kubernetes-validations:
                - message: >-
                    spec.backup.retentionDays must be at most 15 times logIntervalSeconds, or a
                    database would have too many backups to restore; lower the one or raise the other
                  rule: "!has(self.retentionDays) || !has(self.logIntervalSeconds) || self.retentionDays <= 15 * self.logIntervalSeconds"
              certificateRotation:
                description: |-
                  Any value, such as `"2026-12-02"`. Change it to rotate the mirroring endpoint certificates,
                  one instance at a time.
                maxLength: 40
                pattern: ^[A-Za-z0-9.-]+$
                x-kubernetes-preserve-unknown-fields: true
              collation:
                description: "Server collation. Immutable. Default: SQL_Latin1_General_CP1_CI_AS."
                maxLength: 128
                minLength: 1
                pattern: ^[A-Za-z0-9_]+$
                type: string
              configuration:
                additionalProperties:
                  maxLength: 1024
                  x-kubernetes-preserve-unknown-fields: true
                description: |-
                  `mssql.conf` settings, as `sqlagent.enabled: true` or `sqlagent: {enabled: true}`. Defaults:
                  `network.tlsprotocols` is 1.2, and `network.forceencryption` is 1.
                maxProperties: 64
                type: object
              configurationOnly:
                description: "A replica that votes but holds no data: 0 or 1."
                properties:
                  edition:
                    description: "Edition of this replica (`MSSQL_PID`). Default: Express."
                    maxLength: 40
                    type: string
                    x-kubernetes-validations:
                    - message: >-
                        edition must be Express, Developer, Evaluation, Standard, StandardDeveloper,
                        Enterprise, EnterpriseCore or EnterpriseDeveloper
                      rule: >-
                        self.lowerAscii().matches('^(express|developer(
                        ?standard)?|evaluation|standard( ?developer)?|enterprise( ?core| ?developer)?)( edition)?$')
                  pod:
                    description: "Pod fields of this replica. Default: `spec.pod`."
                    properties:
                      affinity:
                        description: >-
                          Pod affinity. Replaces the default, which prefers a different node for each
                          replica.
                        properties:
                          nodeAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    preference:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                maxLength: 317
                                                type: string
                                              operator:
                                                maxLength: 317
                                                type: string
                                              values:
                                                items:
                                                  maxLength: 317
                                                  type: string
                                                maxItems: 1000
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          maxItems: 1000
                                          type: array
                                        matchFields:
                                          items:
                                            properties:
                                              key:
                                                maxLength: 317
                                                type: string
                                              operator:
                                                maxLength: 317
                                                type: string
                                              values:
                                                items:
                                                  maxLength: 317
                                                  type: string
                                                maxItems: 1000
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          maxItems: 1000
                                          type: array
                                      type: object
                                    weight:
                                      format: int32
                                      type: integer
                                  required:
                                  - preference
                                  - weight
                                  type: object
                                maxItems: 1000
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                properties:
                                  nodeSelectorTerms:
                                    items:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                maxLength: 317
                                                type: string
                                              operator:
                                                maxLength: 317
                                                type: string
                                              values:
                                                items:
                                                  maxLength: 317
                                                  type: string
                                                maxItems: 1000
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          maxItems: 1000
                                          type: array
                                        matchFields:
                                          items:
                                            properties:
                                              key:
                                                maxLength: 317
                                                type: string
                                              operator:
                                                maxLength: 317
                                                type: string
                                              values:
                                                items:
                                                  maxLength: 317
                                                  type: string
                                                maxItems: 1000
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          maxItems: 1000
                                          type: array
                                      type: object
                                    maxItems: 1000
                                    type: array
                                required:
                                - nodeSelectorTerms
                                type: object
                            type: object
                          podAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    podAffinityTerm:
                                      properties:
                                        labelSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    maxLength: 317
                                                    type: string
                                                  operator:
                                                    maxLength: 317
                                                    type: string
                                                  values:
                                                    items:
                                                      maxLength: 317
                                                      type: string
                                                    maxItems: 1000
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              maxItems: 1000
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                maxLength: 317
                                                type: string
                                              maxProperties: 64
                                              type: object
                                          type: object
                                        matchLabelKeys:
                                          items:
                                            maxLength: 317
                                            type: string
                                          maxItems: 1000
                                          type: array
                                        mismatchLabelKeys:
                                          items:
                                            maxLength: 317
                                            type: string
                                          maxItems: 1000
                                          type: array
                                        namespaceSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    maxLength: 317
                                                    type: string
                                                  operator:
                                                    maxLength: 317
                                                    type: string
                                                  values:
                                                    items:
                                                      maxLength: 317
                                                      type: string
                                                    maxItems: 1000
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              maxItems: 1000
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                maxLength: 317
                                                type: string
                                              maxProperties: 64
                                              type: object
                                          type: object
                                        namespaces:
                                          items:
                                            maxLength: 317
                                            type: string
                                          maxItems: 1000
                                          type: array
                                        topologyKey:
                                          maxLength: 317
                                          type: string
                                      required:
                                      - topologyKey
                                      type: object
                                    weight:
                                      format: int32
                                      type: integer
                                  required:
                                  - podAffinityTerm
                                  - weight
                                  type: object
                                maxItems: 1000
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                maxLength: 317
                                                type: string
                                              operator:
                                                maxLength: 317
                                                type: string
                                              values:
                                                items:
                                                  maxLength: 317
                                                  type: string
                                                maxItems: 1000
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          maxItems: 1000
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            maxLength: 317
                                            type: string
                                          maxProperties: 64
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items:
                                        maxLength: 317
                                        type: string
                                      maxItems: 1000
                                      type: array
                                    mismatchLabelKeys:
                                      items:
                                        maxLength: 317
                                        type: string
                                      maxItems: 1000
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                maxLength: 317
                                                type: string
                                              operator:
                                                maxLength: 317
                                                type: string
                                              values:
                                                items:
                                                  maxLength: 317
                                                  type: string
                                                maxItems: 1000
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          maxItems: 1000
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            maxLength: 317
                                            type: string
                                          maxProperties: 64
                                          type: object
                                      type: object
                                    namespaces:
                                      items:
                                        maxLength: 317
                                        type: string
                                      maxItems: 1000
                                      type: array
                                    topologyKey:
                                      maxLength: 317
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                maxItems: 1000
                                type: array
                            type: object
                          podAntiAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    podAffinityTerm:
                                      properties:
                                        labelSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    maxLength: 317
                                                    type: string
                                                  operator:
                                                    maxLength: 317
                                                    type: string
                                                  values:
                                                    items:
                                                      maxLength: 317
                                                      type: string
                                                    maxItems: 1000
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              maxItems: 1000
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                maxLength: 317
                                                type: string
                                              maxProperties: 64
                                              type: object
                                          type: object
                                        matchLabelKeys:
                                          items:
                                            maxLength: 317
                                            type: string
                                          maxItems: 1000
                                          type: array
                                        mismatchLabelKeys:
                                          items:
                                            maxLength: 317
                                            type: string
                                          maxItems: 1000
                                          type: array
                                        namespaceSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    maxLength: 317
                                                    type: string
                                                  operator:
                                                    maxLength: 317
                                                    type: string
                                                  values:
                                                    items:
                                                      maxLength: 317
                                                      type: string
                                                    maxItems: 1000
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              maxItems: 1000
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                maxLength: 317
                                                type: string
                                              maxProperties: 64
                                              type: object
                                          type: object
                                        namespaces:
                                          items:
                                            maxLength: 317
                                            type: string
                                          maxItems: 1000
                                          type: array
                                        topologyKey:
                                          maxLength: 317
                                          type: string
                                      required:
                                      - topologyKey
                                      type: object
                                    weight:
                                      format: int32
                                      type: integer
                                  required:
                                  - podAffinityTerm
                                  - weight
                                  type: object
                                maxItems: 1000
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                maxLength: 317
                                                type: string
                                              operator:
                                                maxLength: 317
                                                type: string
                                              values:
                                                items:
                                                  maxLength: 317
                                                  type: string
                                                maxItems: 1000
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          maxItems: 1000
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            maxLength: 317
                                            type: string
                                          maxProperties: 64
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items:
                                        maxLength: 317
                                        type: string
                                      maxItems: 1000
                                      type: array
                                    mismatchLabelKeys:
                                      items:
                                        maxLength: 317
                                        type: string
                                      maxItems: 1000
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                maxLength: 317
                                                type: string
                                              operator:
                                                maxLength: 317
                                                type: string
                                              values:
                                                items:
                                                  maxLength: 317
                                                  type: string
                                                maxItems: 1000
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          maxItems: 1000
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            maxLength: 317
                                            type: string
                                          maxProperties: 64
                                          type: object
                                      type: object
                                    namespaces:
                                      items:
                                        maxLength: 317
                                        type: string
                                      maxItems: 1000
                                      type: array
                                    topologyKey:
                                      maxLength: 317
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                maxItems: 1000
                                type: array
                            type: object
                        type: object
                      annotations:
                        additionalProperties:
                          maxLength: 65536
                          type: string
                        description: Additional pod annotations.
                        maxProperties: 64
                        type: object
                      dnsConfig:
                        description: Additional name servers, search domains and resolver options, as in a pod.
                        maxProperties: 64
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      dnsPolicy:
                        description: "ClusterFirst, or None with a `dnsConfig` that resolves cluster names. Default: ClusterFirst."
                        maxLength: 32
                        type: string
                      env:
                        description: "Additional variables of the SQL Server container, such as `{name: TZ, value: Europe/Berlin}`."
                        items:
                          maxProperties: 64
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 64
                        type: array
                      envFrom:
                        description: |-
                          ConfigMaps and Secrets with variables of the SQL Server container. Quorate does not check
                          their keys.
                        items:
                          maxProperties: 64
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 16
                        type: array
                      hostAliases:
                        description: Additional entries for `/etc/hosts`, as in a pod.
                        items:
                          maxProperties: 64
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 64
                        type: array
                      imagePullSecrets:
                        description: "Secrets for pulling images, such as `{name: registry}`."
                        items:
                          properties:
                            name:
                              maxLength: 253
                              type: string
                          required:
                          - name
                          type: object
                        maxItems: 16
                        type: array
                      labels:
                        additionalProperties:
                          maxLength: 63
                          type: string
                        description: "Additional pod labels, such as `team: shop`."
                        maxProperties: 64
                        type: object
                        x-kubernetes-validations:
                        - message: "pod.labels must not have the labels that the operator sets: quorate.dev/*, and app.kubernetes.io/name, instance, managed-by and component; remove them"
                          rule: >-
                            self.all(key, !key.startsWith('quorate.dev/') && !(key in
                            ['app.kubernetes.io/name', 'app.kubernetes.io/instance', 'app.kubernetes.io/managed-by',
                            'app.kubernetes.io/component']))
                      nodeSelector:
                        additionalProperties:
                          maxLength: 63
                          type: string
                        description: |-
                          Labels that a node must have to run the pods, such as `disk: fast`. Unless you set them,
                          `kubernetes.io/arch: amd64` and `kubernetes.io/os: linux` are added.
                        maxProperties: 64
                        type: object
                      priorityClassName:
                        description: "Pod priority class. Default: the cluster's default."
                        maxLength: 253
                        type: string
                      requireSpread:
                        description: "If true, two replicas of the group never share a node. Default: false (best effort)."
                        type: boolean
                      securityContext:
                        description: "Pod security context. Each field replaces Quorate's default, such as `runAsUser: 10001`."
                        maxProperties: 64
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      serviceAccountName:
                        description: "Service account of the pods. Its token is not mounted. Default: `default`."
                        maxLength: 253
                        type: string
                      sidecars:
                        description: |-
                          Additional containers, as in a pod. A failing one causes no failover. With `restartPolicy:
                          Always` it is a native sidecar, which starts before SQL Server and stops after it.
                        items:
                          maxProperties: 64
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 8
                        type: array
                      terminationGracePeriodSeconds:
                        description: |-
                          Seconds that a replica's pod has to stop, of which up to 20 are for a switchover: at least
                          30. If SQL Server is killed after that, it needs a crash recovery. Default: 1800.
                        format: int32
                        minimum: 30
                        type: integer
                      tolerations:
                        description: "Pod tolerations, such as `{key: databases, operator: Exists}`."
                        items:
                          properties:
                            effect:
                              maxLength: 317
                              type: string
                            key:
                              maxLength: 317
                              type: string
                            operator:
                              maxLength: 317
                              type: string
                            tolerationSeconds:
                              format: int64
                              type: integer
                            value:
                              maxLength: 317
                              type: string
                          type: object
                        maxItems: 64
                        type: array
                      topologySpreadConstraints:
                        description: |-
                          Topology spread constraints. They replace the default, which prefers a different zone for
                          each replica.
                        items:
                          properties:
                            labelSelector:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key:
                                        maxLength: 317
                                        type: string
                                      operator:
                                        maxLength: 317
                                        type: string
                                      values:
                                        items:
                                          maxLength: 317
                                          type: string
                                        maxItems: 1000
                                        type: array
                                    required:
                                    - key
                                    - operator
                                    type: object
                                  maxItems: 1000
                                  type: array
                                matchLabels:
                                  additionalProperties:
                                    maxLength: 317
                                    type: string
                                  maxProperties: 64
                                  type: object
                              type: object
                            matchLabelKeys:
                              items:
                                maxLength: 317
                                type: string
                              maxItems: 1000
                              type: array
                            maxSkew:
                              format: int32
                              type: integer
                            minDomains:
                              format: int32
                              type: integer
                            nodeAffinityPolicy:
                              maxLength: 317
                              type: string
                            nodeTaintsPolicy:
                              maxLength: 317
                              type: string
                            topologyKey:
                              maxLength: 317
                              type: string
                            whenUnsatisfiable:
                              maxLength: 317
                              type: string
                          required:
                          - maxSkew
                          - topologyKey
                          - whenUnsatisfiable
                          type: object
                        maxItems: 16
                        type: array
                      volumeMounts:
                        description: Where the SQL Server container mounts `volumes`.
                        items:
                          maxProperties: 64
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 32
                        type: array
                      volumes:
                        description: Additional volumes, as in a pod.
                        items:
                          maxProperties: 64
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 32
                        type: array
                    type: object
                  replicas:
                    description: "Number of replicas: 0 or 1."
                    format: int32
                    type: integer
                    x-kubernetes-validations:
                    - message: replicas must not be negative; set it to 0 or 1
                      rule: self >= 0
                  resources:
                    description: "Resources of this replica. Default: `spec.resources`."
                    properties:
                      limits:
                        additionalProperties:
                          anyOf:
                          - type: integer
                          - type: string
                          maxLength: 64
                          pattern: >-
                            ^\+?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                          x-kubernetes-int-or-string: true
                        description: >-
                          Resource limits. `memory` is required and must be at least `2Gi`. SQL Server
                          uses 80% of it.
                        maxProperties: 8
                        type: object
                      requests:
                        additionalProperties:
                          anyOf:
                          - type: integer
                          - type: string
                          maxLength: 64
                          pattern: >-
                            ^\+?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                          x-kubernetes-int-or-string: true
                        description: "Resource requests, such as `cpu: \"2\"`. Default: the limits."
                        maxProperties: 8
                        type: object
                    type: object
                    x-kubernetes-validations:
                    - message: resources.limits.memory must be at least 2Gi, the minimum for SQL Server
                      rule: >-
                        has(self.limits) && 'memory' in self.limits &&
                        isQuantity(string(self.limits['memory'])) && quantity(string(self.limits['memory'])).compareTo(quantity('2Gi'))
                        >= 0
                  storage:
                    description: "Volumes of this replica. Default: `spec.storage`."
                    properties:
                      deletionPolicy:
                        description: |-
                          Whether the volumes and their Secrets are retained or deleted when the `AvailabilityGroup`
                          is deleted. Default: Retain.
                        enum:
                        - Retain
                        - Delete
                        type: string
                      log:
                        description: |-
                          Separate volume for transaction logs. Cannot be added or removed later. Default: logs are on
                          the data volume.
                        properties:
                          maxSize:
                            description: "Size up to which the log volumes grow by themselves. Default: they do not."
                            maxLength: 32
                            minLength: 1
                            type: string
                          size:
                            description: |-
                              Log volume size, such as `10Gi`. Volumes cannot shrink, so an increase can be reverted only
                              until a volume has been expanded.
                            maxLength: 32
                            minLength: 1
                            type: string
                        required:
                        - size
                        type: object
                        x-kubernetes-validations:
                        - fieldPath: .size
                          message: >-
                            storage.log.size must be at least 16Mi, for the log of a new database; write it
                            like 10Gi
                          rule: isQuantity(self.size) && !quantity(self.size).isLessThan(quantity('16Mi'))
                        - fieldPath: .maxSize
                          message: >-
                            storage.log.maxSize must be a quantity of at least storage.log.size, such as
                            200Gi; raise or remove it
                          rule: "!has(self.maxSize) || isQuantity(self.maxSize) && (!isQuantity(self.size) || !quantity(self.maxSize).isLessThan(quantity(self.size)))"
                      maxSize:
                        description: |-
                          Size up to which the data volumes grow by themselves, whenever one is 80% full. Default: they
                          do not.
                        maxLength: 32
                        minLength: 1
                        type: string
                      size:
                        description: |-
                          Data volume size, such as `20Gi`. Volumes cannot shrink, so an increase can be reverted only
                          until a volume has been expanded.
                        maxLength: 32
                        minLength: 1
                        type: string
                      storageClassName:
                        description: |-
                          Storage class of the volumes. A change affects only new claims; the status lists those with
                          the old class. Default: the cluster's default class.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - size
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .size
                      message: >-
                        storage.size must be at least 128Mi, which the system databases need; write it
                        like 20Gi
                      rule: isQuantity(self.size) && !quantity(self.size).isLessThan(quantity('128Mi'))
                    - fieldPath: .maxSize
                      message: >-
                        storage.maxSize must be a quantity of at least storage.size, such as 200Gi;
                        raise or remove it
                      rule: "!has(self.maxSize) || isQuantity(self.maxSize) && (!isQuantity(self.size) || !quantity(self.maxSize).isLessThan(quantity(self.size)))"
                    - message: "storage.log cannot be added or removed later: the log files already exist"
                      rule: has(self.log) == has(oldSelf.log)
                required:
                - replicas
                type: object
              databases:
                description: |-
                  Databases in the group. Each is created once, when first listed. Removing an entry does not
                  remove the database from the availability group.
                items:
                  description: A database of the group.
                  properties:
                    management:
                      description: "With Ignore, the operator leaves this database alone. Default: Managed."
                      enum:
                      - Managed
                      - Ignore
                      type: string
                    masterKeyPasswordSecret:
                      description: |-
                        Secret with the password of the database master key, so that every replica can open it.
                        Default: none.
                      properties:
                        key:
                          description: Key in the Secret, such as `password`.
                          maxLength: 253
                          minLength: 1
                          pattern: ^[-._a-zA-Z0-9]+$
                          type: string
                        name:
                          description: Name of the Secret.
                          maxLength: 253
                          minLength: 1
                          pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                          type: string
                      required:
                      - key
                      - name
                      type: object
                    name:
                      description: "Name of the database: 1 to 128 characters."
                      maxLength: 128
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                      - message: a database name must not contain control characters
                        rule: self.matches('^[^\\x00-\\x1f\\x7f]+$')
                      - message: a database name must not be that of a system database
                        rule: "!(self.lowerAscii() in ['master', 'model', 'msdb', 'tempdb', 'distribution'])"
                    restoreFrom:
                      description: |-
                        Restores this database, when first listed, from the backups of another database in the
                        group. Default: an empty database.
                      properties:
                        database:
                          description: Database whose backups are restored, such as `orders`.
                          maxLength: 128
                          minLength: 1
                          type: string
                        era:
                          description: |-
                            With a twin: reads only the backups taken in this era by its leader, to recover commits lost
                            in a forced leader change. Default: all of this group's backups.
                          format: int32
                          minimum: 1
                          type: integer
                        line:
                          description: |-
                            Backup line to restore from, in quotes, as listed by `kubectl quorate lines`. Default: this
                            group's line.
                          maxLength: 8
                          pattern: ^[0-9a-fA-F]{8}$
                          type: string
                        pointInTime:
                          description: "Point in time to restore to, such as `2026-03-01T02:10:00Z`. Default: the latest available."
                          maxLength: 64
                          type: string
                          x-kubernetes-validations:
                          - message: >-
                              pointInTime must be a timestamp with a zone, such as 2026-03-01T02:10:00Z or
                              '2026-03-01 03:10 +01:00'
                            rule: >-
                              self.matches('^(?i) *[0-9]{4}-[0-9]{2}-[0-9]{2}[t ]+[0-9:.,]+
                              *(z|utc|gmt|(utc|gmt)? ?[-+][0-9:]+( [a-z]+)?) *$')
                        store:
                          description: |-
                            Object store to restore from, if the twin uses a different one. Default:
                            `spec.backup.store`.
                          properties:
                            bucket:
                              description: |-
                                An existing bucket or Azure container, such as `shop-backups`. A folder, as in
                                `s3://shop-backups/prod`, is prepended to `path`.
                              maxLength: 120
                              type: string
                              x-kubernetes-validations:
                              - message: >-
                                  store.bucket must have 3 to 63 lower-case letters, digits, '-' and '.', such as
                                  shop-backups or s3://shop-backups/folder
                                rule: >-
                                  self.matches('^[[:space:]]*(s3://|/)?[a-z0-9][-a-z0-9.]{1,61}[a-z0-9](/+[a-zA-Z0-9][-a-zA-Z0-9_.]*)*/*[[:space:]]*$') && !self.contains('..')
                            endpoint:
                              description: |-
                                Host, which must support HTTPS: `s3.eu-central-1.amazonaws.com`, `s3.example:9000`, or for
                                AzureBlob `shop.blob.core.windows.net`.
                              maxLength: 120
                              type: string
                              x-kubernetes-validations:
                              - message: >-
                                  store.endpoint must be an HTTPS host, such as https://s3.example:9000; SQL
                                  Server does not use HTTP
                                rule: >-
                                  self.matches('^(?i)[[:space:]]*((https|s3)://)?[a-z0-9]([-a-z0-9.]*[a-z0-9])?(:[0-9]{1,5})?(/.*)?[[:space:]]*$')
                            path:
                              description: |-
                                Folder in the bucket, such as `prod/shop`. Each group gets a subfolder. Folders that
                                are only read may have any name. Default: the namespace.
                              maxLength: 120
                              type: string
                              x-kubernetes-validations:
                              - message: store.path must have no control characters, and no folder named '.' or '..'
                                rule: >-
                                  self.matches('^[[:space:]]*[^[:cntrl:]]*[[:space:]]*$') &&
                                  !self.matches(r'(^|[/\\])[.][.]?([/\\]|$)')
                            provider:
                              description: |-
                                `S3` needs SQL Server 2022 or later; `AzureBlob`, or `Azure`, also works with 2019. Default:
                                AzureBlob for a host in `blob.core.windows.net`, otherwise S3.
                              enum:
                              - S3
                              - AzureBlob
                              - Azure
                              type: string
                            region:
                              description: "Region of an S3 bucket. AzureBlob ignores it. Default: us-east-1."
                              maxLength: 40
                              pattern: ^[-a-zA-Z0-9_]+$
                              type: string
                            secretName:
                              description: |-
                                Secret with the keys `accessKeyId` and `secretAccessKey` (S3) or `sasToken` (AzureBlob) and,
                                for a private CA, `ca.crt`. SQL Server reads CAs only at startup, so a new CA causes a
                                rolling restart.
                              maxLength: 253
                              minLength: 1
                              pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                              type: string
                          required:
                          - bucket
                          - endpoint
                          - secretName
                          type: object
                          x-kubernetes-validations:
                          - message: "store.endpoint, bucket and path must have at most 120 characters together: SQL Server limits URLs to 259; shorten the path"
                            rule: "self.endpoint.size() + self.bucket.size() + (has(self.path) ? self.path.size() : 0) <= 120"
                          - message: >-
                              store.endpoint must be a DNS name without a port for AzureBlob, such as
                              shop.blob.core.windows.net; SQL Server accepts no IP address and only port 443
                            rule: "!has(self.provider) || self.provider == 'S3' || self.endpoint.matches('^(?i)[[:space:]]*(https://)?[-a-z0-9.]*[a-z][-a-z0-9.]*(:443)?(/.*)?[[:space:]]*$')"
                          - message: >-
                              store.endpoint has a path; the bucket belongs in store.bucket, and folders in
                              store.path
                            rule: "!self.endpoint.matches('[^:/]/+[^/[:space:]]') || self.endpoint.endsWith('/' + self.bucket) || self.endpoint.endsWith('/' + self.bucket + '/')"
                      required:
                      - database
                      type: object
                  required:
                  - name
                  type: object
                maxItems: 100
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              disableSa:
                description: |-
                  If true, `sa` is disabled on every instance once it is set up. Quorate never enables it
                  again. Default: false.
                type: boolean
              edition:
                description: |-
                  Edition of the data replicas (`MSSQL_PID`): Developer, Evaluation, Standard,
                  StandardDeveloper, Enterprise, EnterpriseCore or EnterpriseDeveloper. Default: Developer,
                  which is not licensed for production.
                maxLength: 40
                type: string
                x-kubernetes-validations:
                - message: >-
                    edition must be Developer, Evaluation, Standard, StandardDeveloper, Enterprise,
                    EnterpriseCore or EnterpriseDeveloper
                  rule: >-
                    self.lowerAscii().matches('^(developer( ?standard)?|evaluation|standard(
                    ?developer)?|enterprise( ?core| ?developer)?)( edition)?$')
              encryption:
                description: "Certificates for transparent data encryption (TDE) and encrypted backups. Default: none."
                properties:
                  certificates:
                    description: |-
                      Certificates that every data replica and drill gets before any data. Quorate never creates
                      or drops one.
                    items:
                      description: A certificate with its private key.
                      properties:
                        secretName:
                          description: |-
                            Secret with the output of BACKUP CERTIFICATE, in the keys `certificate.cer`, `private.pvk`
                            and `password`.
                          maxLength: 253
                          minLength: 1
                          type: string
                      required:
                      - secretName
                      type: object
                    maxItems: 20
                    type: array
                type: object
              failover:
                description: Automatic failover settings.
                properties:
                  healthCheckLevel:
                    description: |-
                      Which faults of a running primary cause a failover. Each level includes the previous ones.
                      Disabled: none. Unresponsive: it accepts connections but does not respond. System:
                      sp_server_diagnostics reports a system error. Database: a database in the group is SUSPECT,
                      RECOVERY_PENDING or OFFLINE. Default: Database.
                    enum:
                    - Disabled
                    - Unresponsive
                    - System
                    - Database
                    type: string
                  healthCheckTimeoutSeconds:
                    description: "Seconds that a health check must keep failing before a failover. Default: 60."
                    format: int32
                    maximum: 3600
                    minimum: 15
                    type: integer
                  minimumIntervalSeconds:
                    description: "Minimum seconds between unplanned failovers: 0 to 86400. Default: 60."
                    format: int32
                    type: integer
                    x-kubernetes-validations:
                    - message: spec.failover.minimumIntervalSeconds must be from 0 to 86400; the default is 60
                      rule: self >= 0 && self <= 86400
                  mode:
                    description: |-
                      When to fail over automatically. Automatic: whenever it is safe. RequireCommitQuorum: only
                      with a commit quorum of at least 1. Manual: never. Default: Automatic.
                    enum:
                    - Automatic
                    - RequireCommitQuorum
                    - Manual
                    type: string
                  sessionTimeoutSeconds:
                    description: |-
                      The replicas' `SESSION_TIMEOUT` in seconds, which is the minimum time to detect a lost node.
                      Microsoft recommends 10 or more, to avoid false failures under heavy load. Default: 10, or
                      what a DBA has set.
                    format: int32
                    minimum: 5
                    type: integer
                  suspectAfterSeconds:
                    description: |-
                      Seconds without a response before the primary is suspected to have failed: 1 to 600.
                      Default: 3.
                    format: int32
                    type: integer
                    x-kubernetes-validations:
                    - message: spec.failover.suspectAfterSeconds must be from 1 to 600; the default is 3
                      rule: self >= 1 && self <= 600
                type: object
              hibernate:
                description: |-
                  If true, all pods stop, the primary last and after a final log backup. Volumes are kept.
                  Not with `twin`. Default: false.
                type: boolean
              image:
                description: |-
                  SQL Server image, such as `mcr.microsoft.com/mssql/server:2025-CU10-ubuntu-24.04`. Use a
                  digest or an immutable tag.
                maxLength: 512
                minLength: 1
                type: string
              importFrom:
                description: |-
                  Moves a new group's databases in from another SQL Server, by its backups. Cannot be added
                  later, and should be removed after the cutover. Default: none.
                properties:
                  cutover:
                    description: |-
                      TailLog: follow the log backups until each database has one taken WITH NORECOVERY. Now:
                      restore what is there and open the databases, without later commits. Default: TailLog.
                    enum:
                    - TailLog
                    - Now
                    type: string
                  enableBroker:
                    description: "Whether Service Broker is turned on (ENABLE_BROKER). Default: false."
                    type: boolean
                  keepCdc:
                    description: "Whether change data capture stays on (KEEP_CDC). Default: false."
                    type: boolean
                  serverObjectsSecret:
                    description: |-
                      Secret with the source's logins and Agent jobs, as `kubectl quorate assess` writes it. It is
                      read until the cutover, and needs `serverObjects.logins`. Default: none.
                    maxLength: 253
                    minLength: 1
                    type: string
                  store:
                    description: |-
                      Where the backups are. Quorate reads `path/<database>/` if that has a full backup, and
                      otherwise `path`, with all subfolders. Here `path` defaults to the whole bucket. The key
                      needs read and list permissions, and on Azure also write, because RESTORE leases blobs.
                    properties:
                      bucket:
                        description: |-
                          An existing bucket or Azure container, such as `shop-backups`. A folder, as in
                          `s3://shop-backups/prod`, is prepended to `path`.
                        maxLength: 120
                        type: string
                        x-kubernetes-validations:
                        - message: >-
                            store.bucket must have 3 to 63 lower-case letters, digits, '-' and '.', such as
                            shop-backups or s3://shop-backups/folder
                          rule: >-
                            self.matches('^[[:space:]]*(s3://|/)?[a-z0-9][-a-z0-9.]{1,61}[a-z0-9](/+[a-zA-Z0-9][-a-zA-Z0-9_.]*)*/*[[:space:]]*$') && !self.contains('..')
                      endpoint:
                        description: |-
                          Host, which must support HTTPS: `s3.eu-central-1.amazonaws.com`, `s3.example:9000`, or for
                          AzureBlob `shop.blob.core.windows.net`.
                        maxLength: 120
                        type: string
                        x-kubernetes-validations:
                        - message: >-
                            store.endpoint must be an HTTPS host, such as https://s3.example:9000; SQL
                            Server does not use HTTP
                          rule: >-
                            self.matches('^(?i)[[:space:]]*((https|s3)://)?[a-z0-9]([-a-z0-9.]*[a-z0-9])?(:[0-9]{1,5})?(/.*)?[[:space:]]*$')
                      path:
                        description: |-
                          Folder in the bucket, such as `prod/shop`. Each group gets a subfolder. Folders that
                          are only read may have any name. Default: the namespace.
                        maxLength: 120
                        type: string
                        x-kubernetes-validations:
                        - message: store.path must have no control characters, and no folder named '.' or '..'
                          rule: >-
                            self.matches('^[[:space:]]*[^[:cntrl:]]*[[:space:]]*$') &&
                            !self.matches(r'(^|[/\\])[.][.]?([/\\]|$)')
                      provider:
                        description: |-
                          `S3` needs SQL Server 2022 or later; `AzureBlob`, or `Azure`, also works with 2019. Default:
                          AzureBlob for a host in `blob.core.windows.net`, otherwise S3.
                        enum:
                        - S3
                        - AzureBlob
                        - Azure
                        type: string
                      region:
                        description: "Region of an S3 bucket. AzureBlob ignores it. Default: us-east-1."
                        maxLength: 40
                        pattern: ^[-a-zA-Z0-9_]+$
                        type: string
                      secretName:
                        description: |-
                          Secret with the keys `accessKeyId` and `secretAccessKey` (S3) or `sasToken` (AzureBlob) and,
                          for a private CA, `ca.crt`. SQL Server reads CAs only at startup, so a new CA causes a
                          rolling restart.
                        maxLength: 253
                        minLength: 1
                        pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                        type: string
                    required:
                    - bucket
                    - endpoint
                    - secretName
                    type: object
                    x-kubernetes-validations:
                    - message: "store.endpoint, bucket and path must have at most 120 characters together: SQL Server limits URLs to 259; shorten the path"
                      rule: "self.endpoint.size() + self.bucket.size() + (has(self.path) ? self.path.size() : 0) <= 120"
                    - message: >-
                        store.endpoint must be a DNS name without a port for AzureBlob, such as
                        shop.blob.core.windows.net; SQL Server accepts no IP address and only port 443
                      rule: "!has(self.provider) || self.provider == 'S3' || self.endpoint.matches('^(?i)[[:space:]]*(https://)?[-a-z0-9.]*[a-z][-a-z0-9.]*(:443)?(/.*)?[[:space:]]*$')"
                    - message: >-
                        store.endpoint has a path; the bucket belongs in store.bucket, and folders in
                        store.path
                      rule: "!self.endpoint.matches('[^:/]/+[^/[:space:]]') || self.endpoint.endsWith('/' + self.bucket) || self.endpoint.endsWith('/' + self.bucket + '/')"
                required:
                - store
                type: object
                x-kubernetes-validations:
                - message: >-
                    the location, keepCdc and enableBroker of spec.importFrom cannot be changed;
                    delete the group and apply it again
                  rule: "self.store.endpoint == oldSelf.store.endpoint && self.store.bucket == oldSelf.store.bucket && (has(self.store.path) ? has(oldSelf.store.path) && self.store.path == oldSelf.store.path : !has(oldSelf.store.path)) && (has(self.keepCdc) ? has(oldSelf.keepCdc) && self.keepCdc == oldSelf.keepCdc : !has(oldSelf.keepCdc)) && (has(self.enableBroker) ? has(oldSelf.enableBroker) && self.enableBroker == oldSelf.enableBroker : !has(oldSelf.enableBroker))"
              logins:
                description: |-
                  Application logins, created with the same SID on every replica. A login removed from this
                  list is disabled, and is enabled when you list it again.
                items:
                  description: An application login.
                  properties:
                    connectionSecret:
                      description: |-
                        Name of a Secret that Quorate keeps for the application, with host, port, database, user,
                        password, CA and connection strings. It is deleted when this field is removed. Default: none.
                      maxLength: 253
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                      type: string
                    connectionSecretMetadata:
                      description: |-
                        Labels and annotations for `connectionSecret` alone, such as those of a tool that copies
                        Secrets.
                      properties:
                        annotations:
                          additionalProperties:
                            maxLength: 65536
                            type: string
                          description: Additional annotations.
                          maxProperties: 64
                          type: object
                        labels:
                          additionalProperties:
                            maxLength: 63
                            type: string
                          description: "Additional labels, such as `team: shop`."
                          maxProperties: 64
                          type: object
                          x-kubernetes-validations:
                          - message: "metadata.labels must not have the labels that the operator sets: quorate.dev/*, and app.kubernetes.io/name, instance, managed-by and component; remove them"
                            rule: >-
                              self.all(key, !key.startsWith('quorate.dev/') && !(key in
                              ['app.kubernetes.io/name', 'app.kubernetes.io/instance', 'app.kubernetes.io/managed-by',
                              'app.kubernetes.io/component']))
                      type: object
                    databases:
                      description: |-
                        Databases in which the login has a user, and its roles there. Removing an entry denies the
                        user CONNECT until you list the database again.
                      items:
                        description: A database in which a login has a user.
                        properties:
                          name:
                            description: Name of a database in `spec.databases`.
                            maxLength: 128
                            minLength: 1
                            type: string
                          roles:
                            description: |-
                              The user's database roles, such as `db_datareader`. The user is removed from unlisted fixed
                              roles, but stays in user-defined ones. If unset, no role is changed. `[]` means no fixed
                              role; in a group that was created by Quorate 0.0.5 or earlier, write `[public]` for that.
                            items:
                              maxLength: 128
                              minLength: 1
                              type: string
                            maxItems: 32
                            type: array
                        required:
                        - name
                        type: object
                      maxItems: 100
                      type: array
                      x-kubernetes-list-map-keys:
                      - name
                      x-kubernetes-list-type: map
                    name:
                      description: "Name of the SQL Server login: 1 to 128 characters."
                      maxLength: 128
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                      - message: "a login name must not contain control characters or a backslash: only SQL logins are supported"
                        rule: self.matches('^[^\\x00-\\x1f\\x7f\\\\]+$')
                      - message: "a login name must not be 'sa' or begin with 'quorate_' or '##': those are reserved"
                        rule: >-
                          self.lowerAscii() != 'sa' && !self.lowerAscii().startsWith('quorate_') &&
                          !self.startsWith('##')
                    passwordSecret:
                      description: "Secret with the login's password. Default: a generated one, in `connectionSecret`."
                      properties:
                        key:
                          description: Key in the Secret, such as `password`.
                          maxLength: 253
                          minLength: 1
                          pattern: ^[-._a-zA-Z0-9]+$
                          type: string
                        name:
                          description: Name of the Secret.
                          maxLength: 253
                          minLength: 1
                          pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                          type: string
                      required:
                      - key
                      - name
                      type: object
                  required:
                  - name
                  type: object
                  x-kubernetes-validations:
                  - message: >-
                      a login needs a password; set passwordSecret, or connectionSecret to have one
                      generated
                    rule: has(self.passwordSecret) || has(self.connectionSecret)
                maxItems: 100
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              metadata:
                description: |-
                  Labels and annotations for every object that the operator creates for the group. They
                  are updated in place.
                properties:
                  annotations:
                    additionalProperties:
                      maxLength: 65536
                      type: string
                    description: Additional annotations.
                    maxProperties: 64
                    type: object
                  labels:
                    additionalProperties:
                      maxLength: 63
                      type: string
                    description: "Additional labels, such as `team: shop`."
                    maxProperties: 64
                    type: object
                    x-kubernetes-validations:
                    - message: "metadata.labels must not have the labels that the operator sets: quorate.dev/*, and app.kubernetes.io/name, instance, managed-by and component; remove them"
                      rule: >-
                        self.all(key, !key.startsWith('quorate.dev/') && !(key in
                        ['app.kubernetes.io/name', 'app.kubernetes.io/instance', 'app.kubernetes.io/managed-by',
                        'app.kubernetes.io/component']))
                type: object
              paused:
                description: "If true, the operator stops managing this group, including failover. Default: false."
                type: boolean
              pod:
                description: |-
                  Additional pod fields, such as tolerations. Labels and annotations are updated in place.
                  Other changes cause a rolling restart.
                properties:
                  affinity:
                    description: >-
                      Pod affinity. Replaces the default, which prefers a different node for each
                      replica.
                    properties:
                      nodeAffinity:
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                preference:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            maxLength: 317
                                            type: string
                                          operator:
                                            maxLength: 317
                                            type: string
                                          values:
                                            items:
                                              maxLength: 317
                                              type: string
                                            maxItems: 1000
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      maxItems: 1000
                                      type: array
                                    matchFields:
                                      items:
                                        properties:
                                          key:
                                            maxLength: 317
                                            type: string
                                          operator:
                                            maxLength: 317
                                            type: string
                                          values:
                                            items:
                                              maxLength: 317
                                              type: string
                                            maxItems: 1000
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      maxItems: 1000
                                      type: array
                                  type: object
                                weight:
                                  format: int32
                                  type: integer
                              required:
                              - preference
                              - weight
                              type: object
                            maxItems: 1000
                            type: array
                          requiredDuringSchedulingIgnoredDuringExecution:
                            properties:
                              nodeSelectorTerms:
                                items:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            maxLength: 317
                                            type: string
                                          operator:
                                            maxLength: 317
                                            type: string
                                          values:
                                            items:
                                              maxLength: 317
                                              type: string
                                            maxItems: 1000
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      maxItems: 1000
                                      type: array
                                    matchFields:
                                      items:
                                        properties:
                                          key:
                                            maxLength: 317
                                            type: string
                                          operator:
                                            maxLength: 317
                                            type: string
                                          values:
                                            items:
                                              maxLength: 317
                                              type: string
                                            maxItems: 1000
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      maxItems: 1000
                                      type: array
                                  type: object
                                maxItems: 1000
                                type: array
                            required:
                            - nodeSelectorTerms
                            type: object
                        type: object
                      podAffinity:
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                podAffinityTerm:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                maxLength: 317
                                                type: string
                                              operator:
                                                maxLength: 317
                                                type: string
                                              values:
                                                items:
                                                  maxLength: 317
                                                  type: string
                                                maxItems: 1000
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          maxItems: 1000
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            maxLength: 317
                                            type: string
                                          maxProperties: 64
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items:
                                        maxLength: 317
                                        type: string
                                      maxItems: 1000
                                      type: array
                                    mismatchLabelKeys:
                                      items:
                                        maxLength: 317
                                        type: string
                                      maxItems: 1000
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                maxLength: 317
                                                type: string
                                              operator:
                                                maxLength: 317
                                                type: string
                                              values:
                                                items:
                                                  maxLength: 317
                                                  type: string
                                                maxItems: 1000
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          maxItems: 1000
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            maxLength: 317
                                            type: string
                                          maxProperties: 64
                                          type: object
                                      type: object
                                    namespaces:
                                      items:
                                        maxLength: 317
                                        type: string
                                      maxItems: 1000
                                      type: array
                                    topologyKey:
                                      maxLength: 317
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                weight:
                                  format: int32
                                  type: integer
                              required:
                              - podAffinityTerm
                              - weight
                              type: object
                            maxItems: 1000
                            type: array
                          requiredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                labelSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            maxLength: 317
                                            type: string
                                          operator:
                                            maxLength: 317
                                            type: string
                                          values:
                                            items:
                                              maxLength: 317
                                              type: string
                                            maxItems: 1000
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      maxItems: 1000
                                      type: array
                                    matchLabels:
                                      additionalProperties:
                                        maxLength: 317
                                        type: string
                                      maxProperties: 64
                                      type: object
                                  type: object
                                matchLabelKeys:
                                  items:
                                    maxLength: 317
                                    type: string
                                  maxItems: 1000
                                  type: array
                                mismatchLabelKeys:
                                  items:
                                    maxLength: 317
                                    type: string
                                  maxItems: 1000
                                  type: array
                                namespaceSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            maxLength: 317
                                            type: string
                                          operator:
                                            maxLength: 317
                                            type: string
                                          values:
                                            items:
                                              maxLength: 317
                                              type: string
                                            maxItems: 1000
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      maxItems: 1000
                                      type: array
                                    matchLabels:
                                      additionalProperties:
                                        maxLength: 317
                                        type: string
                                      maxProperties: 64
                                      type: object
                                  type: object
                                namespaces:
                                  items:
                                    maxLength: 317
                                    type: string
                                  maxItems: 1000
                                  type: array
                                topologyKey:
                                  maxLength: 317
                                  type: string
                              required:
                              - topologyKey
                              type: object
                            maxItems: 1000
                            type: array
                        type: object
                      podAntiAffinity:
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                podAffinityTerm:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                maxLength: 317
                                                type: string
                                              operator:
                                                maxLength: 317
                                                type: string
                                              values:
                                                items:
                                                  maxLength: 317
                                                  type: string
                                                maxItems: 1000
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          maxItems: 1000
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            maxLength: 317
                                            type: string
                                          maxProperties: 64
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items:
                                        maxLength: 317
                                        type: string
                                      maxItems: 1000
                                      type: array
                                    mismatchLabelKeys:
                                      items:
                                        maxLength: 317
                                        type: string
                                      maxItems: 1000
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                maxLength: 317
                                                type: string
                                              operator:
                                                maxLength: 317
                                                type: string
                                              values:
                                                items:
                                                  maxLength: 317
                                                  type: string
                                                maxItems: 1000
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          maxItems: 1000
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            maxLength: 317
                                            type: string
                                          maxProperties: 64
                                          type: object
                                      type: object
                                    namespaces:
                                      items:
                                        maxLength: 317
                                        type: string
                                      maxItems: 1000
                                      type: array
                                    topologyKey:
                                      maxLength: 317
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                weight:
                                  format: int32
                                  type: integer
                              required:
                              - podAffinityTerm
                              - weight
                              type: object
                            maxItems: 1000
                            type: array
                          requiredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                labelSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            maxLength: 317
                                            type: string
                                          operator:
                                            maxLength: 317
                                            type: string
                                          values:
                                            items:
                                              maxLength: 317
                                              type: string
                                            maxItems: 1000
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      maxItems: 1000
                                      type: array
                                    matchLabels:
                                      additionalProperties:
                                        maxLength: 317
                                        type: string
                                      maxProperties: 64
                                      type: object
                                  type: object
                                matchLabelKeys:
                                  items:
                                    maxLength: 317
                                    type: string
                                  maxItems: 1000
                                  type: array
                                mismatchLabelKeys:
                                  items:
                                    maxLength: 317
                                    type: string
                                  maxItems: 1000
                                  type: array
                                namespaceSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            maxLength: 317
                                            type: string
                                          operator:
                                            maxLength: 317
                                            type: string
                                          values:
                                            items:
                                              maxLength: 317
                                              type: string
                                            maxItems: 1000
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      maxItems: 1000
                                      type: array
                                    matchLabels:
                                      additionalProperties:
                                        maxLength: 317
                                        type: string
                                      maxProperties: 64
                                      type: object
                                  type: object
                                namespaces:
                                  items:
                                    maxLength: 317
                                    type: string
                                  maxItems: 1000
                                  type: array
                                topologyKey:
                                  maxLength: 317
                                  type: string
                              required:
                              - topologyKey
                              type: object
                            maxItems: 1000
                            type: array
                        type: object
                    type: object
                  annotations:
                    additionalProperties:
                      maxLength: 65536
                      type: string
                    description: Additional pod annotations.
                    maxProperties: 64
                    type: object
                  dnsConfig:
                    description: Additional name servers, search domains and resolver options, as in a pod.
                    maxProperties: 64
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  dnsPolicy:
                    description: "ClusterFirst, or None with a `dnsConfig` that resolves cluster names. Default: ClusterFirst."
                    maxLength: 32
                    type: string
                  env:
                    description: "Additional variables of the SQL Server container, such as `{name: TZ, value: Europe/Berlin}`."
                    items:
                      maxProperties: 64
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 64
                    type: array
                  envFrom:
                    description: |-
                      ConfigMaps and Secrets with variables of the SQL Server container. Quorate does not check
                      their keys.
                    items:
                      maxProperties: 64
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 16
                    type: array
                  hostAliases:
                    description: Additional entries for `/etc/hosts`, as in a pod.
                    items:
                      maxProperties: 64
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 64
                    type: array
                  imagePullSecrets:
                    description: "Secrets for pulling images, such as `{name: registry}`."
                    items:
                      properties:
                        name:
                          maxLength: 253
                          type: string
                      required:
                      - name
                      type: object
                    maxItems: 16
                    type: array
                  labels:
                    additionalProperties:
                      maxLength: 63
                      type: string
                    description: "Additional pod labels, such as `team: shop`."
                    maxProperties: 64
                    type: object
                    x-kubernetes-validations:
                    - message: "pod.labels must not have the labels that the operator sets: quorate.dev/*, and app.kubernetes.io/name, instance, managed-by and component; remove them"
                      rule: >-
                        self.all(key, !key.startsWith('quorate.dev/') && !(key in
                        ['app.kubernetes.io/name', 'app.kubernetes.io/instance', 'app.kubernetes.io/managed-by',
                        'app.kubernetes.io/component']))
                  nodeSelector:
                    additionalProperties:
                      maxLength: 63
                      type: string
                    description: |-
                      Labels that a node must have to run the pods, such as `disk: fast`. Unless you set them,
                      `kubernetes.io/arch: amd64` and `kubernetes.io/os: linux` are added.
                    maxProperties: 64
                    type: object
                  priorityClassName:
                    description: "Pod priority class. Default: the cluster's default."
                    maxLength: 253
                    type: string
                  requireSpread:
                    description: "If true, two replicas of the group never share a node. Default: false (best effort)."
                    type: boolean
                  securityContext:
                    description: "Pod security context. Each field replaces Quorate's default, such as `runAsUser: 10001`."
                    maxProperties: 64
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  serviceAccountName:
                    description: "Service account of the pods. Its token is not mounted. Default: `default`."
                    maxLength: 253
                    type: string
                  sidecars:
                    description: |-
                      Additional containers, as in a pod. A failing one causes no failover. With `restartPolicy:
                      Always` it is a native sidecar, which starts before SQL Server and stops after it.
                    items:
                      maxProperties: 64
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 8
                    type: array
                  terminationGracePeriodSeconds:
                    description: |-
                      Seconds that a replica's pod has to stop, of which up to 20 are for a switchover: at least
                      30. If SQL Server is killed after that, it needs a crash recovery. Default: 1800.
                    format: int32
                    minimum: 30
                    type: integer
                  tolerations:
                    description: "Pod tolerations, such as `{key: databases, operator: Exists}`."
                    items:
                      properties:
                        effect:
                          maxLength: 317
                          type: string
                        key:
                          maxLength: 317
                          type: string
                        operator:
                          maxLength: 317
                          type: string
                        tolerationSeconds:
                          format: int64
                          type: integer
                        value:
                          maxLength: 317
                          type: string
                      type: object
                    maxItems: 64
                    type: array
                  topologySpreadConstraints:
                    description: |-
                      Topology spread constraints. They replace the default, which prefers a different zone for
                      each replica.
                    items:
                      properties:
                        labelSelector:
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key:
                                    maxLength: 317
                                    type: string
                                  operator:
                                    maxLength: 317
                                    type: string
                                  values:
                                    items:
                                      maxLength: 317
                                      type: string
                                    maxItems: 1000
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              maxItems: 1000
                              type: array
                            matchLabels:
                              additionalProperties:
                                maxLength: 317
                                type: string
                              maxProperties: 64
                              type: object
                          type: object
                        matchLabelKeys:
                          items:
                            maxLength: 317
                            type: string
                          maxItems: 1000
                          type: array
                        maxSkew:
                          format: int32
                          type: integer
                        minDomains:
                          format: int32
                          type: integer
                        nodeAffinityPolicy:
                          maxLength: 317
                          type: string
                        nodeTaintsPolicy:
                          maxLength: 317
                          type: string
                        topologyKey:
                          maxLength: 317
                          type: string
                        whenUnsatisfiable:
                          maxLength: 317
                          type: string
                      required:
                      - maxSkew
                      - topologyKey
                      - whenUnsatisfiable
                      type: object
                    maxItems: 16
                    type: array
                  volumeMounts:
                    description: Where the SQL Server container mounts `volumes`.
                    items:
                      maxProperties: 64
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 32
                    type: array
                  volumes:
                    description: Additional volumes, as in a pod.
                    items:
                      maxProperties: 64
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 32
                    type: array
                type: object
              readOnlyRouting:
                description: |-
                  Experimental. If set, even to `{}`, the primary redirects clients with
                  `ApplicationIntent=ReadOnly` to a secondary. Default: it serves them itself.
                properties:
                  address:
                    description: |-
                      `host:port` of Service `-ro`, for clients outside the cluster. The host must be in the
                      server certificate. Default: the host names of the pods.
                    maxLength: 270
                    type: string
                type: object
              requiredSynchronizedSecondariesToCommit:
                description: |-
                  The commit quorum: how many synchronized secondaries must harden a commit before it is
                  acknowledged. 0 to `synchronous.replicas` - 1. Default: 0 with two synchronous replicas, 1
                  with three, 2 with four or five.
                format: int32
                type: integer
              resources:
                description: Resources of the SQL Server container. `limits.memory` is required.
                properties:
                  limits:
                    additionalProperties:
                      anyOf:
                      - type: integer
                      - type: string
                      maxLength: 64
                      pattern: >-
                        ^\+?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                      x-kubernetes-int-or-string: true
                    description: >-
                      Resource limits. `memory` is required and must be at least `2Gi`. SQL Server
                      uses 80% of it.
                    maxProperties: 8
                    type: object
                  requests:
                    additionalProperties:
                      anyOf:
                      - type: integer
                      - type: string
                      maxLength: 64
                      pattern: >-
                        ^\+?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                      x-kubernetes-int-or-string: true
                    description: "Resource requests, such as `cpu: \"2\"`. Default: the limits."
                    maxProperties: 8
                    type: object
                type: object
                x-kubernetes-validations:
                - message: resources.limits.memory must be at least 2Gi, the minimum for SQL Server
                  rule: >-
                    has(self.limits) && 'memory' in self.limits &&
                    isQuantity(string(self.limits['memory'])) && quantity(string(self.limits['memory'])).compareTo(quantity('2Gi'))
                    >= 0
              restoreFrom:
                description: |-
                  Restores a new group's databases from backups. Can be removed after the restore, but not
                  added or changed later, except for `line`. Default: a group with `spec.backup` restores the
                  backups of its name and namespace, and has empty databases if there are none.
                properties:
                  group:
                    description: "Group whose backups are restored. Default: this group's name."
                    maxLength: 40
                    minLength: 1
                    pattern: ^[a-z]([-a-z0-9]*[a-z0-9])?$
                    type: string
                  line:
                    description: |-
                      Backup line to restore from, in quotes, as listed by `kubectl quorate lines`. Can be set
                      later. Default: this namespace's line, or the only one.
                    maxLength: 8
                    pattern: ^[0-9a-fA-F]{8}$
                    type: string
                  orCreate:
                    description: |-
                      If true, creates empty databases when the object store is reachable and has no backups of
                      the group, and reads another namespace's backups only if `line` is set. A group with
                      `spec.backup` and without `spec.restoreFrom` does the same. Default: false.
                    type: boolean
                  pointInTime:
                    description: |-
                      Point in time to restore to, such as `2026-03-01T02:10:00Z`. Default: the latest available
                      for each database.
                    maxLength: 64
                    type: string
                    x-kubernetes-validations:
                    - message: >-
                        pointInTime must be a timestamp with a zone, such as 2026-03-01T02:10:00Z or
                        '2026-03-01 03:10 +01:00'
                      rule: >-
                        self.matches('^(?i) *[0-9]{4}-[0-9]{2}-[0-9]{2}[t ]+[0-9:.,]+
                        *(z|utc|gmt|(utc|gmt)? ?[-+][0-9:]+( [a-z]+)?) *$')
                  store:
                    description: "Object store to restore from. Default: `spec.backup.store`."
                    properties:
                      bucket:
                        description: |-
                          An existing bucket or Azure container, such as `shop-backups`. A folder, as in
                          `s3://shop-backups/prod`, is prepended to `path`.
                        maxLength: 120
                        type: string
                        x-kubernetes-validations:
                        - message: >-
                            store.bucket must have 3 to 63 lower-case letters, digits, '-' and '.', such as
                            shop-backups or s3://shop-backups/folder
                          rule: >-
                            self.matches('^[[:space:]]*(s3://|/)?[a-z0-9][-a-z0-9.]{1,61}[a-z0-9](/+[a-zA-Z0-9][-a-zA-Z0-9_.]*)*/*[[:space:]]*$') && !self.contains('..')
                      endpoint:
                        description: |-
                          Host, which must support HTTPS: `s3.eu-central-1.amazonaws.com`, `s3.example:9000`, or for
                          AzureBlob `shop.blob.core.windows.net`.
                        maxLength: 120
                        type: string
                        x-kubernetes-validations:
                        - message: >-
                            store.endpoint must be an HTTPS host, such as https://s3.example:9000; SQL
                            Server does not use HTTP
                          rule: >-
                            self.matches('^(?i)[[:space:]]*((https|s3)://)?[a-z0-9]([-a-z0-9.]*[a-z0-9])?(:[0-9]{1,5})?(/.*)?[[:space:]]*$')
                      path:
                        description: |-
                          Folder in the bucket, such as `prod/shop`. Each group gets a subfolder. Folders that
                          are only read may have any name. Default: the namespace.
                        maxLength: 120
                        type: string
                        x-kubernetes-validations:
                        - message: store.path must have no control characters, and no folder named '.' or '..'
                          rule: >-
                            self.matches('^[[:space:]]*[^[:cntrl:]]*[[:space:]]*$') &&
                            !self.matches(r'(^|[/\\])[.][.]?([/\\]|$)')
                      provider:
                        description: |-
                          `S3` needs SQL Server 2022 or later; `AzureBlob`, or `Azure`, also works with 2019. Default:
                          AzureBlob for a host in `blob.core.windows.net`, otherwise S3.
                        enum:
                        - S3
                        - AzureBlob
                        - Azure
                        type: string
                      region:
                        description: "Region of an S3 bucket. AzureBlob ignores it. Default: us-east-1."
                        maxLength: 40
                        pattern: ^[-a-zA-Z0-9_]+$
                        type: string
                      secretName:
                        description: |-
                          Secret with the keys `accessKeyId` and `secretAccessKey` (S3) or `sasToken` (AzureBlob) and,
                          for a private CA, `ca.crt`. SQL Server reads CAs only at startup, so a new CA causes a
                          rolling restart.
                        maxLength: 253
                        minLength: 1
                        pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                        type: string
                    required:
                    - bucket
                    - endpoint
                    - secretName
                    type: object
                    x-kubernetes-validations:
                    - message: "store.endpoint, bucket and path must have at most 120 characters together: SQL Server limits URLs to 259; shorten the path"
                      rule: "self.endpoint.size() + self.bucket.size() + (has(self.path) ? self.path.size() : 0) <= 120"
                    - message: >-
                        store.endpoint must be a DNS name without a port for AzureBlob, such as
                        shop.blob.core.windows.net; SQL Server accepts no IP address and only port 443
                      rule: "!has(self.provider) || self.provider == 'S3' || self.endpoint.matches('^(?i)[[:space:]]*(https://)?[-a-z0-9.]*[a-z][-a-z0-9.]*(:443)?(/.*)?[[:space:]]*$')"
                    - message: >-
                        store.endpoint has a path; the bucket belongs in store.bucket, and folders in
                        store.path
                      rule: "!self.endpoint.matches('[^:/]/+[^/[:space:]]') || self.endpoint.endsWith('/' + self.bucket) || self.endpoint.endsWith('/' + self.bucket + '/')"
                type: object
                x-kubernetes-validations:
                - message: spec.restoreFrom must not have both orCreate and pointInTime; remove one
                  rule: "!(has(self.orCreate) && self.orCreate && has(self.pointInTime))"
              secondaryConnections:
                description: |-
                  Which clients may connect to secondaries: All, ReadIntentOnly (those with
                  `ApplicationIntent=ReadOnly`) or No. Default: All, or No with edition Standard.
                enum:
                - All
                - ReadIntentOnly
                - "No"
                - false
                maxLength: 1024
                x-kubernetes-preserve-unknown-fields: true
              secondaryMaxLagSeconds:
                description: |-
                  Service `-ro` leaves out a secondary whose redo is more than so many seconds behind: at least
                  30. If all are, it leads to the primary. Default: 300.
                format: int32
                minimum: 30
                type: integer
              serverObjects:
                description: |-
                  Settings, logins, Agent jobs and scripts that are kept alike on all replicas. Default: logins
                  and jobs follow the primary.
                properties:
                  agentJobs:
                    description: |-
                      With Synchronize, Agent jobs made on the primary are copied to every replica, and enabled
                      only where clients can write. Needs `sqlagent.enabled`. Default: as for `logins` if Agent is
                      enabled.
                    enum:
                    - Ignore
                    - Synchronize
                    type: string
                  exclude:
                    description: Objects that each instance keeps for itself.
                    properties:
                      agentJobs:
                        description: Names of jobs that are neither copied nor disabled.
                        items:
                          maxLength: 128
                          minLength: 1
                          type: string
                        maxItems: 200
                        type: array
                      logins:
                        description: Names of logins and server roles that are not copied.
                        items:
                          maxLength: 128
                          minLength: 1
                          type: string
                        maxItems: 200
                        type: array
                    type: object
                  logins:
                    description: |-
                      With Synchronize, logins made on the primary are copied to every replica, with SID, password
                      hash, server roles and permissions. Default: Synchronize, but Ignore in a group that was created by
                      Quorate 0.0.5 or earlier.
                    enum:
                    - Ignore
                    - Synchronize
                    type: string
                  reinstate:
                    description: |-
                      Makes a group of role Retired or Clone production: its Agent jobs run, and the fence of an
                      upgrade that no longer exists opens. Also starts a group with reason `LaterCommits` without
                      those commits. Copy the number from the status; any other value has no effect.
                    format: int64
                    type: integer
                  scripts:
                    description: |-
                      Repeatable T-SQL for linked servers, Database Mail and the like. Each script runs as
                      sysadmin on every data replica, and again when its content changes.
                    items:
                      description: A script for every data replica.
                      properties:
                        key:
                          description: Key in the Secret, such as `mail.sql`.
                          maxLength: 253
                          minLength: 1
                          type: string
                        name:
                          description: Name under which instances record that it has run, such as `mail`.
                          maxLength: 63
                          minLength: 1
                          type: string
                        secretName:
                          description: Secret with the script.
                          maxLength: 253
                          minLength: 1
                          type: string
                      required:
                      - key
                      - name
                      - secretName
                      type: object
                    maxItems: 20
                    type: array
                  settings:
                    additionalProperties:
                      maxLength: 1024
                      x-kubernetes-preserve-unknown-fields: true
                    description: |-
                      `sp_configure` options, such as `max degree of parallelism: 4`. A removed option keeps its
                      value.
                    maxProperties: 128
                    type: object
                type: object
              services:
                description: Client Service settings, such as type and annotations.
                properties:
                  allowFrom:
                    description: |-
                      NetworkPolicy peers that may connect to SQL Server, such as `podSelector: {matchLabels:
                      {app: shop}}`. The operator and upgrade scripts are always allowed. An empty list allows no
                      other clients. With `spec.twin`, also list the other region's addresses; the peers may then
                      reach port 5022 too. Default: no NetworkPolicy.
                    items:
                      description: >-
                        NetworkPolicyPeer describes a peer to allow traffic to/from. Only certain
                        combinations of fields are allowed
                      properties:
                        ipBlock:
                          description: >-
                            ipBlock defines policy on a particular IPBlock. If this field is set then
                            neither of the other fields can be.
                          properties:
                            cidr:
                              description: >-
                                cidr is a string representing the IPBlock Valid examples are "192.168.1.0/24"
                                or "2001:db8::/64"
                              maxLength: 317
                              type: string
                            except:
                              description: >-
                                except is a slice of CIDRs that should not be included within an IPBlock Valid
                                examples are "192.168.1.0/24" or "2001:db8::/64" Except values will be rejected
                                if they are outside the cidr range
                              items:
                                maxLength: 317
                                type: string
                              maxItems: 1000
                              type: array
                          required:
                          - cidr
                          type: object
                        namespaceSelector:
                          description: |-
                            namespaceSelector selects namespaces using cluster-scoped labels. This field follows standard label selector semantics; if present but empty, it selects all namespaces.

                            If podSelector is also set, then the NetworkPolicyPeer as a whole selects the pods matching podSelector in the namespaces selected by namespaceSelector. Otherwise it selects all pods in the namespaces selected by namespaceSelector.
                          properties:
                            matchExpressions:
                              description: >-
                                matchExpressions is a list of label selector requirements. The requirements are
                                ANDed.
                              items:
                                description: >-
                                  A label selector requirement is a selector that contains values, a key, and an
                                  operator that relates the key and values.
                                properties:
                                  key:
                                    description: key is the label key that the selector applies to.
                                    maxLength: 317
                                    type: string
                                  operator:
                                    description: >-
                                      operator represents a key's relationship to a set of values. Valid operators
                                      are In, NotIn, Exists and DoesNotExist.
                                    maxLength: 317
                                    type: string
                                  values:
                                    description: >-
                                      values is an array of string values. If the operator is In or NotIn, the values
                                      array must be non-empty. If the operator is Exists or DoesNotExist, the values
                                      array must be empty. This array is replaced during a strategic merge patch.
                                    items:
                                      maxLength: 317
                                      type: string
                                    maxItems: 1000
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              maxItems: 1000
                              type: array
                            matchLabels:
                              additionalProperties:
                                maxLength: 317
                                type: string
                              description: >-
                                matchLabels is a map of {key,value} pairs. A single {key,value} in the
                                matchLabels map is equivalent to an element of matchExpressions, whose key field is
                                "key", the operator is "In", and the values array contains only "value". The
                                requirements are ANDed.
                              maxProperties: 64
                              type: object
                          type: object
                        podSelector:
                          description: |-
                            podSelector is a label selector which selects pods. This field follows standard label selector semantics; if present but empty, it selects all pods.

                            If namespaceSelector is also set, then the NetworkPolicyPeer as a whole selects the pods matching podSelector in the Namespaces selected by NamespaceSelector. Otherwise it selects the pods matching podSelector in the policy's own namespace.
                          properties:
                            matchExpressions:
                              description: >-
                                matchExpressions is a list of label selector requirements. The requirements are
                                ANDed.
                              items:
                                description: >-
                                  A label selector requirement is a selector that contains values, a key, and an
                                  operator that relates the key and values.
                                properties:
                                  key:
                                    description: key is the label key that the selector applies to.
                                    maxLength: 317
                                    type: string
                                  operator:
                                    description: >-
                                      operator represents a key's relationship to a set of values. Valid operators
                                      are In, NotIn, Exists and DoesNotExist.
                                    maxLength: 317
                                    type: string
                                  values:
                                    description: >-
                                      values is an array of string values. If the operator is In or NotIn, the values
                                      array must be non-empty. If the operator is Exists or DoesNotExist, the values
                                      array must be empty. This array is replaced during a strategic merge patch.
                                    items:
                                      maxLength: 317
                                      type: string
                                    maxItems: 1000
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              maxItems: 1000
                              type: array
                            matchLabels:
                              additionalProperties:
                                maxLength: 317
                                type: string
                              description: >-
                                matchLabels is a map of {key,value} pairs. A single {key,value} in the
                                matchLabels map is equivalent to an element of matchExpressions, whose key field is
                                "key", the operator is "In", and the values array contains only "value". The
                                requirements are ANDed.
                              maxProperties: 64
                              type: object
                          type: object
                      type: object
                    maxItems: 64
                    type: array
                    x-kubernetes-validations:
                    - message: each peer in spec.services.allowFrom must have either an ipBlock or selectors
                      rule: >-
                        self.all(peer, has(peer.ipBlock) != (has(peer.podSelector) ||
                        has(peer.namespaceSelector)))
                  fullHostNames:
                    description: |-
                      Whether the hosts that clients are given end in `.svc.cluster.local`, as Windows pods need:
                      in connection Secrets, read-only routing and upgrade scripts. A certificate of your own needs
                      those names. Default: false, so they end in `.svc`, which works in any cluster domain.
                    type: boolean
                  readOnly:
                    description: >-
                      Settings for Service `<name>-ro`, which routes to synchronized, readable
                      secondaries.
                    properties:
                      annotations:
                        additionalProperties:
                          maxLength: 65536
                          type: string
                        description: |-
                          Annotations of the Service, such as
                          `service.beta.kubernetes.io/azure-load-balancer-internal: "true"`.
                        maxProperties: 64
                        type: object
                      externalTrafficPolicy:
                        description: |-
                          With Local, external connections go directly to the serving pod's node and keep their source
                          address. Default: Cluster.
                        enum:
                        - Cluster
                        - Local
                        type: string
                      loadBalancerClass:
                        description: |-
                          Load balancer class, such as `service.k8s.aws/nlb`. Cannot be changed later. Default: the
                          cloud provider's.
                        maxLength: 316
                        minLength: 1
                        type: string
                      loadBalancerSourceRanges:
                        description: |-
                          Address ranges that may connect through the load balancer, such as 10.0.0.0/8. Default: all
                          addresses, even from the internet if the load balancer has a public address.
                        items:
                          maxLength: 64
                          minLength: 1
                          type: string
                        maxItems: 64
                        type: array
                      nodePort:
                        description: "Fixed node port for SQL clients, with type NodePort or LoadBalancer. Default: any free one."
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                      port:
                        description: "Port of the Service. Default: 1433."
                        format: int32
                        type: integer
                        x-kubernetes-validations:
                        - message: a Service port must be from 1 to 65535; the default is 1433
                          rule: self >= 1 && self <= 65535
                      type:
                        description: |-
                          Type of the Service. Default: ClusterIP. Some clouds give a LoadBalancer a public address
                          unless an annotation prevents it.
                        enum:
                        - ClusterIP
                        - NodePort
                        - LoadBalancer
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: >-
                        loadBalancerClass and loadBalancerSourceRanges are for Services of type
                        LoadBalancer; set the type, or remove them
                      rule: >-
                        (has(self.type) && self.type == 'LoadBalancer') ||
                        (!has(self.loadBalancerClass) && !has(self.loadBalancerSourceRanges))
                    - message: >-
                        externalTrafficPolicy is for Services of type LoadBalancer or NodePort; set the
                        type, or remove it
                      rule: (has(self.type) && self.type != 'ClusterIP') || !has(self.externalTrafficPolicy)
                  readWrite:
                    description: Settings for Service `<name>-rw`, which routes to the primary.
                    properties:
                      annotations:
                        additionalProperties:
                          maxLength: 65536
                          type: string
                        description: |-
                          Annotations of the Service, such as
                          `service.beta.kubernetes.io/azure-load-balancer-internal: "true"`.
                        maxProperties: 64
                        type: object
                      externalTrafficPolicy:
                        description: |-
                          With Local, external connections go directly to the serving pod's node and keep their source
                          address. Default: Cluster.
                        enum:
                        - Cluster
                        - Local
                        type: string
                      loadBalancerClass:
                        description: |-
                          Load balancer class, such as `service.k8s.aws/nlb`. Cannot be changed later. Default: the
                          cloud provider's.
                        maxLength: 316
                        minLength: 1
                        type: string
                      loadBalancerSourceRanges:
                        description: |-
                          Address ranges that may connect through the load balancer, such as 10.0.0.0/8. Default: all
                          addresses, even from the internet if the load balancer has a public address.
                        items:
                          maxLength: 64
                          minLength: 1
                          type: string
                        maxItems: 64
                        type: array
                      nodePort:
                        description: "Fixed node port for SQL clients, with type NodePort or LoadBalancer. Default: any free one."
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                      port:
                        description: "Port of the Service. Default: 1433."
                        format: int32
                        type: integer
                        x-kubernetes-validations:
                        - message: a Service port must be from 1 to 65535; the default is 1433
                          rule: self >= 1 && self <= 65535
                      type:
                        description: |-
                          Type of the Service. Default: ClusterIP. Some clouds give a LoadBalancer a public address
                          unless an annotation prevents it.
                        enum:
                        - ClusterIP
                        - NodePort
                        - LoadBalancer
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: >-
                        loadBalancerClass and loadBalancerSourceRanges are for Services of type
                        LoadBalancer; set the type, or remove them
                      rule: >-
                        (has(self.type) && self.type == 'LoadBalancer') ||
                        (!has(self.loadBalancerClass) && !has(self.loadBalancerSourceRanges))
                    - message: >-
                        externalTrafficPolicy is for Services of type LoadBalancer or NodePort; set the
                        type, or remove it
                      rule: (has(self.type) && self.type != 'ClusterIP') || !has(self.externalTrafficPolicy)
                  twin:
                    description: |-
                      Settings for Service `<name>-twin`, through which the twin reaches the primary on ports 1433
                      and 5022.
                    properties:
                      annotations:
                        additionalProperties:
                          maxLength: 65536
                          type: string
                        description: |-
                          Annotations of the Service, such as
                          `service.beta.kubernetes.io/azure-load-balancer-internal: "true"`.
                        maxProperties: 64
                        type: object
                      externalTrafficPolicy:
                        description: |-
                          With Local, external connections go directly to the serving pod's node and keep their source
                          address. Default: Cluster.
                        enum:
                        - Cluster
                        - Local
                        type: string
                      loadBalancerClass:
                        description: |-
                          Load balancer class, such as `service.k8s.aws/nlb`. Cannot be changed later. Default: the
                          cloud provider's.
                        maxLength: 316
                        minLength: 1
                        type: string
                      loadBalancerSourceRanges:
                        description: |-
                          Address ranges that may connect through the load balancer, such as 10.0.0.0/8. Default: all
                          addresses, even from the internet if the load balancer has a public address.
                        items:
                          maxLength: 64
                          minLength: 1
                          type: string
                        maxItems: 64
                        type: array
                      nodePort:
                        description: "Fixed node port for SQL clients, with type NodePort or LoadBalancer. Default: any free one."
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                      port:
                        description: "Port of the Service. Default: 1433."
                        format: int32
                        type: integer
                        x-kubernetes-validations:
                        - message: a Service port must be from 1 to 65535; the default is 1433
                          rule: self >= 1 && self <= 65535
                      type:
                        description: |-
                          Type of the Service. Default: ClusterIP. Some clouds give a LoadBalancer a public address
                          unless an annotation prevents it.
                        enum:
                        - ClusterIP
                        - NodePort
                        - LoadBalancer
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: >-
                        loadBalancerClass and loadBalancerSourceRanges are for Services of type
                        LoadBalancer; set the type, or remove them
                      rule: >-
                        (has(self.type) && self.type == 'LoadBalancer') ||
                        (!has(self.loadBalancerClass) && !has(self.loadBalancerSourceRanges))
                    - message: >-
                        externalTrafficPolicy is for Services of type LoadBalancer or NodePort; set the
                        type, or remove it
                      rule: (has(self.type) && self.type != 'ClusterIP') || !has(self.externalTrafficPolicy)
                    - message: spec.services.twin always uses ports 1433 and 5022; remove port
                      rule: "!has(self.port)"
                type: object
              stageOf:
                description: |-
                  Makes a new group the stage of a `RollingUpgrade`: it does not create its databases, but
                  waits for the upgrade to copy them. Leave it in the manifest after the switch. With
                  `spec.backup`, the group then restores its own backups after a disaster. Default: none.
                properties:
                  database:
                    description: |-
                      The upgrade's `spec.traffic.database`. The group gets production's CA and `sa` password, and a certificate for
                      Services `<database>-rw` and `<database>-ro`, and keeps these Services from the switch on.
                      `spec.services` then applies to them. Cannot be changed or removed. Default: none.
                    maxLength: 40
                    minLength: 1
                    pattern: ^[a-z]([-a-z0-9]*[a-z0-9])?$
                    type: string
                  expireBackups:
                    description: |-
                      After the switch, delete the backups of earlier versions in this group's store once they are
                      older than `spec.backup.retentionDays`. Default: false, which keeps them for ever.
                    type: boolean
                  group:
                    description: Production's `AvailabilityGroup`. It need not exist after the switch.
                    maxLength: 40
                    minLength: 1
                    pattern: ^[a-z]([-a-z0-9]*[a-z0-9])?$
                    type: string
                required:
                - group
                type: object
              storage:
                description: Volumes of the replicas.
                properties:
                  deletionPolicy:
                    description: |-
                      Whether the volumes and their Secrets are retained or deleted when the `AvailabilityGroup`
                      is deleted. Default: Retain.
                    enum:
                    - Retain
                    - Delete
                    type: string
                  log:
                    description: |-
                      Separate volume for transaction logs. Cannot be added or removed later. Default: logs are on
                      the data volume.
                    properties:
                      maxSize:
                        description: "Size up to which the log volumes grow by themselves. Default: they do not."
                        maxLength: 32
                        minLength: 1
                        type: string
                      size:
                        description: |-
                          Log volume size, such as `10Gi`. Volumes cannot shrink, so an increase can be reverted only
                          until a volume has been expanded.
                        maxLength: 32
                        minLength: 1
                        type: string
                    required:
                    - size
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .size
                      message: >-
                        storage.log.size must be at least 16Mi, for the log of a new database; write it
                        like 10Gi
                      rule: isQuantity(self.size) && !quantity(self.size).isLessThan(quantity('16Mi'))
                    - fieldPath: .maxSize
                      message: >-
                        storage.log.maxSize must be a quantity of at least storage.log.size, such as
                        200Gi; raise or remove it
                      rule: "!has(self.maxSize) || isQuantity(self.maxSize) && (!isQuantity(self.size) || !quantity(self.maxSize).isLessThan(quantity(self.size)))"
                  maxSize:
                    description: |-
                      Size up to which the data volumes grow by themselves, whenever one is 80% full. Default: they
                      do not.
                    maxLength: 32
                    minLength: 1
                    type: string
                  size:
                    description: |-
                      Data volume size, such as `20Gi`. Volumes cannot shrink, so an increase can be reverted only
                      until a volume has been expanded.
                    maxLength: 32
                    minLength: 1
                    type: string
                  storageClassName:
                    description: |-
                      Storage class of the volumes. A change affects only new claims; the status lists those with
                      the old class. Default: the cluster's default class.
                    maxLength: 253
                    minLength: 1
                    type: string
                required:
                - size
                type: object
                x-kubernetes-validations:
                - fieldPath: .size
                  message: >-
                    storage.size must be at least 128Mi, which the system databases need; write it
                    like 20Gi
                  rule: isQuantity(self.size) && !quantity(self.size).isLessThan(quantity('128Mi'))
                - fieldPath: .maxSize
                  message: >-
                    storage.maxSize must be a quantity of at least storage.size, such as 200Gi;
                    raise or remove it
                  rule: "!has(self.maxSize) || isQuantity(self.maxSize) && (!isQuantity(self.size) || !quantity(self.maxSize).isLessThan(quantity(self.size)))"
                - message: "storage.log cannot be added or removed later: the log files already exist"
                  rule: has(self.log) == has(oldSelf.log)
              synchronous:
                description: |-
                  Synchronous-commit replicas, which vote and may become primary: 1 to 5, or up to 3 with SQL
                  Server 2017. Use 3 for automatic failover without data loss, and 1 for development.
                properties:
                  pod:
                    description: "Pod fields of these replicas. Default: `spec.pod`."
                    properties:
                      affinity:
                        description: >-
                          Pod affinity. Replaces the default, which prefers a different node for each
                          replica.
                        properties:
                          nodeAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    preference:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                maxLength: 317
                                                type: string
                                              operator:
                                                maxLength: 317
                                                type: string
                                              values:
                                                items:
                                                  maxLength: 317
                                                  type: string
                                                maxItems: 1000
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          maxItems: 1000
                                          type: array
                                        matchFields:
                                          items:
                                            properties:
                                              key:
                                                maxLength: 317
                                                type: string
                                              operator:
                                                maxLength: 317
                                                type: string
                                              values:
                                                items:
                                                  maxLength: 317
                                                  type: string
                                                maxItems: 1000
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          maxItems: 1000
                                          type: array
                                      type: object
                                    weight:
                                      format: int32
                                      type: integer
                                  required:
                                  - preference
                                  - weight
                                  type: object
                                maxItems: 1000
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                properties:
                                  nodeSelectorTerms:
                                    items:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                maxLength: 317
                                                type: string
                                              operator:
                                                maxLength: 317
                                                type: string
                                              values:
                                                items:
                                                  maxLength: 317
                                                  type: string
                                                maxItems: 1000
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          maxItems: 1000
                                          type: array
                                        matchFields:
                                          items:
                                            properties:
                                              key:
                                                maxLength: 317
                                                type: string
                                              operator:
                                                maxLength: 317
                                                type: string
                                              values:
                                                items:
                                                  maxLength: 317
                                                  type: string
                                                maxItems: 1000
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          maxItems: 1000
                                          type: array
                                      type: object
                                    maxItems: 1000
                                    type: array
                                required:
                                - nodeSelectorTerms
                                type: object
                            type: object
                          podAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    podAffinityTerm:
                                      properties:
                                        labelSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    maxLength: 317
                                                    type: string
                                                  operator:
                                                    maxLength: 317
                                                    type: string
                                                  values:
                                                    items:
                                                      maxLength: 317
                                                      type: string
                                                    maxItems: 1000
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              maxItems: 1000
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                maxLength: 317
                                                type: string
                                              maxProperties: 64
                                              type: object
                                          type: object
                                        matchLabelKeys:
                                          items:
                                            maxLength: 317
                                            type: string
                                          maxItems: 1000
                                          type: array
                                        mismatchLabelKeys:
                                          items:
                                            maxLength: 317
                                            type: string
                                          maxItems: 1000
                                          type: array
                                        namespaceSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    maxLength: 317
                                                    type: string
                                                  operator:
                                                    maxLength: 317
                                                    type: string
                                                  values:
                                                    items:
                                                      maxLength: 317
                                                      type: string
                                                    maxItems: 1000
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              maxItems: 1000
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                maxLength: 317
                                                type: string
                                              maxProperties: 64
                                              type: object
                                          type: object
                                        namespaces:
                                          items:
                                            maxLength: 317
                                            type: string
                                          maxItems: 1000
                                          type: array
                                        topologyKey:
                                          maxLength: 317
                                          type: string
                                      required:
                                      - topologyKey
                                      type: object
                                    weight:
                                      format: int32
                                      type: integer
                                  required:
                                  - podAffinityTerm
                                  - weight
                                  type: object
                                maxItems: 1000
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                maxLength: 317
                                                type: string
                                              operator:
                                                maxLength: 317
                                                type: string
                                              values:
                                                items:
                                                  maxLength: 317
                                                  type: string
                                                maxItems: 1000
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          maxItems: 1000
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            maxLength: 317
                                            type: string
                                          maxProperties: 64
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items:
                                        maxLength: 317
                                        type: string
                                      maxItems: 1000
                                      type: array
                                    mismatchLabelKeys:
                                      items:
                                        maxLength: 317
                                        type: string
                                      maxItems: 1000
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                maxLength: 317
                                                type: string
                                              operator:
                                                maxLength: 317
                                                type: string
                                              values:
                                                items:
                                                  maxLength: 317
                                                  type: string
                                                maxItems: 1000
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          maxItems: 1000
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            maxLength: 317
                                            type: string
                                          maxProperties: 64
                                          type: object
                                      type: object
                                    namespaces:
                                      items:
                                        maxLength: 317
                                        type: string
                                      maxItems: 1000
                                      type: array
                                    topologyKey:
                                      maxLength: 317
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                maxItems: 1000
                                type: array
                            type: object
                          podAntiAffinity:
                            properties:
                              preferredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    podAffinityTerm:
                                      properties:
                                        labelSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    maxLength: 317
                                                    type: string
                                                  operator:
                                                    maxLength: 317
                                                    type: string
                                                  values:
                                                    items:
                                                      maxLength: 317
                                                      type: string
                                                    maxItems: 1000
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              maxItems: 1000
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                maxLength: 317
                                                type: string
                                              maxProperties: 64
                                              type: object
                                          type: object
                                        matchLabelKeys:
                                          items:
                                            maxLength: 317
                                            type: string
                                          maxItems: 1000
                                          type: array
                                        mismatchLabelKeys:
                                          items:
                                            maxLength: 317
                                            type: string
                                          maxItems: 1000
                                          type: array
                                        namespaceSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    maxLength: 317
                                                    type: string
                                                  operator:
                                                    maxLength: 317
                                                    type: string
                                                  values:
                                                    items:
                                                      maxLength: 317
                                                      type: string
                                                    maxItems: 1000
                                                    type: array
                                                required:
                                                - key
                                                - operator
                                                type: object
                                              maxItems: 1000
                                              type: array
                                            matchLabels:
                                              additionalProperties:
                                                maxLength: 317
                                                type: string
                                              maxProperties: 64
                                              type: object
                                          type: object
                                        namespaces:
                                          items:
                                            maxLength: 317
                                            type: string
                                          maxItems: 1000
                                          type: array
                                        topologyKey:
                                          maxLength: 317
                                          type: string
                                      required:
                                      - topologyKey
                                      type: object
                                    weight:
                                      format: int32
                                      type: integer
                                  required:
                                  - podAffinityTerm
                                  - weight
                                  type: object
                                maxItems: 1000
                                type: array
                              requiredDuringSchedulingIgnoredDuringExecution:
                                items:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                maxLength: 317
                                                type: string
                                              operator:
                                                maxLength: 317
                                                type: string
                                              values:
                                                items:
                                                  maxLength: 317
                                                  type: string
                                                maxItems: 1000
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          maxItems: 1000
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            maxLength: 317
                                            type: string
                                          maxProperties: 64
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items:
                                        maxLength: 317
                                        type: string
                                      maxItems: 1000
                                      type: array
                                    mismatchLabelKeys:
                                      items:
                                        maxLength: 317
                                        type: string
                                      maxItems: 1000
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                maxLength: 317
                                                type: string
                                              operator:
                                                maxLength: 317
                                                type: string
                                              values:
                                                items:
                                                  maxLength: 317
                                                  type: string
                                                maxItems: 1000
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          maxItems: 1000
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            maxLength: 317
                                            type: string
                                          maxProperties: 64
                                          type: object
                                      type: object
                                    namespaces:
                                      items:
                                        maxLength: 317
                                        type: string
                                      maxItems: 1000
                                      type: array
                                    topologyKey:
                                      maxLength: 317
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                maxItems: 1000
                                type: array
                            type: object
                        type: object
                      annotations:
                        additionalProperties:
                          maxLength: 65536
                          type: string
                        description: Additional pod annotations.
                        maxProperties: 64
                        type: object
                      dnsConfig:
                        description: Additional name servers, search domains and resolver options, as in a pod.
                        maxProperties: 64
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      dnsPolicy:
                        description: "ClusterFirst, or None with a `dnsConfig` that resolves cluster names. Default: ClusterFirst."
                        maxLength: 32
                        type: string
                      env:
                        description: "Additional variables of the SQL Server container, such as `{name: TZ, value: Europe/Berlin}`."
                        items:
                          maxProperties: 64
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 64
                        type: array
                      envFrom:
                        description: |-
                          ConfigMaps and Secrets with variables of the SQL Server container. Quorate does not check
                          their keys.
                        items:
                          maxProperties: 64
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 16
                        type: array
                      hostAliases:
                        description: Additional entries for `/etc/hosts`, as in a pod.
                        items:
                          maxProperties: 64
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 64
                        type: array
                      imagePullSecrets:
                        description: "Secrets for pulling images, such as `{name: registry}`."
                        items:
                          properties:
                            name:
                              maxLength: 253
                              type: string
                          required:
                          - name
                          type: object
                        maxItems: 16
                        type: array
                      labels:
                        additionalProperties:
                          maxLength: 63
                          type: string
                        description: "Additional pod labels, such as `team: shop`."
                        maxProperties: 64
                        type: object
                        x-kubernetes-validations:
                        - message: "pod.labels must not have the labels that the operator sets: quorate.dev/*, and app.kubernetes.io/name, instance, managed-by and component; remove them"
                          rule: >-
                            self.all(key, !key.startsWith('quorate.dev/') && !(key in
                            ['app.kubernetes.io/name', 'app.kubernetes.io/instance', 'app.kubernetes.io/managed-by',
                            'app.kubernetes.io/component']))
                      nodeSelector:
                        additionalProperties:
                          maxLength: 63
                          type: string
                        description: |-
                          Labels that a node must have to run the pods, such as `disk: fast`. Unless you set them,
                          `kubernetes.io/arch: amd64` and `kubernetes.io/os: linux` are added.
                        maxProperties: 64
                        type: object
                      priorityClassName:
                        description: "Pod priority class. Default: the cluster's default."
                        maxLength: 253
                        type: string
                      requireSpread:
                        description: "If true, two replicas of the group never share a node. Default: false (best effort)."
                        type: boolean
                      securityContext:
                        description: "Pod security context. Each field replaces Quorate's default, such as `runAsUser: 10001`."
                        maxProperties: 64
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      serviceAccountName:
                        description: "Service account of the pods. Its token is not mounted. Default: `default`."
                        maxLength: 253
                        type: string
                      sidecars:
                        description: |-
                          Additional containers, as in a pod. A failing one causes no failover. With `restartPolicy:
                          Always` it is a native sidecar, which starts before SQL Server and stops after it.
                        items:
                          maxProperties: 64
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 8
                        type: array
                      terminationGracePeriodSeconds:
                        description: |-
                          Seconds that a replica's pod has to stop, of which up to 20 are for a switchover: at least
                          30. If SQL Server is killed after that, it needs a crash recovery. Default: 1800.
                        format: int32
                        minimum: 30
                        type: integer
                      tolerations:
                        description: "Pod tolerations, such as `{key: databases, operator: Exists}`."
                        items:
                          properties:
                            effect:
                              maxLength: 317
                              type: string
                            key:
                              maxLength: 317
                              type: string
                            operator:
                              maxLength: 317
                              type: string
                            tolerationSeconds:
                              format: int64
                              type: integer
                            value:
                              maxLength: 317
                              type: string
                          type: object
                        maxItems: 64
                        type: array
                      topologySpreadConstraints:
                        description: |-
                          Topology spread constraints. They replace the default, which prefers a different zone for
                          each replica.
                        items:
                          properties:
                            labelSelector:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key:
                                        maxLength: 317
                                        type: string
                                      operator:
                                        maxLength: 317
                                        type: string
                                      values:
                                        items:
                                          maxLength: 317
                                          type: string
                                        maxItems: 1000
                                        type: array
                                    required:
                                    - key
                                    - operator
                                    type: object
                                  maxItems: 1000
                                  type: array
                                matchLabels:
                                  additionalProperties:
                                    maxLength: 317
                                    type: string
                                  maxProperties: 64
                                  type: object
                              type: object
                            matchLabelKeys:
                              items:
                                maxLength: 317
                                type: string
                              maxItems: 1000
                              type: array
                            maxSkew:
                              format: int32
                              type: integer
                            minDomains:
                              format: int32
                              type: integer
                            nodeAffinityPolicy:
                              maxLength: 317
                              type: string
                            nodeTaintsPolicy:
                              maxLength: 317
                              type: string
                            topologyKey:
                              maxLength: 317
                              type: string
                            whenUnsatisfiable:
                              maxLength: 317
                              type: string
                          required:
                          - maxSkew
                          - topologyKey
                          - whenUnsatisfiable
                          type: object
                        maxItems: 16
                        type: array
                      volumeMounts:
                        description: Where the SQL Server container mounts `volumes`.
                        items:
                          maxProperties: 64
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 32
                        type: array
                      volumes:
                        description: Additional volumes, as in a pod.
                        items:
                          maxProperties: 64
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 32
                        type: array
                    type: object
                  replicas:
                    description: Number of replicas. Synchronous and asynchronous ones together are 1 to 9.
                    format: int32
                    type: integer
                    x-kubernetes-validations:
                    - message: replicas must not be negative
                      rule: self >= 0
                  resources:
                    description: "Resources of these replicas. Default: `spec.resources`."
                    properties:
                      limits:
                        additionalProperties:
                          anyOf:
                          - type: integer
                          - type: string
                          maxLength: 64
                          pattern: >-
                            ^\+?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                          x-kubernetes-int-or-string: true
                        description: >-
                          Resource limits. `memory` is required and must be at least `2Gi`. SQL Server
                          uses 80% of it.
                        maxProperties: 8
                        type: object
                      requests:
                        additionalProperties:
                          anyOf:
                          - type: integer
                          - type: string
                          maxLength: 64
                          pattern: >-
                            ^\+?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                          x-kubernetes-int-or-string: true
                        description: "Resource requests, such as `cpu: \"2\"`. Default: the limits."
                        maxProperties: 8
                        type: object
                    type: object
                    x-kubernetes-validations:
                    - message: resources.limits.memory must be at least 2Gi, the minimum for SQL Server
                      rule: >-
                        has(self.limits) && 'memory' in self.limits &&
                        isQuantity(string(self.limits['memory'])) && quantity(string(self.limits['memory'])).compareTo(quantity('2Gi'))
                        >= 0
                  storage:
                    description: "Volumes of these replicas. Default: `spec.storage`."
                    properties:
                      deletionPolicy:
                        description: |-
                          Whether the volumes and their Secrets are retained or deleted when the `AvailabilityGroup`
                          is deleted. Default: Retain.
                        enum:
                        - Retain
                        - Delete
                        type: string
                      log:
                        description: |-
                          Separate volume for transaction logs. Cannot be added or removed later. Default: logs are on
                          the data volume.
                        properties:
                          maxSize:
                            description: "Size up to which the log volumes grow by themselves. Default: they do not."
                            maxLength: 32
                            minLength: 1
                            type: string
                          size:
                            description: |-
                              Log volume size, such as `10Gi`. Volumes cannot shrink, so an increase can be reverted only
                              until a volume has been expanded.
                            maxLength: 32
                            minLength: 1
                            type: string
                        required:
                        - size
                        type: object
                        x-kubernetes-validations:
                        - fieldPath: .size
                          message: >-
                            storage.log.size must be at least 16Mi, for the log of a new database; write it
                            like 10Gi
                          rule: isQuantity(self.size) && !quantity(self.size).isLessThan(quantity('16Mi'))
                        - fieldPath: .maxSize
                          message: >-
                            storage.log.maxSize must be a quantity of at least storage.log.size, such as
                            200Gi; raise or remove it
                          rule: "!has(self.maxSize) || isQuantity(self.maxSize) && (!isQuantity(self.size) || !quantity(self.maxSize).isLessThan(quantity(self.size)))"
                      maxSize:
                        description: |-
                          Size up to which the data volumes grow by themselves, whenever one is 80% full. Default: they
                          do not.
                        maxLength: 32
                        minLength: 1
                        type: string
                      size:
                        description: |-
                          Data volume size, such as `20Gi`. Volumes cannot shrink, so an increase can be reverted only
                          until a volume has been expanded.
                        maxLength: 32
                        minLength: 1
                        type: string
                      storageClassName:
                        description: |-
                          Storage class of the volumes. A change affects only new claims; the status lists those with
                          the old class. Default: the cluster's default class.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - size
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .size
                      message: >-
                        storage.size must be at least 128Mi, which the system databases need; write it
                        like 20Gi
                      rule: isQuantity(self.size) && !quantity(self.size).isLessThan(quantity('128Mi'))
                    - fieldPath: .maxSize
                      message: >-
                        storage.maxSize must be a quantity of at least storage.size, such as 200Gi;
                        raise or remove it
                      rule: "!has(self.maxSize) || isQuantity(self.maxSize) && (!isQuantity(self.size) || !quantity(self.maxSize).isLessThan(quantity(self.size)))"
                    - message: "storage.log cannot be added or removed later: the log files already exist"
                      rule: has(self.log) == has(oldSelf.log)
                required:
                - replicas
                type: object
              tls:
                description: |-
                  Server certificate for client connections. Default: issued by a CA that the operator creates
                  for the group.
                properties:
                  names:
                    description: |-
                      Additional host names for the certificate issued by the group's CA, such as
                      `sql.shop.example` for a load balancer. A change causes a rolling restart.
                    items:
                      maxLength: 253
                      minLength: 1
                      pattern: ^(\*\.)?[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                      type: string
                    maxItems: 32
                    type: array
                  secretName:
                    description: |-
                      Secret of type kubernetes.io/tls with the server certificate. It needs an RSA key and the
                      host names of both Services and all pods. Default: the group's CA issues a certificate.
                    maxLength: 253
                    pattern: ^([a-z0-9]([-a-z0-9.]*[a-z0-9])?)?$
                    type: string
                type: object
                x-kubernetes-validations:
                - message: >-
                    tls.names applies only to certificates that Quorate issues; remove it or
                    tls.secretName
                  rule: "!has(self.names) || !has(self.secretName) || self.secretName == ''"
              twin:
                description: |-
                  The disaster recovery peer: a group in another region, joined by a distributed availability
                  group. Default: none.
                properties:
                  address:
                    description: |-
                      Host name or IP address at which the twin reaches Service `<name>-twin` on ports 1433 and
                      5022. Default: the Service's load balancer address, or else its in-cluster name.
                    maxLength: 253
                    pattern: ^[-A-Za-z0-9.:]*$
                    type: string
                  card:
                    description: |-
                      Secret with the twin's card (connection details), from `kubectl quorate card`. Until it
                      exists, the first leader runs alone.
                    maxLength: 253
                    minLength: 1
                    pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                    type: string
                  commit:
                    description: |-
                      Whether commits wait for the follower. Asynchronous: never. Synchronous: while it is
                      connected. Required: always, so writes stop while it is unreachable. Applies while this
                      group leads. Default: Asynchronous.
                    enum:
                    - Asynchronous
                    - Synchronous
                    - Required
                    type: string
                  firstLeader:
                    description: |-
                      The group that starts as leader (primary site); the same on both sides. Immutable: use a
                      `Failover` to change the leader.
                    maxLength: 40
                    minLength: 1
                    type: string
                    x-kubernetes-validations:
                    - message: >-
                        spec.twin.firstLeader is immutable; to change the leader, apply a Failover with
                        spec.leader
                      rule: self == oldSelf
                  leaderAnnotations:
                    additionalProperties:
                      maxLength: 65536
                      type: string
                    description: |-
                      Annotations set on Service `<name>-rw` only while this group accepts writes, such as
                      `external-dns.alpha.kubernetes.io/hostname: east.orders.example.com`.
                    maxProperties: 64
                    type: object
                required:
                - card
                - firstLeader
                type: object
              unlistedDatabases:
                description: |-
                  What happens to a database that is made on the primary with T-SQL. Join: a small one is added
                  to the group after a minute, and any other makes the group not Ready. Ignore: it stays on its
                  instance. Default: Join. A group that was created by Quorate 0.0.5 or earlier only warns.
                enum:
                - Join
                - Ignore
                type: string
              update:
                description: How a new image or other pod settings are rolled out.
                properties:
                  mode:
                    description: |-
                      Automatic: pods restart one at a time, the primary after a planned switchover. Supervised:
                      the same, but the switchover waits for a `Failover` object. Manual: you delete the pods.
                      Default: Automatic.
                    enum:
                    - Automatic
                    - Supervised
                    - Manual
                    type: string
                  restart:
                    description: >-
                      Any value, such as `"2026-12-02"`. Change it to restart every pod, as for a new
                      image.
                    maxLength: 1024
                    x-kubernetes-preserve-unknown-fields: true
                  window:
                    description: "Maintenance window for pod restarts. Default: any time."
                    properties:
                      minutes:
                        description: "Window length in minutes: 10 to 10080 (a week)."
                        format: int32
                        type: integer
                        x-kubernetes-validations:
                        - message: spec.update.window.minutes must be from 10 to 10080
                          rule: self >= 10 && self <= 10080
                      schedule:
                        description: "Five-field cron schedule that opens the window: `0 2 * * 6` is Saturdays at 2:00."
                        maxLength: 100
                        minLength: 1
                        type: string
                      timeZone:
                        description: "Time zone of `schedule`, such as `Europe/Berlin`. Default: UTC."
                        maxLength: 60
                        minLength: 1
                        type: string
                    required:
                    - minutes
                    - schedule
                    type: object
                type: object
              upgradesFrom:
                description: |-
                  Cannot be set; use `spec.twin`. A stored group that has it keeps port 5022 open for these
                  namespaces.
                items:
                  maxLength: 63
                  minLength: 1
                  type: string
                maxItems: 20
                type: array
                x-kubernetes-validations:
                - message: spec.upgradesFrom is no longer supported; use spec.twin instead
                  optionalOldSelf: true
                  rule: oldSelf.hasValue()
            required:
            - acceptEula
            - image
            - resources
            - storage
            - synchronous
            type: object
            x-kubernetes-validations:
            - fieldPath: .synchronous.replicas
              message: "spec.synchronous.replicas must be at least 1: only a synchronous replica can be primary; set it to 3 for automatic failover without loss, or set spec.hibernate to stop all pods"
              rule: self.synchronous.replicas >= 1
            - fieldPath: .configurationOnly.replicas
              message: "spec.configurationOnly.replicas must be 0 in a group with one data replica: SQL Server needs two beside it; remove it, or add a synchronous replica"
              rule: "self.synchronous.replicas + (has(self.asynchronous) ? self.asynchronous.replicas : 0) != 1 || !has(self.configurationOnly) || self.configurationOnly.replicas == 0"
            - fieldPath: .synchronous.replicas
              message: >-
                spec.synchronous.replicas must be 2 with edition Standard, whose groups cannot
                get a replica later; add a replica, or set spec.edition to Developer
              rule: "!has(self.edition) || !self.edition.matches('(?i)standard') || self.synchronous.replicas + (has(self.asynchronous) ? self.asynchronous.replicas : 0) != 1"
            - fieldPath: .synchronous.replicas
              message: "spec.synchronous.replicas and spec.asynchronous.replicas together must be at most 9: SQL Server allows no more; remove replicas"
              rule: "self.synchronous.replicas + (has(self.asynchronous) ? self.asynchronous.replicas : 0) <= 9"
            - fieldPath: .edition
              message: >-
                spec.edition Standard allows 2 data replicas plus a configuration-only one
                (basic availability groups); remove replicas or set spec.edition to Enterprise
              rule: "!has(self.edition) || !self.edition.matches('(?i)standard') || self.synchronous.replicas + (has(self.asynchronous) ? self.asynchronous.replicas : 0) <= 2"
            - fieldPath: .databases
              message: >-
                spec.databases must hold one database with edition Standard (basic availability
                groups); create one group per database, or set spec.edition to Enterprise
              rule: "!has(self.edition) || !self.edition.matches('(?i)standard') || !has(self.databases) || size(self.databases) <= 1"
            - fieldPath: .configurationOnly.replicas
              message: "spec.configurationOnly.replicas must be 0 or 1: SQL Server allows one; set it to 1"
              rule: "!has(self.configurationOnly) || self.configurationOnly.replicas <= 1"
            - fieldPath: .requiredSynchronizedSecondariesToCommit
              message: >-
                spec.requiredSynchronizedSecondariesToCommit must be from 0 to
                spec.synchronous.replicas - 1; omit it for the default
              rule: "!has(self.requiredSynchronizedSecondariesToCommit) || (self.requiredSynchronizedSecondariesToCommit >= 0 && self.requiredSynchronizedSecondariesToCommit <= self.synchronous.replicas - 1)"
            - message: "spec.collation is immutable: it is set when the system databases are created; move the databases to a new group"
              rule: "(has(self.collation) ? self.collation : 'SQL_Latin1_General_CP1_CI_AS') == (has(oldSelf.collation) ? oldSelf.collation : 'SQL_Latin1_General_CP1_CI_AS')"
            - fieldPath: .synchronous
              message: "spec.synchronous.storage cannot be added or removed later: the volumes already exist"
              rule: has(self.synchronous.storage) == has(oldSelf.synchronous.storage)
            - fieldPath: .asynchronous
              message: >-
                spec.asynchronous.storage cannot be added or removed while asynchronous
                replicas exist; scale them to 0 first
              rule: "!has(self.asynchronous) || !has(oldSelf.asynchronous) || oldSelf.asynchronous.replicas == 0 || has(self.asynchronous.storage) == has(oldSelf.asynchronous.storage)"
            - fieldPath: .configurationOnly
              message: >-
                spec.configurationOnly.storage cannot be added or removed while the
                configuration-only replica exists; scale it to 0 first
              rule: "!has(self.configurationOnly) || !has(oldSelf.configurationOnly) || oldSelf.configurationOnly.replicas == 0 || has(self.configurationOnly.storage) == has(oldSelf.configurationOnly.storage)"
            - fieldPath: .synchronous
              message: >-
                spec.synchronous.storage.deletionPolicy must be absent; set
                spec.storage.deletionPolicy for the whole group
              rule: "!has(self.synchronous.storage) || !has(self.synchronous.storage.deletionPolicy)"
            - fieldPath: .asynchronous
              message: >-
                spec.asynchronous.storage.deletionPolicy must be absent; set
                spec.storage.deletionPolicy for the whole group
              rule: "!has(self.asynchronous) || !has(self.asynchronous.storage) || !has(self.asynchronous.storage.deletionPolicy)"
            - fieldPath: .configurationOnly
              message: >-
                spec.configurationOnly.storage.deletionPolicy must be absent; set
                spec.storage.deletionPolicy for the whole group
              rule: "!has(self.configurationOnly) || !has(self.configurationOnly.storage) || !has(self.configurationOnly.storage.deletionPolicy)"
            - message: >-
                an S3 store needs SQL Server 2022 or later; use a newer spec.image, or a store
                with provider AzureBlob
              rule: "!self.image.matches('^[^@]*:201[79](-[^/]*)?$') || (!has(self.backup) || has(self.backup.store.provider) && self.backup.store.provider != 'S3') && (!has(self.restoreFrom) || !has(self.restoreFrom.store) || has(self.restoreFrom.store.provider) && self.restoreFrom.store.provider != 'S3') && (!has(self.importFrom) || has(self.importFrom.store.provider) && self.importFrom.store.provider != 'S3')"
            - message: >-
                spec.restoreFrom cannot be added or changed after creation, except for line;
                create a new group, or add a database with its own restoreFrom
              rule: "!has(self.restoreFrom) || (!has(oldSelf.restoreFrom) && has(oldSelf.backup) && !has(self.restoreFrom.store) && !has(self.restoreFrom.group) && (has(self.restoreFrom.line) && !has(self.restoreFrom.pointInTime) || has(self.restoreFrom.orCreate) && self.restoreFrom.orCreate)) || (has(oldSelf.restoreFrom) && has(self.restoreFrom.store) == has(oldSelf.restoreFrom.store) && (!has(self.restoreFrom.store) || self.restoreFrom.store == oldSelf.restoreFrom.store) && has(self.restoreFrom.group) == has(oldSelf.restoreFrom.group) && (!has(self.restoreFrom.group) || self.restoreFrom.group == oldSelf.restoreFrom.group) && has(self.restoreFrom.pointInTime) == has(oldSelf.restoreFrom.pointInTime) && (!has(self.restoreFrom.pointInTime) || self.restoreFrom.pointInTime == oldSelf.restoreFrom.pointInTime) && has(self.restoreFrom.orCreate) == has(oldSelf.restoreFrom.orCreate) && (!has(self.restoreFrom.orCreate) || self.restoreFrom.orCreate == oldSelf.restoreFrom.orCreate))"
            - message: "spec.stageOf.database cannot be changed or removed: clients connect by that name; for a stage that has no users yet, delete the group and apply it again"
              rule: "!has(oldSelf.stageOf) || !has(oldSelf.stageOf.database) || has(self.stageOf) && has(self.stageOf.database) && self.stageOf.database == oldSelf.stageOf.database"
            - message: >-
                spec.importFrom cannot be added after creation; create a new group, or add a
                database with kubectl quorate import
              rule: "!has(self.importFrom) || has(oldSelf.importFrom)"
            - message: spec.importFrom and spec.restoreFrom exclude each other; remove one
              rule: "!has(self.importFrom) || !has(self.restoreFrom)"
            - message: >-
                spec.importFrom needs spec.databases; list the databases by their names on the
                source
              rule: "!has(self.importFrom) || (has(self.databases) && self.databases.exists(database, !has(database.management) || database.management == 'Managed'))"
            - message: spec.restoreFrom needs a store; set spec.restoreFrom.store or spec.backup
              rule: "!has(self.restoreFrom) || has(self.restoreFrom.store) || has(self.backup)"
            - message: >-
                a database's restoreFrom reads this group's backups; set spec.backup, or remove
                restoreFrom
              rule: >-
                has(self.backup) || !has(self.databases) || self.databases.all(database,
                !has(database.restoreFrom))
            - message: >-
                spec.twin needs distributed availability groups, which edition Standard lacks;
                set spec.edition to Enterprise
              rule: "!has(self.twin) || !has(self.edition) || !self.edition.matches('(?i)standard')"
          status:
            default:
              observedGeneration: -1
            description: The status of a group, written only when it changes.
            properties:
              backup:
                description: What can be restored. Absent without `spec.backup`.
                properties:
                  continuesPredecessor:
                    description: |-
                      True while the group lacks its first full backup after an upgrade, and its log backups
                      continue those of the previous version, so that new writes can be restored.
                    type: boolean
                  drill:
                    description: The last drill (restore test).
                    properties:
                      at:
                        description: When the restore ended.
                        format: date-time
                        type: string
                      bytes:
                        description: Bytes that were restored.
                        format: int64
                        type: integer
                      line:
                        description: The backup line that was read.
                        type: string
                      message:
                        description: "Why nothing was restored: for a drill, its error."
                        type: string
                      missingLogins:
                        description: The users of the restored databases that would have no login after a disaster.
                        type: string
                      pointInTime:
                        description: The restored point in time. Absent if nothing was restored.
                        format: date-time
                        type: string
                      seconds:
                        description: Restore duration in seconds.
                        format: int64
                        type: integer
                      settings:
                        description: Hash of the drill's settings.
                        type: string
                    required:
                    - at
                    - settings
                    type: object
                  holes:
                    description: Gaps in the restore window.
                    items:
                      description: A gap in the log chain, caused by a log backup taken outside Quorate.
                      properties:
                        by:
                          description: Login, host and device of the outside backup, if known.
                          type: string
                        database:
                          description: Name of the database.
                          type: string
                        from:
                          description: Last restorable point in time before the gap.
                          format: date-time
                          type: string
                        to:
                          description: First restorable point in time after the gap.
                          format: date-time
                          type: string
                      required:
                      - database
                      - from
                      - to
                      type: object
                    type: array
                  lastDataBackup:
                    description: Summary of the databases' latest full or differential backups.
                    properties:
                      at:
                        description: When the oldest of these backups finished.
                        format: date-time
                        type: string
                      bytes:
                        description: Stored size in bytes.
                        format: int64
                        type: integer
                      kind:
                        description: Full if all backups were full, otherwise Differential.
                        type: string
                      seconds:
                        description: Backup duration in seconds.
                        format: int64
                        type: integer
                    required:
                    - at
                    - bytes
                    - kind
                    - seconds
                    type: object
                  lastDeletion:
                    description: What retention last deleted, and why.
                    type: string
                  line:
                    description: The current backup line.
                    type: string
                  lines:
                    description: |-
                      The ten most recently written backup lines in the group's folder, and ten of the groups that
                      had the users before it. Up to an hour old.
                    items:
                      description: "A backup line: one history of the databases, written by one group."
                      properties:
                        branchedAt:
                          description: Last point in time known to be shared with the parent line.
                          format: date-time
                          type: string
                        from:
                          description: Time of the line's first backup. Absent for the group's own line.
                          format: date-time
                          type: string
                        group:
                          description: The earlier version that wrote the line. Absent for a line of this group's name.
                          type: string
                        name:
                          description: Line name, for `restoreFrom.line`.
                          type: string
                        namespace:
                          description: Namespace of the group that wrote the line, if recorded.
                          type: string
                        parent:
                          description: The line that this one branched from.
                          type: string
                        to:
                          description: Time of the line's last backup. Absent for the group's own line.
                          format: date-time
                          type: string
                      required:
                      - name
                      type: object
                    type: array
                  notBackedUp:
                    description: What the store does not have, and has to be kept elsewhere for a disaster.
                    items:
                      type: string
                    type: array
                  recoverableFrom:
                    description: |-
                      Earliest point in time to which all databases can be restored from the current line.
                      Excludes databases with their own `restoreFrom`.
                    format: date-time
                    type: string
                  recoverableTo:
                    description: |-
                      Latest restorable point in time. Absent while Recoverable is True: it is then at most two
                      log backup intervals ago.
                    format: date-time
                    type: string
                type: object
              conditions:
                description: Conditions, one for each type.
                items:
                  description: >-
                    Condition contains details for one aspect of the current state of this API
                    Resource.
                  properties:
                    lastTransitionTime:
                      description: >-
                        lastTransitionTime is the last time the condition transitioned from one status
                        to another. This should be when the underlying condition changed.  If that is not
                        known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: >-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      type: string
                    observedGeneration:
                      description: >-
                        observedGeneration represents the .metadata.generation that the condition was
                        set based upon. For instance, if .metadata.generation is currently 12, but the
                        .status.conditions[x].observedGeneration is 9, the condition is out of date with
                        respect to the current state of the instance.
                      format: int64
                      type: integer
                    reason:
                      description: >-
                        reason contains a programmatic identifier indicating the reason for the
                        condition's last transition. Producers of specific condition types may define expected
                        values and meanings for this field, and whether the values are considered a
                        guaranteed API. The value should be a CamelCase string. This field may not be empty.
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              connected:
                description: "Connected replicas out of the desired number, including the primary: `3/3`."
                type: string
              connectionSecrets:
                description: >-
                  The logins' connection Secrets, and those that have left the spec and are yet
                  to be deleted.
                items:
                  type: string
                type: array
              databases:
                description: Databases that are in the spec or were ever in the group.
                items:
                  description: The state of one database.
                  properties:
                    id:
                      description: |-
                        Group database ID under which the copies were created. Changes when the database is removed
                        and re-added.
                      type: string
                    import:
                      description: Progress of `spec.importFrom`, until the cutover.
                      properties:
                        lastBackup:
                          description: When that backup finished, if the source is in the group's time zone.
                          format: date-time
                          type: string
                        lastFile:
                          description: The newest backup file that was restored, relative to `store.path`.
                          type: string
                        replicas:
                          description: The replicas that have restored it.
                          items:
                            type: string
                          type: array
                        unusedFiles:
                          description: The first ten files that were found and not restored, each with the reason.
                          items:
                            type: string
                          type: array
                      type: object
                    known:
                      description: >-
                        Whether the database was ever in the group. If so, the operator never recreates
                        it.
                      type: boolean
                    lastLogBackup:
                      description: Time of the last log backup that the primary knows of.
                      format: date-time
                      type: string
                    name:
                      description: Name of the database.
                      type: string
                    state:
                      description: |-
                        Synchronized, Synchronizing, Seeding, Restoring, Missing, Removed, Ignored, Unknown, or
                        Unlisted (in the group but not in the spec).
                      type: string
                    synchronized:
                      description: Number of synchronized copies, including the primary's.
                      format: int32
                      type: integer
                  required:
                  - name
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              diagnosis:
                description: What clients get, why, and what to do.
                properties:
                  alternatives:
                    description: What to do instead, each under its condition.
                    items:
                      description: Something that a person can do.
                      properties:
                        action:
                          description: What to do, and what is lost by that.
                          type: string
                        command:
                          description: The command that does it. Absent if there is none.
                          type: string
                        condition:
                          description: When it applies. Only an alternative has one.
                          type: string
                      required:
                      - action
                      type: object
                    type: array
                  canRead:
                    description: "Whether clients can read, through Service `-rw` or `-ro`. Absent: unknown."
                    type: boolean
                  canWrite:
                    description: "Whether clients can write to every database. Absent: unknown."
                    type: boolean
                  causes:
                    description: What is wrong, the most severe first.
                    items:
                      type: string
                    type: array
                  otherCauses:
                    additionalProperties:
                      items:
                        type: string
                      type: array
                    description: |-
                      The causes of the other conditions whose messages have a remedy, by the type of the
                      condition. Those remedies can wait until `remedy` is done.
                    type: object
                  outage:
                    description: Whether clients should be able to write, and are not known to be.
                    type: boolean
                  remedy:
                    description: "What to do next. Absent: nothing, for now."
                    properties:
                      action:
                        description: What to do, and what is lost by that.
                        type: string
                      command:
                        description: The command that does it. Absent if there is none.
                        type: string
                      condition:
                        description: When it applies. Only an alternative has one.
                        type: string
                    required:
                    - action
                    type: object
                  subjects:
                    description: The replicas that the causes are about.
                    items:
                      type: string
                    type: array
                type: object
              effective:
                description: Computed and defaulted settings.
                properties:
                  adminSecret:
                    description: Secret with the password of `sa`, as name/key.
                    type: string
                  collation:
                    description: Collation of the instances.
                    type: string
                  configurationOnlyEdition:
                    description: Edition of the configuration-only replica, if there is one.
                    type: string
                  deletionPolicy:
                    description: |-
                      What deleting the `AvailabilityGroup` would do to its volumes, as their claims show: Delete,
                      Retain, or Unknown (see condition `VolumesIntact`).
                    type: string
                  edition:
                    description: Edition of the data replicas.
                    type: string
                  failoverMode:
                    description: When the operator fails over automatically.
                    type: string
                  healthCheckLevel:
                    description: Which faults of a running primary cause a failover.
                    type: string
                  healthCheckTimeoutSeconds:
                    description: Seconds that a health check must keep failing before a failover.
                    format: int32
                    type: integer
                  memoryLimitMib:
                    additionalProperties:
                      format: int64
                      type: integer
                    description: |-
                      Memory limit of SQL Server (`MSSQL_MEMORY_LIMIT_MB`) in MiB, by mode, for new pods. A running
                      pod keeps the limit with which it was created.
                    type: object
                  minimumIntervalSeconds:
                    description: Minimum seconds between unplanned failovers.
                    format: int32
                    type: integer
                  requiredSynchronizedSecondariesToCommit:
                    description: The commit quorum that the operator sets.
                    format: int32
                    type: integer
                  requiredSynchronizedSecondariesToCommitComputed:
                    description: Whether the commit quorum was computed from the number of replicas.
                    type: boolean
                  secondaryConnections:
                    description: Which clients may connect to secondaries.
                    type: string
                  sessionTimeoutSeconds:
                    description: The replicas' `SESSION_TIMEOUT` in seconds.
                    format: int32
                    type: integer
                  suspectAfterSeconds:
                    description: Seconds without a response before the primary is suspected to have failed.
                    format: int32
                    type: integer
                  tlsSecret:
                    description: Secret with the server certificate.
                    type: string
                required:
                - adminSecret
                - collation
                - deletionPolicy
                - edition
                - failoverMode
                - minimumIntervalSeconds
                - requiredSynchronizedSecondariesToCommit
                - requiredSynchronizedSecondariesToCommitComputed
                - secondaryConnections
                - suspectAfterSeconds
                - tlsSecret
                type: object
              election:
                description: Internal state of the latest election of a primary.
                properties:
                  again:
                    description: |-
                      Set when this election retries an update's switchover: the update's start time, in Unix
                      seconds.
                    format: int64
                    type: integer
                  apart:
                    additionalProperties:
                      format: int64
                      type: integer
                    description: "Deprecated: `leftBehind` in format 1."
                    type: object
                  awaitedTail:
                    description: UID of the object whose import has waited for a tail-log backup.
                    type: string
                  bootstrapping:
                    description: True until the first election settles.
                    type: boolean
                  candidates:
                    description: |-
                      Set from the restore of a whole group until all voters have caught up: those that have, and
                      those whose volumes were the newest. No other one may be elected.
                    items:
                      type: string
                    type: array
                  changingVoters:
                    description: >-
                      Voters that are being added or removed. An election needs a majority with and
                      without them.
                    items:
                      type: string
                    type: array
                  cloned:
                    description: Set if the volumes of the group were copied from another namespace.
                    properties:
                      copiedPasswords:
                        description: >-
                          Identifies this cloning while a generated password may still be that of the
                          source group.
                        type: string
                      copies:
                        additionalProperties:
                          items:
                            type: string
                          type: array
                        description: |-
                          Each replica's databases in the source availability group. Empty once the clone has its own
                          group.
                        type: object
                      from:
                        description: Namespace of the source group.
                        type: string
                      ignoresTwin:
                        description: >-
                          Whether `spec.twin` is ignored, because it was copied from the source and not
                          removed since.
                        type: boolean
                      to:
                        description: The namespace of the clone.
                        type: string
                    required:
                    - from
                    - to
                    type: object
                  commitQuorum:
                    description: The commit quorum on which elections rely.
                    format: int32
                    type: integer
                  cutover:
                    description: Set if the databases came from an import or a restore.
                    properties:
                      began:
                        description: When writers were shut out, in Unix milliseconds.
                        format: int64
                        type: integer
                      bytes:
                        description: Bytes that were restored on each replica.
                        format: int64
                        type: integer
                      databases:
                        additionalProperties:
                          description: One database of a cutover.
                          properties:
                            copies:
                              description: Replicas whose copy has every backup, and was not refused by the group.
                              items:
                                type: string
                              type: array
                            enableBroker:
                              description: Whether it is recovered with ENABLE_BROKER.
                              type: boolean
                            keepCdc:
                              description: Whether it is recovered with KEEP_CDC.
                              type: boolean
                            needsBackup:
                              description: Whether SQL Server demands a full backup before it adds the database.
                              type: boolean
                          required:
                          - copies
                          - enableBroker
                          - keepCdc
                          - needsBackup
                          type: object
                        description: The databases, until every replica has joined or dropped its copies.
                        type: object
                      givenUp:
                        description: Set if the twin took the lead first, so that no writer was let in.
                        type: boolean
                      hasObjects:
                        description: Whether logins or jobs come from the backups, too.
                        type: boolean
                      lacking:
                        description: >-
                          What the backups should have had besides the listed databases, and why it was
                          not restored.
                        type: string
                      line:
                        description: The backup line that was read.
                        type: string
                      opened:
                        description: When writers were let in.
                        format: int64
                        type: integer
                      owner:
                        description: UID of the `AvailabilityGroup` that began it.
                        type: string
                      pointInTime:
                        description: The point in time that the copies have.
                        format: date-time
                        type: string
                      recovered:
                        description: When the primary had recovered every database.
                        format: int64
                        type: integer
                      retired:
                        description: Whether that line is the group's own, and records that users had left it.
                        type: boolean
                      seconds:
                        description: "How long the restore took, in seconds. For an import: its last backups."
                        format: int64
                        type: integer
                      tailLog:
                        description: Whether every database ends with a tail-log backup.
                        type: boolean
                      unjoined:
                        description: >-
                          Replicas that may have a restored copy outside the group. Nothing is seeded to
                          them.
                        items:
                          type: string
                        type: array
                    required:
                    - began
                    - bytes
                    - owner
                    - pointInTime
                    - seconds
                    type: object
                  deadline:
                    description: "Deprecated: the time limit of a promotion in format 1."
                    format: int64
                    type: integer
                  epoch:
                    description: Increases with each election.
                    format: int64
                    type: integer
                  followers:
                    description: Voters seen connected to the last serving primary.
                    items:
                      type: string
                    type: array
                  followsPrimary:
                    description: |-
                      Whether new databases, logins and jobs follow the primary by default. False for a group that
                      was created by Quorate 0.0.5 or earlier.
                    type: boolean
                  forced:
                    description: Details of a forced failover, for which a user accepted data loss.
                    properties:
                      evidence:
                        description: |-
                          Sequence numbers and log positions of the reachable replicas, and names of the unreachable
                          ones.
                        type: string
                      resume:
                        description: Whether the databases of other replicas are resumed.
                        type: boolean
                    type: object
                  formerPrimaries:
                    additionalProperties:
                      description: One process of SQL Server.
                      properties:
                        certificate:
                          description: Hash of the certificate of its mirroring endpoint.
                          type: string
                        container:
                          description: ID of the process's container.
                          type: string
                        pod:
                          description: UID of the process's pod.
                          type: string
                        started:
                          description: Process start time, in Unix milliseconds.
                          format: int64
                          type: integer
                        ticks:
                          description: "`sqlserver_start_time_ms_ticks`, which no change of a clock moves."
                          format: int64
                          type: integer
                      required:
                      - pod
                      - started
                      type: object
                    description: >-
                      Processes that were primary or were elected, and are not known to have given up
                      the role.
                    type: object
                  from:
                    description: The primary when the election was opened.
                    type: string
                  groupId:
                    description: "`group_id` of the availability group in SQL Server."
                    type: string
                  leftBehind:
                    additionalProperties:
                      format: int64
                      type: integer
                    description: >-
                      Replicas that have not rejoined since a forced failover, with that failover's
                      epoch.
                    type: object
                  number:
                    description: The candidate's sequence number when it was elected.
                    format: int64
                    type: integer
                  oldPrimary:
                    description: |-
                      Why the old primary cannot acknowledge commits during the election: CutOff, AtRest or
                      HandsOver.
                    type: string
                  partialCopies:
                    additionalProperties:
                      additionalProperties:
                        description: A copy that a seeding has begun to make.
                        properties:
                          generation:
                            description: The generation of the spec when a seeding was last seen to fill it.
                            format: int64
                            type: integer
                          isThere:
                            description: Whether the last one was not seen dropped yet.
                            type: boolean
                          tries:
                            description: How often one was begun.
                            minimum: 0
                            type: integer
                        required:
                        - generation
                        - isThere
                        - tries
                        type: object
                      type: object
                    description: The copies that seedings have begun to make, by replica and database.
                    type: object
                  planned:
                    description: >-
                      Whether the cause is a request, a drain or the first start, rather than a
                      failure.
                    type: boolean
                  previous:
                    description: The last serving primary, while its successor is elected but not settled.
                    type: string
                  previousFollowers:
                    description: "Deprecated: `followers` in format 1, while there is a `previous`."
                    items:
                      type: string
                    type: array
                  primary:
                    description: |-
                      The current primary (state Settled), the replica being promoted (Elected), or the last of
                      either (Open).
                    type: string
                  primaryStandsDown:
                    description: "Deprecated: `oldPrimary: HandsOver` in format 1."
                    type: boolean
                  process:
                    description: The SQL Server process that was primary last.
                    properties:
                      certificate:
                        description: Hash of the certificate of its mirroring endpoint.
                        type: string
                      container:
                        description: ID of the process's container.
                        type: string
                      pod:
                        description: UID of the process's pod.
                        type: string
                      started:
                        description: Process start time, in Unix milliseconds.
                        format: int64
                        type: integer
                      ticks:
                        description: "`sqlserver_start_time_ms_ticks`, which no change of a clock moves."
                        format: int64
                        type: integer
                    required:
                    - pod
                    - started
                    type: object
                  progress:
                    description: How far the primary had got when that was recorded last.
                    properties:
                      at:
                        description: The time, in Unix seconds.
                        format: int64
                        type: integer
                      backedUp:
                        description: The time up to which the backups had the commits then, in Unix seconds.
                        format: int64
                        type: integer
                      log:
                        description: Hash of the positions at which the logs of its databases end.
                        type: string
                      number:
                        description: Its sequence number.
                        format: int64
                        type: integer
                    required:
                    - at
                    - log
                    - number
                    type: object
                  refused:
                    additionalProperties:
                      format: int64
                      type: integer
                    description: >-
                      Candidates that SQL Server refused to promote, with the sequence number that
                      each had then.
                    type: object
                  removed:
                    additionalProperties:
                      description: What a replica had when the operator removed it.
                      properties:
                        claim:
                          description: UID of its data PVC.
                          type: string
                        databases:
                          description: The ids that its databases had in the group.
                          items:
                            type: string
                          type: array
                      required:
                      - claim
                      type: object
                    description: >-
                      Replicas that the operator has removed. The primary has every commit of their
                      copies.
                    type: object
                  request:
                    description: UID of the `Failover` that started the election.
                    type: string
                  restarted:
                    description: The last restart of a primary that hung while no secondary could take over.
                    properties:
                      at:
                        description: The time, in Unix seconds.
                        format: int64
                        type: integer
                      pod:
                        description: UID of the pod that is deleted.
                        type: string
                    required:
                    - at
                    - pod
                    type: object
                  resumable:
                    description: |-
                      Replicas that were last seen in sync. Quorate resumes no suspended database elsewhere,
                      because a forced failover may have left commits there.
                    items:
                      type: string
                    type: array
                  retirement:
                    description: "Set while the group is retired: what is known of commits since the switch."
                    properties:
                      late:
                        description: Whether reading began only later, because the upgrade was gone.
                        type: boolean
                      since:
                        additionalProperties:
                          type: string
                        description: Where the log of each database ended then.
                        type: object
                      written:
                        description: The databases to which a client has written since.
                        items:
                          type: string
                        type: array
                    type: object
                  role:
                    description: The role of the group as it was recorded last.
                    properties:
                      name:
                        description: Production, Importing, Stage, Follower, Retired or Clone.
                        enum:
                        - Production
                        - Importing
                        - Stage
                        - Follower
                        - Retired
                        - Clone
                        type: string
                      reopened:
                        description: >-
                          Set if a person has let writers back in after an upgrade had moved them to
                          another group.
                        type: boolean
                      replaced:
                        description: >-
                          Set if its users were on another group already when it was created, restored or
                          started.
                        type: boolean
                      since:
                        description: When the group got it, in Unix seconds.
                        format: int64
                        type: integer
                    required:
                    - name
                    - since
                    type: object
                  serial:
                    description: Increases with each change of the record. Absent before format 5.
                    format: int64
                    type: integer
                  startsEndpointFirst:
                    description: |-
                      Whether the candidate's mirroring endpoint is started before FAILOVER, because SQL Server
                      refused FAILOVER while it was stopped.
                    type: boolean
                  state:
                    description: Open, Elected or Settled. Format 1 also has Void.
                    type: string
                  suspended:
                    description: Secondaries whose databases Quorate has suspended for a restart.
                    items:
                      type: string
                    type: array
                  target:
                    description: The replica named in the `Failover`.
                    type: string
                  times:
                    description: When the election reached each phase.
                    properties:
                      elected:
                        description: When a replica was elected.
                        format: int64
                        type: integer
                      opened:
                        description: When the election started.
                        format: int64
                        type: integer
                      promoted:
                        description: When the elected replica was seen as primary.
                        format: int64
                        type: integer
                      settled:
                        description: When a majority had connected to the new primary.
                        format: int64
                        type: integer
                      suspected:
                        description: When the old primary stopped responding or was asked to step down.
                        format: int64
                        type: integer
                    type: object
                  twin:
                    description: Internal record of whether this group or its twin leads.
                    properties:
                      change:
                        description: The last leader change requested of this group or handed to it.
                        properties:
                          commits:
                            additionalProperties:
                              description: >-
                                A database's last commit. Diverged logs may have different commits at the same
                                LSN.
                              properties:
                                at:
                                  description: "Commit time on the originating instance, in Unix milliseconds. 0: unknown."
                                  format: int64
                                  type: integer
                                lsn:
                                  description: LSN of the commit.
                                  type: string
                              required:
                              - at
                              - lsn
                              type: object
                            description: The last commit of each database when the leader changed.
                            type: object
                          discards:
                            description: Whether a user allowed this group to discard commits that its twin lacks.
                            type: boolean
                          diverged:
                            description: |-
                              Whether the distributed AG had stopped because the logs diverged. The new leader recreates
                              it.
                            type: boolean
                          forced:
                            description: Whether a user accepted data loss.
                            type: boolean
                          note:
                            description: What was known when the change was forced, or why it was cancelled.
                            type: string
                          request:
                            description: UID of the requesting `Failover`. In a planned change it is also the barrier.
                            type: string
                        required:
                        - request
                        type: object
                      era:
                        description: |-
                          Increases each time the leader changes. Odd eras belong to the first leader, even ones to
                          its twin.
                        format: int64
                        type: integer
                      freedLog:
                        description: Whether the previous distributed AG was dropped to free the log.
                        type: boolean
                      led:
                        description: The last era in which this group was the leader, or 0.
                        format: int64
                        type: integer
                      link:
                        description: |-
                          Number of the distributed availability group `quorate_twin_<number>`. A new number means new
                          copies.
                        format: int64
                        type: integer
                      odd:
                        description: Whether the odd eras belong to this group.
                        type: boolean
                      proven:
                        description: |-
                          The leader's log positions when this group joined the distributed AG with no commits that
                          the leader lacked.
                        items:
                          description: Log position of a database copy.
                          properties:
                            database:
                              description: Name of the database.
                              type: string
                            fork:
                              description: |-
                                Recovery fork GUID. Changes when the database is recreated or restored to an earlier point
                                in time.
                              type: string
                            lsn:
                              description: LSN of the last commit, or of the end of the log if the database is RESTORING.
                              type: string
                          required:
                          - database
                          type: object
                        type: array
                      required:
                        description: Whether every commit must reach the twin.
                        type: boolean
                      resumes:
                        description: >-
                          Whether to resume the copies that SQL Server suspended when this group took
                          over.
                        type: boolean
                      serial:
                        description: |-
                          Increases with each change to this record. Instances store it and reject statements with a
                          different serial.
                        format: int64
                        type: integer
                      served:
                        description: "Recently completed requests: a hash of name and spec, then the UID."
                        items:
                          type: string
                        type: array
                      since:
                        description: When the state began, in Unix milliseconds.
                        format: int64
                        type: integer
                      state:
                        description: >-
                          Leading, Offering, Fencing, SteppingDown, Following, TakingOver, Superseded or
                          Alone.
                        enum:
                        - Leading
                        - Offering
                        - Fencing
                        - SteppingDown
                        - Following
                        - TakingOver
                        - Superseded
                        - Alone
                        type: string
                      twin:
                        description: Name of the other group.
                        type: string
                    required:
                    - era
                    - led
                    - link
                    - odd
                    - serial
                    - since
                    - state
                    - twin
                    type: object
                  unhealthy:
                    description: |-
                      Why the old primary failed its health check. While set, health checks cause no further
                      failover.
                    type: string
                  volumes:
                    additionalProperties:
                      description: The volume of a replica.
                      properties:
                        claim:
                          description: UID of its PersistentVolumeClaim.
                          type: string
                        epoch:
                          description: Epoch of the record that is stored on it.
                          format: int64
                          type: integer
                        serial:
                          description: Serial of that record.
                          format: int64
                          type: integer
                      required:
                      - epoch
                      - serial
                      type: object
                    description: >-
                      The volume of each replica, as it was seen last. One that is older by now does
                      not vote.
                    type: object
                  voters:
                    description: Voters in the largest membership that may be in effect.
                    items:
                      type: string
                    type: array
                required:
                - commitQuorum
                - epoch
                - primary
                - state
                - voters
                type: object
              failover:
                description: "`Ready` if a failover would succeed now, otherwise the reason."
                type: string
              format:
                description: Format version of this status and the group's objects.
                properties:
                  needs:
                    description: Minimum format version required. An older Quorate leaves this state untouched.
                    format: int32
                    type: integer
                  number:
                    description: Format version of the newest Quorate that wrote this state.
                    format: int32
                    type: integer
                required:
                - needs
                - number
                type: object
              hibernation:
                description: The progress of `spec.hibernate`, until the group is awake again.
                properties:
                  phase:
                    description: The current step.
                    enum:
                    - BlockingWrites
                    - BackingUp
                    - SecondariesStopped
                    - AllStopped
                    - Waking
                    type: string
                  since:
                    description: When it began.
                    format: date-time
                    type: string
                required:
                - phase
                type: object
              lastFailover:
                description: The last failover.
                properties:
                  at:
                    description: When the failover completed.
                    format: date-time
                    type: string
                  epoch:
                    description: Epoch of the election.
                    format: int64
                    type: integer
                  evidence:
                    description: Observed sequence numbers, and the unreachable replicas.
                    type: string
                  from:
                    description: The old primary.
                    type: string
                  kind:
                    description: |-
                      Planned, Unplanned, Forced, or Restart if the same replica became primary again, or any
                      replica after hibernation.
                    type: string
                  steps:
                    description: The failover's phases, in order.
                    items:
                      description: One phase of a failover.
                      properties:
                        name:
                          description: Phase name.
                          type: string
                        seconds:
                          description: Phase duration in seconds.
                          format: double
                          type: number
                      required:
                      - name
                      - seconds
                      type: object
                    type: array
                  to:
                    description: The new primary.
                    type: string
                  writesBlocked:
                    description: Whether clients cannot write yet. The last phase, Recovered, ends when they can.
                    type: boolean
                required:
                - kind
                - to
                type: object
              lastValidSpec:
                description: The settings in effect, as JSON. Used in place of any invalid part of the spec.
                type: string
              logins:
                description: Logins in the spec, and those removed from it that still exist.
                items:
                  type: string
                type: array
              objectsChecksum:
                description: |-
                  Checksum of the group's objects when they last matched the spec. Saves reads after a
                  restart.
                type: string
              observedGeneration:
                description: |-
                  Generation of the spec that this status describes. -1: the operator has not read the object
                  yet.
                format: int64
                type: integer
              onlyCopies:
                description: |-
                  What would be lost with the volumes of a retired group. Absent: the group is not retired, or
                  was not looked at yet.
                properties:
                  found:
                    description: Data that only this group has, a sentence for each finding.
                    items:
                      type: string
                    type: array
                  unknown:
                    description: What could not be looked at, a sentence for each cause.
                    items:
                      type: string
                    type: array
                type: object
              passwordVersions:
                additionalProperties:
                  type: string
                description: |-
                  For `sa` and each login, the resourceVersion of the Secret whose password is set on every
                  replica.
                type: object
              primary:
                description: The primary that serves clients.
                type: string
              progress:
                description: |-
                  Seedings, recoveries, rollbacks, backups and copies that catch up, if they take long: the first
                  twenty.
                items:
                  description: How far some long work is.
                  properties:
                    activity:
                      description: What SQL Server does. Sending and Redo are the queues of a copy that catches up.
                      enum:
                      - Recovery
                      - Seeding
                      - Reverting
                      - Rollback
                      - Sending
                      - Redo
                      - Backup
                      type: string
                    database:
                      description: The database, if SQL Server names it.
                      type: string
                    estimatedEnd:
                      description: >-
                        When it ends at the rate of the last minute. Absent if what is left does not
                        shrink.
                      format: date-time
                      type: string
                    percent:
                      description: The percentage that is done.
                      format: int32
                      type: integer
                    remainingBytes:
                      description: The bytes that are left.
                      format: int64
                      type: integer
                    replica:
                      description: The replica with the copy, or the twin or stage that has it.
                      type: string
                    stalledSeconds:
                      description: For how long nothing has moved, if that is at least 30 seconds.
                      format: int64
                      type: integer
                  required:
                  - activity
                  - replica
                  type: object
                type: array
              quorum:
                description: Current commit quorum, followed by `-> N` if a change is pending.
                type: string
              refreshed:
                description: >-
                  The last value of annotation `quorate.dev/refresh` after which every replica
                  was looked at.
                type: string
              replicas:
                description: Replicas by name.
                items:
                  description: The state of one replica.
                  properties:
                    behind:
                      description: "Logins, jobs, settings and keys that this replica still lacks: the first ten."
                      items:
                        type: string
                      type: array
                    connected:
                      description: Whether the replica is the primary or connected to it.
                      type: boolean
                    damagedPages:
                      description: Pages that SQL Server could not read here, and has not repaired.
                      format: int64
                      type: integer
                    format:
                      description: |-
                        Format version of Quorate's objects on the instance. If below `status.format`, a migration
                        is pending.
                      format: int32
                      type: integer
                    message:
                      description: What is wrong with this replica.
                      type: string
                    mode:
                      description: Synchronous, Asynchronous or ConfigurationOnly.
                      type: string
                    name:
                      description: Name of the replica and of its pod.
                      type: string
                    reseeding:
                      description: >-
                        Databases being reseeded, because this replica's copy cannot catch up from the
                        log.
                      items:
                        type: string
                      type: array
                    role:
                      description: >-
                        PRIMARY, SECONDARY, RESOLVING, UNKNOWN (unreachable) or NONE (not a member of
                        the group).
                      type: string
                    sequenceNumber:
                      description: Sequence number of the replica, `major:minor`.
                      type: string
                    silentSince:
                      description: When the replica became unreachable.
                      format: date-time
                      type: string
                    synchronized:
                      description: Whether every database is synchronized.
                      type: boolean
                    unreplicated:
                      description: |-
                        Databases of which this replica may hold data that no other has: those outside the group,
                        and those that a forced failover has left behind.
                      items:
                        type: string
                      type: array
                    version:
                      description: SQL Server version of the replica.
                      type: string
                  required:
                  - name
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              restored:
                description: The last restore into this group. Once set, `spec.restoreFrom` is ignored.
                properties:
                  at:
                    description: When the restore ended.
                    format: date-time
                    type: string
                  bytes:
                    description: Bytes that were restored.
                    format: int64
                    type: integer
                  line:
                    description: The backup line that was read.
                    type: string
                  message:
                    description: "Why nothing was restored: for a drill, its error."
                    type: string
                  pointInTime:
                    description: The restored point in time. Absent if nothing was restored.
                    format: date-time
                    type: string
                  seconds:
                    description: Restore duration in seconds.
                    format: int64
                    type: integer
                required:
                - at
                type: object
              role:
                description: What the group is to its users. Agent jobs run only in Production.
                enum:
                - Production
                - Importing
                - Stage
                - Follower
                - Retired
                - Clone
                type: string
              sequenceNumber:
                description: Sequence number of the primary, `major:minor`.
                type: string
              sessionTimeoutSet:
                description: Session timeout set by the operator, which reverts it when the spec has none.
                format: int32
                type: integer
              synced:
                description: "Synchronized secondaries out of the desired synchronous secondaries: `2/2`."
                type: string
              twin:
                description: The group's role relative to its twin.
                properties:
                  era:
                    description: |-
                      Increases each time the leader changes. Copy it to `spec.expectedEra` of a forced
                      `Failover`.
                    format: int64
                    type: integer
                  evidence:
                    description: |-
                      On a follower that has lost its leader: the data it has, and what a forced failover would
                      lose.
                    items:
                      type: string
                    type: array
                  role:
                    description: "`leads <twin>`, `follows <twin>`, `superseded by <twin>`, or `alone` before first contact."
                    maxLength: 64
                    type: string
                required:
                - role
                type: object
              update:
                description: The rolling update in progress. Absent if all pods are up to date.
                properties:
                  failed:
                    description: |-
                      The pod that failed with the new settings. Until the spec changes, new pods get the old
                      settings.
                    properties:
                      message:
                        description: Why the pod failed.
                        type: string
                      name:
                        description: Name of the pod.
                        type: string
                      revision:
                        description: Revision with which the pod failed.
                        type: string
                    required:
                    - message
                    - name
                    - revision
                    type: object
                  from:
                    description: The primary's SQL Server version before the update, such as `16.0.4225.2`.
                    type: string
                  fromRevision:
                    description: Revision of the primary's pod before the update, if the update changes it.
                    type: string
                  message:
                    description: What the update is doing or waiting for.
                    type: string
                  pods:
                    description: Outdated pods, in restart order.
                    items:
                      type: string
                    type: array
                  since:
                    description: When the operator first saw outdated pods.
                    format: date-time
                    type: string
                  to:
                    description: SQL Server version in `spec.image`, once known.
                    type: string
                  updated:
                    description: "Up-to-date pods out of all pods: `1/3`."
                    type: string
                required:
                - message
                type: object
              upgrade:
                description: The staged upgrade in which the group takes part.
                properties:
                  emptying:
                    description: |-
                      Whether the stage's databases are being dropped for a new attempt. It has no distributed AG
                      to its twin meanwhile.
                    type: boolean
                  fence:
                    description: "The write fence: logon triggers that block writers."
                    properties:
                      allowedLogins:
                        description: Logins that may connect to the primary, in addition to the operator's own.
                        items:
                          type: string
                        type: array
                      state:
                        description: |-
                          Prepared: the triggers exist but are disabled. On: they block writers until they expire.
                          Kept: they block writers permanently. Lifted: they are being removed.
                        enum:
                        - Prepared
                        - "On"
                        - Kept
                        - Lifted
                        type: string
                      until:
                        description: When the triggers expire. Only with state On.
                        format: date-time
                        type: string
                    required:
                    - state
                    type: object
                  lent:
                    description: The stage replica that is detached for rehearsal.
                    type: string
                  name:
                    description: Name of the `RollingUpgrade`.
                    type: string
                  namespace:
                    description: Namespace of the `RollingUpgrade`.
                    type: string
                  restores:
                    description: |-
                      Whether the stage's copies are restored from production's backups. Nothing is seeded until
                      the switch.
                    type: boolean
                  slot:
                    description: Role of the group in the upgrade.
                    enum:
                    - Production
                    - Stage
                    - ProductionDr
                    - StageDr
                    type: string
                  stageFence:
                    description: Logon triggers that block applications from the stage before the switch.
                    properties:
                      allowedLogins:
                        description: Logins that may always connect, besides the operator's.
                        items:
                          type: string
                        type: array
                      state:
                        description: |-
                          Who may connect. Closed: no client (in a rehearsal, on the detached replica only).
                          AdminOnly: sa. Open: all clients. Readers, and ReadOnly after a rollback: all clients, on
                          secondaries only.
                        enum:
                        - Closed
                        - AdminOnly
                        - Readers
                        - Open
                        - ReadOnly
                        type: string
                      until:
                        description: When state AdminOnly or Open expires.
                        format: date-time
                        type: string
                    required:
                    - state
                    type: object
                  switched:
                    description: >-
                      Whether users were switched to the new version. Backups and jobs of the stage
                      start then.
                    type: boolean
                  uid:
                    description: UID of the `RollingUpgrade`.
                    type: string
                required:
                - name
                - namespace
                - slot
                - uid
                type: object
              version:
                description: SQL Server version of the primary.
                type: string
              warnings:
                description: Problems that do not block the operator.
                items:
                  description: A problem that does not block the operator.
                  properties:
                    causes:
                      description: "The causes in the message, without their remedies. Absent: the message is one cause."
                      items:
                        type: string
                      type: array
                    message:
                      description: Human-readable details.
                      type: string
                    reason:
                      description: Machine-readable reason.
                      type: string
                    remedy:
                      description: What to do about the first cause that has a remedy.
                      type: string
                  required:
                  - message
                  - reason
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - reason
                x-kubernetes-list-type: map
            type: object
        required:
        - spec
        title: AvailabilityGroup
        type: object
        x-kubernetes-validations:
        - message: "spec.restoreFrom cannot be removed before the restore ends: the databases would be empty; to restore something else, delete and recreate the group"
          rule: "!has(oldSelf.spec.restoreFrom) || has(self.spec.restoreFrom) || (has(oldSelf.status) && (has(oldSelf.status.restored) || has(oldSelf.status.twin) && oldSelf.status.twin.role.startsWith('follows ')))"
        - message: "spec.importFrom cannot be removed before the cutover: the databases would be empty; to give up, delete the group"
          rule: "!has(oldSelf.spec.importFrom) || has(self.spec.importFrom) || (has(oldSelf.status) && (has(oldSelf.status.restored) || has(oldSelf.status.twin) && oldSelf.status.twin.role.startsWith('follows ')))"
        - message: "metadata.name must start with a letter, have at most 40 characters, and only lower-case letters, digits and '-': Services are named after it"
          rule: >-
            self.metadata.name.size() <= 40 &&
            self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
    served: true
    storage: true
    subresources:
      status: {}
