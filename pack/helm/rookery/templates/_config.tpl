{{/* The configs that follow from the values, as YAML. Users cannot set them. scripts/start adds those of each pod. */}}
{{- define "rookery.managedConfig" -}}
{{- $v := .Values -}}
{{- $nodes := $v.tls.enabled | ternary "SSL" "PLAINTEXT" -}}
{{- $clients := $v.auth.enabled | ternary "SASL_SSL" $nodes -}}
{{- $set := printf "%s-%s" (include "rookery.name" .) (eq $v.mode "separate" | ternary "controller" "broker") -}}
{{- $controllers := list -}}
{{- range until (int $v.controllers.replicas) -}}
{{- $controllers = append $controllers (printf "%s-%d.%s:9093" $set . (include "rookery.domain" $)) -}}
{{- end -}}
controller.quorum.bootstrap.servers: {{ join "," $controllers }}
controller.listener.names: CONTROLLER
inter.broker.listener.name: INTERNAL
listener.security.protocol.map: >-
  CLIENT:{{ $clients }},EXTERNAL:{{ $clients }},INTERNAL:{{ $nodes }},CONTROLLER:{{ $nodes }}
rookery.http.listeners: ":9644"
{{- if $v.tls.enabled }}
ssl.keystore.type: PEM
ssl.keystore.location: /tmp/node.pem
ssl.truststore.type: PEM
ssl.truststore.location: /chart-tls/ca.crt
listener.name.internal.ssl.client.auth: required
listener.name.controller.ssl.client.auth: required
{{- end }}
{{- if $v.auth.enabled }}
authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
{{- end }}
{{- end -}}

{{/* The configs that users can override, as YAML. */}}
{{- define "rookery.defaultConfig" -}}
{{- $replicas := min 3 .Values.brokers.replicas -}}
{{- $inSync := eq $replicas 3 | ternary 2 1 -}}
default.replication.factor: {{ $replicas }}
offsets.topic.replication.factor: {{ $replicas }}
transaction.state.log.replication.factor: {{ $replicas }}
share.coordinator.state.topic.replication.factor: {{ $replicas }}
min.insync.replicas: {{ $inSync }}
transaction.state.log.min.isr: {{ $inSync }}
share.coordinator.state.topic.min.isr: {{ $inSync }}
rookery.balance.enable: "true"
{{- /* A broker that exits while it waits for the quorum would come back only after Kubernetes' growing back-off. */}}
initial.broker.registration.timeout.ms: "{{ mul 1000 .Values.restart.startupSeconds }}"
{{- if .Values.auth.enabled }}
sasl.enabled.mechanisms: SCRAM-SHA-512
{{- end }}
{{- if .Values.rack.enabled }}
replica.selector.class: org.apache.kafka.common.replica.RackAwareReplicaSelector
{{- end }}
{{- end -}}

{{/*
A map of configs as KAFKA_ variables. They are part of the pod, so a change restarts the pods, and a pod of the old
revision keeps the old configuration. Helm would print a large number as 1e+06. Backslashes are doubled for the server,
and dollar signs for Kubernetes.
*/}}
{{- define "rookery.configEnv" -}}
{{- range $key, $value := . }}
{{- $text := kindIs "string" $value | ternary $value (toJson $value) }}
- name: KAFKA_{{ $key | replace "_" "__" | replace "-" "___" | replace "." "_" | upper }}
  value: {{ $text | replace "\\" "\\\\" | replace "$" "$$" | toJson }}
{{- end }}
{{- end -}}
