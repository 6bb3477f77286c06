{{- include "headcount.checkNames" . }}
{{- $cluster := include "headcount.cluster" . }}
{{- $announcedHost := include "headcount.announcedHost" . }}
{{- $tls := include "headcount.tls" . | fromJson }}
{{- $ports := include "headcount.ports" . | fromJson }}
{{- $scheme := ternary "http" "https" (hasKey $ports "http") }}
{{- $secret := include "headcount.passwordSecret" . | quote }}
{{- $annotations := dict }}
{{- /* The values of the first chart have neither key, and its pods always had the annotations. */}}
{{- if or .Values.prometheus (not (pick .Values "prometheus" "readyFor")) }}
{{- $annotations = dict "prometheus.io/scrape" "true" "prometheus.io/path" "/metrics" "prometheus.io/scheme" $scheme }}
{{- $_ := set $annotations "prometheus.io/port" (get $ports $scheme | toString) }}
{{- end }}
{{- if not .Values.existingSecret }}
{{- /* Nodes read the Secret when they start, so a changed one has to restart them. */}}
{{- $_ := set $annotations "headcount/secret-checksum" (include "headcount.secretChecksum" .) }}
{{- end }}
{{- $volumes := list }}
{{- range $name, $secret := dict "tls" $tls.secret "https" $tls.httpSecret }}
{{- if $secret }}{{ $volumes = append $volumes (dict "name" $name "secret" (dict "secretName" $secret)) }}{{ end }}
{{- end }}
{{- $usesFiles := include "headcount.usesSecretFiles" . }}
{{- if $usesFiles }}
{{- $keys := list (dict "key" "password" "path" "password") (dict "key" "cluster-secret" "path" "cluster-secret") }}
{{- $source := dict "secretName" (include "headcount.passwordSecret" .) "items" $keys }}
{{- $volumes = append $volumes (dict "name" "headcount-secret" "secret" $source) }}
{{- end }}
{{- $own := dict "account" (include "headcount.account" .) "volumes" $volumes "mounts" (list (dict "name" "data" "mountPath" "/data")) }}
{{- $health := dict "path" "/health" "port" $scheme "scheme" (upper $scheme) }}
{{- $ready := merge (dict "path" (print "/ready?for=" (.Values.readyFor | default "writes"))) $health }}
{{- $nodeLabels := include "headcount.nodeLabels" $cluster | fromJson }}
{{- range $group := include "headcount.groups" . | fromJsonArray }}
{{- $labels := include "headcount.groupLabels" (list $cluster $group) | fromJson }}
{{- $pod := include "headcount.overlay" (list $.Values $group $own (dict "labels" $labels)) | fromJson }}
{{- $_ := set $pod "resources" (include "headcount.resources" $pod.resources | fromJson) }}
{{- $_ := set $pod "affinity" (include "headcount.nodesAffinity" $pod | fromJson) }}
{{- $_ := set $pod "topologySpreadConstraints" (include "headcount.nodesSpread" $pod | fromJsonArray) }}
---
apiVersion: apps/v1
kind: StatefulSet
{{ include "headcount.metadata" (dict "root" $ "name" $group.set) }}
spec:
  serviceName: {{ $cluster }}-nodes
  replicas: {{ $group.replicas }}
  # All nodes start at once, because a new node waits for others that it knows.
  podManagementPolicy: Parallel
  {{- $policies := pick $.Values "minReadySeconds" "updateStrategy" "persistentVolumeClaimRetentionPolicy" }}
  {{- include "headcount.fields" $policies | replace "\n" "\n  " }}
  selector:
    {{- if and (eq $group.name "main") (eq $cluster $.Release.Name) }}
    # A selector cannot be changed. This one of the first chart matches other pods of the release, too, but a StatefulSet
    # leaves alone the pods that are not named after it.
    matchLabels: { app.kubernetes.io/instance: {{ $cluster | quote }} }
    {{- else }}
    matchLabels: {{ toJson $labels }}
    {{- end }}
  template:
    metadata:
      labels: {{ include "headcount.overlay" (list $pod.commonLabels $pod.podLabels $nodeLabels $labels) }}
      annotations: {{ include "headcount.overlay" (list $annotations $pod.podAnnotations) }}
    spec:
      {{- include "headcount.podFields" $pod | nindent 6 }}
      terminationGracePeriodSeconds: {{ $pod.terminationGracePeriodSeconds | default 60 | int64 }}
      containers:
        - name: headcount
          {{- include "headcount.containerFields" $pod | nindent 10 }}
          env:
            # With this, redis-cli and `headcount status` log in inside the pod.
            - name: REDISCLI_AUTH
              valueFrom: { secretKeyRef: { name: {{ $secret }}, key: password } }
            {{- if not $usesFiles }}
            - name: CLUSTER_SECRET
              valueFrom: { secretKeyRef: { name: {{ $secret }}, key: cluster-secret } }
            {{- end }}
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: POD_NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            # From version 1.35 on, Kubernetes copies these labels from a pod's machine. A label that is missing is empty.
            - name: TOPOLOGY_ZONE
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } }
            - name: TOPOLOGY_REGION
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/region']" } }
            {{- range $pod.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          args:
            {{- if $usesFiles }}
            - --requirepass-file
            - /headcount-secret/password
            - --cluster-secret-file
            - /headcount-secret/cluster-secret
            {{- else }}
            - --requirepass
            - $(REDISCLI_AUTH)
            - --cluster-secret
            - $(CLUSTER_SECRET)
            {{- end }}
            - --cluster-port
            - "7379"
            - --cluster-peer
            - {{ $cluster }}-nodes:7379
            - --cluster-announce
            - $(POD_NAME).{{ $cluster }}-nodes:7379
            # Earlier images accept this directive, but would not start with cluster-region.
            - --availability-zone
            - $(TOPOLOGY_ZONE)
            {{- with $announcedHost }}
            - --cluster-announce-ip
            - {{ . }}
            {{- end }}
            {{- with include "headcount.maxmemory" (list $ $group) }}
            - --maxmemory
            - {{ quote . }}
            {{- end }}
            {{- if ne $group.name "main" }}
            - --cluster-group
            - {{ $group.name | quote }}
            {{- end }}
            {{- with include "headcount.tlsArguments" $tls }}{{ . | trim | nindent 12 }}{{ end }}
            {{- with include "headcount.config" $ }}{{ . | trim | nindent 12 }}{{ end }}
          ports:
            {{- range $name, $port := $ports }}
            - { name: {{ $name }}, containerPort: {{ $port }} }
            {{- end }}
            - { name: peers, containerPort: 7379 }
          # A node that loads its data lives.
          livenessProbe: {{ include "headcount.probe" (list (dict "httpGet" $health "periodSeconds" 10) $pod.livenessProbe) }}
          readinessProbe: {{ include "headcount.probe" (list (dict "httpGet" $ready "periodSeconds" 2) $pod.readinessProbe) }}
          {{- with $pod.startupProbe }}
          startupProbe: {{ include "headcount.probe" (list (dict "httpGet" $health) .) }}
          {{- end }}
        {{- range $pod.extraContainers }}
        - {{ toJson . }}
        {{- end }}
  # These cannot be changed either, so they get no labels or annotations from the values.
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $group.storageClassName }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: { requests: { storage: {{ toJson $group.storage }} } }
{{- end }}
