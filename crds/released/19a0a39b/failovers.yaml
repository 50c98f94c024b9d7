apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: failovers.quorate.dev
spec:
  group: quorate.dev
  names:
    categories:
    - quorate
    kind: Failover
    plural: failovers
    shortNames:
    - agfo
    singular: failover
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.availabilityGroup
      name: Group
      type: string
    - jsonPath: .spec.mode
      name: Mode
      type: string
    - jsonPath: .spec.target
      name: Target
      type: string
    - jsonPath: .spec.leader
      name: Leader
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=='Succeeded')].status
      name: Succeeded
      type: string
    - jsonPath: .status.conditions[?(@.type=='Succeeded')].reason
      name: Reason
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: A planned or forced failover of an availability group. Each object runs once.
        properties:
          spec:
            description: A planned or forced failover. Each object runs once.
            properties:
              acceptDataLoss:
                description: >-
                  Must be `I accept data loss in <availabilityGroup>` with mode Forced, and unset
                  otherwise.
                maxLength: 128
                type: string
              availabilityGroup:
                description: The `AvailabilityGroup`, in the same namespace.
                maxLength: 40
                minLength: 1
                type: string
              expectedEpoch:
                description: |-
                  The group's current `status.election.epoch`, which guards against stale requests. Required
                  with mode Forced and `target`.
                format: int64
                type: integer
                x-kubernetes-validations:
                - message: spec.expectedEpoch must not be negative; copy status.election.epoch of the group
                  rule: self >= 0
              expectedEra:
                description: |-
                  The group's current `status.twin.era`, which guards against stale requests. Only with
                  `leader`. Required with mode Forced.
                format: int64
                type: integer
              expiresAfterSeconds:
                description: "Seconds until a request that has not started expires: 1 to 86400. Default: 300."
                format: int32
                type: integer
                x-kubernetes-validations:
                - message: spec.expiresAfterSeconds must be from 1 to 86400; the default is 300
                  rule: self >= 1 && self <= 86400
              immediate:
                description: |-
                  If true, a planned request waits neither for log that the new primary has yet to redo, nor
                  for long transactions. No data is lost, but writes may stop for long. Default: false.
                type: boolean
              leader:
                description: |-
                  Group to make the leader (primary site): this group or its twin. With mode Planned, apply
                  the request to the current leader.
                maxLength: 40
                minLength: 1
                type: string
              mode:
                description: "Planned: loses no data, or is refused. Forced: may lose acknowledged commits."
                enum:
                - Planned
                - Forced
                type: string
              resumeDatabases:
                description: |-
                  Mode Forced only. If true, the databases on the other replicas are resumed, which discards
                  all commits that the new primary lacks. Otherwise they stay suspended until you resume them.
                  If `leader` is the twin, this group discards the commits that the twin lacks, and follows
                  it. If `leader` is this group, it may lead even though an upgrade has switched its users to
                  a new version. Default: false.
                type: boolean
              target:
                description: |-
                  Replica to promote, such as `orders-1`. Required with mode Forced, unless `leader` is set.
                  Default with mode Planned: any synchronized replica.
                maxLength: 63
                minLength: 1
                type: string
            required:
            - availabilityGroup
            - mode
            type: object
            x-kubernetes-validations:
            - message: "spec is immutable: a Failover runs once; create a new one"
              rule: self == oldSelf
            - message: >-
                mode Forced requires spec.target (the replica to promote) or spec.leader (a
                group)
              rule: self.mode != 'Forced' || has(self.target) || has(self.leader)
            - message: >-
                spec.leader (a group) cannot be combined with spec.target or spec.expectedEpoch
                (a replica); create one Failover for each
              rule: "!has(self.leader) || (!has(self.target) && !has(self.expectedEpoch))"
            - message: "spec.expectedEra is valid only with spec.leader, where mode Forced requires it: copy the group's status.twin.era"
              rule: "has(self.leader) ? self.mode != 'Forced' || has(self.expectedEra) : !has(self.expectedEra)"
            - message: "spec.expectedEpoch is required with mode Forced: copy status.election.epoch of the group"
              rule: self.mode != 'Forced' || has(self.expectedEpoch) || has(self.leader)
            - message: "spec.acceptDataLoss must be exactly 'I accept data loss in <spec.availabilityGroup>' with mode Forced: acknowledged commits may be lost"
              rule: >-
                self.mode != 'Forced' || (has(self.acceptDataLoss) && self.acceptDataLoss == 'I
                accept data loss in ' + self.availabilityGroup)
            - message: >-
                spec.acceptDataLoss, spec.expectedEpoch and spec.resumeDatabases apply only to
                mode Forced; remove them
              rule: >-
                self.mode == 'Forced' || (!has(self.acceptDataLoss) && !has(self.expectedEpoch)
                && !has(self.resumeDatabases))
          status:
            default:
              observedGeneration: -1
            description: The state of a request.
            properties:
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
              epoch:
                description: Epoch of the election started for this request.
                format: int64
                type: integer
              observedGeneration:
                description: |-
                  Generation of the spec that this status describes. -1: the operator has not read the object
                  yet.
                format: int64
                type: integer
            type: object
        required:
        - spec
        title: Failover
        type: object
    served: true
    storage: true
    subresources:
      status: {}
