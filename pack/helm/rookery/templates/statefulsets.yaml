{{- $name := include "rookery.name" . -}}
{{- $v := .Values -}}
{{- $security := include "rookery.security" . | fromYaml -}}
{{- $sets := include "rookery.listenerSets" . | fromYamlArray -}}
{{- $step := int $v.securingStep -}}
{{- $mountsTls := has $security.certificates (list "secret" "cert-manager") -}}
{{- $restartSeconds := add $v.restart.waitSeconds $v.restart.shutdownSeconds -}}
{{- range $component := include "rookery.components" . | splitList " " }}
{{- $set := index $v (print $component "s") }}
{{- $broker := eq $component "broker" }}
{{- $voters := and $broker (eq $v.mode "separate") | ternary 0 (int $v.controllers.replicas) }}
{{- $rack := and $broker $v.rack.enabled }}
{{- $external := and $broker $v.external.enabled }}
{{- $users := and $broker $v.auth.secretName }}
{{- $selector := printf "%s\napp.kubernetes.io/component: %s" (include "rookery.selector" $) $component | fromYaml }}
{{- /*
A selector cannot change, so the API server refuses to apply the defaults to an open cluster, whatever tool applies them.
*/}}
{{- $fixedSelector := deepCopy $selector }}
{{- if and $security.firstSetTls (ne $security.certificates "secret") }}
{{- $_ := set $fixedSelector "rookery/certificates" $security.certificates }}
{{- end }}
{{- $config := include "rookery.defaultConfig" $ | fromYaml }}
{{- range list $v.config $set.config (include "rookery.managedConfig" $ | fromYaml) }}
{{- range $key, $value := . }}{{ $_ := set $config $key $value }}{{ end }}
{{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}-{{ $component }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "rookery.labels" $ | nindent 4 }}
    app.kubernetes.io/component: {{ $component }}
  # scripts/pre-stop compares these with the values of the pod that ends.
  annotations:
    rookery/mode: {{ $v.mode }}
    rookery/voters: {{ quote $v.controllers.replicas }}
    rookery/cluster-id: {{ quote $v.clusterId }}
    rookery/certificates: {{ $security.certificates }}
    rookery/securing-step: {{ quote $step }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ $set.replicas }}
  # No pod becomes Ready without a quorum, so they must start together. Updates still go one pod at a time.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  selector:
    matchLabels: {{ toJson $fixedSelector }}
  template:
    metadata:
      {{- $labels := $security.networkPolicy | ternary (dict "rookery/network-policy" "true") (dict) }}
      labels: {{- merge $labels $fixedSelector $set.podLabels | toYaml | nindent 8 }}
      {{- $annotations := dict "checksum/scripts" (($.Files.Glob "scripts/*").AsConfig | sha256sum) }}
      {{- $_ := set $annotations "rookery/securing-step" (toString $step) }}
      {{- /* Webhooks read the account's annotations only when a pod is created. */}}
      {{- with ($v.serviceAccount).annotations }}
      {{- $_ := set $annotations "checksum/service-account" (toJson . | sha256sum) }}
      {{- end }}
      {{- if $v.metrics.annotations }}
      {{- $_ := merge $annotations (dict
        "prometheus.io/scrape" "true" "prometheus.io/port" "9644" "prometheus.io/path" "/metrics") }}
      {{- end }}
      annotations: {{- merge $annotations $set.podAnnotations | toYaml | nindent 8 }}
    spec:
      serviceAccountName: {{ $name }}
      # Ten years, because a drain takes as long as it takes. scripts/pre-stop limits a restart.
      terminationGracePeriodSeconds: 315360000
      {{- include "rookery.podSpec" (list $ $set) | nindent 6 }}
      affinity:
        podAntiAffinity:
          {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" $selector) }}
          {{- if eq $set.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - {{ toJson $term }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {{ toJson $term }}
          {{- end }}
      {{- if $v.rack.enabled }}
      topologySpreadConstraints:
        - topologyKey: {{ quote $v.rack.topologyKey }}
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {{ toJson $selector }}
      {{- end }}
      {{- if $rack }}
      initContainers:
        - name: rack
          image: {{ include "rookery.image" $ }}
          imagePullPolicy: {{ $v.image.pullPolicy }}
          command: [bash, /chart/rack]
          env:
            - name: NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - {name: CHART_RACK_LABEL, value: {{ quote $v.rack.topologyKey }}}
          resources: {{ toJson $set.resources }}
          securityContext: {{- include "rookery.containerSecurity" $ | nindent 12 }}
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - {name: chart, mountPath: /chart, readOnly: true}
            - {name: api, mountPath: /chart-api, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      {{- end }}
      containers:
        - name: rookery
          image: {{ include "rookery.image" $ }}
          imagePullPolicy: {{ $v.image.pullPolicy }}
          command: [bash, /chart/start]
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: CHART_REVISION
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['controller-revision-hash']"}}
            {{- with $v.clusterId }}
            - {name: CLUSTER_ID, value: {{ quote . }}}
            {{- end }}
            - {name: ROOKERY_PROFILE, value: /tmp/admin.properties}
            - {name: CHART_DOMAIN, value: {{ include "rookery.domain" $ | quote }}}
            - {name: CHART_BROKER, value: {{ quote $broker }}}
            - {name: CHART_FIRST_ID, value: {{ $broker | ternary 0 1000 | quote }}}
            - {name: CHART_VOTERS, value: {{ quote $v.controllers.replicas }}}
            - {name: CHART_VOTERS_IN_SET, value: {{ quote $voters }}}
            - {name: CHART_WAIT_SECONDS, value: {{ quote $v.restart.waitSeconds }}}
            - {name: CHART_SHUTDOWN_SECONDS, value: {{ quote $v.restart.shutdownSeconds }}}
            - {name: CHART_NAMESPACE, value: {{ quote $.Release.Namespace }}}
            - {name: CHART_MODE, value: {{ $v.mode }}}
            - {name: CHART_CERTIFICATES, value: {{ $security.certificates }}}
            - {name: CHART_SECURING_STEP, value: {{ quote $step }}}
            {{- if $security.auth }}
            {{- /* Until the plaintext listeners are closed, their clients keep all rights. */}}
            {{- $superUsers := print ";User:rookery-admin" (has $step (list 1 2) | ternary ";User:ANONYMOUS" "") }}
            {{- range $v.auth.superUsers }}{{ $superUsers = printf "%s;User:%s" $superUsers . }}{{ end }}
            - {name: CHART_SUPER_USERS, value: {{ $superUsers | replace "$" "$$" | quote }}}
            {{- end }}
            {{- if $external }}
            {{- $nodePort := eq $v.external.type "NodePort" }}
            - name: CHART_EXTERNAL_HOST
              {{- if $v.external.host }}
              value: {{ quote $v.external.host }}
              {{- else }}
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
              {{- end }}
            {{- range $sets }}
            - {name: CHART_EXTERNAL{{ with .suffix }}_{{ . }}{{ end }}_PORT, value: {{ quote .externalPort }}}
            {{- end }}
            - {name: CHART_EXTERNAL_PORT_STEP, value: {{ $nodePort | ternary 1 0 | quote }}}
            {{- end }}
            {{- include "rookery.configEnv" $config | trim | nindent 12 }}
            {{- with $v.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            {{- range $sets }}
            {{- if $broker }}
            - {name: client{{ lower .suffix }}, containerPort: {{ .port }}}
            - {name: internal{{ lower .suffix }}, containerPort: {{ add .port 2 }}}
            {{- end }}
            {{- if $external }}
            - {name: external{{ lower .suffix }}, containerPort: {{ add .port 3 }}}
            {{- end }}
            {{- if $voters }}
            - {name: controller{{ lower .suffix }}, containerPort: {{ add .port 1 }}}
            {{- end }}
            {{- end }}
            - {name: http, containerPort: 9644}
          # The other probes begin when this one has succeeded, so a long log recovery is not taken for a hang.
          startupProbe:
            exec: {command: [bash, /chart/joined]}
            periodSeconds: 3
            timeoutSeconds: 25
            failureThreshold: {{ div $v.restart.startupSeconds 3 }}
            terminationGracePeriodSeconds: {{ $restartSeconds }}
          readinessProbe:
            httpGet: {path: /health/ready, port: http}
            periodSeconds: 3
            timeoutSeconds: 3
            failureThreshold: 3
          # It does not depend on other nodes, because restarts make the loss of a quorum worse.
          livenessProbe:
            httpGet: {path: /health/live, port: http}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 12
            terminationGracePeriodSeconds: {{ $restartSeconds }}
          lifecycle:
            preStop:
              exec: {command: [bash, /chart/pre-stop]}
          resources: {{ toJson $set.resources }}
          securityContext: {{- include "rookery.containerSecurity" $ | nindent 12 }}
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - {name: data, mountPath: /var/lib/kafka/data}
            - {name: chart, mountPath: /chart, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            - {name: api, mountPath: /chart-api, readOnly: true}
            {{- if $mountsTls }}
            - {name: tls, mountPath: /chart-tls, readOnly: true}
            {{- end }}
            {{- if $users }}
            - {name: users, mountPath: /chart-users, readOnly: true}
            {{- end }}
            {{- with $v.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: chart
          configMap: {name: {{ $name }}}
        # In memory, because it holds a copy of the private key.
        - name: tmp
          emptyDir: {medium: Memory, sizeLimit: 64Mi}
        {{- if $mountsTls }}
        - name: tls
          secret:
            secretName: {{ $v.tls.secretName | default (print $name "-tls") | quote }}
            defaultMode: 288 # 0440
            items:
              - {key: tls.crt, path: tls.crt}
              - {key: tls.key, path: tls.key}
              - {key: ca.crt, path: ca.crt}
        {{- end }}
        {{- if $users }}
        - name: users
          secret: {secretName: {{ quote $v.auth.secretName }}, defaultMode: 288}
        {{- end }}
        - name: api
          projected:
            sources:
              # A week, because the kubelet may not renew the token of a terminating pod.
              - serviceAccountToken: {path: token, expirationSeconds: 604800}
              - configMap: {name: kube-root-ca.crt}
        {{- with $v.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $set.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ $set.storage.size }}}
{{- if $v.disruptionBudget.enabled }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}-{{ $component }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "rookery.labels" $ | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ toJson $selector }}
{{- end }}
{{- end }}
