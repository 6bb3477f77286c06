{{- /*
`helm upgrade --reuse-values` does not add the defaults of values.yaml to those of an earlier chart. So the templates
give their own default to each value that version 0.1.0 lacks.
*/}}

{{- /* Writes a string for YAML. Helm deletes the words "<no value>" from what it renders, unless they are escaped. */}}
{{- define "headcount.string" -}}
{{ quote . | replace "<no value>" "\\x3cno value>" }}
{{- end }}

{{- /* Names the directives in `config` with which the jobs could not find the nodes or log in. There are no jobs then. */}}
{{- define "headcount.overrides" -}}
{{- $found := list }}
{{- $pattern := `(?i)^(aclfile|cluster-(announce|group|port)|port|requirepass(-file)?|user\W+default|rename-command\W+(auth|cluster|info|ping))["']?( |$)` }}
{{- range $name, $value := .Values.config }}
{{- range ternary $value (list $value) (kindIs "slice" $value) }}
{{- with regexFind $pattern (printf "%s %v" $name .) }}{{ $found = append $found (trim .) }}{{ end }}
{{- end }}
{{- end }}
{{- join ", " $found }}
{{- end }}

{{- /* Returns all groups as a JSON array, `main` first. Each has its name, its StatefulSet's name, and all its settings. */}}
{{- define "headcount.groups" -}}
{{- $cluster := include "headcount.cluster" . }}
{{- $shared := pick .Values "replicas" "storage" "storageClassName" "resources" }}
{{- $groups := list (merge (dict "name" "main" "set" $cluster) $shared) }}
{{- range $name, $own := .Values.groups }}
{{- if $own }}
{{- $set := printf "%s-%s" $cluster $name }}
{{- if eq $name "main" }}
{{- fail "groups.main: the values at the top, such as `replicas`, describe this group" }}
{{- end }}
{{- if gt (len $set) 52 }}
{{- fail (printf "groups.%s: Kubernetes allows 52 characters for the StatefulSet %s. Choose a shorter name" $name $set) }}
{{- end }}
{{- if and (int $own.replicas) (not (int $.Values.replicas)) }}
{{- fail (printf "groups.%s: `main` cannot be drained. To stop the cluster, set 0 replicas for all groups" $name) }}
{{- end }}
{{- with include "headcount.overrides" $ }}
{{- fail (printf "groups.%s: groups need the chart's jobs, which cannot work with these directives in `config`: %s" $name .) }}
{{- end }}
{{- $group := merge (dict "name" $name "set" $set) $shared }}
{{- range $key, $value := $own }}{{ $_ := set $group $key $value }}{{ end }}
{{- $groups = append $groups $group }}
{{- end }}
{{- end }}
{{- toJson $groups }}
{{- end }}

{{- /* Lists all nodes for `headcount scale`. The list is empty if there are no jobs. */}}
{{- define "headcount.nodes" -}}
{{- $cluster := include "headcount.cluster" . }}
{{- $nodes := list }}
{{- range $group := include "headcount.groups" . | fromJsonArray }}
{{- range until (int $group.replicas) }}
{{- $nodes = append $nodes (printf "%s=%s-%d.%s-nodes:7379" $group.name $group.set . $cluster) }}
{{- end }}
{{- end }}
{{- if not (include "headcount.overrides" .) }}{{ join "," $nodes }}{{ end }}
{{- end }}

{{- /* Returns the values under `tls` as JSON. `clients`, `peers` and `http` are "no", "optional" or "yes". */}}
{{- define "headcount.tls" -}}
{{- $given := .Values.tls | default dict }}
{{- $tls := pick $given "secret" "httpSecret" "clientCertificates" "serverName" }}
{{- range list "clients" "peers" "http" }}
{{- $_ := set $tls . (get (dict "true" "yes" "optional" "optional") (toString (get $given .)) | default "no") }}
{{- end }}
{{- $needsSecret := or $given.clients $given.peers (and $given.http (not $given.httpSecret)) }}
{{- if and $needsSecret (not $given.secret) }}
{{- fail "tls.secret is missing: it names the Secret with the certificate" }}
{{- end }}
{{- if and $given.secret (not $needsSecret) }}
{{- fail "tls.secret would not be used: set tls.clients, tls.peers or tls.http, too" }}
{{- end }}
{{- if and $given.httpSecret (not $given.http) }}
{{- fail "tls.httpSecret would not be used: set tls.http, too" }}
{{- end }}
{{- if and (or $given.clientCertificates $given.serverName) (not $given.clients) }}
{{- fail "tls.clientCertificates and tls.serverName would not be used: set tls.clients, too" }}
{{- end }}
{{- toJson $tls }}
{{- end }}

{{- /* Returns the ports that clients use, by their names, as JSON. */}}
{{- define "headcount.ports" -}}
{{- $tls := include "headcount.tls" . | fromJson }}
{{- $ports := dict }}
{{- if ne $tls.clients "yes" }}{{ $_ := set $ports "redis" 6379 }}{{ end }}
{{- if ne $tls.clients "no" }}{{ $_ := set $ports "redis-tls" 6390 }}{{ end }}
{{- if ne $tls.http "yes" }}{{ $_ := set $ports "http" 6380 }}{{ end }}
{{- if ne $tls.http "no" }}{{ $_ := set $ports "https" 6391 }}{{ end }}
{{- toJson $ports }}
{{- end }}

{{- /* Merges a list of maps into JSON. A later value replaces an earlier one, even if it is false or 0, and null removes it. */}}
{{- define "headcount.overlay" -}}
{{- $merged := dict }}
{{- range compact . }}
{{- range $key, $value := . }}
{{- if kindIs "invalid" $value }}{{ $_ := unset $merged $key }}{{ else }}{{ $_ := set $merged $key $value }}{{ end }}
{{- end }}
{{- end }}
{{- toJson $merged }}
{{- end }}

{{- /* Writes each entry of a map that is not empty on a new line. */}}
{{- define "headcount.fields" -}}
{{- range $key, $value := . }}
{{- if $value }}
{{ $key }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}
