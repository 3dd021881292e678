{{/* The configs that follow from the values, as YAML. Users cannot set them. scripts/start adds those of each pod. */}}
{{- define "rookery.managedConfig" -}}
{{- $v := .Values -}}
{{- $security := include "rookery.security" . | fromYaml -}}
{{- $sets := include "rookery.listenerSets" . | fromYamlArray -}}
{{- /* Nodes connect to the first of these. */ -}}
{{- if ge (int $v.securingStep) 2 }}{{ $sets = reverse $sets }}{{ end -}}
{{- $set := printf "%s-%s" (include "rookery.name" .) (eq $v.mode "separate" | ternary "controller" "broker") -}}
{{- $controllers := list -}}
{{- range until (int $v.controllers.replicas) -}}
{{- $controllers = append $controllers (printf "%s-%d.%s:%d" $set . (include "rookery.domain" $) (add1 (first $sets).port)) -}}
{{- end -}}
{{- $names := list -}}
{{- $protocols := list -}}
{{- range $sets -}}
{{- $names = append $names (print "CONTROLLER" .suffix) -}}
{{- $protocols = append $protocols (printf "CLIENT%[1]s:%[2]s,EXTERNAL%[1]s:%[2]s,INTERNAL%[1]s:%[3]s,CONTROLLER%[1]s:%[3]s"
  .suffix .clients .nodes) -}}
{{- end -}}
controller.quorum.bootstrap.servers: {{ join "," $controllers }}
controller.listener.names: {{ join "," $names }}
inter.broker.listener.name: INTERNAL{{ (first $sets).suffix }}
listener.security.protocol.map: {{ join "," $protocols }}
rookery.http.listeners: ":9644"
{{- if $security.tls }}
ssl.keystore.type: PEM
ssl.keystore.location: /tmp/node.pem
ssl.truststore.type: PEM
ssl.truststore.location: {{ eq $security.certificates "generated" | ternary "/tmp/tls" "/chart-tls" }}/ca.crt
{{- end }}
{{- range $listeners := $sets }}
{{- if eq .nodes "SSL" }}
listener.name.internal{{ lower .suffix }}.ssl.client.auth: required
listener.name.controller{{ lower .suffix }}.ssl.client.auth: required
{{- /* The certificate has the external name of each broker, so it loses names when brokers leave. */}}
{{- range eq $security.certificates "cert-manager" | ternary (list "client" "external" "internal" "controller") list }}
listener.name.{{ . }}{{ lower $listeners.suffix }}.ssl.allow.san.changes: "true"
{{- end }}
{{- end }}
{{- end }}
{{- if $security.auth }}
authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
{{- end }}
{{- end -}}

{{/* The configs that users can override, as YAML. */}}
{{- define "rookery.defaultConfig" -}}
{{- /* With fewer than three brokers, checks.yaml requires that the values state the lower guarantees. */ -}}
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
{{- if (include "rookery.security" . | fromYaml).auth }}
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
