{{- if (include "rookery.security" . | fromYaml).networkPolicy -}}
{{- $policy := .Values.networkPolicy | default dict -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "rookery.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "rookery.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "rookery.selector" . | nindent 6 }}
      # Only pods that have the same values as this policy, in case their update is refused or still in progress.
      rookery/network-policy: "true"
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {{- include "rookery.selector" . | nindent 14 }}
    # The client ports of every securingStep, as in the Services.
    - ports: [{port: 9092}, {port: 9096}]
      {{- with $policy.clientsFrom }}
      from: {{ toJson . }}
      {{- end }}
    {{- if .Values.external.enabled }}
    - ports: [{port: 9095}, {port: 9099}]
    {{- end }}
    {{- with $policy.metricsFrom }}
    - ports: [{port: 9644}]
      from: {{ toJson . }}
    {{- end }}
{{- end }}
