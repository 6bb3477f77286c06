{{- if not .Values.existingSecret }}
apiVersion: v1
kind: Secret
{{ include "headcount.metadata" (dict "root" . "name" (include "headcount.passwordSecret" .)) }}
stringData:
  {{- range $key, $value := include "headcount.secret" . | fromJson }}
  {{ $key }}: {{ include "headcount.string" $value }}
  {{- end }}
{{- end }}
