{{- /* Refuses combinations of values that values.schema.json cannot explain well. This file creates no object. */ -}}
{{- $v := .Values -}}
{{- $name := include "rookery.name" . -}}
{{- $security := include "rookery.security" . | fromYaml -}}
{{- $step := int $v.securingStep -}}
{{- $policy := $v.networkPolicy | default dict -}}

{{- if not $v.image.repository -}}
{{- fail (print "image.repository is not set. Build the image from pack/Containerfile, push it to your registry, "
  "and set image.repository to its name.") -}}
{{- end -}}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,40}$" $name) -}}
{{- fail (printf (print "The objects would be named %s-..., but that prefix must start with a letter, contain "
  "no dot, and have at most 41 characters. Choose another release name, or set fullnameOverride.") $name) -}}
{{- end -}}
{{- /* The schema accepts false, which `helm upgrade --reuse-values` passes on from the chart of 0.9.0. */ -}}
{{- if $v.deriveClusterId -}}
{{- fail (print "deriveClusterId was removed. To keep the cluster's ID, replace it with clusterId, set to the ID that "
  "`rookery cluster cluster-id` prints in a pod. For a new cluster, remove it.") -}}
{{- end -}}
{{- if and (eq $v.mode "combined") (gt (int $v.controllers.replicas) (int $v.brokers.replicas)) -}}
{{- fail (print "With mode=combined, the controllers run in the broker pods, so controllers.replicas cannot "
  "exceed brokers.replicas. For a single node, set both to 1.") -}}
{{- end -}}
{{- if and (eq $v.mode "combined") $v.controllers.config -}}
{{- fail "controllers.config has no effect with mode=combined. Move its keys to config." -}}
{{- end -}}

{{- if and $step (not (and $security.tls $security.auth)) -}}
{{- fail "securingStep turns TLS and authentication on. Remove tls.enabled=false and auth.enabled=false." -}}
{{- end -}}
{{- if and (or $v.tls.secretName ($v.tls.issuer).name) (not $security.tls) -}}
{{- fail (print "tls.secretName or tls.issuer is set, but the listeners would be unencrypted. Remove it, or remove "
  "tls.enabled=false.") -}}
{{- end -}}
{{- if and $v.tls.secretName ($v.tls.issuer).name -}}
{{- fail "tls.secretName and tls.issuer are two sources of the certificate. Remove one." -}}
{{- end -}}
{{- /* Every release of the chart 0.9.0 that has TLS has these two values, and had other defaults. */ -}}
{{- if and $v.tls.enabled $v.tls.secretName (not $step) (not (and (hasKey $v.auth "enabled") (hasKey $policy "enabled"))) -}}
{{- fail (print "With tls.enabled and tls.secretName, also set auth.enabled and networkPolicy.enabled, because their "
  "defaults have changed. To keep an installation of the chart 0.9.0 as it is, set the missing ones to false. For a "
  "new one, set them to true.") -}}
{{- end -}}
{{- if and $security.auth (not $security.tls) -}}
{{- fail "auth.enabled needs tls.enabled, because the nodes authenticate each other with their certificate." -}}
{{- end -}}
{{- if and (or $v.auth.secretName $v.auth.superUsers) (not $security.auth) -}}
{{- fail (print "auth.secretName or auth.superUsers is set, but clients would not be authenticated. Turn "
  "authentication on, or remove them.") -}}
{{- end -}}
{{- if and (or $policy.clientsFrom $policy.metricsFrom) (not $security.networkPolicy) (not $step) -}}
{{- fail (print "networkPolicy.clientsFrom or metricsFrom is set, but there would be no NetworkPolicy. Set "
  "networkPolicy.enabled=true, or remove them.") -}}
{{- end -}}
{{- if and $security.networkPolicy $v.metrics.podMonitor.enabled (not $policy.metricsFrom) -}}
{{- fail "The NetworkPolicy would keep Prometheus from the PodMonitor's port. Name its pods in networkPolicy.metricsFrom." -}}
{{- end -}}
{{- range $v.auth.superUsers -}}
{{- if hasPrefix "User:" . -}}
{{- fail (printf "auth.superUsers takes user names. Write %s instead of %s." (trimPrefix "User:" .) .) -}}
{{- end -}}
{{- end -}}

{{- if and (or ($v.apply).secrets ($v.apply).options) (not $v.apply.file) -}}
{{- fail "apply.secrets or apply.options is set, but apply.file is empty. Add --set-file apply.file=FILE, or remove them." -}}
{{- end -}}

{{- if $v.external.enabled -}}
{{- if not (or (and $security.auth (has $step (list 0 3))) $v.external.allowUnauthenticated) -}}
{{- fail (print "external.enabled without authentication gives full access to everyone who can reach the Services. "
  "Turn authentication on, or confirm with external.allowUnauthenticated=true.") -}}
{{- end -}}
{{- if and $step (not $v.external.securedPort) -}}
{{- fail (print "With securingStep, external clients move to a second port. Set external.securedPort to a free port "
  "of the load balancers, or to the first of a free range of node ports.") -}}
{{- end -}}
{{- $first := eq $v.external.type "NodePort" | ternary $v.external.firstNodePort $v.external.port | int -}}
{{- $second := int $v.external.securedPort -}}
{{- if lt (sub (max $first $second) (min $first $second)) (eq $v.external.type "NodePort" | ternary (int $v.brokers.replicas) 1) -}}
{{- fail "external.securedPort gives a broker a port that is in use for plaintext clients. Choose another." -}}
{{- end -}}
{{- if and (eq $security.certificates "cert-manager") (not $v.external.host) -}}
{{- fail "With tls.issuer, the certificate needs the brokers' external names. Set external.host." -}}
{{- end -}}
{{- if and (eq $v.external.type "LoadBalancer") (not (contains "{id}" $v.external.host)) -}}
{{- fail (print "external.type=LoadBalancer needs a different name for each broker. Set external.host to a "
  "pattern such as kafka-{id}.example.com.") -}}
{{- end -}}
{{- if and (eq $v.external.type "NodePort") $v.external.sourceRanges -}}
{{- fail (print "external.sourceRanges restricts only load balancers. Set external.type=LoadBalancer, or remove "
  "it and use a firewall.") -}}
{{- end -}}
{{- end -}}

{{- $reserved := concat (include "rookery.managedConfig" . | fromYaml | keys) (list
  "node.id" "broker.id" "process.roles" "listeners" "advertised.listeners" "log.dir" "log.dirs" "metadata.log.dir"
  "controller.quorum.voters" "controller.quorum.auto.join.enable" "security.inter.broker.protocol"
  "authorizer.class.name" "super.users") -}}
{{- if $v.rack.enabled }}{{ $reserved = append $reserved "broker.rack" }}{{ end -}}
{{- $configs := dict "config" $v.config "brokers.config" $v.brokers.config
  "controllers.config" $v.controllers.config -}}
{{- range $path, $config := $configs -}}
{{- range $key, $value := $config -}}
{{- if not (regexMatch "^[a-z0-9]+([._-][a-z0-9]+)*$" $key) -}}
{{- fail (printf (print "%s has the key %q. Use the keys of server.properties, in lower case, such as "
  "log.retention.hours.") $path $key) -}}
{{- end -}}
{{- if has $key $reserved -}}
{{- fail (printf "%s cannot set %s, because the chart derives it from the other values. Remove it." $path $key) -}}
{{- end -}}
{{- if and (regexMatch "^(default|.*\\.topic|.*\\.log)\\.replication\\.factor$" $key)
  (gt (int $value) (int $v.brokers.replicas)) -}}
{{- fail (printf "%s sets %s to %v, but brokers.replicas is %v. Lower it, or add brokers."
  $path $key $value $v.brokers.replicas) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- $own := merge (dict) $v.brokers.config $v.config -}}
{{- if and (lt (int $v.brokers.replicas) 3)
  (not (and (hasKey $own "default.replication.factor") (hasKey $own "min.insync.replicas"))) -}}
{{- fail (printf (print "brokers.replicas=%v is too few for three replicas with min.insync.replicas=2, so one failed "
  "broker could lose acknowledged records. Keep three brokers, or accept that under config, with "
  "default.replication.factor: %[1]v and min.insync.replicas: 1.") $v.brokers.replicas) -}}
{{- end -}}
{{- $all := merge (dict) $own (include "rookery.defaultConfig" . | fromYaml) -}}
{{- if gt (int (get $all "min.insync.replicas")) (int $v.brokers.replicas) -}}
{{- fail (printf "min.insync.replicas is %v, but brokers.replicas is %v. Lower it, or add brokers."
  (get $all "min.insync.replicas") $v.brokers.replicas) -}}
{{- end -}}

{{- /*
Changes that a rolling restart cannot make. The lookups only refuse, and never change what is rendered. `helm template`
sees no installed release, so the StatefulSets' selectors and scripts/pre-stop guard the same in the cluster.
*/ -}}
{{- $installed := lookup "v1" "ConfigMap" .Release.Namespace $name -}}
{{- if and .Release.IsUpgrade (not $installed) -}}
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items -}}
{{- $labels := .metadata.labels | default dict -}}
{{- if and (eq (get $labels "app.kubernetes.io/instance") $.Release.Name)
  (regexMatch (printf "^%s-[0-9]+\\." $.Chart.Name) (get $labels "helm.sh/chart"))
  (ne .spec.serviceName (print $name "-nodes")) -}}
{{- fail (printf (print "nameOverride and fullnameOverride cannot change: pods named %s-... would start with empty "
  "volumes in place of %s. Restore the earlier values.") $name .metadata.name) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- with $installed.data -}}
{{- $app := get ($installed.metadata.labels | default dict) "app.kubernetes.io/name" -}}
{{- if ne $app (include "rookery.appName" $) -}}
{{- fail (printf (print "nameOverride cannot change, because the pods are selected by the label "
  "app.kubernetes.io/name=%s. Restore the earlier value.") $app) -}}
{{- end -}}
{{- if and $v.clusterId (not .clusterId) -}}
{{- fail "clusterId cannot change: this release takes its ID from its volumes. Remove clusterId." -}}
{{- end -}}
{{- if and $v.clusterId (ne .clusterId $v.clusterId) -}}
{{- fail (printf "clusterId cannot change: the volumes belong to the cluster %s. Set clusterId to that." .clusterId) -}}
{{- end -}}
{{- if ne .mode $v.mode -}}
{{- fail (printf "mode cannot change from %s to %s. Install another release, and mirror the topics to it."
  .mode $v.mode) -}}
{{- end -}}
{{- /* Only the chart of 0.9.0 recorded these numbers. */ -}}
{{- if or (lt (int $v.brokers.replicas) (int .brokers)) (lt (int $v.controllers.replicas) (int .controllers)) -}}
{{- fail (printf (print "The installed pods cannot drain their nodes. First upgrade with brokers.replicas=%s and "
  "controllers.replicas=%s, and lower them when that rollout has ended.") .brokers .controllers) -}}
{{- end -}}
{{- if not (has (int (sub $step (int .securingStep))) (list -1 0 1)) -}}
{{- fail (printf (print "securingStep cannot go from %d to %d at once, because old and new pods could not connect to "
  "each other. Keep it, or change it by one in each upgrade.") (int .securingStep) $step) -}}
{{- end -}}
{{- if and (eq .tls "false") $security.firstSetTls -}}
{{- fail (print "This release runs without TLS, and a rolling restart cannot turn it on at once. Set tls.enabled=false "
  "to keep it as it is, or follow \"Secure an open cluster\" in doc/kubernetes.md.") -}}
{{- end -}}
{{- if and (eq .tls "true") (not $security.firstSetTls) -}}
{{- fail (print "This release was installed with TLS, so tls.enabled cannot change, and securingStep does not apply. "
  "To turn TLS off, uninstall the release, which keeps the volumes, and install it again under the same name.") -}}
{{- end -}}
{{- end -}}
