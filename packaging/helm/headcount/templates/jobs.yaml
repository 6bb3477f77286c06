{{- $nodes := include "headcount.nodes" . }}
{{- if $nodes }}
{{- $cluster := include "headcount.cluster" . }}
{{- $tls := include "headcount.tls" . | fromJson }}
{{- $hasGroups := gt (include "headcount.groups" . | fromJsonArray | len) 1 }}
{{- $hooks := dict "prepare" "pre-upgrade,pre-rollback" "finish" "post-upgrade,post-rollback" }}
{{- if $hasGroups }}{{ $_ := set $hooks "finish" (print "post-install," $hooks.finish) }}{{ end }}
{{- /* With the label `app.kubernetes.io/instance`, the Services of earlier charts would take a job for a node. */}}
{{- $labels := dict "app.kubernetes.io/name" "headcount-scale" "headcount/release" $cluster }}
{{- /* What is added to the nodes may not exist yet when `prepare` runs, and what keeps them apart could leave it no machine. */}}
{{- $shared := omit .Values "extraEnv" "extraEnvFrom" "extraVolumes" "extraVolumeMounts" "initContainers" "lifecycle" }}
{{- $own := dict "labels" $labels "volumes" list "affinity" (omit (.Values.affinity | default dict) "podAntiAffinity") }}
{{- $_ := set $own "resources" (dict "requests" (dict "cpu" "50m" "memory" "64Mi") "limits" (dict "cpu" "500m" "memory" "256Mi")) }}
{{- if eq $tls.clients "yes" }}
{{- $_ := set $own "volumes" (list (dict "name" "tls" "secret" (dict "secretName" $tls.secret "optional" true))) }}
{{- end }}
{{- $pod := include "headcount.overlay" (list $shared $own .Values.jobs) | fromJson }}
# The job `prepare` of the next revision runs before this is replaced, and so learns which nodes go away.
apiVersion: v1
kind: ConfigMap
{{ include "headcount.metadata" (dict "root" . "name" (print $cluster "-nodes")) }}
data:
  nodes: {{ quote $nodes }}
{{- range $phase, $events := $hooks }}
{{- $name := print $cluster "-" $phase }}
{{- /* A job that has failed stays, for its log. */}}
{{- $hook := dict "helm.sh/hook" $events "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $_ := set $pod "account" (include "headcount.account" $) }}
{{- if and (eq $phase "prepare") ($pod.serviceAccount).create }}
{{- $_ := set $pod "account" $name }}
{{- $annotations := merge (dict "helm.sh/hook-weight" "-1") $hook ($pod.serviceAccount.annotations | default dict) }}
---
# The account of the nodes may not exist yet when this job runs.
apiVersion: v1
kind: ServiceAccount
{{ include "headcount.metadata" (dict "root" $ "name" $name "annotations" $annotations) }}
{{- end }}
---
apiVersion: batch/v1
kind: Job
{{ include "headcount.metadata" (dict "root" $ "name" $name "annotations" $hook) }}
spec:
  # The job repeats by itself what may succeed later.
  backoffLimit: 0
  template:
    metadata:
      labels: {{ include "headcount.overlay" (list $pod.commonLabels $pod.podLabels $labels) }}
      annotations: {{ include "headcount.overlay" (list $pod.podAnnotations) }}
    spec:
      {{- include "headcount.podFields" $pod | nindent 6 }}
      restartPolicy: Never
      terminationGracePeriodSeconds: 1
      containers:
        - name: {{ $phase }}
          {{- include "headcount.containerFields" $pod | nindent 10 }}
          # Argo CD runs `prepare` at the first installation, too, when none of the objects exists that it refers to.
          env:
            - name: NODES
              value: {{ quote $nodes }}
            - name: NODES_BEFORE
              valueFrom: { configMapKeyRef: { name: {{ $cluster }}-nodes, key: nodes, optional: true } }
            - name: REDISCLI_AUTH
              valueFrom:
                secretKeyRef: { name: {{ include "headcount.passwordSecret" $ | quote }}, key: password, optional: true }
            {{- if and $.Release.IsInstall (ne $cluster $.Release.Name) (not $.Values.fullnameOverride) }}
            - name: EARLIER_NAME
              value: {{ quote $.Release.Name }}
            {{- end }}
            {{- range $pod.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          # Kubernetes turns $$ into $, and then expands nothing in the script.
          command: [sh, -c, {{ $.Files.Get "scale.sh" | replace "$" "$$" | quote }}, scale.sh]
          args:
            - {{ $phase }}
            - --timeout
            - {{ $.Values.scaleTimeout | default 3600 | int64 | quote }}
            {{- if eq $phase "finish" }}
            - --among
            - "*.{{ $cluster }}-nodes:7379"
            {{- end }}
            {{- if eq $tls.clients "yes" }}
            - --port
            - "6390"
            - --tls
            - --cacert
            - /tls/ca.crt
            - --sni
            - {{ $tls.serverName | default $cluster | quote }}
            {{- if $tls.clientCertificates }}
            - --cert
            - /tls/tls.crt
            - --key
            - /tls/tls.key
            {{- end }}
            {{- end }}
{{- end }}
{{- end }}
