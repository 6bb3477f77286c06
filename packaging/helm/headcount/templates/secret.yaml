{{- if not .Values.existingSecret }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ .Release.Name | quote }}
stringData:
  {{- range $key, $value := include "headcount.secret" . | fromJson }}
  {{ $key }}: {{ include "headcount.string" $value }}
  {{- end }}
{{- end }}
