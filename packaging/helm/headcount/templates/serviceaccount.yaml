{{- if (.Values.serviceAccount).create }}
apiVersion: v1
kind: ServiceAccount
{{ include "headcount.metadata" (dict "root" . "name" (include "headcount.account" .) "annotations" .Values.serviceAccount.annotations) }}
{{- end }}
