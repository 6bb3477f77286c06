{{- $cluster := include "headcount.cluster" . }}
{{- $budget := include "headcount.overlay" (list (dict "enabled" true "maxUnavailable" 1) .Values.podDisruptionBudget) | fromJson }}
{{- if $budget.enabled }}
{{- range $group := include "headcount.groups" . | fromJsonArray }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "headcount.metadata" (dict "root" $ "name" $group.set) }}
spec:
  maxUnavailable: {{ toJson $budget.maxUnavailable }}
  selector:
    matchLabels: {{ include "headcount.groupLabels" (list $cluster $group) }}
{{- end }}
{{- end }}
