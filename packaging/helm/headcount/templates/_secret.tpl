{{- /* Returns the `password` and the `cluster-secret` of the chart's own Secret as JSON. */}}
{{- define "headcount.secret" -}}
{{- $cluster := include "headcount.cluster" . }}
{{- $old := (lookup "v1" "Secret" .Release.Namespace $cluster).data | default dict }}
{{- $new := dict }}
{{- range $key, $name := dict "password" "password" "cluster-secret" "clusterSecret" }}
{{- $_ := set $new $key (include "headcount.asWritten" (dict "name" $name "value" (get $.Values $name) "kind" "string")) }}
{{- end }}
{{- $_ := required "password or existingSecret is required" $new.password }}
{{- $secret := get $new "cluster-secret" | default (get $old "cluster-secret" | b64dec) }}
{{- if not $secret }}
{{- /* A list has its `kind` even if it is empty. Without access to Kubernetes, a secret that exists cannot be told from none. */}}
{{- if not (lookup "v1" "Secret" .Release.Namespace "") }}
{{- $how := printf "kubectl -n %s get secret %s -o jsonpath='{.data.cluster-secret}' | base64 -d" .Release.Namespace $cluster }}
{{- fail (printf "clusterSecret or existingSecret is required, because Helm cannot look into Kubernetes here, as with Argo CD or `helm template`. For a new installation, take what `openssl rand -hex 16` prints. One that exists has to keep its secret: %s" $how) }}
{{- end }}
{{- /* The other templates have to get the same one. */}}
{{- $secret = randAlphaNum 32 }}
{{- $_ := set .Values "clusterSecret" $secret }}
{{- end }}
{{- toJson (set $new "cluster-secret" $secret) }}
{{- end }}

{{- /*
Whether the nodes read the Secret from files. They take it from flags if a file would change a value that is known here: the
line end of `kubectl create secret --from-file` is a part of what running nodes and clients use.
*/}}
{{- define "headcount.usesSecretFiles" -}}
{{- $values := list }}
{{- if .Values.existingSecret }}
{{- $data := (lookup "v1" "Secret" .Release.Namespace (include "headcount.passwordSecret" .)).data | default dict }}
{{- range pick $data "password" "cluster-secret" }}{{ $values = append $values (b64dec .) }}{{ end }}
{{- else }}
{{- $values = include "headcount.secret" . | fromJson | values }}
{{- end }}
{{- $uses := .Values.secretFiles }}
{{- range $values }}{{ if regexMatch `[\r\n]|^$|^\s|\s$|^\x{feff}` . }}{{ $uses = false }}{{ end }}{{ end }}
{{- if $uses }}yes{{ end }}
{{- end }}

{{- /* Returns a checksum of that Secret. It is slow to compute, because those who may read pods could otherwise guess the password. */}}
{{- define "headcount.secretChecksum" -}}
{{ derivePassword 1 "maximum" (include "headcount.secret" .) .Release.Name "checksum" | sha256sum | trunc 16 }}
{{- end }}
