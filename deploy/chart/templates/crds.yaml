{{- if .Values.crds.install }}
{{- range .Files.Glob "files/crds/*.yaml" }}
---
{{ toString . }}
{{- end }}
{{- end }}
