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
            description: "A SQL Server Always On availability group: its pods, certificates, databases, Services and failover."
            properties:
              acceptEula:
                description: "Must be true: you accept the licence terms of SQL Server."
                type: boolean
                x-kubernetes-validations:
                - message: "spec.acceptEula must be true: read the licence terms of SQL Server and accept them"
                  rule: self == true
              adminSecret:
                description: "Secret with the password of `sa`. Default: the operator generates a password and stores it in the Secret `<name>-admin`."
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
                description: "Replicas that hold the data but do not vote, and never become primary automatically: 0 to 8."
                properties:
                  pod:
                    description: "Pod fields of these replicas. Default: `spec.pod`."
                    properties:
                      affinity:
                        description: >-
                          Affinity of the pods. It replaces the default, by which replicas prefer
                          different nodes.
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
                        description: Additional annotations of the pods.
                        maxProperties: 64
                        type: object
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
                        description: "Additional labels of the pods, such as `team: shop`."
                        maxProperties: 64
                        type: object
                        x-kubernetes-validations:
                        - message: "pod.labels must not begin with app.kubernetes.io/ or quorate.dev/: they are set by the operator; remove them"
                          rule: >-
                            self.all(key, !key.startsWith('app.kubernetes.io/') &&
                            !key.startsWith('quorate.dev/'))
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
                        description: "Priority class of the pods. Default: that of the cluster."
                        maxLength: 253
                        type: string
                      requireSpread:
                        description: "If true, two replicas of the group never run on the same node. Default: false, and the scheduler only avoids it."
                        type: boolean
                      tolerations:
                        description: "Taints of nodes that the pods tolerate, such as `{key: databases, operator: Exists}`."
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
                          How the pods are spread over zones or other parts of the cluster. It replaces the default, by which replicas
                          prefer different zones.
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
                    type: object
                  replicas:
                    description: Number of replicas. Synchronous and asynchronous ones together are 2 to 9.
                    format: int32
                    type: integer
                    x-kubernetes-validations:
                    - message: replicas must not be negative; set it to 0 or more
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
                        description: |-
                          Amounts that the container may use at most. `memory` is required, such as `4Gi`, and at least `2Gi`. SQL Server
                          uses four fifths of it.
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
                        description: "Amounts that the scheduler reserves for the container, such as `cpu: \"2\"`. Default: the limits."
                        maxProperties: 8
                        type: object
                    type: object
                    x-kubernetes-validations:
                    - message: "resources.limits.memory must be at least 2Gi: SQL Server does not start with less and must know its limit; set it"
                      rule: >-
                        has(self.limits) && 'memory' in self.limits &&
                        isQuantity(string(self.limits['memory'])) && quantity(string(self.limits['memory'])).compareTo(quantity('2Gi'))
                        >= 0
                  storage:
                    description: "Volumes of these replicas. Default: `spec.storage`."
                    properties:
                      deletionPolicy:
                        description: |-
                          Delete: the volumes, and the Secrets that belong to them, are deleted together with the `AvailabilityGroup`.
                          Default: Retain.
                        enum:
                        - Retain
                        - Delete
                        type: string
                      log:
                        description: |-
                          A separate volume for transaction logs. It cannot be added or removed later. Default: they are on the data
                          volume.
                        properties:
                          size:
                            description: |-
                              Size of the log volume, such as `10Gi`. Volumes can grow but not shrink. You can only take a larger size back
                              while no volume has grown to it.
                            maxLength: 32
                            minLength: 1
                            type: string
                        required:
                        - size
                        type: object
                        x-kubernetes-validations:
                        - fieldPath: .size
                          message: storage.log.size must be a quantity above 0, such as 10Gi; correct it
                          rule: isQuantity(self.size) && quantity(self.size).isGreaterThan(quantity('0'))
                      size:
                        description: |-
                          Size of the data volume, such as `20Gi`. Volumes can grow but not shrink. You can only take a larger size back
                          while no volume has grown to it.
                        maxLength: 32
                        minLength: 1
                        type: string
                      storageClassName:
                        description: |-
                          Storage class of the volumes. Default: that of the cluster. Existing volumes keep their class: another value
                          only applies to claims that are created later, and the status names those that still have the old class.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - size
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .size
                      message: storage.size must be a quantity above 0, such as 20Gi; correct it
                      rule: isQuantity(self.size) && quantity(self.size).isGreaterThan(quantity('0'))
                    - message: "storage.log cannot be added or removed later: log files exist; set it back to what it was"
                      rule: has(self.log) == has(oldSelf.log)
                required:
                - replicas
                type: object
              backup:
                description: |-
                  Backups to an S3 bucket, from which any moment can be restored. Default: none, and the logs grow until you back
                  them up yourself.
                properties:
                  drill:
                    description: "Restores the backups on an instance of their own now and then, and checks them. Default: never."
                    properties:
                      schedule:
                        description: |-
                          When it runs, as for a CronJob, in UTC unless it begins with `CRON_TZ=Europe/Berlin`: `0 4 * * 0` is each Sunday at 4:00. It also runs at once
                          when it is new or changed.
                        maxLength: 100
                        type: string
                        x-kubernetes-validations:
                        - message: >-
                            spec.backup.drill.schedule must have five fields; write '0 4 * * 0' for each
                            Sunday at 4:00 UTC
                          rule: >-
                            self.contains('@') || self.contains('TZ=') ||
                            self.matches('^[[:space:]]*[^[:space:]]+([[:space:]]+[^[:space:]]+){4}[[:space:]]*$')
                      verify:
                        description: >-
                          Queries that the restored databases have to answer as expected. DBCC CHECKDB
                          runs in any case.
                        items:
                          description: A query and its expected answer.
                          properties:
                            database:
                              description: The database in which the query runs.
                              maxLength: 128
                              minLength: 1
                              type: string
                            expect:
                              description: "The expected value: a text, a number, or true or false for a bit."
                              maxLength: 1024
                              x-kubernetes-preserve-unknown-fields: true
                            query:
                              description: >-
                                The query, such as `SELECT COUNT(*) FROM dbo.invoice`. Only the first column of
                                its first row is compared.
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
                  logIntervalSeconds:
                    description: "Seconds between two log backups, which is what may be lost when every volume is: 30 to 3600. Default: 300."
                    format: int32
                    type: integer
                    x-kubernetes-validations:
                    - message: spec.backup.logIntervalSeconds must be from 30 to 3600; leave it out for 300
                      rule: self >= 30 && self <= 3600
                  retentionDays:
                    description: "Any moment of so many days can be restored. Older files are deleted: 1 to 3650. Default: 14."
                    format: int32
                    type: integer
                    x-kubernetes-validations:
                    - message: spec.backup.retentionDays must be from 1 to 3650; leave it out for 14
                      rule: self >= 1 && self <= 3650
                  schedule:
                    description: "When full or differential backups are taken, as for a CronJob, in UTC unless it begins with `CRON_TZ=Europe/Berlin`. Default: `0 2 * * *`."
                    maxLength: 100
                    type: string
                    x-kubernetes-validations:
                    - message: >-
                        spec.backup.schedule must have five fields; write '0 2 * * *' for each day at
                        2:00 UTC
                      rule: >-
                        self.contains('@') || self.contains('TZ=') ||
                        self.matches('^[[:space:]]*[^[:space:]]+([[:space:]]+[^[:space:]]+){4}[[:space:]]*$')
                  store:
                    description: >-
                      Where the backups go. When it changes, a full backup goes to the new place at
                      once, and the old files stay.
                    properties:
                      bucket:
                        description: >-
                          Name of a bucket that exists, such as `shop-backups`. A folder behind it, as in
                          `s3://shop-backups/prod`, begins `path`.
                        maxLength: 120
                        type: string
                        x-kubernetes-validations:
                        - message: >-
                            store.bucket must have 3 to 63 lower-case letters, digits, '-' and '.'; write
                            shop-backups, or s3://shop-backups/folder
                          rule: >-
                            self.matches('^[[:space:]]*(s3://|/)?[a-z0-9][-a-z0-9.]{1,61}[a-z0-9](/+[a-zA-Z0-9][-a-zA-Z0-9_.]*)*/*[[:space:]]*$') && !self.contains('..')
                      endpoint:
                        description: "Host of the S3 server, which has to speak HTTPS: `s3.eu-central-1.amazonaws.com`, or with a port `s3.example:9000`."
                        maxLength: 120
                        type: string
                        x-kubernetes-validations:
                        - message: >-
                            store.endpoint must be a host that speaks HTTPS, such as
                            https://s3.example:9000; SQL Server does not use HTTP, and the bucket belongs into store.bucket
                          rule: >-
                            self.matches('^(?i)[[:space:]]*((https|s3)://)?[a-z0-9]([-a-z0-9.]*[a-z0-9])?(:[0-9]{1,5})?/*[[:space:]]*$')
                      path:
                        description: "Folder in the bucket, such as `prod/shop`. Each group has a folder of its own in it. Default: the namespace."
                        maxLength: 120
                        type: string
                        x-kubernetes-validations:
                        - message: >-
                            store.path must consist of names with letters, digits, '-', '_' and '.', with
                            '/' between them; remove other characters
                          rule: >-
                            self == '' ||
                            self.matches('^[[:space:]]*/*[a-zA-Z0-9][-a-zA-Z0-9_.]*(/+[a-zA-Z0-9][-a-zA-Z0-9_.]*)*/*[[:space:]]*$')
                      region:
                        description: "Region of the bucket. Default: us-east-1."
                        maxLength: 40
                        pattern: ^[-a-zA-Z0-9_]+$
                        type: string
                      secretName:
                        description: |-
                          Secret with the keys `accessKeyId`, `secretAccessKey` and, for a private CA, `ca.crt`. SQL Server reads a CA only
                          when it starts, so a new one restarts the pods, one after another.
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
                    - message: "store.endpoint, bucket and path must have at most 120 characters together: SQL Server takes URLs of 259; choose a shorter path"
                      rule: "self.endpoint.size() + self.bucket.size() + (has(self.path) ? self.path.size() : 0) <= 120"
                required:
                - store
                type: object
              certificateRotation:
                description: |-
                  A text of your choice, such as `"2026-12-02"`. When it changes, every instance creates a new certificate for its
                  mirroring endpoint, one instance after another.
                maxLength: 40
                pattern: ^[A-Za-z0-9.-]+$
                x-kubernetes-preserve-unknown-fields: true
              collation:
                description: "Collation of the instances. It cannot be changed later. Default: SQL_Latin1_General_CP1_CI_AS."
                maxLength: 128
                minLength: 1
                pattern: ^[A-Za-z0-9_]+$
                type: string
              configuration:
                additionalProperties:
                  maxLength: 1024
                  x-kubernetes-preserve-unknown-fields: true
                description: |-
                  Settings of `mssql.conf`: as `sqlagent.enabled: true`, or by sections as
                  `sqlagent: {enabled: true}`. Defaults: `network.tlsprotocols` is 1.2, and `network.forceencryption` is 1.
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
                        Enterprise, EnterpriseCore or EnterpriseDeveloper; write one of these
                      rule: >-
                        self.lowerAscii().matches('^(express|developer(
                        ?standard)?|evaluation|standard( ?developer)?|enterprise( ?core| ?developer)?)( edition)?$')
                  pod:
                    description: "Pod fields of this replica. Default: `spec.pod`."
                    properties:
                      affinity:
                        description: >-
                          Affinity of the pods. It replaces the default, by which replicas prefer
                          different nodes.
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
                        description: Additional annotations of the pods.
                        maxProperties: 64
                        type: object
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
                        description: "Additional labels of the pods, such as `team: shop`."
                        maxProperties: 64
                        type: object
                        x-kubernetes-validations:
                        - message: "pod.labels must not begin with app.kubernetes.io/ or quorate.dev/: they are set by the operator; remove them"
                          rule: >-
                            self.all(key, !key.startsWith('app.kubernetes.io/') &&
                            !key.startsWith('quorate.dev/'))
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
                        description: "Priority class of the pods. Default: that of the cluster."
                        maxLength: 253
                        type: string
                      requireSpread:
                        description: "If true, two replicas of the group never run on the same node. Default: false, and the scheduler only avoids it."
                        type: boolean
                      tolerations:
                        description: "Taints of nodes that the pods tolerate, such as `{key: databases, operator: Exists}`."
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
                          How the pods are spread over zones or other parts of the cluster. It replaces the default, by which replicas
                          prefer different zones.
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
                        description: |-
                          Amounts that the container may use at most. `memory` is required, such as `4Gi`, and at least `2Gi`. SQL Server
                          uses four fifths of it.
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
                        description: "Amounts that the scheduler reserves for the container, such as `cpu: \"2\"`. Default: the limits."
                        maxProperties: 8
                        type: object
                    type: object
                    x-kubernetes-validations:
                    - message: "resources.limits.memory must be at least 2Gi: SQL Server does not start with less and must know its limit; set it"
                      rule: >-
                        has(self.limits) && 'memory' in self.limits &&
                        isQuantity(string(self.limits['memory'])) && quantity(string(self.limits['memory'])).compareTo(quantity('2Gi'))
                        >= 0
                  storage:
                    description: "Volumes of this replica. Default: `spec.storage`."
                    properties:
                      deletionPolicy:
                        description: |-
                          Delete: the volumes, and the Secrets that belong to them, are deleted together with the `AvailabilityGroup`.
                          Default: Retain.
                        enum:
                        - Retain
                        - Delete
                        type: string
                      log:
                        description: |-
                          A separate volume for transaction logs. It cannot be added or removed later. Default: they are on the data
                          volume.
                        properties:
                          size:
                            description: |-
                              Size of the log volume, such as `10Gi`. Volumes can grow but not shrink. You can only take a larger size back
                              while no volume has grown to it.
                            maxLength: 32
                            minLength: 1
                            type: string
                        required:
                        - size
                        type: object
                        x-kubernetes-validations:
                        - fieldPath: .size
                          message: storage.log.size must be a quantity above 0, such as 10Gi; correct it
                          rule: isQuantity(self.size) && quantity(self.size).isGreaterThan(quantity('0'))
                      size:
                        description: |-
                          Size of the data volume, such as `20Gi`. Volumes can grow but not shrink. You can only take a larger size back
                          while no volume has grown to it.
                        maxLength: 32
                        minLength: 1
                        type: string
                      storageClassName:
                        description: |-
                          Storage class of the volumes. Default: that of the cluster. Existing volumes keep their class: another value
                          only applies to claims that are created later, and the status names those that still have the old class.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - size
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .size
                      message: storage.size must be a quantity above 0, such as 20Gi; correct it
                      rule: isQuantity(self.size) && quantity(self.size).isGreaterThan(quantity('0'))
                    - message: "storage.log cannot be added or removed later: log files exist; set it back to what it was"
                      rule: has(self.log) == has(oldSelf.log)
                required:
                - replicas
                type: object
              databases:
                description: |-
                  Databases of the group. The operator creates each database once, when it first appears in this list. If you
                  remove it from the list, it stays in the group until an administrator removes it there.
                items:
                  description: A database of the group.
                  properties:
                    management:
                      description: "Ignore: the operator does not touch this database. Default: Managed."
                      enum:
                      - Managed
                      - Ignore
                      type: string
                    name:
                      description: "Name of the database: 1 to 128 characters."
                      maxLength: 128
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                      - message: a database's name must not contain control characters; remove them
                        rule: self.matches('^[^\\x00-\\x1f\\x7f]+$')
                      - message: a database's name must not be that of a system database; choose another one
                        rule: "!(self.lowerAscii() in ['master', 'model', 'msdb', 'tempdb', 'distribution'])"
                    restoreFrom:
                      description: |-
                        Makes this database from the backups of another one of the group, when it first appears in the list. Default: it
                        begins empty.
                      properties:
                        database:
                          description: The database that they were taken of, such as `orders`.
                          maxLength: 128
                          minLength: 1
                          type: string
                        era:
                          description: |-
                            For a group with a twin: only the backups of this era are read, those of the group that led in it. They have the
                            commits that a forced change of the leader has lost. Default: all backups of this group.
                          format: int32
                          minimum: 1
                          type: integer
                        line:
                          description: "The line of backups to read, in quotes, as `kubectl quorate lines` lists it. Default: that of this group."
                          maxLength: 8
                          pattern: ^[0-9a-fA-F]{8}$
                          type: string
                        pointInTime:
                          description: "The moment to go back to, such as `2026-03-01T02:10:00Z`. Default: the last one that the backups reach."
                          maxLength: 64
                          type: string
                          x-kubernetes-validations:
                          - message: >-
                              pointInTime must be a date and a time with a zone; write 2026-03-01T02:10:00Z
                              for UTC, or '2026-03-01 03:10 +01:00'
                            rule: >-
                              self.matches('^(?i) *[0-9]{4}-[0-9]{2}-[0-9]{2}[t ]+[0-9:.,]+
                              *(z|utc|gmt|(utc|gmt)? ?[-+][0-9:]+( [a-z]+)?) *$')
                        store:
                          description: "Where the backups are, if the twin has another store. Default: `spec.backup.store`."
                          properties:
                            bucket:
                              description: >-
                                Name of a bucket that exists, such as `shop-backups`. A folder behind it, as in
                                `s3://shop-backups/prod`, begins `path`.
                              maxLength: 120
                              type: string
                              x-kubernetes-validations:
                              - message: >-
                                  store.bucket must have 3 to 63 lower-case letters, digits, '-' and '.'; write
                                  shop-backups, or s3://shop-backups/folder
                                rule: >-
                                  self.matches('^[[:space:]]*(s3://|/)?[a-z0-9][-a-z0-9.]{1,61}[a-z0-9](/+[a-zA-Z0-9][-a-zA-Z0-9_.]*)*/*[[:space:]]*$') && !self.contains('..')
                            endpoint:
                              description: "Host of the S3 server, which has to speak HTTPS: `s3.eu-central-1.amazonaws.com`, or with a port `s3.example:9000`."
                              maxLength: 120
                              type: string
                              x-kubernetes-validations:
                              - message: >-
                                  store.endpoint must be a host that speaks HTTPS, such as
                                  https://s3.example:9000; SQL Server does not use HTTP, and the bucket belongs into store.bucket
                                rule: >-
                                  self.matches('^(?i)[[:space:]]*((https|s3)://)?[a-z0-9]([-a-z0-9.]*[a-z0-9])?(:[0-9]{1,5})?/*[[:space:]]*$')
                            path:
                              description: "Folder in the bucket, such as `prod/shop`. Each group has a folder of its own in it. Default: the namespace."
                              maxLength: 120
                              type: string
                              x-kubernetes-validations:
                              - message: >-
                                  store.path must consist of names with letters, digits, '-', '_' and '.', with
                                  '/' between them; remove other characters
                                rule: >-
                                  self == '' ||
                                  self.matches('^[[:space:]]*/*[a-zA-Z0-9][-a-zA-Z0-9_.]*(/+[a-zA-Z0-9][-a-zA-Z0-9_.]*)*/*[[:space:]]*$')
                            region:
                              description: "Region of the bucket. Default: us-east-1."
                              maxLength: 40
                              pattern: ^[-a-zA-Z0-9_]+$
                              type: string
                            secretName:
                              description: |-
                                Secret with the keys `accessKeyId`, `secretAccessKey` and, for a private CA, `ca.crt`. SQL Server reads a CA only
                                when it starts, so a new one restarts the pods, one after another.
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
                          - message: "store.endpoint, bucket and path must have at most 120 characters together: SQL Server takes URLs of 259; choose a shorter path"
                            rule: "self.endpoint.size() + self.bucket.size() + (has(self.path) ? self.path.size() : 0) <= 120"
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
                description: "If true, `sa` is disabled on every instance once it is set up. Quorate never enables it again. Default: false."
                type: boolean
              edition:
                description: |-
                  Edition of the data replicas (`MSSQL_PID`): Developer, Evaluation, Standard, StandardDeveloper, Enterprise,
                  EnterpriseCore or EnterpriseDeveloper. Default: Developer, which is not licensed for production.
                maxLength: 40
                type: string
                x-kubernetes-validations:
                - message: >-
                    edition must be Developer, Evaluation, Standard, StandardDeveloper, Enterprise,
                    EnterpriseCore or EnterpriseDeveloper; write one of these
                  rule: >-
                    self.lowerAscii().matches('^(developer( ?standard)?|evaluation|standard(
                    ?developer)?|enterprise( ?core| ?developer)?)( edition)?$')
              failover:
                description: When the operator promotes a secondary without being asked.
                properties:
                  healthCheckLevel:
                    description: |-
                      For what a primary that runs is replaced. Each level includes those before it. Disabled: for nothing. Unresponsive: it
                      accepts connections and answers none. System: sp_server_diagnostics reports an error of component system. Database:
                      a database of the group is SUSPECT, RECOVERY_PENDING or OFFLINE. Default: Database.
                    enum:
                    - Disabled
                    - Unresponsive
                    - System
                    - Database
                    type: string
                  healthCheckTimeoutSeconds:
                    description: "Seconds for which that has to last. Default: 60."
                    format: int32
                    maximum: 3600
                    minimum: 15
                    type: integer
                  minimumIntervalSeconds:
                    description: "Shortest time between two unplanned failovers, in seconds: 0 to 86400. Default: 60."
                    format: int32
                    type: integer
                    x-kubernetes-validations:
                    - message: >-
                        spec.failover.minimumIntervalSeconds must be from 0 to 86400; leave it out for
                        60
                      rule: self >= 0 && self <= 86400
                  mode:
                    description: |-
                      Automatic: whenever it is safe. RequireCommitQuorum: only with a commit quorum of at least 1. Manual: never.
                      Default: Automatic.
                    enum:
                    - Automatic
                    - RequireCommitQuorum
                    - Manual
                    type: string
                  sessionTimeoutSeconds:
                    description: |-
                      Seconds for which replicas wait for a silent partner, and so the least time until a lost node is noticed. Microsoft
                      recommends 10 or more: with less, a replica under heavy load may be taken for lost. Default: 10, or what a DBA has set.
                    format: int32
                    minimum: 5
                    type: integer
                  suspectAfterSeconds:
                    description: "Seconds without an answer after which the primary is suspected to have failed: 1 to 600. Default: 3."
                    format: int32
                    type: integer
                    x-kubernetes-validations:
                    - message: spec.failover.suspectAfterSeconds must be from 1 to 600; leave it out for 3
                      rule: self >= 1 && self <= 600
                type: object
              image:
                description: |-
                  Image of SQL Server, such as `mcr.microsoft.com/mssql/server:2022-CU22-ubuntu-22.04`. Use a digest, or a tag
                  that always stands for the same image.
                maxLength: 512
                minLength: 1
                type: string
              logins:
                description: |-
                  Application logins, which get the same SID on every replica. If you remove a login from the list, it stays with
                  all its rights until an administrator drops it, and the status has the warning UnlistedLogin.
                items:
                  description: An application login.
                  properties:
                    databases:
                      description: |-
                        Databases in which the login is a user, with its roles there. If you remove a database from the list, the login
                        stays a user there until an administrator drops that user.
                      items:
                        description: A database in which a login is a user.
                        properties:
                          name:
                            description: Name of a database in `spec.databases`.
                            maxLength: 128
                            minLength: 1
                            type: string
                          roles:
                            description: |-
                              Database roles of the user, such as `db_datareader`. The user loses fixed roles (db_owner, db_datawriter, ..)
                              that are not in the list, but keeps roles that you defined yourself. Without a list, no role is changed.
                            items:
                              maxLength: 128
                              minLength: 1
                              type: string
                            maxItems: 32
                            type: array
                            x-kubernetes-list-type: set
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
                      - message: "a login's name must not contain control characters or a backslash: only logins with a password are made; remove them"
                        rule: self.matches('^[^\\x00-\\x1f\\x7f\\\\]+$')
                      - message: "a login's name must not be 'sa' or begin with 'quorate_' or '##': those are taken; choose another one"
                        rule: >-
                          self.lowerAscii() != 'sa' && !self.lowerAscii().startsWith('quorate_') &&
                          !self.startsWith('##')
                    passwordSecret:
                      description: Secret with the password of the login.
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
                  - passwordSecret
                  type: object
                maxItems: 100
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              metadata:
                description: |-
                  Labels and annotations for every object that the operator creates for the group. Policies of a cluster may
                  require such labels. Existing volume claims keep theirs.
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
                    - message: "metadata.labels must not begin with app.kubernetes.io/ or quorate.dev/: they are set by the operator; remove them"
                      rule: >-
                        self.all(key, !key.startsWith('app.kubernetes.io/') &&
                        !key.startsWith('quorate.dev/'))
                type: object
              paused:
                description: "If true, the operator stops all its work on this group, including failover. Default: false."
                type: boolean
              pod:
                description: |-
                  Additional fields for the pods, such as tolerations. Running pods get changed labels and annotations. For other
                  changes they restart, one after another.
                properties:
                  affinity:
                    description: >-
                      Affinity of the pods. It replaces the default, by which replicas prefer
                      different nodes.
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
                    description: Additional annotations of the pods.
                    maxProperties: 64
                    type: object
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
                    description: "Additional labels of the pods, such as `team: shop`."
                    maxProperties: 64
                    type: object
                    x-kubernetes-validations:
                    - message: "pod.labels must not begin with app.kubernetes.io/ or quorate.dev/: they are set by the operator; remove them"
                      rule: >-
                        self.all(key, !key.startsWith('app.kubernetes.io/') &&
                        !key.startsWith('quorate.dev/'))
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
                    description: "Priority class of the pods. Default: that of the cluster."
                    maxLength: 253
                    type: string
                  requireSpread:
                    description: "If true, two replicas of the group never run on the same node. Default: false, and the scheduler only avoids it."
                    type: boolean
                  tolerations:
                    description: "Taints of nodes that the pods tolerate, such as `{key: databases, operator: Exists}`."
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
                      How the pods are spread over zones or other parts of the cluster. It replaces the default, by which replicas
                      prefer different zones.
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
                type: object
              requiredSynchronizedSecondariesToCommit:
                description: |-
                  Number of synchronized secondaries that must have hardened a commit before the client gets its confirmation (the
                  commit quorum): from 0 to one less than the synchronous replicas. Default: 0 with two synchronous replicas, 1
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
                    description: |-
                      Amounts that the container may use at most. `memory` is required, such as `4Gi`, and at least `2Gi`. SQL Server
                      uses four fifths of it.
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
                    description: "Amounts that the scheduler reserves for the container, such as `cpu: \"2\"`. Default: the limits."
                    maxProperties: 8
                    type: object
                type: object
                x-kubernetes-validations:
                - message: "resources.limits.memory must be at least 2Gi: SQL Server does not start with less and must know its limit; set it"
                  rule: >-
                    has(self.limits) && 'memory' in self.limits &&
                    isQuantity(string(self.limits['memory'])) && quantity(string(self.limits['memory'])).compareTo(quantity('2Gi'))
                    >= 0
              restoreFrom:
                description: |-
                  Makes the databases of a new group from backups. It may be removed afterwards, but never added or changed. Default:
                  they begin empty.
                properties:
                  group:
                    description: "The group that they were taken of. Default: the name of this group."
                    maxLength: 40
                    minLength: 1
                    pattern: ^[a-z]([-a-z0-9]*[a-z0-9])?$
                    type: string
                  line:
                    description: |-
                      The line of backups to read, in quotes, as `kubectl quorate lines` lists it. It may be set later. Default: that of
                      this namespace, or the only one.
                    maxLength: 8
                    pattern: ^[0-9a-fA-F]{8}$
                    type: string
                  orCreate:
                    description: |-
                      If true, the databases begin empty when the store answers and knows no such group. One manifest then serves on
                      the first day and after a disaster. Default: false.
                    type: boolean
                  pointInTime:
                    description: "The moment to go back to, such as `2026-03-01T02:10:00Z`. Default: each database gets all that the store has of it."
                    maxLength: 64
                    type: string
                    x-kubernetes-validations:
                    - message: >-
                        pointInTime must be a date and a time with a zone; write 2026-03-01T02:10:00Z
                        for UTC, or '2026-03-01 03:10 +01:00'
                      rule: >-
                        self.matches('^(?i) *[0-9]{4}-[0-9]{2}-[0-9]{2}[t ]+[0-9:.,]+
                        *(z|utc|gmt|(utc|gmt)? ?[-+][0-9:]+( [a-z]+)?) *$')
                  store:
                    description: "Where the backups are. Default: `spec.backup.store`."
                    properties:
                      bucket:
                        description: >-
                          Name of a bucket that exists, such as `shop-backups`. A folder behind it, as in
                          `s3://shop-backups/prod`, begins `path`.
                        maxLength: 120
                        type: string
                        x-kubernetes-validations:
                        - message: >-
                            store.bucket must have 3 to 63 lower-case letters, digits, '-' and '.'; write
                            shop-backups, or s3://shop-backups/folder
                          rule: >-
                            self.matches('^[[:space:]]*(s3://|/)?[a-z0-9][-a-z0-9.]{1,61}[a-z0-9](/+[a-zA-Z0-9][-a-zA-Z0-9_.]*)*/*[[:space:]]*$') && !self.contains('..')
                      endpoint:
                        description: "Host of the S3 server, which has to speak HTTPS: `s3.eu-central-1.amazonaws.com`, or with a port `s3.example:9000`."
                        maxLength: 120
                        type: string
                        x-kubernetes-validations:
                        - message: >-
                            store.endpoint must be a host that speaks HTTPS, such as
                            https://s3.example:9000; SQL Server does not use HTTP, and the bucket belongs into store.bucket
                          rule: >-
                            self.matches('^(?i)[[:space:]]*((https|s3)://)?[a-z0-9]([-a-z0-9.]*[a-z0-9])?(:[0-9]{1,5})?/*[[:space:]]*$')
                      path:
                        description: "Folder in the bucket, such as `prod/shop`. Each group has a folder of its own in it. Default: the namespace."
                        maxLength: 120
                        type: string
                        x-kubernetes-validations:
                        - message: >-
                            store.path must consist of names with letters, digits, '-', '_' and '.', with
                            '/' between them; remove other characters
                          rule: >-
                            self == '' ||
                            self.matches('^[[:space:]]*/*[a-zA-Z0-9][-a-zA-Z0-9_.]*(/+[a-zA-Z0-9][-a-zA-Z0-9_.]*)*/*[[:space:]]*$')
                      region:
                        description: "Region of the bucket. Default: us-east-1."
                        maxLength: 40
                        pattern: ^[-a-zA-Z0-9_]+$
                        type: string
                      secretName:
                        description: |-
                          Secret with the keys `accessKeyId`, `secretAccessKey` and, for a private CA, `ca.crt`. SQL Server reads a CA only
                          when it starts, so a new one restarts the pods, one after another.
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
                    - message: "store.endpoint, bucket and path must have at most 120 characters together: SQL Server takes URLs of 259; choose a shorter path"
                      rule: "self.endpoint.size() + self.bucket.size() + (has(self.path) ? self.path.size() : 0) <= 120"
                type: object
                x-kubernetes-validations:
                - message: "spec.restoreFrom must not have both orCreate and pointInTime: empty databases are no moment of the past; remove one"
                  rule: "!(has(self.orCreate) && self.orCreate && has(self.pointInTime))"
              secondaryConnections:
                description: |-
                  Which clients may connect to secondaries: All, ReadIntentOnly (those with `ApplicationIntent=ReadOnly`) or No.
                  Default: All, or No with edition Standard.
                enum:
                - All
                - ReadIntentOnly
                - "No"
                - false
                maxLength: 1024
                x-kubernetes-preserve-unknown-fields: true
              services:
                description: Settings of the Services for clients, such as type and annotations.
                properties:
                  allowFrom:
                    description: |-
                      Clients that may connect to SQL Server, as peers of a NetworkPolicy, such as
                      `podSelector: {matchLabels: {app: shop}}`. The operator itself and the scripts of staged upgrades are always
                      allowed. An empty list allows no other clients. Without this field there is no NetworkPolicy. With `spec.twin`,
                      list the addresses of the other region, too: these peers may then also reach port 5022.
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
                    - message: >-
                        each peer of spec.services.allowFrom has either an ipBlock or selectors;
                        correct it
                      rule: >-
                        self.all(peer, has(peer.ipBlock) != (has(peer.podSelector) ||
                        has(peer.namespaceSelector)))
                  readOnly:
                    description: >-
                      Settings of the Service `<name>-ro`, which leads to synchronized, readable
                      secondaries.
                    properties:
                      annotations:
                        additionalProperties:
                          maxLength: 65536
                          type: string
                        description: "Annotations of the Service, such as `service.beta.kubernetes.io/azure-load-balancer-internal: \"true\"`."
                        maxProperties: 64
                        type: object
                      externalTrafficPolicy:
                        description: |-
                          Local: a connection from outside the cluster goes directly to the node of the pod that serves, and keeps its
                          source address. Default: Cluster.
                        enum:
                        - Cluster
                        - Local
                        type: string
                      loadBalancerClass:
                        description: |-
                          Class of the load balancer, such as `service.k8s.aws/nlb`. Kubernetes does not let it change later. Default:
                          that of the cloud provider.
                        maxLength: 316
                        minLength: 1
                        type: string
                      loadBalancerSourceRanges:
                        description: |-
                          Address ranges that may connect through the load balancer, such as 10.0.0.0/8. Default: all addresses, even from
                          the internet if the load balancer has a public address.
                        items:
                          maxLength: 64
                          minLength: 1
                          type: string
                        maxItems: 64
                        type: array
                      port:
                        description: "Port of the Service. Default: 1433."
                        format: int32
                        type: integer
                        x-kubernetes-validations:
                        - message: the port of a Service must be from 1 to 65535; leave it out for 1433
                          rule: self >= 1 && self <= 65535
                      type:
                        description: |-
                          Type of the Service. Default: ClusterIP. Some clouds give a LoadBalancer a public address unless an annotation
                          prevents it.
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
                    description: Settings of the Service `<name>-rw`, which leads to the primary.
                    properties:
                      annotations:
                        additionalProperties:
                          maxLength: 65536
                          type: string
                        description: "Annotations of the Service, such as `service.beta.kubernetes.io/azure-load-balancer-internal: \"true\"`."
                        maxProperties: 64
                        type: object
                      externalTrafficPolicy:
                        description: |-
                          Local: a connection from outside the cluster goes directly to the node of the pod that serves, and keeps its
                          source address. Default: Cluster.
                        enum:
                        - Cluster
                        - Local
                        type: string
                      loadBalancerClass:
                        description: |-
                          Class of the load balancer, such as `service.k8s.aws/nlb`. Kubernetes does not let it change later. Default:
                          that of the cloud provider.
                        maxLength: 316
                        minLength: 1
                        type: string
                      loadBalancerSourceRanges:
                        description: |-
                          Address ranges that may connect through the load balancer, such as 10.0.0.0/8. Default: all addresses, even from
                          the internet if the load balancer has a public address.
                        items:
                          maxLength: 64
                          minLength: 1
                          type: string
                        maxItems: 64
                        type: array
                      port:
                        description: "Port of the Service. Default: 1433."
                        format: int32
                        type: integer
                        x-kubernetes-validations:
                        - message: the port of a Service must be from 1 to 65535; leave it out for 1433
                          rule: self >= 1 && self <= 65535
                      type:
                        description: |-
                          Type of the Service. Default: ClusterIP. Some clouds give a LoadBalancer a public address unless an annotation
                          prevents it.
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
                    description: >-
                      Settings of the Service `<name>-twin`, by which the twin reaches the primary on
                      ports 1433 and 5022.
                    properties:
                      annotations:
                        additionalProperties:
                          maxLength: 65536
                          type: string
                        description: "Annotations of the Service, such as `service.beta.kubernetes.io/azure-load-balancer-internal: \"true\"`."
                        maxProperties: 64
                        type: object
                      externalTrafficPolicy:
                        description: |-
                          Local: a connection from outside the cluster goes directly to the node of the pod that serves, and keeps its
                          source address. Default: Cluster.
                        enum:
                        - Cluster
                        - Local
                        type: string
                      loadBalancerClass:
                        description: |-
                          Class of the load balancer, such as `service.k8s.aws/nlb`. Kubernetes does not let it change later. Default:
                          that of the cloud provider.
                        maxLength: 316
                        minLength: 1
                        type: string
                      loadBalancerSourceRanges:
                        description: |-
                          Address ranges that may connect through the load balancer, such as 10.0.0.0/8. Default: all addresses, even from
                          the internet if the load balancer has a public address.
                        items:
                          maxLength: 64
                          minLength: 1
                          type: string
                        maxItems: 64
                        type: array
                      port:
                        description: "Port of the Service. Default: 1433."
                        format: int32
                        type: integer
                        x-kubernetes-validations:
                        - message: the port of a Service must be from 1 to 65535; leave it out for 1433
                          rule: self >= 1 && self <= 65535
                      type:
                        description: |-
                          Type of the Service. Default: ClusterIP. Some clouds give a LoadBalancer a public address unless an annotation
                          prevents it.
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
                    - message: spec.services.twin has the ports 1433 and 5022; remove port
                      rule: "!has(self.port)"
                type: object
              storage:
                description: Volumes of the replicas.
                properties:
                  deletionPolicy:
                    description: |-
                      Delete: the volumes, and the Secrets that belong to them, are deleted together with the `AvailabilityGroup`.
                      Default: Retain.
                    enum:
                    - Retain
                    - Delete
                    type: string
                  log:
                    description: |-
                      A separate volume for transaction logs. It cannot be added or removed later. Default: they are on the data
                      volume.
                    properties:
                      size:
                        description: |-
                          Size of the log volume, such as `10Gi`. Volumes can grow but not shrink. You can only take a larger size back
                          while no volume has grown to it.
                        maxLength: 32
                        minLength: 1
                        type: string
                    required:
                    - size
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .size
                      message: storage.log.size must be a quantity above 0, such as 10Gi; correct it
                      rule: isQuantity(self.size) && quantity(self.size).isGreaterThan(quantity('0'))
                  size:
                    description: |-
                      Size of the data volume, such as `20Gi`. Volumes can grow but not shrink. You can only take a larger size back
                      while no volume has grown to it.
                    maxLength: 32
                    minLength: 1
                    type: string
                  storageClassName:
                    description: |-
                      Storage class of the volumes. Default: that of the cluster. Existing volumes keep their class: another value
                      only applies to claims that are created later, and the status names those that still have the old class.
                    maxLength: 253
                    minLength: 1
                    type: string
                required:
                - size
                type: object
                x-kubernetes-validations:
                - fieldPath: .size
                  message: storage.size must be a quantity above 0, such as 20Gi; correct it
                  rule: isQuantity(self.size) && quantity(self.size).isGreaterThan(quantity('0'))
                - message: "storage.log cannot be added or removed later: log files exist; set it back to what it was"
                  rule: has(self.log) == has(oldSelf.log)
              synchronous:
                description: |-
                  Replicas that vote, hold the data, and may become primary: 1 to 5, or at most 3 with SQL Server 2017. Use 3 for
                  automatic failover without loss.
                properties:
                  pod:
                    description: "Pod fields of these replicas. Default: `spec.pod`."
                    properties:
                      affinity:
                        description: >-
                          Affinity of the pods. It replaces the default, by which replicas prefer
                          different nodes.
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
                        description: Additional annotations of the pods.
                        maxProperties: 64
                        type: object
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
                        description: "Additional labels of the pods, such as `team: shop`."
                        maxProperties: 64
                        type: object
                        x-kubernetes-validations:
                        - message: "pod.labels must not begin with app.kubernetes.io/ or quorate.dev/: they are set by the operator; remove them"
                          rule: >-
                            self.all(key, !key.startsWith('app.kubernetes.io/') &&
                            !key.startsWith('quorate.dev/'))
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
                        description: "Priority class of the pods. Default: that of the cluster."
                        maxLength: 253
                        type: string
                      requireSpread:
                        description: "If true, two replicas of the group never run on the same node. Default: false, and the scheduler only avoids it."
                        type: boolean
                      tolerations:
                        description: "Taints of nodes that the pods tolerate, such as `{key: databases, operator: Exists}`."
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
                          How the pods are spread over zones or other parts of the cluster. It replaces the default, by which replicas
                          prefer different zones.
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
                    type: object
                  replicas:
                    description: Number of replicas. Synchronous and asynchronous ones together are 2 to 9.
                    format: int32
                    type: integer
                    x-kubernetes-validations:
                    - message: replicas must not be negative; set it to 0 or more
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
                        description: |-
                          Amounts that the container may use at most. `memory` is required, such as `4Gi`, and at least `2Gi`. SQL Server
                          uses four fifths of it.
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
                        description: "Amounts that the scheduler reserves for the container, such as `cpu: \"2\"`. Default: the limits."
                        maxProperties: 8
                        type: object
                    type: object
                    x-kubernetes-validations:
                    - message: "resources.limits.memory must be at least 2Gi: SQL Server does not start with less and must know its limit; set it"
                      rule: >-
                        has(self.limits) && 'memory' in self.limits &&
                        isQuantity(string(self.limits['memory'])) && quantity(string(self.limits['memory'])).compareTo(quantity('2Gi'))
                        >= 0
                  storage:
                    description: "Volumes of these replicas. Default: `spec.storage`."
                    properties:
                      deletionPolicy:
                        description: |-
                          Delete: the volumes, and the Secrets that belong to them, are deleted together with the `AvailabilityGroup`.
                          Default: Retain.
                        enum:
                        - Retain
                        - Delete
                        type: string
                      log:
                        description: |-
                          A separate volume for transaction logs. It cannot be added or removed later. Default: they are on the data
                          volume.
                        properties:
                          size:
                            description: |-
                              Size of the log volume, such as `10Gi`. Volumes can grow but not shrink. You can only take a larger size back
                              while no volume has grown to it.
                            maxLength: 32
                            minLength: 1
                            type: string
                        required:
                        - size
                        type: object
                        x-kubernetes-validations:
                        - fieldPath: .size
                          message: storage.log.size must be a quantity above 0, such as 10Gi; correct it
                          rule: isQuantity(self.size) && quantity(self.size).isGreaterThan(quantity('0'))
                      size:
                        description: |-
                          Size of the data volume, such as `20Gi`. Volumes can grow but not shrink. You can only take a larger size back
                          while no volume has grown to it.
                        maxLength: 32
                        minLength: 1
                        type: string
                      storageClassName:
                        description: |-
                          Storage class of the volumes. Default: that of the cluster. Existing volumes keep their class: another value
                          only applies to claims that are created later, and the status names those that still have the old class.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - size
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .size
                      message: storage.size must be a quantity above 0, such as 20Gi; correct it
                      rule: isQuantity(self.size) && quantity(self.size).isGreaterThan(quantity('0'))
                    - message: "storage.log cannot be added or removed later: log files exist; set it back to what it was"
                      rule: has(self.log) == has(oldSelf.log)
                required:
                - replicas
                type: object
              tls:
                description: "Server certificate for clients. Default: the operator creates a CA for the group, which signs one."
                properties:
                  names:
                    description: |-
                      Additional host names for the certificate that the group's own CA signs, such as `sql.shop.example` for a load
                      balancer. When the list changes, the pods restart with a new certificate, one after another.
                    items:
                      maxLength: 253
                      minLength: 1
                      pattern: ^(\*\.)?[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                      type: string
                    maxItems: 32
                    type: array
                  secretName:
                    description: |-
                      Secret of type kubernetes.io/tls with the server certificate. It needs an RSA key, and the host names of both
                      Services and of all pods. Absent or empty: the group's own CA signs one.
                    maxLength: 253
                    pattern: ^([a-z0-9]([-a-z0-9.]*[a-z0-9])?)?$
                    type: string
                type: object
                x-kubernetes-validations:
                - message: >-
                    tls.names are for the certificate that Quorate makes; remove them, or
                    tls.secretName
                  rule: "!has(self.names) || !has(self.secretName) || self.secretName == ''"
              twin:
                description: "A group in another region that leads or follows this one. Default: none."
                properties:
                  address:
                    description: |-
                      Host name or IP address at which the other group reaches Service `<name>-twin`, on ports 1433 and 5022. Default:
                      the address of its load balancer, or its name in this cluster if it has none.
                    maxLength: 253
                    pattern: ^[-A-Za-z0-9.:]*$
                    type: string
                  card:
                    description: |-
                      Secret with the card of the other group, as `kubectl quorate card` prints it. Until it exists, the first leader
                      works alone.
                    maxLength: 253
                    minLength: 1
                    pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                    type: string
                  commit:
                    description: |-
                      Whether commits wait for the follower. Asynchronous: never. Synchronous: while it is connected. Required: always,
                      so that nothing is written while it is away. It counts while this group leads. Default: Asynchronous.
                    enum:
                    - Asynchronous
                    - Synchronous
                    - Required
                    type: string
                  firstLeader:
                    description: |-
                      Name of the group that leads at first, the same on both sides. It cannot be changed: only a `Failover` changes
                      the leader.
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
                      Annotations that Service `<name>-rw` has only while this group takes writes, such as
                      `external-dns.alpha.kubernetes.io/hostname: east.orders.example.com`.
                    maxProperties: 64
                    type: object
                required:
                - card
                - firstLeader
                type: object
              update:
                description: How pods get a changed image and other changed settings.
                properties:
                  mode:
                    description: |-
                      Automatic: the operator restarts one pod after another, and the primary's after a planned switchover. Supervised:
                      the same, but the switchover waits for a `Failover` object. Manual: users delete the pods. Default: Automatic.
                    enum:
                    - Automatic
                    - Supervised
                    - Manual
                    type: string
                  restart:
                    description: |-
                      A text of your choice, such as `"2026-12-02"`. When it changes, every pod restarts in the same way as for
                      another image.
                    maxLength: 1024
                    x-kubernetes-preserve-unknown-fields: true
                  window:
                    description: "When pods may restart for an update. Default: at any time."
                    properties:
                      minutes:
                        description: "How long the window stays open, in minutes: 10 to 10080 (a week), such as 180."
                        format: int32
                        type: integer
                        x-kubernetes-validations:
                        - message: spec.update.window.minutes must be from 10 to 10080
                          rule: self >= 10 && self <= 10080
                      schedule:
                        description: "When the window opens, in the five fields of a CronJob: `0 2 * * 6` is each Saturday at 2:00."
                        maxLength: 100
                        minLength: 1
                        type: string
                      timeZone:
                        description: "Name of the time zone of `schedule`, such as `Europe/Berlin`. Default: UTC."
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
                  Deprecated: use `spec.twin`. Other namespaces whose `RollingUpgrade`s may name this group in `spec.geo`, such as
                  `shop`. Name only those that you trust fully: they put databases and logins on its instances. Default: none.
                items:
                  maxLength: 63
                  minLength: 1
                  type: string
                maxItems: 20
                type: array
            required:
            - acceptEula
            - image
            - resources
            - storage
            - synchronous
            type: object
            x-kubernetes-validations:
            - fieldPath: .synchronous.replicas
              message: "spec.synchronous.replicas must be at least 1: only a synchronous replica can be primary; set it to 3 for automatic failover without loss"
              rule: self.synchronous.replicas >= 1
            - fieldPath: .synchronous.replicas
              message: "spec.synchronous.replicas and spec.asynchronous.replicas together must be at least 2: a primary needs a secondary that holds data, and a configuration-only replica holds none; add a synchronous replica"
              rule: "self.synchronous.replicas + (has(self.asynchronous) ? self.asynchronous.replicas : 0) >= 2"
            - fieldPath: .synchronous.replicas
              message: "spec.synchronous.replicas and spec.asynchronous.replicas together must be at most 9: SQL Server allows no more; remove replicas"
              rule: "self.synchronous.replicas + (has(self.asynchronous) ? self.asynchronous.replicas : 0) <= 9"
            - fieldPath: .edition
              message: "spec.edition Standard allows 2 data replicas, and a configuration-only one beside them: its groups are basic ones; remove replicas or set spec.edition to Enterprise"
              rule: "!has(self.edition) || !self.edition.matches('(?i)standard') || self.synchronous.replicas + (has(self.asynchronous) ? self.asynchronous.replicas : 0) <= 2"
            - fieldPath: .databases
              message: >-
                spec.databases must hold one database with edition Standard, whose groups are
                basic ones; make a group for each database, or set spec.edition to Enterprise
              rule: "!has(self.edition) || !self.edition.matches('(?i)standard') || !has(self.databases) || size(self.databases) <= 1"
            - fieldPath: .configurationOnly.replicas
              message: "spec.configurationOnly.replicas must be 0 or 1: SQL Server allows one; set it to 1"
              rule: "!has(self.configurationOnly) || self.configurationOnly.replicas <= 1"
            - fieldPath: .requiredSynchronizedSecondariesToCommit
              message: >-
                spec.requiredSynchronizedSecondariesToCommit must be from 0 to
                spec.synchronous.replicas - 1; lower it, or leave it out to have it computed
              rule: "!has(self.requiredSynchronizedSecondariesToCommit) || (self.requiredSynchronizedSecondariesToCommit >= 0 && self.requiredSynchronizedSecondariesToCommit <= self.synchronous.replicas - 1)"
            - message: "spec.collation is immutable: SQL Server takes it when its system databases are made; make another group and move the databases"
              rule: "(has(self.collation) ? self.collation : 'SQL_Latin1_General_CP1_CI_AS') == (has(oldSelf.collation) ? oldSelf.collation : 'SQL_Latin1_General_CP1_CI_AS')"
            - fieldPath: .synchronous
              message: "spec.synchronous.storage cannot be added or removed later: volumes exist; keep it as it was"
              rule: has(self.synchronous.storage) == has(oldSelf.synchronous.storage)
            - fieldPath: .asynchronous
              message: >-
                spec.asynchronous.storage cannot be added or removed while asynchronous
                replicas exist; set their number to 0 first
              rule: "!has(self.asynchronous) || !has(oldSelf.asynchronous) || oldSelf.asynchronous.replicas == 0 || has(self.asynchronous.storage) == has(oldSelf.asynchronous.storage)"
            - fieldPath: .configurationOnly
              message: >-
                spec.configurationOnly.storage cannot be added or removed while the
                configuration-only replica exists; set the number to 0 first
              rule: "!has(self.configurationOnly) || !has(oldSelf.configurationOnly) || oldSelf.configurationOnly.replicas == 0 || has(self.configurationOnly.storage) == has(oldSelf.configurationOnly.storage)"
            - fieldPath: .synchronous
              message: "spec.synchronous.storage.deletionPolicy must be absent: one policy holds for the group; set spec.storage.deletionPolicy"
              rule: "!has(self.synchronous.storage) || !has(self.synchronous.storage.deletionPolicy)"
            - fieldPath: .asynchronous
              message: "spec.asynchronous.storage.deletionPolicy must be absent: one policy holds for the group; set spec.storage.deletionPolicy"
              rule: "!has(self.asynchronous) || !has(self.asynchronous.storage) || !has(self.asynchronous.storage.deletionPolicy)"
            - fieldPath: .configurationOnly
              message: "spec.configurationOnly.storage.deletionPolicy must be absent: one policy holds for the group; set spec.storage.deletionPolicy"
              rule: "!has(self.configurationOnly) || !has(self.configurationOnly.storage) || !has(self.configurationOnly.storage.deletionPolicy)"
            - message: >-
                spec.backup and spec.restoreFrom need SQL Server 2022 or later, the first that
                reaches S3; set a later spec.image
              rule: "!(has(self.backup) || has(self.restoreFrom)) || !self.image.matches('^[^@]*:201[79](-[^/]*)?$')"
            - message: >-
                spec.restoreFrom says how a new group begins, and cannot be added or changed
                later, but for its line; apply another group, or add a database with a restoreFrom
                of its own
              rule: "!has(self.restoreFrom) || (has(oldSelf.restoreFrom) && has(self.restoreFrom.store) == has(oldSelf.restoreFrom.store) && (!has(self.restoreFrom.store) || self.restoreFrom.store == oldSelf.restoreFrom.store) && has(self.restoreFrom.group) == has(oldSelf.restoreFrom.group) && (!has(self.restoreFrom.group) || self.restoreFrom.group == oldSelf.restoreFrom.group) && has(self.restoreFrom.pointInTime) == has(oldSelf.restoreFrom.pointInTime) && (!has(self.restoreFrom.pointInTime) || self.restoreFrom.pointInTime == oldSelf.restoreFrom.pointInTime) && has(self.restoreFrom.orCreate) == has(oldSelf.restoreFrom.orCreate) && (!has(self.restoreFrom.orCreate) || self.restoreFrom.orCreate == oldSelf.restoreFrom.orCreate))"
            - message: >-
                spec.restoreFrom needs spec.databases; list the databases to restore, without
                management Ignore
              rule: "!has(self.restoreFrom) || (has(self.databases) && self.databases.exists(database, !has(database.management) || database.management == 'Managed'))"
            - message: spec.restoreFrom needs a store; set spec.restoreFrom.store or spec.backup
              rule: "!has(self.restoreFrom) || has(self.restoreFrom.store) || has(self.backup)"
            - message: >-
                restoreFrom of a database reads the backups of this group; set spec.backup, or
                remove it
              rule: >-
                has(self.backup) || !has(self.databases) || self.databases.all(database,
                !has(database.restoreFrom))
            - message: >-
                spec.backup.drill.verify names a database that is not in spec.databases; add it
                there, or correct the name
              rule: "!has(self.backup) || !has(self.backup.drill) || !has(self.backup.drill.verify) || (has(self.databases) && self.backup.drill.verify.all(check, self.databases.exists(database, database.name == check.database)))"
            - message: >-
                spec.twin needs distributed availability groups, which edition Standard lacks;
                set spec.edition to Enterprise
              rule: "!has(self.twin) || !has(self.edition) || !self.edition.matches('(?i)standard')"
          status:
            default:
              observedGeneration: -1
            description: The status of a group. It is only written when something in it changes.
            properties:
              backup:
                description: What can be restored. Absent without `spec.backup`.
                properties:
                  drill:
                    description: The last drill.
                    properties:
                      at:
                        description: When it ended.
                        format: date-time
                        type: string
                      bytes:
                        description: Bytes that were restored.
                        format: int64
                        type: integer
                      line:
                        description: The line of backups that was read.
                        type: string
                      message:
                        description: "Why nothing was restored: for a drill, its error."
                        type: string
                      pointInTime:
                        description: The moment to which the databases went back. Absent if nothing was restored.
                        format: date-time
                        type: string
                      seconds:
                        description: The seconds that it took.
                        format: int64
                        type: integer
                      settings:
                        description: A hash of the settings that it ran with.
                        type: string
                    required:
                    - at
                    - settings
                    type: object
                  holes:
                    description: Moments in between that cannot be restored.
                    items:
                      description: Moments that cannot be restored, because somebody else has backed up their log.
                      properties:
                        by:
                          description: Login, machine and device of the other backup, if SQL Server knew them.
                          type: string
                        database:
                          description: Name of the database.
                          type: string
                        from:
                          description: The last moment before it that can be restored.
                          format: date-time
                          type: string
                        to:
                          description: The first moment after it that can be restored.
                          format: date-time
                          type: string
                      required:
                      - database
                      - from
                      - to
                      type: object
                    type: array
                  lastDataBackup:
                    description: The last full or differential backups of the databases, taken together.
                    properties:
                      at:
                        description: When the oldest of them ended.
                        format: date-time
                        type: string
                      bytes:
                        description: Their size in the store, in bytes.
                        format: int64
                        type: integer
                      kind:
                        description: Full if all of them were, otherwise Differential.
                        type: string
                      seconds:
                        description: The seconds that they took.
                        format: int64
                        type: integer
                    required:
                    - at
                    - bytes
                    - kind
                    - seconds
                    type: object
                  lastDeletion:
                    description: What retention has deleted last, and why it could.
                    type: string
                  line:
                    description: The line that the backups go to.
                    type: string
                  lines:
                    description: The ten lines in the group's folder that were written last, as of the last hour.
                    items:
                      description: "A line of backups: one history of the databases, which one group has written."
                      properties:
                        branchedAt:
                          description: The last moment that it is known to share with that line.
                          format: date-time
                          type: string
                        from:
                          description: The time of its first backup. Absent for the group's own line.
                          format: date-time
                          type: string
                        name:
                          description: Its name, for `restoreFrom.line`.
                          type: string
                        namespace:
                          description: The namespace of the group that wrote it. Absent if that is not recorded.
                          type: string
                        parent:
                          description: The line from which it has branched off.
                          type: string
                        to:
                          description: The time of its last backup. Absent for the group's own line.
                          format: date-time
                          type: string
                      required:
                      - name
                      type: object
                    type: array
                  recoverableFrom:
                    description: >-
                      The first moment to which every database can go back in this line. One with a
                      `restoreFrom` of its own does not count.
                    format: date-time
                    type: string
                  recoverableTo:
                    description: "The last such moment. Absent while condition Recoverable is True: it is then at most two intervals ago."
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
                description: "Number of connected replicas, and of all that the spec asks for: `3/3`. Both include the primary."
                type: string
              databases:
                description: "Databases by name: those of the spec, and those that were in the group at some time."
                items:
                  description: The state of one database.
                  properties:
                    id:
                      description: >-
                        The id in the group under which its copies were made. It gets another one when
                        it is removed and added again.
                      type: string
                    known:
                      description: >-
                        Whether it was in the group at some time. The operator never creates such a
                        database again.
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
                        Synchronized, Synchronizing, Seeding, Restoring, Missing, Removed, Ignored or Unknown. Unlisted: it is in the group, and the spec does
                        not list it.
                      type: string
                    synchronized:
                      description: Number of replicas on which it is synchronized, including the primary.
                      format: int32
                      type: integer
                  required:
                  - name
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              effective:
                description: Every value that the operator computed, or took from a default.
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
                    description: Whether volumes are deleted together with the `AvailabilityGroup`.
                    type: string
                  edition:
                    description: Edition of the data replicas.
                    type: string
                  failoverMode:
                    description: When the operator promotes a secondary without being asked.
                    type: string
                  healthCheckLevel:
                    description: For what a primary that runs is replaced.
                    type: string
                  healthCheckTimeoutSeconds:
                    description: Seconds for which that has to last.
                    format: int32
                    type: integer
                  memoryLimitMib:
                    additionalProperties:
                      format: int64
                      type: integer
                    description: Memory limit of SQL Server (`MSSQL_MEMORY_LIMIT_MB`) in MiB, by mode.
                    type: object
                  minimumIntervalSeconds:
                    description: Shortest time between two unplanned failovers, in seconds.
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
                    description: Seconds for which replicas wait for a silent partner.
                    format: int32
                    type: integer
                  suspectAfterSeconds:
                    description: Seconds without an answer after which the primary is suspected to have failed.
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
                description: The record of role changes.
                properties:
                  again:
                    description: |-
                      When the update began whose switchover the election repeats, because the first one has brought the role back. In
                      seconds since 1970.
                    format: int64
                    type: integer
                  apart:
                    additionalProperties:
                      format: int64
                      type: integer
                    description: "Deprecated: `leftBehind` in format 1."
                    type: object
                  bootstrapping:
                    description: Whether no election was settled yet.
                    type: boolean
                  cloned:
                    description: Set if the volumes of the group were copied from another namespace.
                    properties:
                      copies:
                        additionalProperties:
                          items:
                            type: string
                          type: array
                        description: >-
                          The databases that each replica had in the original's availability group. Empty
                          once the clone has its own.
                        type: object
                      from:
                        description: The namespace of the original.
                        type: string
                      ignoresTwin:
                        description: Whether `spec.twin` came with the copy, and has not been taken out since.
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
                  deadline:
                    description: "Deprecated: the time limit of a promotion in format 1."
                    format: int64
                    type: integer
                  epoch:
                    description: Number of the election. Each new election gets a higher one.
                    format: int64
                    type: integer
                  followers:
                    description: Voters that were observed to follow the last primary that served.
                    items:
                      type: string
                    type: array
                  forced:
                    description: Details of a forced failover, for which a user accepted data loss.
                    properties:
                      evidence:
                        description: >-
                          Sequence number and log of the replicas that answered, and the names of those
                          that did not.
                        type: string
                      resume:
                        description: Whether the databases of other replicas are resumed.
                        type: boolean
                    type: object
                  from:
                    description: The primary when the election was opened.
                    type: string
                  leftBehind:
                    additionalProperties:
                      format: int64
                      type: integer
                    description: >-
                      Members that did not follow a forced failover yet, with the epoch of that
                      failover.
                    type: object
                  number:
                    description: Sequence number that the candidate had when it was elected.
                    format: int64
                    type: integer
                  oldPrimary:
                    description: "Why the last primary can acknowledge nothing during an election: CutOff, AtRest or HandsOver."
                    type: string
                  planned:
                    description: "Whether the election has another cause than a failure: a request, a drain, or the first start."
                    type: boolean
                  previous:
                    description: >-
                      The last primary that served, while another replica is elected but not yet
                      settled.
                    type: string
                  previousFollowers:
                    description: "Deprecated: `followers` in format 1, while there is a `previous`."
                    items:
                      type: string
                    type: array
                  primary:
                    description: "The primary. Settled: the current one. Elected: the one that is being promoted. Open: the last one that was either."
                    type: string
                  primaryStandsDown:
                    description: "Deprecated: `oldPrimary: HandsOver` in format 1."
                    type: boolean
                  process:
                    description: The SQL Server process that was primary last.
                    properties:
                      pod:
                        description: UID of its pod.
                        type: string
                      started:
                        description: When it started, in milliseconds since 1970.
                        format: int64
                        type: integer
                    required:
                    - pod
                    - started
                    type: object
                  refused:
                    additionalProperties:
                      format: int64
                      type: integer
                    description: >-
                      Candidates that SQL Server refused to promote, with the sequence number that
                      each had then.
                    type: object
                  request:
                    description: UID of the `Failover` object for which the election was opened.
                    type: string
                  startsEndpointFirst:
                    description: |-
                      Whether the candidate's mirroring endpoint is started before FAILOVER, because SQL Server refused FAILOVER while
                      it was stopped.
                    type: boolean
                  state:
                    description: Open, Elected or Settled. Format 1 also has Void.
                    type: string
                  target:
                    description: The replica that the request named.
                    type: string
                  times:
                    description: When the election reached each of its stages.
                    properties:
                      elected:
                        description: A replica was elected.
                        format: int64
                        type: integer
                      opened:
                        description: The election was opened.
                        format: int64
                        type: integer
                      promoted:
                        description: The elected replica was observed as primary.
                        format: int64
                        type: integer
                      settled:
                        description: A majority followed the new primary.
                        format: int64
                        type: integer
                      suspected:
                        description: The old primary stopped answering, or was asked to step down.
                        format: int64
                        type: integer
                    type: object
                  twin:
                    description: Whether this group or its twin leads.
                    properties:
                      change:
                        description: The last change of the leader that was asked of this group, or given to it.
                        properties:
                          commits:
                            additionalProperties:
                              description: >-
                                The last commit of a database. Two logs that have diverged may have different
                                commits at the same position.
                              properties:
                                at:
                                  description: "Its time by the clock of the instance that made it, in milliseconds since 1970. 0: unknown."
                                  format: int64
                                  type: integer
                                lsn:
                                  description: Its position in the log.
                                  type: string
                              required:
                              - at
                              - lsn
                              type: object
                            description: The last commit of each database when the leader changed.
                            type: object
                          discards:
                            description: Whether a user allowed this group to discard what only it has.
                            type: boolean
                          diverged:
                            description: >-
                              Whether the link had stopped because the two logs differ. The new leader
                              replaces it.
                            type: boolean
                          forced:
                            description: Whether a user accepted the loss of data.
                            type: boolean
                          note:
                            description: What was known when it was forced, or why it was given up.
                            type: string
                          request:
                            description: >-
                              UID of the `Failover` that asked for it. In a planned change it is also the
                              barrier.
                            type: string
                        required:
                        - request
                        type: object
                      era:
                        description: >-
                          Number of the leadership. Odd eras belong to the group that led first, even
                          ones to its twin.
                        format: int64
                        type: integer
                      freedLog:
                        description: Whether the link before it was dropped to free the log.
                        type: boolean
                      led:
                        description: "The last era in which this group led. 0: it never did."
                        format: int64
                        type: integer
                      link:
                        description: >-
                          Number of the link, the distributed availability group `quorate_twin_<number>`.
                          A new link means new copies.
                        format: int64
                        type: integer
                      odd:
                        description: Whether the odd eras belong to this group.
                        type: boolean
                      proven:
                        description: >-
                          Where the leader stood when this group took the link, and the leader had
                          everything of its copies.
                        items:
                          description: Where a copy of a database stands.
                          properties:
                            database:
                              description: Name of the database.
                              type: string
                            fork:
                              description: >-
                                The GUID of its recovery fork. A database that is created again, or restored to
                                an earlier moment, has another one.
                              type: string
                            lsn:
                              description: Its last commit, or where its log ends if it is RESTORING.
                              type: string
                          required:
                          - database
                          type: object
                        type: array
                      required:
                        description: Whether every commit needs the twin.
                        type: boolean
                      resumes:
                        description: Whether copies are resumed that SQL Server suspended when this group took over.
                        type: boolean
                      serial:
                        description: >-
                          Grows with every change of this record. Instances store it, and refuse
                          statements that carry another one.
                        format: int64
                        type: integer
                      served:
                        description: "The last requests that were carried out: a hash of name and spec, and after it the UID."
                        items:
                          type: string
                        type: array
                      since:
                        description: When this state began, in milliseconds since 1970.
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
                    description: >-
                      What was wrong with the old primary, if it failed a health check. While this is
                      set, health checks move the role no more.
                    type: string
                  voters:
                    description: Voters of the largest membership that may be in force.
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
                description: "`Ready` if a failover would succeed now. Otherwise the reason why it would not, as one word."
                type: string
              format:
                description: The format of this status and of the objects of the group.
                properties:
                  needs:
                    description: >-
                      The oldest format whose Quorate can work with it. An older one leaves it
                      untouched.
                    format: int32
                    type: integer
                  number:
                    description: The format of the newest Quorate that has written it.
                    format: int32
                    type: integer
                required:
                - needs
                - number
                type: object
              lastFailover:
                description: The last change of the primary.
                properties:
                  at:
                    description: When the change was complete.
                    format: date-time
                    type: string
                  epoch:
                    description: Number of the election.
                    format: int64
                    type: integer
                  evidence:
                    description: Sequence numbers that were observed, and the replicas that did not answer.
                    type: string
                  from:
                    description: The primary before the change.
                    type: string
                  kind:
                    description: Planned, Unplanned, Forced, or Restart if the same replica became primary again.
                    type: string
                  steps:
                    description: The parts of the change, in order.
                    items:
                      description: One part of a failover.
                      properties:
                        name:
                          description: Name of the part.
                          type: string
                        seconds:
                          description: How many seconds it took.
                          format: double
                          type: number
                      required:
                      - name
                      - seconds
                      type: object
                    type: array
                  to:
                    description: The primary after the change.
                    type: string
                required:
                - kind
                - to
                type: object
              lastValidSpec:
                description: >-
                  The settings in force, as JSON. While a part of the spec is invalid, that part
                  is taken from here.
                type: string
              logins:
                description: >-
                  Names of the logins in the spec, and of those that were taken out of it and
                  still exist.
                items:
                  type: string
                type: array
              observedGeneration:
                description: "Generation of the spec that this status describes. -1: the operator has not read the object yet."
                format: int64
                type: integer
              passwordVersions:
                additionalProperties:
                  type: string
                description: >-
                  For `sa` and each login of the spec, the resourceVersion of its Secret whose
                  password has reached every replica.
                type: object
              primary:
                description: The primary that serves clients.
                type: string
              quorum:
                description: >-
                  The commit quorum that is in force. If the operator wants to change it, `-> N`
                  follows.
                type: string
              replicas:
                description: Replicas by name.
                items:
                  description: The state of one replica.
                  properties:
                    connected:
                      description: Whether it follows the primary, or is the primary itself.
                      type: boolean
                    format:
                      description: >-
                        Format of what Quorate keeps on the instance. An older one than that of the
                        status is still to be migrated.
                      format: int32
                      type: integer
                    message:
                      description: What is missing on this replica.
                      type: string
                    mode:
                      description: Synchronous, Asynchronous or ConfigurationOnly.
                      type: string
                    name:
                      description: Name of the replica and of its pod.
                      type: string
                    reseeding:
                      description: >-
                        Databases that are copied to this replica again, because its own copy cannot be
                        brought up to date from the log.
                      items:
                        type: string
                      type: array
                    role:
                      description: "PRIMARY, SECONDARY or RESOLVING. UNKNOWN: it does not answer. NONE: it is not a member of the group."
                      type: string
                    sequenceNumber:
                      description: Sequence number of the replica, `major:minor`.
                      type: string
                    silentSince:
                      description: Since when the replica does not answer.
                      format: date-time
                      type: string
                    synchronized:
                      description: Whether every database is synchronized.
                      type: boolean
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
                description: >-
                  The last restore into this group. Once it is there, `spec.restoreFrom` has no
                  effect any more.
                properties:
                  at:
                    description: When it ended.
                    format: date-time
                    type: string
                  bytes:
                    description: Bytes that were restored.
                    format: int64
                    type: integer
                  line:
                    description: The line of backups that was read.
                    type: string
                  message:
                    description: "Why nothing was restored: for a drill, its error."
                    type: string
                  pointInTime:
                    description: The moment to which the databases went back. Absent if nothing was restored.
                    format: date-time
                    type: string
                  seconds:
                    description: The seconds that it took.
                    format: int64
                    type: integer
                required:
                - at
                type: object
              sequenceNumber:
                description: Sequence number of the primary, `major:minor`.
                type: string
              sessionTimeoutSet:
                description: >-
                  The session timeout that the operator has set, and that it takes back when the
                  spec has none.
                format: int32
                type: integer
              synced:
                description: "Number of synchronized secondaries, and of all synchronous secondaries that the spec asks for: `2/2`."
                type: string
              twin:
                description: The part that the group plays for its twin.
                properties:
                  era:
                    description: >-
                      Number of the present leadership. A forced `Failover` names it as
                      `spec.expectedEra`.
                    format: int64
                    type: integer
                  evidence:
                    description: "On a follower whose leader is gone: what is here, and what would be missing if it were forced to lead."
                    items:
                      type: string
                    type: array
                  role:
                    description: "`leads <twin>`, `follows <twin>`, `superseded by <twin>`, or `alone` until the two have met."
                    maxLength: 64
                    type: string
                required:
                - role
                type: object
              update:
                description: >-
                  The update that gives the pods the settings of the spec. Absent if all pods
                  have them.
                properties:
                  failed:
                    description: >-
                      The pod that did not come back with the new settings. Until the spec changes,
                      new pods get the old ones.
                    properties:
                      message:
                        description: What was wrong with it.
                        type: string
                      name:
                        description: Name of the pod.
                        type: string
                      revision:
                        description: Identifies the settings with which it failed.
                        type: string
                    required:
                    - message
                    - name
                    - revision
                    type: object
                  from:
                    description: The version of SQL Server that the primary had then, for example `16.0.4225.2`.
                    type: string
                  fromRevision:
                    description: >-
                      Identifies the settings that the primary's pod had then, if the update is to
                      change them.
                    type: string
                  message:
                    description: What happens now, or what the update waits for.
                    type: string
                  pods:
                    description: Pods that still have older settings, in the order in which they restart.
                    items:
                      type: string
                    type: array
                  since:
                    description: When the operator first saw pods with older settings.
                    format: date-time
                    type: string
                  to:
                    description: The version of SQL Server in the image of the spec, once a node has told it.
                    type: string
                  updated:
                    description: "How many pods have the settings of the spec: `1/3`."
                    type: string
                required:
                - message
                type: object
              upgrade:
                description: The staged upgrade in which the group takes part.
                properties:
                  emptying:
                    description: >-
                      Whether the databases of this stage are dropped for another attempt. It has no
                      link to its twin meanwhile.
                    type: boolean
                  fence:
                    description: The triggers that keep writers out.
                    properties:
                      allowedLogins:
                        description: Logins that may connect to the primary, in addition to the operator's own.
                        items:
                          type: string
                        type: array
                      state:
                        description: |-
                          Prepared: the triggers exist, but are disabled. On: they keep writers out until they expire. Kept: they keep
                          writers out permanently. Lifted: they are being removed.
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
                    description: The replica of this stage on which the script is rehearsed.
                    type: string
                  name:
                    description: Name of the `RollingUpgrade`.
                    type: string
                  namespace:
                    description: Namespace of the `RollingUpgrade`.
                    type: string
                  slot:
                    description: Role of the group in the upgrade.
                    enum:
                    - Production
                    - Stage
                    - ProductionDr
                    - StageDr
                    type: string
                  stageFence:
                    description: The triggers that keep applications out of a stage before the switch.
                    properties:
                      allowedLogins:
                        description: Logins that always get in, in addition to the operator's own.
                        items:
                          type: string
                        type: array
                      state:
                        description: |-
                          Closed: no client; in a rehearsal this concerns the lent replica only. AdminOnly: sa. Open: every client. ReadOnly: every
                          client, on secondaries only.
                        enum:
                        - Closed
                        - AdminOnly
                        - Open
                        - ReadOnly
                        type: string
                      until:
                        description: When AdminOnly and Open end by themselves.
                        format: date-time
                        type: string
                    required:
                    - state
                    type: object
                  switched:
                    description: Whether users were led to the new version. The backups of a stage wait for that.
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
                description: Warnings. They do not keep the operator from doing its work.
                items:
                  description: A warning, which does not keep the operator from doing its work.
                  properties:
                    message:
                      description: The warning in a sentence.
                      type: string
                    reason:
                      description: The reason, as one word.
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
        - message: "spec.restoreFrom cannot be removed before the restore has ended: the databases would begin empty; to restore something else, delete the group and apply it again"
          rule: "!has(oldSelf.spec.restoreFrom) || has(self.spec.restoreFrom) || (has(oldSelf.status) && (has(oldSelf.status.restored) || has(oldSelf.status.twin) && oldSelf.status.twin.role.startsWith('follows ')))"
        - message: "metadata.name must start with a letter, have at most 40 characters, and only lower-case letters, digits and '-': Services are named after it; choose such a name"
          rule: >-
            self.metadata.name.size() <= 40 &&
            self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
    served: true
    storage: true
    subresources:
      status: {}
