{{- $name := include "rookery.name" . -}}
# The bootstrap address of clients. It leads to the brokers that are Ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "rookery.labels" . | nindent 4 }}
spec:
  selector:
    {{- include "rookery.selector" . | nindent 4 }}
    app.kubernetes.io/component: broker
  ports:
    - {name: tcp-client, port: 9092, targetPort: client}
---
# The DNS names of the pods. Nodes need them to become Ready, and a terminating broker still leads partitions.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "rookery.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "rookery.selector" . | nindent 4 }}
  ports:
    - {name: tcp-client, port: 9092}
    - {name: tcp-controller, port: 9093}
    - {name: tcp-internal, port: 9094}
    - {name: http, port: 9644}
{{- $external := .Values.external }}
{{- range $id := until ($external.enabled | ternary (int .Values.brokers.replicas) 0) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-external-{{ $id }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "rookery.labels" $ | nindent 4 }}
  {{- with $external.annotations }}
  annotations: {{ toJson . | replace "{id}" (toString $id) }}
  {{- end }}
spec:
  type: {{ $external.type }}
  # The metadata decides which broker a client uses, whether or not its pod is Ready.
  publishNotReadyAddresses: true
  {{- with $external.sourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector:
    {{- include "rookery.selector" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $name }}-broker-{{ $id }}
  ports:
    - name: tcp-external
      port: {{ $external.port }}
      targetPort: external
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ add $external.firstNodePort $id }}
      {{- end }}
{{- end }}
