{{- if .Values.policies.enabled }}
{{- $listed := `["mcr.microsoft.com/mssql/"]` }}
{{- $images := hasKey .Values.policies "images" | ternary (toJson .Values.policies.images) $listed }}
{{- range .Files.Glob "files/policies/*.yaml" }}
---
{{ toString . | replace $listed $images }}
{{- end }}
{{- end }}
