{{- $cluster := include "headcount.cluster" . }}
{{- $service := .Values.service | default dict }}
{{- $name := include "headcount.clientService" . }}
{{- if eq $name (print $cluster "-nodes") }}
{{- fail (printf "service.name: %s is the Service by which the nodes find each other. Choose another name" $name) }}
{{- end }}
{{- $owner := dict "headcount/chart" (dir .Template.BasePath) }}
{{- $ports := include "headcount.ports" . | fromJson -}}
# Clients connect to this one. Any node of any group serves all keys.
apiVersion: v1
kind: Service
{{ include "headcount.metadata" (dict "root" . "name" $name "labels" $service.labels "annotations" $service.annotations) }}
spec:
  type: {{ $service.type | default "ClusterIP" }}
  {{- include "headcount.fields" (omit $service "name" "type" "labels" "annotations" "nodePorts") | replace "\n" "\n  " }}
  selector: {{ include "headcount.nodeLabels" $cluster }}
  ports:
    {{- range $name, $port := $ports }}
    - name: {{ $name }}
      port: {{ $port }}
      targetPort: {{ $name }}
      {{- with get ($service.nodePorts | default dict) $name }}
      nodePort: {{ . }}
      {{- end }}
    {{- end }}
---
# This name has the addresses of all nodes, by which they find each other, ready or not.
apiVersion: v1
kind: Service
{{ include "headcount.metadata" (dict "root" . "name" (print $cluster "-nodes") "annotations" $owner) }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ include "headcount.nodeLabels" $cluster }}
  ports:
    - { name: peers, port: 7379 }
