# Clients connect to this one. Any node of any group serves all keys.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name | quote }}
spec:
  selector: { app.kubernetes.io/instance: {{ .Release.Name | quote }} }
  ports:
    {{- range $name, $port := include "headcount.ports" . | fromJson }}
    - { name: {{ $name }}, port: {{ $port }}, targetPort: {{ $name }} }
    {{- end }}
---
# This name has the addresses of all nodes, by which they find each other, ready or not.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/instance: {{ .Release.Name | quote }} }
  ports:
    - { name: peers, port: 7379 }
