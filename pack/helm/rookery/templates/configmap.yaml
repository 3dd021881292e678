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
    {{- include "rookery.pods" . | trim | nindent 4 }}
  {{- (.Files.Glob "scripts/*").AsConfig | nindent 2 }}
