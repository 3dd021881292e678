{{- $name := include "rookery.name" . -}}
{{- $sets := include "rookery.listenerSets" . | fromYamlArray -}}
# The bootstrap address of clients. It leads to the brokers that are Ready. It has the ports of every securingStep, so
# that a refused change of that value cuts no client off.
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
    - {name: tcp-clienttls, port: 9096, targetPort: clienttls}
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
    {{- range $sets }}
    - {name: tcp-client{{ lower .suffix }}, port: {{ .port }}}
    - {name: tcp-controller{{ lower .suffix }}, port: {{ add .port 1 }}}
    - {name: tcp-internal{{ lower .suffix }}, port: {{ add .port 2 }}}
    {{- end }}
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
  {{- /* A broker that is being drained still leads partitions, so its Service must outlast its place in the values. */}}
  {{- $annotations := merge (dict) $external.annotations (include "rookery.keep" $ | fromYaml) }}
  annotations: {{ toJson $annotations | replace "{id}" (toString $id) }}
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
    {{- with $external.securedPort }}
    - name: tcp-externaltls
      port: {{ . }}
      targetPort: externaltls
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ add . $id }}
      {{- end }}
    {{- end }}
{{- end }}
