{{- $name := include "rookery.name" . -}}
{{- $v := .Values -}}
{{- range include "rookery.generatedSecrets" . | fromYamlArray }}
---
# The pods add the data. Like the volumes, it outlasts the release.
apiVersion: v1
kind: Secret
metadata:
  name: {{ . }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "rookery.labels" $ | nindent 4 }}
  annotations: {{- include "rookery.keep" $ | nindent 4 }}
type: Opaque
{{- end }}
{{- if eq (include "rookery.security" . | fromYaml).certificates "cert-manager" }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "rookery.labels" . | nindent 4 }}
spec:
  secretName: {{ $name }}-tls
  issuerRef: {{ toJson $v.tls.issuer }}
  # The subject is a super user, so it differs between the releases that share an issuer.
  commonName: {{ $name }}
  subject:
    organizationalUnits: [{{ .Release.Namespace | quote }}]
  usages: [digital signature, server auth, client auth]
  privateKey: {algorithm: ECDSA, size: 256, encoding: PKCS8, rotationPolicy: Always}
  dnsNames:
    - "*.{{ include "rookery.domain" . }}"
    - {{ $name }}.{{ .Release.Namespace }}.svc.{{ $v.clusterDomain }}
    - {{ $name }}.{{ .Release.Namespace }}.svc
    - {{ $name }}.{{ .Release.Namespace }}
    - {{ $name }}
    {{- $hosts := list }}
    {{- range until ($v.external.enabled | ternary (int $v.brokers.replicas) 0) }}
    {{- $hosts = append $hosts (replace "{id}" (toString .) $v.external.host) }}
    {{- end }}
    {{- range uniq $hosts }}
    - {{ quote . }}
    {{- end }}
{{- end }}
