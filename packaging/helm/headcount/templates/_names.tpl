{{- /*
All objects are named after the cluster, and its name is their label `app.kubernetes.io/instance`. So neither selectors
nor alerts confuse the nodes with an application, or with a second cluster, in the same release.

Templates of all charts share one namespace. None here has a name that `helm create headcount` would give a parent chart.
*/}}

{{- /* Returns the name of the cluster. Volumes are found by it, so a subchart that is installed under the release's name keeps that. */}}
{{- define "headcount.cluster" -}}
{{- if .Values.fullnameOverride }}
{{- .Values.fullnameOverride }}
{{- else if .Values.nameOverride }}
{{- include "headcount.qualifiedName" . }}
{{- else if or .Chart.IsRoot (include "headcount.hasReleaseName" .) }}
{{- .Release.Name }}
{{- else }}
{{- include "headcount.qualifiedName" . }}
{{- end }}
{{- end }}

{{- /* Joins the names of the release and of the chart or its alias, within the 52 characters that a StatefulSet may have. */}}
{{- define "headcount.qualifiedName" -}}
{{- $name := printf "%s-%s" .Release.Name (.Values.nameOverride | default .Chart.Name) | lower | replace "_" "-" | replace "." "-" }}
{{- if gt (len $name) 52 }}{{ trunc 32 $name }}-{{ sha256sum $name | trunc 8 }}{{ else }}{{ $name }}{{ end }}
{{- end }}

{{- /*
Whether this cluster is installed under the release's name. The headless Service tells, because operators delete a
StatefulSet to resize its volumes. That of an earlier chart does not say which alias owns it.
*/}}
{{- define "headcount.hasReleaseName" -}}
{{- $service := lookup "v1" "Service" .Release.Namespace (print .Release.Name "-nodes") }}
{{- $owner := dig "metadata" "annotations" "headcount/chart" .Chart.Name $service | base }}
{{- if eq $owner .Chart.Name }}{{ include "headcount.isForPeers" $service }}{{ end }}
{{- end }}

{{- /* Whether a Service is the headless one of a cluster. */}}
{{- define "headcount.isForPeers" -}}
{{- range (.spec).ports }}
{{- if and (hasSuffix "-nodes" $.metadata.name) (eq (int .port) 7379) }}yes{{ end }}
{{- end }}
{{- end }}

{{- /* Fails if the cluster is installed under another name, or if another alias renders a StatefulSet of the same name. */}}
{{- define "headcount.checkNames" -}}
{{- $cluster := include "headcount.cluster" . }}
{{- $path := dir .Template.BasePath }}
{{- $installed := $cluster }}
{{- if .Release.IsUpgrade }}
{{- range (lookup "v1" "Service" .Release.Namespace "").items }}
{{- $release := dig "metadata" "annotations" "meta.helm.sh/release-name" "" . }}
{{- $owner := dig "metadata" "annotations" "headcount/chart" $path . }}
{{- if and (include "headcount.isForPeers" .) (eq $release $.Release.Name) (eq $owner $path) }}
{{- $installed = trimSuffix "-nodes" .metadata.name }}
{{- end }}
{{- end }}
{{- end }}
{{- if ne $installed $cluster }}
{{- fail (printf "The cluster would be renamed to %s, and start without its volumes. Set fullnameOverride: %s" $cluster $installed) }}
{{- end }}
{{- range include "headcount.groups" . | fromJsonArray }}
{{- /* Helm silently keeps one of two objects of a name. `.Release` is the only map that all subcharts share. */}}
{{- $key := print "headcount/" .set }}
{{- $owner := get $.Release $key | default $path }}
{{- if ne $owner $path }}
{{- $advice := "If it exists, upgrade with only its owner first. Otherwise give one of them another fullnameOverride" }}
{{- fail (printf "%s and %s both have the StatefulSet %s. %s" $owner $path .set $advice) }}
{{- end }}
{{- $_ := set $.Release $key $path }}
{{- end }}
{{- end }}

{{- /* Returns the name of the Service for clients. Parent charts may call this. */}}
{{- define "headcount.clientService" -}}
{{- $name := include "headcount.cluster" . }}
{{- if and (not .Chart.IsRoot) (eq $name .Release.Name) }}
{{- /* Earlier charts competed with the application for this name. If the application has it, it keeps it. */}}
{{- with lookup "v1" "Service" .Release.Namespace $name }}
{{- if not (toJson .spec.ports | regexMatch `"name":"redis(-tls)?"`) }}{{ $name = include "headcount.qualifiedName" $ }}{{ end }}
{{- end }}
{{- end }}
{{- (.Values.service).name | default $name }}
{{- end }}

{{- /* Returns the name of the Secret with the keys `password` and `cluster-secret`. Parent charts may call this. */}}
{{- define "headcount.passwordSecret" -}}
{{ .Values.existingSecret | default (include "headcount.cluster" .) }}
{{- end }}

{{- /* Returns the name of the nodes' ServiceAccount, or nothing for the default one. */}}
{{- define "headcount.account" -}}
{{- with .Values.serviceAccount }}
{{- if .name }}{{ .name }}{{ else if .create }}{{ include "headcount.cluster" $ }}{{ end }}
{{- end }}
{{- end }}

{{- /*
Returns the host that a node announces to clients, or nothing if `config` or the certificate asks for another. Peers keep
the short names, by which voters and the jobs know them.
*/}}
{{- define "headcount.announcedHost" -}}
{{- $isGiven := include "headcount.hasDirective" (list . "cluster-announce(-ip)?") }}
{{- if not (or $isGiven (include "headcount.certifiesShortNames" .)) -}}
$(POD_NAME).{{ include "headcount.cluster" . }}-nodes.$(POD_NAMESPACE).{{ include "headcount.serviceDomain" . }}
{{- end }}
{{- end }}

{{- /* Without a domain, the search path of each pod completes a name, whatever the domain of the Kubernetes cluster is. */}}
{{- define "headcount.serviceDomain" -}}
svc{{ with .Values.clusterDomain | default (.Values.global).clusterDomain }}.{{ . }}{{ end }}
{{- end }}

{{- /* Whether the certificate has the pods' short names, but not their long ones, so that clients would refuse these. */}}
{{- define "headcount.certifiesShortNames" -}}
{{- if and (.Values.tls).clients (.Values.tls).secret }}
{{- $pem := lookup "v1" "Secret" .Release.Namespace .Values.tls.secret | dig "data" "tls.crt" "" | b64dec }}
{{- /* DER stores host names as they are written. */}}
{{- $der := regexFind "CERTIFICATE-----[^-]+" $pem | trimPrefix "CERTIFICATE-----" | nospace | b64dec }}
{{- $short := printf ".%s-nodes" (include "headcount.cluster" .) }}
{{- $long := printf "%s.%s.%s" $short .Release.Namespace (include "headcount.serviceDomain" .) }}
{{- $hasShort := regexMatch (print (regexQuoteMeta $short) "[^.]") $der }}
{{- $hasLong := regexMatch (print (regexQuoteMeta $long) "[^.]") $der }}
{{- if and $hasShort (not $hasLong) }}yes{{ end }}
{{- end }}
{{- end }}

{{- /* Returns the labels of all nodes as JSON. It takes the name of the cluster. */}}
{{- define "headcount.nodeLabels" -}}
{{ toJson (dict "app.kubernetes.io/name" "headcount" "app.kubernetes.io/instance" .) }}
{{- end }}

{{- /* Returns the labels that select the pods of a group as JSON. It takes a list of the cluster's name and the group. */}}
{{- define "headcount.groupLabels" -}}
{{ toJson (dict "app.kubernetes.io/instance" (first .) "headcount/group" (last .).name) }}
{{- end }}

{{- /* Writes the metadata of an object. It takes `root` and `name`, and optionally `labels` and `annotations`. */}}
{{- define "headcount.metadata" -}}
{{- $own := include "headcount.nodeLabels" (include "headcount.cluster" .root) | fromJson }}
{{- $_ := set $own "app.kubernetes.io/managed-by" .root.Release.Service }}
{{- $_ := set $own "helm.sh/chart" (print "headcount-" .root.Chart.Version | replace "+" "_") -}}
metadata:
  name: {{ quote .name }}
  labels: {{ include "headcount.overlay" (list $own .root.Values.commonLabels .labels) }}
  annotations: {{ include "headcount.overlay" (list .root.Values.commonAnnotations .annotations) }}
{{- end }}
