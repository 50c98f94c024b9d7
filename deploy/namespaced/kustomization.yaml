# Quorate for one namespace, without rights in any other: put yours in place of `shop` (three times).
# Without a right to see nodes, a terminated container is noticed by its silence, a few seconds later.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../crds
  - ../base
  - ../policies
patches:
  - target: {kind: ClusterRole, name: quorate}
    options: {allowKindChange: true}
    patch: |-
      - {op: replace, path: /kind, value: Role}
      - {op: add, path: /metadata/namespace, value: shop}
      - {op: test, path: /rules/0/resources/0, value: nodes}
      - {op: remove, path: /rules/0}
  - target: {kind: ClusterRoleBinding, name: quorate}
    options: {allowKindChange: true}
    patch: |-
      - {op: replace, path: /kind, value: RoleBinding}
      - {op: add, path: /metadata/namespace, value: shop}
      - {op: replace, path: /roleRef/kind, value: Role}
  - target: {kind: Deployment, name: quorate}
    patch: |-
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value: {name: QUORATE_NAMESPACE, value: shop}
