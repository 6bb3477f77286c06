{{- /*
Helm parses the values as YAML before a template sees them, so it is not known whether true was `yes` or `on`, or whether
1.1 was `1.10`. Only a string, and an integer of --set, is what was written. directives.yaml gives each directive a kind,
which says what else it takes:

  string   a whole number of up to six digits, which chart 0.1.0 did not garble
  switch   a boolean, for `yes` and `no`
  number   any number
  mode     a file mode that YAML cannot have read as octal
  inert    any of these, since the directive has no effect
  list     a list of strings, for several lines
  lines    the same, and each string has the syntax of redis.conf
*/}}

{{- /* Writes the items of a container's `args` for all directives in `config`. */}}
{{- define "headcount.config" -}}
{{- $kinds := .Files.Get "directives.yaml" | fromYaml }}
{{- range $name, $value := .Values.config }}
{{- /* A key may go on with the directive's first words, as in "rename-command KEYS". */}}
{{- $directive := $name | splitList " " | first | lower }}
{{- $kind := get $kinds $directive }}
{{- if regexMatch "^(search|ts|bf|cf|vset)-[-_a-z0-9]+$" $directive }}{{ $kind = "inert" }}{{ end }}
{{- if not $kind }}
{{- fail (printf "config.%s: there is no such directive" $name) }}
{{- end }}
{{- $isList := kindIs "slice" $value }}
{{- if and $isList (not (has $kind (list "list" "lines"))) }}
{{- fail (printf "config.%s cannot be repeated. Write its value as one string" $name) }}
{{- end }}
{{- if and $isList (empty $value) }}
{{- fail (printf "config.%s is an empty list. Leave it out for the default, or write \"\" for none" $name) }}
{{- end }}
{{- range ternary $value (list $value) $isList }}
{{- $string := include "headcount.asWritten" (dict "name" (print "config." $name) "value" . "kind" $kind) }}
{{- if and (eq $kind "lines") (not (contains " " $name)) }}
{{- if not (regexMatch "^[^\\r\\n]*\\S[^\\r\\n]*$" $string) }}
{{- fail (printf "config.%s needs one line. Write a list for several" $name) }}
{{- end }}
- {{ include "headcount.string" (printf "--%s %s" $name $string) }}
{{- else if eq $string "-" }}
{{- /* As the last argument, a dash alone would stand for standard input. */}}
- {{ include "headcount.string" (printf "--%s -" $name) }}
{{- else }}
- {{ include "headcount.string" (print "--" $name) }}
- {{ include "headcount.string" $string }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- /* Whether `config` has a directive. It takes a list of the root and a regular expression for the name. */}}
{{- define "headcount.hasDirective" -}}
{{- range $name, $_ := (first .).Values.config }}
{{- if regexMatch (printf "(?i)^%s( |$)" (last $)) $name }}yes{{ end }}
{{- end }}
{{- end }}

{{- /* Returns `value` as a string, or fails if that might not be what was meant by the value `name` of this `kind`. */}}
{{- define "headcount.asWritten" -}}
{{- $type := kindOf .value }}
{{- $digits := ternary (toJson .value) "" (eq $type "float64") }}
{{- $patterns := dict "number" "^-?[0-9]{1,15}(\\.[0-9]+)?$" "mode" "^(0|[67][0-7][0-7])$" }}
{{- $pattern := get $patterns (ternary "number" .kind (eq .kind "inert")) | default "^[0-9]{1,6}$" }}
{{- if has $type (list "string" "int64") }}
{{- .value }}
{{- else if and (eq $type "bool") (has .kind (list "switch" "inert")) }}
{{- ternary "yes" "no" .value }}
{{- else if regexMatch $pattern $digits }}
{{- $digits }}
{{- else }}
{{- fail (printf "%s is not a string in YAML, which may have changed it. Put it in quotes" .name) }}
{{- end }}
{{- end }}

{{- /* Writes the items of a container's `args` for TLS. It takes the result of "headcount.tls". */}}
{{- define "headcount.tlsArguments" -}}
{{- $flags := dict }}
{{- if .secret }}
{{- $flags = dict "tls-cert-file" "/tls/tls.crt" "tls-key-file" "/tls/tls.key" }}
{{- $_ := set $flags "tls-auth-clients" (ternary "yes" "no" (not (empty .clientCertificates))) }}
{{- end }}
{{- if or (ne .clients "no") (ne .peers "no") }}{{ $_ := set $flags "tls-ca-cert-file" "/tls/ca.crt" }}{{ end }}
{{- if ne .clients "no" }}{{ $_ := set $flags "tls-port" "6390" }}{{ end }}
{{- if eq .clients "yes" }}{{ $_ := set $flags "port" "0" }}{{ end }}
{{- if ne .peers "no" }}{{ $_ := set $flags "tls-cluster" .peers }}{{ end }}
{{- if ne .http "no" }}{{ $_ := set $flags "http-tls-port" "6391" }}{{ end }}
{{- if eq .http "yes" }}{{ $_ := set $flags "http-port" "0" }}{{ end }}
{{- if .httpSecret }}
{{- $flags = merge $flags (dict "http-tls-cert-file" "/https/tls.crt" "http-tls-key-file" "/https/tls.key") }}
{{- end }}
{{- range $name, $value := $flags }}
- --{{ $name }}
- {{ quote $value }}
{{- end }}
{{- end }}
