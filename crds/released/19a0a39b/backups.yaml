apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    helm.sh/resource-policy: keep
    kustomize.toolkit.fluxcd.io/prune: disabled
  name: backups.quorate.dev
spec:
  group: quorate.dev
  names:
    categories:
    - quorate
    kind: Backup
    plural: backups
    shortNames:
    - agbk
    singular: backup
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.availabilityGroup
      name: Group
      type: string
    - jsonPath: .status.conditions[?(@.type=='Succeeded')].status
      name: Succeeded
      type: string
    - jsonPath: .status.pointInTime
      name: Point
      type: string
    - jsonPath: .status.size
      name: Size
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
        description: >-
          An on-demand backup of all databases in an availability group. Deleting the
          object deletes no data.
        properties:
          spec:
            description: >-
              An on-demand backup of all databases in a group. Deleting the object deletes no
              data.
            properties:
              availabilityGroup:
                description: The `AvailabilityGroup`, in the same namespace. It needs `spec.backup`.
                maxLength: 40
                minLength: 1
                type: string
              keepDays:
                description: "Minimum days to keep this backup: 1 to 36500. Default: the group's retention."
                format: int32
                type: integer
                x-kubernetes-validations:
                - message: spec.keepDays must be from 1 to 36500; omit it to use the group's retention
                  rule: self >= 1 && self <= 36500
              type:
                description: What a `Backup` saves.
                enum:
                - Full
                - Log
                type: string
            required:
            - availabilityGroup
            type: object
            x-kubernetes-validations:
            - message: "spec is immutable: a Backup runs once; create a new one"
              rule: self == oldSelf
            - message: spec.keepDays is for a full backup; remove it, or remove spec.type
              rule: "!has(self.keepDays) || !has(self.type) || self.type != 'Log'"
          status:
            default:
              observedGeneration: -1
            description: The state of a `Backup`.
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
              databases:
                description: Number of databases backed up.
                format: int32
                type: integer
              line:
                description: Backup line that holds the backup.
                type: string
              observedGeneration:
                description: |-
                  Generation of the spec that this status describes. -1: the operator has not read the object
                  yet.
                format: int64
                type: integer
              pointInTime:
                description: The `restoreFrom.pointInTime` that restores this backup.
                format: date-time
                type: string
              size:
                description: Stored size, such as `212 GB`.
                type: string
              store:
                description: Object store that holds the backup.
                type: string
            type: object
        required:
        - spec
        title: Backup
        type: object
    served: true
    storage: true
    subresources:
      status: {}
