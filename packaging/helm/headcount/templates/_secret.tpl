{{- /* Returns the `password` and the `cluster-secret` of the chart's own Secret as JSON. */}}
{{- define "headcount.secret" -}}
{{- $cluster := include "headcount.cluster" . }}
{{- $old := (lookup "v1" "Secret" .Release.Namespace $cluster).data | default dict }}
{{- $new := dict }}
{{- range $key, $name := dict "password" "password" "cluster-secret" "clusterSecret" }}
{{- $_ := set $new $key (include "headcount.asWritten" (dict "name" $name "value" (get $.Values $name) "kind" "string")) }}
{{- end }}
{{- $password := required "password or existingSecret is required" $new.password }}
{{- /* Argo CD cannot look up the old secret, and would replace a random one at each sync. */}}
{{- $derived := derivePassword 1 "maximum" $password $cluster .Release.Namespace | sha256sum | trunc 32 }}
{{- $_ := set $new "cluster-secret" (coalesce (get $new "cluster-secret") (get $old "cluster-secret" | b64dec) $derived) }}
{{- toJson $new }}
{{- end }}

{{- /* Returns a checksum of that Secret. It is slow to compute, because those who may read pods could otherwise guess the password. */}}
{{- define "headcount.secretChecksum" -}}
{{ derivePassword 1 "maximum" (include "headcount.secret" .) .Release.Name "checksum" | sha256sum | trunc 16 }}
{{- end }}
