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
          One full backup of every database of an availability group, now. Deleting the
          object deletes no data.
        properties:
          spec:
            description: >-
              One full backup of every database of a group, now. Deleting the object deletes
              no data.
            properties:
              availabilityGroup:
                description: The `AvailabilityGroup`, in the same namespace. It needs `spec.backup`.
                maxLength: 40
                minLength: 1
                type: string
              keepDays:
                description: "Days for which this backup is kept at least: 1 to 36500. Default: as long as any other."
                format: int32
                type: integer
                x-kubernetes-validations:
                - message: >-
                    spec.keepDays must be from 1 to 36500; leave it out to keep the backup as long
                    as any other
                  rule: self >= 1 && self <= 36500
            required:
            - availabilityGroup
            type: object
            x-kubernetes-validations:
            - message: "spec is immutable: a backup is taken once; make another Backup object"
              rule: self == oldSelf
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
                description: The number of its databases.
                format: int32
                type: integer
              line:
                description: Its line of backups there.
                type: string
              observedGeneration:
                description: "Generation of the spec that this status describes. -1: the operator has not read the object yet."
                format: int64
                type: integer
              pointInTime:
                description: What to write into `restoreFrom.pointInTime` to get this backup.
                format: date-time
                type: string
              size:
                description: Its size in the store, such as `212 GB`.
                type: string
              store:
                description: The store that it went to.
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
