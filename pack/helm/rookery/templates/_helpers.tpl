{{/* The prefix of all object names. */}}
{{- define "rookery.name" -}}
{{- contains "rookery" .Release.Name | ternary .Release.Name (printf "%s-rookery" .Release.Name) -}}
{{- end -}}

{{/* The DNS domain of the pods. */}}
{{- define "rookery.domain" -}}
{{- include "rookery.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain -}}
{{- end -}}

{{/* The default is not random, so it is the same in every upgrade, also with `helm template`. */}}
{{- define "rookery.clusterId" -}}
{{- $hash := printf "%s/%s" .Release.Namespace .Release.Name | sha256sum -}}
{{- .Values.clusterId | default (printf "%sA" (trunc 21 $hash)) -}}
{{- end -}}

{{- define "rookery.selector" -}}
app.kubernetes.io/name: rookery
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
