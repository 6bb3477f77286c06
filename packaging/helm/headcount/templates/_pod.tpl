{{- /*
What the pods of nodes and of jobs have in common. Each template takes the pod's settings: the chart's values, of which
those of the group or of `jobs` have replaced some.
*/}}

{{- /* Writes fields of a pod's `spec`. The settings also have `account`, `volumes`, and the `labels` that select such pods. */}}
{{- define "headcount.podFields" -}}
{{- $spec := pick . "tolerations" "affinity" "priorityClassName" "runtimeClassName" "schedulerName" }}
{{- $spec = merge $spec (pick . "dnsPolicy" "dnsConfig" "hostAliases" "initContainers") }}
{{- $secrets := list }}
{{- range list (.global).imagePullSecrets .imagePullSecrets | compact }}
{{- range ternary . (list .) (kindIs "slice" .) }}
{{- $secrets = append $secrets (ternary . (dict "name" .) (kindIs "map" .)) }}
{{- end }}
{{- end }}
{{- $constraints := list }}
{{- range .topologySpreadConstraints }}
{{- $default := dict "labelSelector" (dict "matchLabels" $.labels) }}
{{- $constraints = append $constraints (include "headcount.overlay" (list $default .) | fromJson) }}
{{- end }}
{{- $_ := set $spec "nodeSelector" (include "headcount.overlay" (list .nodeSelector) | fromJson) }}
{{- $_ := set $spec "imagePullSecrets" (uniq $secrets) }}
{{- $_ := set $spec "topologySpreadConstraints" $constraints }}
{{- /* Kubernetes copies the name to the deprecated field and back, so Helm 3 can remove it only if it has written both. */}}
{{- $spec = merge $spec (dict "serviceAccountName" .account "serviceAccount" .account) }}
{{- $_ := set $spec "volumes" (concat .volumes (.extraVolumes | default list)) }}
{{- $security := dict "runAsNonRoot" true "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- /* Null in `podSecurityContext` removes an id, too, but Helm 3 forgets that with --reuse-values. */}}
{{- $ids := ternary (dict "runAsUser" 10001 "runAsGroup" 10001 "fsGroup" 10001) dict (not .platformAssignsUser) -}}
securityContext: {{ include "headcount.overlay" (list $security $ids .podSecurityContext) }}
automountServiceAccountToken: {{ (.serviceAccount).automount | default false }}
{{- include "headcount.fields" $spec }}
{{- end }}

{{- /* Writes fields of the pod's first container. Each of `volumes` is mounted under its name, after `mounts`. */}}
{{- define "headcount.containerFields" -}}
{{- $mounts := .mounts | default list }}
{{- range .volumes }}{{ $mounts = append $mounts (dict "name" .name "mountPath" (print "/" .name) "readOnly" true) }}{{ end }}
{{- $fields := pick . "image" "imagePullPolicy" "resources" "lifecycle" }}
{{- $_ := set $fields "envFrom" .extraEnvFrom }}
{{- $_ := set $fields "volumeMounts" (concat $mounts (.extraVolumeMounts | default list)) }}
{{- $security := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) -}}
securityContext: {{ include "headcount.overlay" (list $security .securityContext) }}
{{- include "headcount.fields" $fields }}
{{- end }}

{{- /* Returns `affinity` as JSON, with the rule of `antiAffinity` added. */}}
{{- define "headcount.nodesAffinity" -}}
{{- $affinity := .affinity | default dict | deepCopy }}
{{- $strength := .antiAffinity | default "preferred" }}
{{- if ne $strength "none" }}
{{- $rule := dict "topologyKey" (.topologyKey | default "kubernetes.io/hostname") "labelSelector" (dict "matchLabels" .labels) }}
{{- if eq $strength "preferred" }}{{ $rule = dict "weight" 100 "podAffinityTerm" $rule }}{{ end }}
{{- $key := print $strength "DuringSchedulingIgnoredDuringExecution" }}
{{- $rules := $affinity.podAntiAffinity | default dict }}
{{- $_ := set $affinity "podAntiAffinity" (set $rules $key (append (get $rules $key | default list) $rule)) }}
{{- end }}
{{- toJson $affinity }}
{{- end }}

{{- /*
Returns `topologySpreadConstraints` as JSON, or else the rule of `zoneSpread`. The two are not combined: the scheduler
ignores all preferred constraints on a machine that lacks the label of one, and refuses two of them for one label.
*/}}
{{- define "headcount.nodesSpread" -}}
{{- $zones := dict "maxSkew" 1 "topologyKey" "topology.kubernetes.io/zone" "whenUnsatisfiable" "ScheduleAnyway" }}
{{- $default := ternary list (list $zones) (eq (.zoneSpread | default "preferred") "none") }}
{{- .topologySpreadConstraints | default $default | toJson }}
{{- end }}

{{- /* Returns a probe. It takes a list of the chart's probe and the changes to it, which may name another handler. */}}
{{- define "headcount.probe" -}}
{{- $changes := last . | default dict }}
{{- $probe := include "headcount.overlay" . | fromJson }}
{{- $_ := set $probe "httpGet" (include "headcount.overlay" (list (first .).httpGet $changes.httpGet) | fromJson) }}
{{- if or $changes.exec $changes.tcpSocket }}{{ $_ := unset $probe "httpGet" }}{{ end }}
{{- toJson $probe }}
{{- end }}
