{{- define "rookery.appName" -}}
{{- .Values.nameOverride | default "rookery" -}}
{{- end -}}

{{/* The prefix of all object names. */}}
{{- define "rookery.name" -}}
{{- $app := include "rookery.appName" . -}}
{{- $derived := contains $app .Release.Name | ternary .Release.Name (printf "%s-%s" .Release.Name $app) -}}
{{- .Values.fullnameOverride | default $derived -}}
{{- end -}}

{{/* The DNS domain of the pods. */}}
{{- define "rookery.domain" -}}
{{- include "rookery.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain -}}
{{- end -}}

{{/*
The ID that the pods must have, or nothing if scripts/start takes it from the volumes or generates it. A template cannot
generate it, because `helm template` would give another result each time. An installed release keeps an ID that it has.
*/}}
{{- define "rookery.clusterId" -}}
{{- $installed := (lookup "v1" "ConfigMap" .Release.Namespace (include "rookery.name" .)).data -}}
{{- .Values.clusterId | default ($installed).clusterId | default "" -}}
{{- end -}}

{{- define "rookery.selector" -}}
app.kubernetes.io/name: {{ include "rookery.appName" . | quote }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "rookery.labels" -}}
{{ include "rookery.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end -}}

{{/* The StatefulSets, separated by spaces. The values of the set "broker" are in `brokers`, and so on. */}}
{{- define "rookery.components" -}}
broker{{ if eq .Values.mode "separate" }} controller{{ end }}
{{- end -}}

{{- define "rookery.image" -}}
{{- printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote -}}
{{- end -}}

{{- define "rookery.containerSecurity" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities: {drop: [ALL]}
{{- end -}}
