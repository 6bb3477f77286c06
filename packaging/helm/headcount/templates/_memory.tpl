{{- /* Returns the value of a Kubernetes quantity, such as 1.5Gi, 500M, 1e9 or 1288490188800m. */}}
{{- define "headcount.quantity" -}}
{{- $units := dict "n" 1e-9 "u" 1e-6 "m" 1e-3 "" 1 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "E" 1e18 }}
{{- $units = merge $units (dict "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 "Pi" 0x1p50 "Ei" 0x1p60) }}
{{- $unit := regexFind "[a-zA-Z]*$" (toString .) }}
{{- mulf (toString . | trimSuffix $unit) (get $units $unit) }}
{{- end }}

{{- /*
Returns `maxmemory` for a group with a memory limit, unless `config` has it. It takes a list of the root and the group.
The reserve is for the program and the log's buffers. The percentage leaves room for what grows with the data: the
allocator's rounding, and the window.
*/}}
{{- define "headcount.maxmemory" -}}
{{- $root := first . }}
{{- $quantity := (((last .).resources).limits).memory | default 0 }}
{{- $limit := include "headcount.quantity" $quantity | minf 0x1p62 | ceil | int64 }}
{{- if and $limit (not (include "headcount.hasDirective" (list $root "maxmemory"))) }}
{{- if lt $limit 1048576 }}
{{- fail (printf "resources.limits.memory: %v is less than a megabyte. Write a unit such as Mi or Gi" $quantity) }}
{{- end }}
{{- $reserve := min (mul 64 1048576) (div $limit 2) }}
{{- mulf (sub $limit $reserve) ($root.Values.maxmemoryPercent | default 70) 0.01 | int64 }}
{{- end }}
{{- end }}

{{- /* Returns `resources` with no request above its limit. Kubernetes would refuse the default requests beside low limits. */}}
{{- define "headcount.resources" -}}
{{- $resources := deepCopy (. | default dict) }}
{{- range $name, $limit := $resources.limits }}
{{- $request := get ($resources.requests | default dict) $name }}
{{- if and $limit $request }}
{{- if gt (include "headcount.quantity" $request | float64) (include "headcount.quantity" $limit | float64) }}
{{- $_ := set $resources.requests $name $limit }}
{{- end }}
{{- end }}
{{- end }}
{{- toJson $resources }}
{{- end }}
