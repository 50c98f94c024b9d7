{{- if .Values.monitoring.enabled }}
{{- range .Files.Glob "files/monitoring/*.yaml" }}
{{- $text := toString . }}
{{- with $.Values.monitoring.sourceUrl }}
{{- $text = replace "runbook_url: " (printf "runbook_url: %s/" (trimSuffix "/" .)) $text }}
{{- end }}
{{- $object := fromYaml $text }}
{{- $_ := set $object.metadata "namespace" $.Release.Namespace }}
{{- $_ := set $object.metadata "labels" (merge $object.metadata.labels $.Values.monitoring.labels) }}
---
{{ toYaml $object }}
{{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: quorate-dashboard
  namespace: {{ .Release.Namespace }}
  labels: {grafana_dashboard: "1"}
data:
  quorate.json: |
    {{- .Files.Get "files/monitoring/dashboard.json" | nindent 4 }}
{{- end }}
