{{- $v := .Values -}}
{{- if ($v.apply).file -}}
{{- $name := include "rookery.name" . -}}
{{- $security := include "rookery.security" . | fromYaml -}}
{{- $generated := eq $security.certificates "generated" -}}
# The Job needs neither the rights nor the cloud role of the nodes' account.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}-apply
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "rookery.labels" . | nindent 4 }}
automountServiceAccountToken: false
---
# A Secret, because Strimzi's manifests can come with their passwords.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-apply
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "rookery.labels" . | nindent 4 }}
type: Opaque
data:
  apply.yaml: {{ b64enc $v.apply.file }}
  {{- if not $security.auth }}
  {{- $lines := list (printf "bootstrap.servers=%s.%s.svc.%s:9092" $name .Release.Namespace $v.clusterDomain) }}
  {{- if $security.tls }}
  {{- $lines = concat $lines (list "security.protocol=SSL" "ssl.truststore.type=PEM" "ssl.truststore.location=/chart/ca.crt") }}
  {{- end }}
  client.properties: {{ join "\n" $lines | b64enc }}
  {{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  # A Job cannot change, so with `helm template` other values must give another Job.
  name: {{ $name }}-apply-{{ print (toJson $v) .Chart.Version .Chart.AppVersion | sha256sum | trunc 8 }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "rookery.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  backoffLimit: 2
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      labels:
        {{- include "rookery.selector" . | nindent 8 }}
        app.kubernetes.io/component: apply
    spec:
      restartPolicy: Never
      serviceAccountName: {{ $name }}-apply
      {{- include "rookery.podSpec" (list . $v.brokers) | nindent 6 }}
      containers:
        - name: apply
          image: {{ include "rookery.image" . }}
          imagePullPolicy: {{ $v.image.pullPolicy }}
          command:
            - rookery
            - apply
            - --file=/chart/apply.yaml
            - --command-config=/chart/client.properties
            {{- if $v.apply.secrets }}
            - --secrets=/secrets
            {{- end }}
            - --timeout=600
            {{- range $v.apply.options }}
            - {{ replace "$" "$$" . | quote }}
            {{- end }}
          resources: {requests: {cpu: 100m, memory: 64Mi}, limits: {memory: 1Gi}}
          securityContext: {{- include "rookery.containerSecurity" . | nindent 12 }}
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - {name: chart, mountPath: /chart, readOnly: true}
            {{- range $i, $secret := $v.apply.secrets }}
            - {name: secret-{{ $i }}, mountPath: {{ print "/secrets/" $secret | quote }}, readOnly: true}
            {{- end }}
      volumes:
        # The kubelet starts the container when the brokers have added these keys.
        - name: chart
          projected:
            defaultMode: 288 # 0440
            sources:
              - secret: {name: {{ $name }}-apply}
              {{- if $security.auth }}
              - secret: {name: {{ $name }}-admin, items: [{key: client.properties, path: client.properties}]}
              {{- else if $security.tls }}
              - secret:
                  name: {{ $v.tls.secretName | default (print $name ($generated | ternary "-ca" "-tls")) | quote }}
                  items: [{key: ca.crt, path: ca.crt}]
              {{- end }}
        {{- range $i, $secret := $v.apply.secrets }}
        - name: secret-{{ $i }}
          secret: {secretName: {{ quote $secret }}, defaultMode: 288}
        {{- end }}
{{- end }}
