{{- range $group := include "headcount.groups" . | fromJsonArray }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $group.set | quote }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ include "headcount.groupLabels" (list $ $group) }}
{{- end }}
