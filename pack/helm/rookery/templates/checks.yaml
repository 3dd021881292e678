{{- /* Refuses combinations of values that values.schema.json cannot explain well. This file creates no object. */ -}}
{{- $v := .Values -}}
{{- $name := include "rookery.name" . -}}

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

{{- if and $v.tls.enabled (not $v.tls.secretName) -}}
{{- fail "tls.enabled needs tls.secretName: a Secret with tls.crt, tls.key and ca.crt." -}}
{{- end -}}
{{- if and $v.tls.secretName (not $v.tls.enabled) -}}
{{- fail (print "tls.secretName is set, but the listeners would be unencrypted. Set tls.enabled=true, or remove "
  "tls.secretName.") -}}
{{- end -}}
{{- if and $v.auth.enabled (not $v.tls.enabled) -}}
{{- fail "auth.enabled needs tls.enabled, because the nodes authenticate each other with their certificate." -}}
{{- end -}}
{{- if and $v.auth.enabled (not $v.auth.secretName) -}}
{{- fail "auth.enabled needs auth.secretName: a Secret whose keys are user names and whose values are passwords." -}}
{{- end -}}
{{- if and (or $v.auth.secretName $v.auth.superUsers) (not $v.auth.enabled) -}}
{{- fail (print "auth.secretName or auth.superUsers is set, but clients would not be authenticated. Set "
  "auth.enabled=true, or remove them.") -}}
{{- end -}}
{{- range $v.auth.superUsers -}}
{{- if hasPrefix "User:" . -}}
{{- fail (printf "auth.superUsers takes user names. Write %s instead of %s." (trimPrefix "User:" .) .) -}}
{{- end -}}
{{- end -}}

{{- if $v.external.enabled -}}
{{- if not (or $v.auth.enabled $v.external.allowUnauthenticated) -}}
{{- fail (print "external.enabled without auth.enabled gives full access to everyone who can reach the Services. "
  "Set auth.enabled=true, or confirm with external.allowUnauthenticated=true.") -}}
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

{{- /* Changes that a rolling restart cannot make. `helm template` sees no installed release, and skips these. */ -}}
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
{{- if lt (add1 $v.brokers.replicas) (int .brokers) -}}
{{- fail (printf (print "brokers.replicas cannot shrink from %s to %v in one upgrade: partitions could lose all "
  "their replicas. Set brokers.replicas=%s to keep the brokers. To remove brokers, drain the last one and lower "
  "the value by one, for each in turn.") .brokers $v.brokers.replicas .brokers) -}}
{{- end -}}
{{- if lt (int $v.controllers.replicas) (int .controllers) -}}
{{- fail (printf (print "controllers.replicas cannot shrink from %s to %v: the removed pods would remain "
  "voters, and the quorum could lose its majority.") .controllers $v.controllers.replicas) -}}
{{- end -}}
{{- if ne .tls (toString $v.tls.enabled) -}}
{{- fail (print "tls.enabled cannot change in a rolling restart, because old and new pods could not connect to "
  "each other. Uninstall the release, which keeps the volumes, and install it again under the same "
  "name.") -}}
{{- end -}}
{{- end -}}
