{{- $nodes := include "headcount.nodes" . }}
{{- if $nodes }}
{{- $tls := include "headcount.tls" . | fromJson }}
{{- $hasGroups := gt (include "headcount.groups" . | fromJsonArray | len) 1 }}
{{- $hooks := dict "prepare" "pre-upgrade,pre-rollback" "finish" "post-upgrade,post-rollback" }}
{{- if $hasGroups }}{{ $_ := set $hooks "finish" (print "post-install," $hooks.finish) }}{{ end }}
# The job `prepare` of the next revision runs before this is replaced, and so learns which nodes go away.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-nodes
data:
  nodes: {{ quote $nodes }}
{{- range $phase, $events := $hooks }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $.Release.Name }}-{{ $phase }}
  annotations:
    helm.sh/hook: {{ $events }}
    # A job that has failed stays, for its log.
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  # The job repeats by itself what may succeed later.
  backoffLimit: 0
  template:
    metadata:
      # With the label `app.kubernetes.io/instance`, the Services would take this pod for a node.
      labels: { app.kubernetes.io/name: headcount-scale, headcount/release: {{ $.Release.Name | quote }} }
    spec:
      restartPolicy: Never
      terminationGracePeriodSeconds: 1
      automountServiceAccountToken: false
      securityContext: {{ include "headcount.podSecurity" $ }}
      containers:
        - name: {{ $phase }}
          image: {{ $.Values.image | quote }}
          imagePullPolicy: {{ $.Values.imagePullPolicy }}
          # Argo CD runs `prepare` at the first installation, too, when none of the objects exists that it refers to.
          env:
            - name: NODES
              value: {{ quote $nodes }}
            - name: NODES_BEFORE
              valueFrom: { configMapKeyRef: { name: {{ $.Release.Name }}-nodes, key: nodes, optional: true } }
            - name: REDISCLI_AUTH
              valueFrom:
                secretKeyRef: { name: {{ $.Values.existingSecret | default $.Release.Name | quote }}, key: password, optional: true }
          # Kubernetes turns $$ into $, and then expands nothing in the script.
          command: [sh, -c, {{ $.Files.Get "scale.sh" | replace "$" "$$" | quote }}, scale.sh]
          args:
            - {{ $phase }}
            - --timeout
            - {{ $.Values.scaleTimeout | default 3600 | int64 | quote }}
            {{- if eq $phase "finish" }}
            - --among
            - "*.{{ $.Release.Name }}-nodes:7379"
            {{- end }}
            {{- if eq $tls.clients "yes" }}
            - --port
            - "6390"
            - --tls
            - --cacert
            - /tls/ca.crt
            - --sni
            - {{ $tls.serverName | default $.Release.Name | quote }}
            {{- if $tls.clientCertificates }}
            - --cert
            - /tls/tls.crt
            - --key
            - /tls/tls.key
            {{- end }}
            {{- end }}
          resources: { requests: { cpu: 50m, memory: 64Mi }, limits: { cpu: 500m, memory: 256Mi } }
          securityContext: {{ include "headcount.containerSecurity" $ }}
          {{- if eq $tls.clients "yes" }}
          volumeMounts:
            - { name: tls, mountPath: /tls, readOnly: true }
      volumes:
        - { name: tls, secret: { secretName: {{ quote $tls.secret }}, optional: true } }
          {{- end }}
{{- end }}
{{- end }}
