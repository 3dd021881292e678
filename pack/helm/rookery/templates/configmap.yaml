{{- $name := include "rookery.name" . -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "rookery.labels" . | nindent 4 }}
data:
  # The next upgrade compares its values with these.
  clusterId: {{ .Values.clusterId | quote }}
  mode: {{ .Values.mode }}
  tls: {{ (include "rookery.security" . | fromYaml).firstSetTls | quote }}
  securingStep: {{ int .Values.securingStep | quote }}
  # All pods. The list is not in the pod template, so that adding a broker restarts no other pod.
  nodes: |
    {{- range $component := include "rookery.components" . | splitList " " | reverse }}
    {{- range until (int (index $.Values (print $component "s")).replicas) }}
    {{ $name }}-{{ $component }}-{{ . }}
    {{- end }}
    {{- end }}
  {{- (.Files.Glob "scripts/*").AsConfig | nindent 2 }}
