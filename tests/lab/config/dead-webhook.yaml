apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: lab-dead-webhook}
webhooks:
- name: nobody.lab.local
  admissionReviewVersions: [v1]
  sideEffects: None
  failurePolicy: Fail
  # An address of the lab's network that nobody has.
  clientConfig: {url: "https://@NOBODY@/"}
  rules:
  - {apiGroups: [""], apiVersions: [v1], operations: [UPDATE], resources: [services]}
