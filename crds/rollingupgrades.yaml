apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: rollingupgrades.quorate.dev
spec:
  group: quorate.dev
  names:
    categories:
    - quorate
    kind: RollingUpgrade
    plural: rollingupgrades
    shortNames:
    - rup
    singular: rollingupgrade
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.production.availabilityGroup
      name: Production
      type: string
    - jsonPath: .spec.stage.availabilityGroup
      name: Stage
      type: string
    - jsonPath: .status.step
      name: Step
      type: string
    - jsonPath: .status.rehearsal.result
      name: Rehearsal
      type: string
    - jsonPath: .status.readOnly.seconds
      name: ReadOnly
      type: integer
    - jsonPath: .status.online
      name: Online
      type: string
    - jsonPath: .status.conditions[?(@.type=='Ready')].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=='Ready')].reason
      name: Reason
      priority: 1
      type: string
    - jsonPath: .status.attempt
      name: Attempt
      priority: 1
      type: integer
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: "A staged upgrade of an application and its databases: prepared on a synchronized copy, switched in one write, reversible until then."
        properties:
          spec:
            description: A staged upgrade of an application and its databases.
            properties:
              abort:
                description: |-
                  If true, the upgrade is given up: production becomes writable again, and the stage stays as it is. Setting it
                  back to false does not continue the attempt. Default: false.
                type: boolean
              approvals:
                description: "Steps that wait for your approval. Default: none."
                properties:
                  retire:
                    description: "Manual: wait before the old version is given up. Default: Automatic."
                    enum:
                    - Automatic
                    - Manual
                    type: string
                  start:
                    description: "Manual: wait before production becomes read-only. Default: Automatic."
                    enum:
                    - Automatic
                    - Manual
                    type: string
                  switch:
                    description: "Manual: wait before users are switched. Production stays read-only during this time. Default: Automatic."
                    enum:
                    - Automatic
                    - Manual
                    type: string
                type: object
              approved:
                description: |-
                  Steps that you approve: Start, Switch or Retire. Add Script after you have completed a failed script by hand
                  (`script.onFailure: Pause`). An approval stays in force even if you remove it again.
                items:
                  description: An approval of a step.
                  enum:
                  - Start
                  - Script
                  - Switch
                  - Retire
                  type: string
                maxItems: 4
                type: array
              discardStageWrites:
                description: |-
                  Together with `abort`, takes users back to production after the switch. Production is then as it was at the
                  switch, and users lose what they wrote on the stage since. After the switch, `abort` alone has no effect.
                  After a rollback before the switch, it lets the next attempt drop what clients have committed on the stage.
                  Default: false.
                type: boolean
              geo:
                description: |-
                  Deprecated: give both groups a `spec.twin`, and apply a `RollingUpgrade` of the same name beside the twins. Copies of
                  production and stage in another region of this cluster. Default: there are none.
                properties:
                  production:
                    description: The copy that follows production.
                    properties:
                      availabilityGroup:
                        description: The `AvailabilityGroup` of this copy.
                        maxLength: 40
                        minLength: 1
                        type: string
                      endpoint:
                        description: The Service of this copy's application.
                        maxLength: 63
                        minLength: 1
                        type: string
                      namespace:
                        description: |-
                          Namespace of the group and the Service. Default: that of the `RollingUpgrade`. A group in another namespace only
                          takes part if its `spec.upgradesFrom` names the namespace of the `RollingUpgrade`.
                        maxLength: 63
                        minLength: 1
                        pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                        type: string
                    required:
                    - availabilityGroup
                    - endpoint
                    type: object
                  requireDrBeforeSwitch:
                    description: |-
                      If true, users are only switched when both copies have every commit of production, and the copy of the stage
                      also has what the script did. Default: true.
                    type: boolean
                  stage:
                    description: >-
                      The copy that follows the stage. It protects the new version in the same way
                      after the switch.
                    properties:
                      availabilityGroup:
                        description: The `AvailabilityGroup` of this copy.
                        maxLength: 40
                        minLength: 1
                        type: string
                      endpoint:
                        description: The Service of this copy's application.
                        maxLength: 63
                        minLength: 1
                        type: string
                      namespace:
                        description: |-
                          Namespace of the group and the Service. Default: that of the `RollingUpgrade`. A group in another namespace only
                          takes part if its `spec.upgradesFrom` names the namespace of the `RollingUpgrade`.
                        maxLength: 63
                        minLength: 1
                        pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                        type: string
                    required:
                    - availabilityGroup
                    - endpoint
                    type: object
                required:
                - production
                - stage
                type: object
              production:
                description: |-
                  The version that users use now. If its group has a twin, the stage needs one, too, and the cluster of the twins needs
                  a `RollingUpgrade` of the same name.
                properties:
                  availabilityGroup:
                    description: The `AvailabilityGroup` of this version, in the same namespace.
                    maxLength: 40
                    minLength: 1
                    type: string
                  endpoint:
                    description: The Service of this version's application, such as `shop-v1`.
                    maxLength: 63
                    minLength: 1
                    type: string
                required:
                - availabilityGroup
                - endpoint
                type: object
              readOnly:
                description: >-
                  How long production may be read-only, and which logins may still connect to its
                  primary.
                properties:
                  allowedLogins:
                    description: |-
                      Logins that may connect to the primary while production is read-only. List logins for monitoring, and none that
                      write. Default: none.
                    items:
                      maxLength: 128
                      minLength: 1
                      type: string
                    maxItems: 20
                    type: array
                  drainSeconds:
                    description: "Seconds that open transactions have to finish before their sessions are ended: 0 to 600. Default: 10."
                    format: int32
                    type: integer
                    x-kubernetes-validations:
                    - message: spec.readOnly.drainSeconds must be from 0 to 600; leave it out for 10
                      rule: self >= 0 && self <= 600
                  maximumSeconds:
                    description: "Seconds after which production becomes writable again if users were not switched by then: 10 to 86400. Default: 900."
                    format: int32
                    type: integer
                    x-kubernetes-validations:
                    - message: spec.readOnly.maximumSeconds must be from 10 to 86400; leave it out for 900
                      rule: self >= 10 && self <= 86400
                type: object
              rehearsal:
                description: |-
                  Runs the script and the queries on a copy before production is touched, and predicts how long it will be read-only.
                  The upgrade does not start if that is longer than `readOnly.maximumSeconds`. First: it goes on after the rehearsal.
                  Only: it waits until you remove this field. Default: no rehearsal.
                enum:
                - Only
                - First
                type: string
              script:
                description: The script that changes the stage's databases for the new version.
                properties:
                  configMap:
                    description: >-
                      T-SQL files (`*.sql`), which run in the order of the numbers in their names
                      (`status.script`). Lines with GO separate batches.
                    properties:
                      database:
                        description: "The database in which every file starts. Default: the first one of production's group, by name."
                        maxLength: 128
                        minLength: 1
                        type: string
                      name:
                        description: The ConfigMap with the files, in the same namespace.
                        maxLength: 253
                        minLength: 1
                        pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                        type: string
                      variables:
                        additionalProperties:
                          maxLength: 1024
                          x-kubernetes-preserve-unknown-fields: true
                        description: |-
                          Values for `$(name)`, `${name}` and `$name$` in the files, such as `environment: prod`. They win over `:setvar`.
                          They are shown in the status and the Job, so they must not be secret.
                        maxProperties: 100
                        type: object
                    required:
                    - name
                    type: object
                  job:
                    description: |-
                      The template of your own Job. It finds the stage by the variables `QUORATE_SERVER`, `QUORATE_DATABASE`,
                      `QUORATE_LOGIN`, `QUORATE_PASSWORD_FILE` and `QUORATE_AUTHORITIES_FILE`. `QUORATE_REHEARSAL` is true or false.
                    properties:
                      template:
                        description: |-
                          A `batch/v1` JobSpec. It has to name the service account of its pod. The Job is tried only once, and the
                          operator deletes it: `backoffLimit` and `ttlSecondsAfterFinished` have no effect.
                        type: object
                        x-kubernetes-map-type: atomic
                        x-kubernetes-preserve-unknown-fields: true
                    required:
                    - template
                    type: object
                  onFailure:
                    description: |-
                      What happens if the script fails. Rollback: production gets its writers back. Pause: everything stays as it is,
                      with production read-only, until you add Script to `approved`, set `abort`, or `readOnly.maximumSeconds` is
                      over. Default: Rollback.
                    enum:
                    - Rollback
                    - Pause
                    type: string
                  timeoutSeconds:
                    description: "Seconds that the script may take: 1 to 86400. Default: 600."
                    format: int32
                    type: integer
                    x-kubernetes-validations:
                    - message: spec.script.timeoutSeconds must be from 1 to 86400; leave it out for 600
                      rule: self >= 1 && self <= 86400
                type: object
              stage:
                description: The version that users will use.
                properties:
                  availabilityGroup:
                    description: The `AvailabilityGroup` of this version, in the same namespace.
                    maxLength: 40
                    minLength: 1
                    type: string
                  endpoint:
                    description: The Service of this version's application, such as `shop-v1`.
                    maxLength: 63
                    minLength: 1
                    type: string
                required:
                - availabilityGroup
                - endpoint
                type: object
              traffic:
                description: The Service through which users reach the application.
                properties:
                  service:
                    description: |-
                      Name of that Service, such as `shop`. The operator creates and owns it. It has the selector of the endpoint that
                      is online.
                    maxLength: 63
                    minLength: 1
                    pattern: ^[a-z]([-a-z0-9]*[a-z0-9])?$
                    type: string
                required:
                - service
                type: object
              verify:
                description: >-
                  Queries that run on the stage after the script. Each must return the expected
                  value.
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
                maxItems: 100
                type: array
            required:
            - production
            - script
            - stage
            - traffic
            type: object
            x-kubernetes-validations:
            - fieldPath: .stage.availabilityGroup
              message: "spec.stage.availabilityGroup must be another group than spec.production.availabilityGroup: the stage is a copy of it; name the group of the new version"
              rule: self.production.availabilityGroup != self.stage.availabilityGroup
            - fieldPath: .stage.endpoint
              message: "spec.stage.endpoint must be another Service than spec.production.endpoint: each version of the application has its own; name the one of the new version"
              rule: self.production.endpoint != self.stage.endpoint
            - fieldPath: .traffic.service
              message: "spec.traffic.service must be another Service than the endpoints: users reach it, and its selector is copied from the endpoint that is online; choose another name"
              rule: >-
                self.traffic.service != self.production.endpoint && self.traffic.service !=
                self.stage.endpoint
            - fieldPath: .script
              message: "spec.script must have exactly one of configMap and job: files that Quorate runs, or a Job of your own"
              rule: has(self.script.configMap) != has(self.script.job)
            - message: "spec.production, spec.stage, spec.traffic and the slots of spec.geo cannot be changed: another attempt is made with the same ones; apply another RollingUpgrade"
              rule: >-
                self.production == oldSelf.production && self.stage == oldSelf.stage &&
                self.traffic == oldSelf.traffic && (!has(oldSelf.geo) || has(self.geo) &&
                self.geo.production == oldSelf.geo.production && self.geo.stage == oldSelf.geo.stage)
            - fieldPath: .geo
              message: "spec.geo must name two more groups, each with a name of its own, whatever namespace they are in: members of a distributed availability group go by name; name the groups of the other region"
              rule: "!has(self.geo) || [self.production.availabilityGroup, self.stage.availabilityGroup, self.geo.production.availabilityGroup, self.geo.stage.availabilityGroup].all(one, [self.production.availabilityGroup, self.stage.availabilityGroup, self.geo.production.availabilityGroup, self.geo.stage.availabilityGroup].exists_one(other, other == one))"
          status:
            default:
              observedGeneration: -1
            description: The status of a staged upgrade.
            properties:
              approvals:
                description: Approvals, with their author and time.
                items:
                  description: One approval.
                  properties:
                    at:
                      description: When the operator observed the approval.
                      format: date-time
                      type: string
                    by:
                      description: |-
                        The field manager that wrote the approval, such as `kubectl-patch` or `argocd-controller`. Only the audit log of
                        the API server knows the person.
                      type: string
                    step:
                      description: The step that was approved.
                      type: string
                  required:
                  - by
                  - step
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - step
                x-kubernetes-list-type: map
              attempt:
                description: Number of the attempt. It grows when an attempt starts over after a correction.
                format: int32
                type: integer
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
              databases:
                description: The databases that are copied to the stage.
                items:
                  description: The state of one database on the stage.
                  properties:
                    name:
                      description: Name of the database.
                      type: string
                    redoQueue:
                      description: KiB of log that the stage has not redone yet.
                      format: int64
                      type: integer
                    seeded:
                      description: "During seeding: the amount that was sent, and the whole size."
                      type: string
                    sendQueue:
                      description: KiB of log that the stage has not received yet.
                      format: int64
                      type: integer
                    state:
                      description: |-
                        Seeding, Synchronizing, Synchronized, or one of these. Proven: the promoted copy shows the barrier, so it has
                        every commit. Damaged: the attempt was given up after the copy was cut off from production, and the copy stays
                        for you to examine. Discarded: users went back to production after the switch, and the copy keeps what they
                        wrote there. Unknown: none of these is known.
                      type: string
                  required:
                  - name
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              endpoints:
                description: Endpoints by name.
                items:
                  description: The state of one endpoint.
                  properties:
                    name:
                      description: Name of its Service. If that is in another namespace, `namespace/name`.
                      type: string
                    ready:
                      description: "Number of ready pods, and of all its pods: `2/2`."
                      type: string
                    traffic:
                      description: "Online: users reach it. Standby: with `spec.geo`, the one to use when this region is lost. Otherwise Offline."
                      type: string
                  required:
                  - name
                  - traffic
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              observedGeneration:
                description: "Generation of the spec that this status describes. -1: the operator has not read the object yet."
                format: int64
                type: integer
              online:
                description: The endpoint that users reach.
                type: string
              readOnly:
                description: "How long production has been read-only. After that time: how long it was."
                properties:
                  parts:
                    additionalProperties:
                      format: int64
                      type: integer
                    description: "Milliseconds that each part took: drain, synchronize, terminate, script, verify, switch, rollBack."
                    type: object
                  seconds:
                    description: Seconds that production has been read-only so far, or was in all.
                    format: int32
                    type: integer
                  since:
                    description: When production became read-only.
                    format: date-time
                    type: string
                  until:
                    description: When users could write again.
                    format: date-time
                    type: string
                required:
                - seconds
                type: object
              record:
                description: >-
                  What the operator cannot observe again. The next operator continues from it, so
                  do not change it.
                type: object
                x-kubernetes-map-type: atomic
                x-kubernetes-preserve-unknown-fields: true
              rehearsal:
                description: The last rehearsal of this attempt.
                properties:
                  allowed:
                    description: "`spec.readOnly.maximumSeconds`"
                    format: int64
                    type: integer
                  at:
                    description: When the copy was taken.
                    format: date-time
                    type: string
                  bytesPerSecond:
                    description: |-
                      The rate at which the stage copied its largest database. If it is absent, SQL Server did not tell, and the prediction
                      lacks the time for sending `logBytes` to the secondaries.
                    format: int64
                    type: integer
                  logBytes:
                    description: >-
                      Bytes of log that the script wrote. Every replica of the stage needs room for
                      them.
                    format: int64
                    type: integer
                  predicted:
                    description: "Seconds that production will be read-only: the sum of the parts, and 30 % more."
                    format: int64
                    type: integer
                  result:
                    description: |-
                      Running, Failed, Outdated, or the predicted and the allowed seconds: `305s/900s`. A result is outdated after seven
                      days, and when the script, the queries or the names of the databases have changed.
                    type: string
                  script:
                    description: Hash of the script.
                    type: string
                  seconds:
                    additionalProperties:
                      format: int64
                      type: integer
                    description: "Predicted seconds of each part of the read-only time: drain, synchronize, terminate, script, verify, switch."
                    type: object
                  slowest:
                    description: The file of the script that took longest.
                    type: string
                  verified:
                    description: Whether the script ended well, and every query gave the expected answer.
                    type: boolean
                required:
                - allowed
                - result
                - script
                - verified
                type: object
              restorePoint:
                description: >-
                  The last moment of the old version, for `restoreFrom.pointInTime`. Only if
                  production has `spec.backup`.
                format: date-time
                type: string
              script:
                description: The files of `spec.script.configMap`.
                properties:
                  files:
                    description: Those that run, in that order.
                    items:
                      type: string
                    type: array
                  skipped:
                    description: Those that do not run, such as undo files.
                    items:
                      type: string
                    type: array
                required:
                - files
                type: object
              step:
                description: The current step.
                type: string
              steps:
                description: The steps of this attempt in order, with the time that each took.
                items:
                  description: One step of the attempt.
                  properties:
                    name:
                      description: Name of the step.
                      type: string
                    result:
                      description: Why the attempt failed, if it did.
                      type: string
                    started:
                      description: When the step began.
                      format: date-time
                      type: string
                    took:
                      description: Milliseconds that the step took. Absent for the current step.
                      format: int64
                      type: integer
                  required:
                  - name
                  type: object
                type: array
            type: object
        required:
        - spec
        title: RollingUpgrade
        type: object
        x-kubernetes-validations:
        - message: "metadata.name must start with a letter, have at most 40 characters, and only lower-case letters, digits and '-': Jobs are named after it; choose such a name"
          rule: >-
            self.metadata.name.size() <= 40 &&
            self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
    served: true
    storage: true
    subresources:
      status: {}
