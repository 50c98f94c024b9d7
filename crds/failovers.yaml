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
        description: One planned or forced change of the primary of an availability group, once.
        properties:
          spec:
            description: One planned or forced change of the primary. Each object is carried out once.
            properties:
              acceptDataLoss:
                description: |-
                  The sentence by which you accept data loss: `I accept data loss in <availabilityGroup>`. Only for mode Forced,
                  which requires it.
                maxLength: 128
                type: string
              availabilityGroup:
                description: The `AvailabilityGroup`, in the same namespace.
                maxLength: 40
                minLength: 1
                type: string
              expectedEpoch:
                description: |-
                  The epoch of the group (`status.election.epoch`) for which you wrote this request. Only for mode Forced, which
                  requires it.
                format: int64
                type: integer
                x-kubernetes-validations:
                - message: spec.expectedEpoch must not be negative; copy status.election.epoch of the group
                  rule: self >= 0
              expectedEra:
                description: >-
                  The era (`status.twin.era`) for which you wrote this request. Only with
                  `leader`. Mode Forced requires it.
                format: int64
                type: integer
              expiresAfterSeconds:
                description: "Seconds after which a request that could not begin is given up: 1 to 86400. Default: 300."
                format: int32
                type: integer
                x-kubernetes-validations:
                - message: spec.expiresAfterSeconds must be from 1 to 86400; leave it out for 300
                  rule: self >= 1 && self <= 86400
              leader:
                description: "The group that leads afterwards: this one, or its twin. With mode Planned, apply it to the group that leads now."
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
                  If true, the databases of the other replicas are resumed afterwards, which discards everything that the new
                  primary does not have. Otherwise they stay suspended until an administrator resumes them. With the twin as
                  `leader`, this group discards what the twin does not have, and follows it. With itself as
                  `leader`, it may lead although an upgrade has switched its users to a new version. Only for mode Forced. Default: false.
                type: boolean
              target:
                description: |-
                  The replica that becomes primary, such as `orders-1`. Required with mode Forced, unless `leader` is set. With mode Planned, any
                  synchronized replica may be chosen if this is absent.
                maxLength: 63
                minLength: 1
                type: string
            required:
            - availabilityGroup
            - mode
            type: object
            x-kubernetes-validations:
            - message: "spec is immutable: a request is served once; make another Failover object"
              rule: self == oldSelf
            - message: "spec.target is required with mode Forced: name the replica that shall become primary, or a group as spec.leader"
              rule: self.mode != 'Forced' || has(self.target) || has(self.leader)
            - message: >-
                spec.leader names a group, spec.target and spec.expectedEpoch are about a
                replica; write one Failover for each
              rule: "!has(self.leader) || (!has(self.target) && !has(self.expectedEpoch))"
            - message: "spec.expectedEra belongs to spec.leader, and mode Forced requires it: copy status.twin.era of the group"
              rule: "has(self.leader) ? self.mode != 'Forced' || has(self.expectedEra) : !has(self.expectedEra)"
            - message: "spec.expectedEpoch is required with mode Forced: copy status.election.epoch of the group"
              rule: self.mode != 'Forced' || has(self.expectedEpoch) || has(self.leader)
            - message: "spec.acceptDataLoss must be exactly 'I accept data loss in <spec.availabilityGroup>' with mode Forced: acknowledged commits may be lost; write the sentence if you accept it"
              rule: >-
                self.mode != 'Forced' || (has(self.acceptDataLoss) && self.acceptDataLoss == 'I
                accept data loss in ' + self.availabilityGroup)
            - message: >-
                spec.acceptDataLoss, spec.expectedEpoch and spec.resumeDatabases belong to mode
                Forced; remove them, a planned failover loses nothing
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
                description: Epoch of the election that the operator opened for this request.
                format: int64
                type: integer
              observedGeneration:
                description: "Generation of the spec that this status describes. -1: the operator has not read the object yet."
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
