{{- $tls := include "headcount.tls" . | fromJson }}
{{- $ports := include "headcount.ports" . | fromJson }}
{{- $scheme := ternary "http" "https" (hasKey $ports "http") }}
{{- $secret := .Values.existingSecret | default .Release.Name | quote }}
{{- $annotations := dict }}
{{- if .Values.prometheus }}
{{- $annotations = dict "prometheus.io/scrape" "true" "prometheus.io/path" "/metrics" "prometheus.io/scheme" $scheme }}
{{- $_ := set $annotations "prometheus.io/port" (get $ports $scheme | toString) }}
{{- end }}
{{- if not .Values.existingSecret }}
{{- /* Nodes read the Secret when they start, so a changed one has to restart them. */}}
{{- $_ := set $annotations "headcount/secret-checksum" (include "headcount.secretChecksum" .) }}
{{- end }}
{{- $antiAffinity := .Values.antiAffinity | default "preferred" }}
{{- $topologyKey := .Values.topologyKey | default "kubernetes.io/hostname" | quote }}
{{- range $group := include "headcount.groups" . | fromJsonArray }}
{{- $labels := include "headcount.groupLabels" (list $ $group) }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $group.set | quote }}
spec:
  serviceName: {{ $.Release.Name }}-nodes
  replicas: {{ $group.replicas }}
  # All nodes start at once, because a new node waits for others that it knows.
  podManagementPolicy: Parallel
  selector:
    {{- if eq $group.name "main" }}
    # A selector cannot be changed. This one matches the pods of other groups, too, but a StatefulSet leaves alone the
    # pods that another one owns.
    matchLabels: { app.kubernetes.io/instance: {{ $.Release.Name | quote }} }
    {{- else }}
    matchLabels: {{ $labels }}
    {{- end }}
  template:
    metadata:
      labels: {{ set (fromJson $labels) "app.kubernetes.io/name" "headcount" | toJson }}
      annotations: {{ toJson $annotations }}
    spec:
      securityContext: {{ include "headcount.podSecurity" $ }}
      terminationGracePeriodSeconds: 60
      {{- if eq $antiAffinity "required" }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - { topologyKey: {{ $topologyKey }}, labelSelector: { matchLabels: {{ $labels }} } }
      {{- else if eq $antiAffinity "preferred" }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: { topologyKey: {{ $topologyKey }}, labelSelector: { matchLabels: {{ $labels }} } }
      {{- end }}
      containers:
        - name: headcount
          image: {{ $.Values.image | quote }}
          imagePullPolicy: {{ $.Values.imagePullPolicy }}
          env:
            - name: REDISCLI_AUTH
              valueFrom: { secretKeyRef: { name: {{ $secret }}, key: password } }
            - name: CLUSTER_SECRET
              valueFrom: { secretKeyRef: { name: {{ $secret }}, key: cluster-secret } }
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
          args:
            - --requirepass
            - $(REDISCLI_AUTH)
            - --cluster-secret
            - $(CLUSTER_SECRET)
            - --cluster-port
            - "7379"
            - --cluster-peer
            - {{ $.Release.Name }}-nodes:7379
            - --cluster-announce
            - $(POD_NAME).{{ $.Release.Name }}-nodes:7379
            {{- if ne $group.name "main" }}
            - --cluster-group
            - {{ $group.name | quote }}
            {{- end }}
            {{- if $.Values.prometheus }}
            - --http-metrics-without-login
            - "yes"
            {{- end }}
            {{- with include "headcount.tlsArguments" $tls }}{{ . | trim | nindent 12 }}{{ end }}
            {{- with include "headcount.config" $ }}{{ . | trim | nindent 12 }}{{ end }}
          ports:
            {{- range $name, $port := $ports }}
            - { name: {{ $name }}, containerPort: {{ $port }} }
            {{- end }}
            - { name: peers, containerPort: 7379 }
          # A node that loads its data lives.
          livenessProbe:
            httpGet: { path: /health, port: {{ $scheme }}, scheme: {{ upper $scheme }} }
            periodSeconds: 10
          readinessProbe:
            httpGet: { path: "/ready?for={{ $.Values.readyFor }}", port: {{ $scheme }}, scheme: {{ upper $scheme }} }
            periodSeconds: 2
          resources: {{ $group.resources | toJson }}
          securityContext: {{ include "headcount.containerSecurity" $ }}
          volumeMounts:
            - { name: data, mountPath: /data }
            {{- if $tls.secret }}
            - { name: tls, mountPath: /tls, readOnly: true }
            {{- end }}
            {{- if $tls.httpSecret }}
            - { name: https, mountPath: /https, readOnly: true }
            {{- end }}
      {{- if or $tls.secret $tls.httpSecret }}
      volumes:
        {{- with $tls.secret }}
        - { name: tls, secret: { secretName: {{ quote . }} } }
        {{- end }}
        {{- with $tls.httpSecret }}
        - { name: https, secret: { secretName: {{ quote . }} } }
        {{- end }}
      {{- end }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $group.storageClassName }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: { requests: { storage: {{ toJson $group.storage }} } }
{{- end }}
