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
What follows from the values for security, as YAML. Values that are reused from an earlier chart lack the newer keys.
certificates: none, generated, cert-manager or secret. firstSetTls: whether the ports 9092 to 9095 have TLS.
*/}}
{{- define "rookery.security" -}}
{{- $v := .Values -}}
{{- $step := int $v.securingStep -}}
{{- $tls := dig "enabled" true $v.tls -}}
tls: {{ $tls }}
firstSetTls: {{ and $tls (eq $step 0) }}
auth: {{ dig "enabled" $tls $v.auth }}
networkPolicy: {{ dig "enabled" (and $tls (has $step (list 0 3))) ($v.networkPolicy | default dict) }}
certificates: {{ if not $tls }}none{{ else if $v.tls.secretName }}secret
  {{- else if ($v.tls.issuer).name }}cert-manager{{ else }}generated{{ end }}
{{- end -}}

{{/*
The sets of listeners, as YAML. The second exists only with securingStep. A set has four ports: for clients, controllers,
brokers and external clients. externalPort is that of the load balancers, or the first node port.
*/}}
{{- define "rookery.listenerSets" -}}
{{- $v := .Values -}}
{{- $step := int $v.securingStep -}}
{{- $security := include "rookery.security" . | fromYaml -}}
{{- if lt $step 3 }}
- suffix: ""
  port: 9092
  externalPort: {{ eq $v.external.type "NodePort" | ternary $v.external.firstNodePort $v.external.port }}
  nodes: {{ $security.firstSetTls | ternary "SSL" "PLAINTEXT" }}
  clients: {{ $security.firstSetTls | ternary ($security.auth | ternary "SASL_SSL" "SSL") "PLAINTEXT" }}
{{- end }}
{{- if gt $step 0 }}
- {suffix: TLS, port: 9096, externalPort: {{ int $v.external.securedPort }}, nodes: SSL, clients: SASL_SSL}
{{- end }}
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

{{/* The names of all nodes' pods, one on each line. */}}
{{- define "rookery.pods" -}}
{{- range $component := include "rookery.components" . | splitList " " | reverse }}
{{- range until (int (index $.Values (print $component "s")).replicas) }}
{{ include "rookery.name" $ }}-{{ $component }}-{{ . }}
{{- end }}
{{- end }}
{{- end -}}

{{- define "rookery.image" -}}
{{- printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote -}}
{{- end -}}

{{- define "rookery.containerSecurity" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities: {drop: [ALL]}
{{- end -}}

{{/* The names of the Secrets that the pods fill, as YAML. */}}
{{- define "rookery.generatedSecrets" -}}
{{- $security := include "rookery.security" . | fromYaml -}}
{{- if eq $security.certificates "generated" }}
- {{ include "rookery.name" . }}-ca
{{- end }}
{{- if $security.auth }}
- {{ include "rookery.name" . }}-admin
{{- end }}
{{- end -}}

{{/* Annotations that keep Helm and Argo CD from deleting an object, as YAML. */}}
{{- define "rookery.keep" -}}
helm.sh/resource-policy: keep
argocd.argoproj.io/sync-options: Prune=false,Delete=false
{{- end -}}

{{/* What the nodes' pods and the Job's have in common. Takes the chart's context, and `brokers` or `controllers`. */}}
{{- define "rookery.podSpec" -}}
{{- $v := (first .).Values -}}
{{- $set := last . -}}
automountServiceAccountToken: false
# A Service named kafka would otherwise add variables that begin with KAFKA_.
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  seccompProfile: {type: RuntimeDefault}
  fsGroupChangePolicy: OnRootMismatch
  {{- range $key, $id := $v.podSecurityContext }}
  {{ $key }}: {{ int64 $id }}
  {{- end }}
{{- with $v.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with $set.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- with $set.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with $set.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- end -}}
