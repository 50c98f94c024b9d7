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
    - jsonPath: .status.rehearsal.expected
      name: Expected
      type: integer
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
        description: "A staged (blue/green) upgrade of an application and its databases: prepared on a synchronized copy, switched atomically, reversible until then."
        properties:
          spec:
            description: A staged (blue/green) upgrade of an application and its databases.
            properties:
              abort:
                description: |-
                  If true, cancels the upgrade: production becomes writable again, and the stage is left
                  unchanged. Resetting it to false does not resume the attempt. Default: false.
                type: boolean
              allowStageWrites:
                description: |-
                  If true, the new version's application may write on the stage while the upgrade waits for
                  its pods or for approval Switch. A rollback strands those rows there. Otherwise it can only
                  read until the switch. Default: false.
                type: boolean
              allowedDifferences:
                description: |-
                  Fields of the stage's spec that are meant to differ from production's, such as `services`.
                  Any other difference that clients would notice holds the upgrade. With `agentJobs`, jobs
                  that the stage lacks do not hold it. Default: none.
                items:
                  maxLength: 63
                  minLength: 1
                  type: string
                maxItems: 20
                type: array
              approvals:
                description: "Steps that wait for your approval. Default: none."
                properties:
                  retire:
                    description: "With Manual, waits for approval before retiring the old version. Default: Automatic."
                    enum:
                    - Automatic
                    - Manual
                    type: string
                  start:
                    description: "With Manual, waits for approval before production becomes read-only. Default: Automatic."
                    enum:
                    - Automatic
                    - Manual
                    type: string
                  switch:
                    description: |-
                      With Manual, waits for approval before switching users. Production stays read-only
                      meanwhile. Default: Automatic.
                    enum:
                    - Automatic
                    - Manual
                    type: string
                type: object
              approved:
                description: |-
                  Approved steps: Start, Switch or Retire. Add Script after completing a failed script
                  manually (`script.onFailure: Pause`). Removing an approval does not revoke it.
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
                  With `abort`, routes users back to production after the switch; `abort` alone has no effect
                  then. All writes to the stage since the switch are lost. After a rollback before the switch,
                  it lets the next attempt drop client commits on the stage. Default: false.
                type: boolean
              geo:
                description: >-
                  Cannot be set; give both groups a `spec.twin`. A stored upgrade that has it
                  switches no users.
                type: object
                x-kubernetes-preserve-unknown-fields: true
                x-kubernetes-validations:
                - message: spec.geo is no longer supported; give both groups a spec.twin instead
                  optionalOldSelf: true
                  rule: oldSelf.hasValue()
              production:
                description: |-
                  The current version. If its group has a twin, the stage needs one too, and the twins'
                  cluster needs a `RollingUpgrade` of the same name.
                properties:
                  availabilityGroup:
                    description: The `AvailabilityGroup` of this version, in the same namespace.
                    maxLength: 40
                    minLength: 1
                    type: string
                  endpoint:
                    description: |-
                      The Service of this version's application, such as `shop-v1`. Omit both endpoints if no
                      application runs in the cluster.
                    maxLength: 63
                    minLength: 1
                    type: string
                required:
                - availabilityGroup
                type: object
              readOnly:
                description: >-
                  How long production may be read-only, and which logins may still connect to its
                  primary.
                properties:
                  allowedLogins:
                    description: |-
                      Logins that may connect to the primary while production is read-only, such as for
                      monitoring. They must not write, and are refused after the switch. Default: none.
                    items:
                      maxLength: 128
                      minLength: 1
                      type: string
                    maxItems: 20
                    type: array
                  drainSeconds:
                    description: "Seconds that open transactions get before their sessions are killed: 0 to 600. Default: 10."
                    format: int32
                    type: integer
                    x-kubernetes-validations:
                    - message: spec.readOnly.drainSeconds must be from 0 to 600; the default is 10
                      rule: self >= 0 && self <= 600
                  immediate:
                    description: |-
                      If true, the start waits neither for copies that lag nor for long transactions. No data is
                      lost, but production stays read-only for longer, and readers may see old data. Default: false.
                    type: boolean
                  maximumSeconds:
                    description: |-
                      Seconds until production becomes writable again if the switch has not happened: 10 to 86400.
                      Default: 900.
                    format: int32
                    type: integer
                    x-kubernetes-validations:
                    - message: spec.readOnly.maximumSeconds must be from 10 to 86400; the default is 900
                      rule: self >= 10 && self <= 86400
                  startDeadline:
                    description: |-
                      Production does not become read-only after this time, such as `2026-03-01T23:00:00+01:00`,
                      even if Start is approved. Default: none.
                    format: date-time
                    maxLength: 40
                    type: string
                type: object
              rehearsal:
                description: |-
                  Runs the script and the `verify` queries on a copy first, and predicts production's
                  read-only time. The upgrade does not start if that exceeds `readOnly.maximumSeconds`. First:
                  continue after the rehearsal. Only: wait until you remove this field. Default: First for a
                  stage on a newer major version, otherwise no rehearsal.
                enum:
                - Only
                - First
                type: string
              retry:
                description: |-
                  Any value, such as `"2"`. Change it to start another attempt after a rollback, or to repeat
                  a failed rehearsal, if neither script nor spec needs a correction.
                maxLength: 40
                x-kubernetes-preserve-unknown-fields: true
              script:
                description: |-
                  The migration script, which runs on the stage's databases. Default: none, as for a new
                  version of SQL Server alone.
                properties:
                  configMap:
                    description: >-
                      T-SQL files (`*.sql`), run in the order that `status.script` shows. GO
                      separates batches.
                    properties:
                      baseline:
                        description: |-
                          The last migration that the database already had when Quorate ran its first one. Files up to
                          this one never run. Default: none, so every file runs that is not in the database's history.
                        maxLength: 253
                        minLength: 1
                        type: string
                      database:
                        description: |-
                          Initial database for every file, which also keeps the history of migrations. Default:
                          production's first database by name.
                        maxLength: 128
                        minLength: 1
                        type: string
                      files:
                        description: |-
                          The `*.sql` keys to run, in order. All others are skipped. Default: the names decide, and
                          Preflight refuses those whose meaning is in doubt.
                        items:
                          maxLength: 253
                          minLength: 1
                          type: string
                        maxItems: 1000
                        type: array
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
                          Values for `$(name)`, `${name}` and `$name$` in the files, such as `environment: prod`. They
                          override `:setvar`. They are visible in the status and the Job, so do not use secrets.
                        maxProperties: 100
                        type: object
                    required:
                    - name
                    type: object
                  job:
                    description: |-
                      Your own migration Job. It connects to the stage using the variables `QUORATE_SERVER`,
                      `QUORATE_DATABASE`, `QUORATE_LOGIN`, `QUORATE_PASSWORD_FILE` and `QUORATE_AUTHORITIES_FILE`.
                      `QUORATE_REHEARSAL` is true or false.
                    properties:
                      template:
                        description: |-
                          A `batch/v1` JobSpec, which must name its pod's service account. The Job is not retried, and
                          the operator deletes it: `backoffLimit` and `ttlSecondsAfterFinished` are ignored.
                        type: object
                        x-kubernetes-map-type: atomic
                        x-kubernetes-preserve-unknown-fields: true
                    required:
                    - template
                    type: object
                  onFailure:
                    description: |-
                      What happens if the script fails. Rollback: production becomes writable again. Pause:
                      production stays read-only until you add Script to `approved` or set `abort`, or
                      `readOnly.maximumSeconds` expires. Default: Rollback.
                    enum:
                    - Rollback
                    - Pause
                    type: string
                  timeoutSeconds:
                    description: "Script timeout in seconds: 1 to 86400. Default: 600."
                    format: int32
                    type: integer
                    x-kubernetes-validations:
                    - message: spec.script.timeoutSeconds must be from 1 to 86400; the default is 600
                      rule: self >= 1 && self <= 86400
                type: object
              stage:
                description: The new version.
                properties:
                  availabilityGroup:
                    description: The `AvailabilityGroup` of this version, in the same namespace.
                    maxLength: 40
                    minLength: 1
                    type: string
                  endpoint:
                    description: |-
                      The Service of this version's application, such as `shop-v1`. Omit both endpoints if no
                      application runs in the cluster.
                    maxLength: 63
                    minLength: 1
                    type: string
                required:
                - availabilityGroup
                type: object
              traffic:
                description: The Services that the switch routes to the new version.
                properties:
                  database:
                    description: |-
                      A name whose Services `<database>-rw` and `<database>-ro` always lead to the online group.
                      It may be production's own. The stage needs it in `spec.stageOf.database`. Default: none.
                    maxLength: 40
                    minLength: 1
                    pattern: ^[a-z]([-a-z0-9]*[a-z0-9])?$
                    type: string
                  extraSelector:
                    additionalProperties:
                      maxLength: 1024
                      x-kubernetes-preserve-unknown-fields: true
                    description: |-
                      Labels that are added to the selector of `service`, for clusters that refuse two Services
                      with the same selector. The pods of both versions need them, and the endpoints must not
                      select by all of them. Default: none.
                    maxProperties: 8
                    type: object
                  oldPods:
                    description: |-
                      What happens to the application pods that users have left, after the switch and after going
                      back. Keep: nothing, so open connections stay there. Restart: they are deleted once, and
                      their clients reconnect to the online version. Default: Restart, if there are endpoints.
                    enum:
                    - Keep
                    - Restart
                    type: string
                  service:
                    description: |-
                      The Service through which users reach the application, such as `shop`. The operator gives it
                      the online endpoint's selector. It creates the Service, or uses yours if that has the label
                      `quorate.dev/traffic: "true"`. Optional with `database`.
                    maxLength: 63
                    minLength: 1
                    pattern: ^[a-z]([-a-z0-9]*[a-z0-9])?$
                    type: string
                type: object
              transport:
                description: |-
                  How the databases get to the stage: DistributedGroup, or LogBackups, which needs
                  production's `spec.backup` and works in one region. Default: DistributedGroup if it can work.
                  It cannot on Standard, without readable secondaries, or onto a newer major version.
                enum:
                - DistributedGroup
                - LogBackups
                type: string
              verify:
                description: >-
                  Queries that run on the stage after the script. Each must return the expected
                  value.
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
                maxItems: 100
                type: array
            required:
            - production
            - stage
            - traffic
            type: object
            x-kubernetes-validations:
            - fieldPath: .stage.availabilityGroup
              message: >-
                spec.stage.availabilityGroup must differ from
                spec.production.availabilityGroup; name the new version's group
              rule: self.production.availabilityGroup != self.stage.availabilityGroup
            - fieldPath: .stage.endpoint
              message: >-
                spec.stage.endpoint must differ from spec.production.endpoint; name the new
                version's Service
              rule: "!has(self.production.endpoint) || !has(self.stage.endpoint) || self.production.endpoint != self.stage.endpoint"
            - fieldPath: .traffic.service
              message: "spec.traffic.service must differ from the endpoints: Quorate overwrites its selector with the online endpoint's; choose another name"
              rule: "!has(self.traffic.service) || !has(self.production.endpoint) || !has(self.stage.endpoint) || self.traffic.service != self.production.endpoint && self.traffic.service != self.stage.endpoint"
            - fieldPath: .traffic
              message: "spec.traffic needs service, database or both: what the switch routes"
              rule: has(self.traffic.service) || has(self.traffic.database)
            - message: >-
                spec.production.endpoint and spec.stage.endpoint are both required, unless both
                and spec.traffic.service are omitted
              rule: >-
                has(self.production.endpoint) && has(self.stage.endpoint) ||
                !has(self.production.endpoint) && !has(self.stage.endpoint) && !has(self.traffic.service)
            - fieldPath: .script
              message: "spec.script must have exactly one of configMap and job: files that Quorate runs, or a Job of your own"
              rule: "!has(self.script) || has(self.script.configMap) != has(self.script.job)"
            - message: >-
                spec.production, spec.stage and the names in spec.traffic cannot be changed;
                create a new RollingUpgrade
              rule: >-
                self.production == oldSelf.production && self.stage == oldSelf.stage &&
                has(self.traffic.service) == has(oldSelf.traffic.service) && (!has(self.traffic.service)
                || self.traffic.service == oldSelf.traffic.service) &&
                has(self.traffic.database) == has(oldSelf.traffic.database) && (!has(self.traffic.database) ||
                self.traffic.database == oldSelf.traffic.database)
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
                        The field manager that wrote the approval, such as `kubectl-patch` or `argocd-controller`.
                        For the user, see the API server's audit log.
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
                description: |-
                  The attempt that this status describes. It increases as soon as the operator sees a
                  correction after a rollback.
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
                      description: "During seeding: amount sent and total size, or the progress of the restore."
                      type: string
                    sendQueue:
                      description: KiB of log that the stage has not received yet.
                      format: int64
                      type: integer
                    state:
                      description: |-
                        Seeding, Synchronizing, Synchronized, Unknown, or one of these. Proven: the promoted copy
                        contains the barrier, so it has every commit. Damaged: the attempt was abandoned after the
                        copy was detached from production; the copy is kept for inspection. Discarded: users were
                        switched back to production; the copy keeps their writes.
                      type: string
                  required:
                  - name
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              downtime:
                description: |-
                  Whether clients of `-rw` cannot read either while production is fenced, because it has no
                  secondary that admits them.
                type: boolean
              endpoints:
                description: Endpoints by name.
                items:
                  description: The state of one endpoint.
                  properties:
                    name:
                      description: Service name.
                      type: string
                    ready:
                      description: "Ready pods out of all pods: `2/2`."
                      type: string
                    traffic:
                      description: Online (receives user traffic) or Offline.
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
                description: |-
                  Generation of the spec that this status describes. -1: the operator has not read the object
                  yet.
                format: int64
                type: integer
              oldClients:
                description: "After the switch: who is still connected to the old group, up to 20 clients."
                items:
                  description: A client of the old group. It chooses its host and program names itself.
                  properties:
                    host:
                      description: Its host name.
                      type: string
                    login:
                      description: Its login.
                      type: string
                    program:
                      description: Its program name.
                      type: string
                    sessions:
                      description: Its sessions on all replicas.
                      format: int32
                      type: integer
                  required:
                  - host
                  - login
                  - program
                  - sessions
                  type: object
                type: array
              online:
                description: The endpoint that users reach, or the group if the spec has no endpoints.
                type: string
              readOnly:
                description: Production's read-only period.
                properties:
                  parts:
                    additionalProperties:
                      format: int64
                      type: integer
                    description: "Milliseconds per phase: drain, synchronize, terminate, script, verify, switch, rollBack."
                    type: object
                  seconds:
                    description: Seconds that production has been read-only.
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
                description: Internal state from which the operator resumes. Do not edit.
                type: object
                x-kubernetes-map-type: atomic
                x-kubernetes-preserve-unknown-fields: true
              rehearsal:
                description: The last rehearsal of this attempt.
                properties:
                  allowed:
                    description: Allowed read-only seconds, from `spec.readOnly.maximumSeconds`.
                    format: int64
                    type: integer
                  at:
                    description: When the rehearsal's copy was taken.
                    format: date-time
                    type: string
                  bytesPerSecond:
                    description: |-
                      Seeding rate of the largest database. Absent if SQL Server did not report it; the prediction
                      then omits the time to send `logBytes` to the secondaries.
                    format: int64
                    type: integer
                  expected:
                    description: Read-only seconds if all goes as in the rehearsal.
                    format: int64
                    type: integer
                  logBytes:
                    description: >-
                      Bytes of log that the script wrote. Every replica of the stage needs room for
                      them.
                    format: int64
                    type: integer
                  predicted:
                    description: "Read-only seconds at worst: the sum of the phases plus 30%."
                    format: int64
                    type: integer
                  result:
                    description: |-
                      Running, Failed, Outdated, or predicted and allowed seconds: `305s/900s`. A result is
                      outdated after seven days, or when the script, queries or database names change.
                    type: string
                  script:
                    description: Hash of the script.
                    type: string
                  seconds:
                    additionalProperties:
                      format: int64
                      type: integer
                    description: |-
                      Predicted read-only seconds per phase: drain, synchronize, terminate, script, verify,
                      switch.
                    type: object
                  slowest:
                    description: The slowest script file.
                    type: string
                  verified:
                    description: Whether the script succeeded and every query returned the expected value.
                    type: boolean
                required:
                - allowed
                - result
                - script
                - verified
                type: object
              restorePoint:
                description: |-
                  The old version's last point in time, for `restoreFrom.pointInTime`. Only if production has
                  `spec.backup`.
                format: date-time
                type: string
              script:
                description: The script that this status describes.
                properties:
                  conflict:
                    description: >-
                      Why the files do not fit the database's history, or that there is no such
                      database.
                    type: string
                  files:
                    description: Files to run, in order, without those that the database has had.
                    items:
                      type: string
                    type: array
                  pending:
                    description: |-
                      Number of new migrations and changed repeatable files. Absent: the database's history has
                      not been read, or the files do not fit it.
                    format: int32
                    type: integer
                  sha256:
                    description: Hash of the files with their settings, or of the Job's template.
                    type: string
                  skipped:
                    description: Skipped files, such as undo files.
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
                description: This attempt's steps and their durations, in order.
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
              transport:
                description: How this attempt gets the databases to the stage.
                enum:
                - DistributedGroup
                - LogBackups
                type: string
              withoutBackup:
                description: "After the switch: the time in which new writes are in no backup. Only with `spec.backup`."
                properties:
                  since:
                    description: The switch.
                    format: date-time
                    type: string
                  until:
                    description: When the new group was first seen to be recoverable. Absent until then.
                    format: date-time
                    type: string
                type: object
            type: object
        required:
        - spec
        title: RollingUpgrade
        type: object
        x-kubernetes-validations:
        - message: "metadata.name must start with a letter, have at most 40 characters, and only lower-case letters, digits and '-': Jobs are named after it"
          rule: >-
            self.metadata.name.size() <= 40 &&
            self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
    served: true
    storage: true
    subresources:
      status: {}
