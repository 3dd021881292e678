# The manual's page "Kubernetes and Compose" (doc/kubernetes.md) explains these values.

image:
  # Required: where you pushed the image that you built from pack/Containerfile.
  repository: ""
  # Default: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of Secrets with registry credentials.
  pullSecrets: []

# Objects are named RELEASE-rookery-..., or RELEASE-... if the release's name contains "rookery". nameOverride replaces
# "rookery" there and in the label app.kubernetes.io/name. fullnameOverride replaces the whole prefix.
# Neither can change after the installation, because the volumes are found by name.
nameOverride: ""
fullnameOverride: ""

serviceAccount:
  # For example eks.amazonaws.com/role-arn, for an S3 role. The account's name is the prefix of the objects.
  annotations: {}

# combined: one StatefulSet of brokers, whose first controllers.replicas pods are also controllers.
# separate: one StatefulSet of brokers and one of controllers.
# The mode cannot change after the installation.
mode: combined

# The output of `rookery storage random-uuid`. Default: the ID on the volumes, or a random one if all are empty.
clusterId: ""
clusterDomain: cluster.local

# Keys of server.properties for all nodes, such as `log.retention.hours: 72`.
# With tiered storage, every release needs its own rsm.config.key.prefix.
config: {}

brokers:
  # New brokers get their share of the replicas, and departing ones are drained first.
  # Fewer than three need default.replication.factor and min.insync.replicas in `config`.
  replicas: 3
  # Keys of server.properties for these pods. They override `config`.
  config: {}
  storage:
    size: 20Gi
    # Default: the cluster's default StorageClass.
    className: ""
  resources:
    requests: {cpu: 500m, memory: 1Gi}
    limits: {memory: 2Gi}
  # Whether these pods must ("required") or should ("preferred") run on different Kubernetes nodes.
  antiAffinity: preferred
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  podLabels: {}
  podAnnotations: {}

controllers:
  # The number of voters: 1, 3, 5 or 7.
  replicas: 3
  # The other keys apply only with `mode: separate`.
  config: {}
  storage:
    size: 2Gi
    className: ""
  resources:
    requests: {cpu: 100m, memory: 256Mi}
    limits: {memory: 1Gi}
  antiAffinity: preferred
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  podLabels: {}
  podAnnotations: {}

tls:
  # TLS on all Kafka listeners. Nodes authenticate each other with their certificate. Default: true.
  # false makes an open cluster: no TLS, no authentication and no NetworkPolicy.
  # enabled: false

  # By default, the pods generate a certificate authority in the Secret NAME-ca, and renew their own certificates.
  # Choose one of the two other sources before the installation.
  # An issuer of cert-manager that provides ca.crt, such as {name: internal-ca, kind: ClusterIssuer}.
  issuer: {}
  # A Secret with tls.crt, tls.key and ca.crt. The certificate must be valid for servers and clients, and for the names
  # NAME.NAMESPACE.svc.cluster.local and *.NAME-nodes.NAMESPACE.svc.cluster.local.
  secretName: ""

auth:
  # Clients authenticate with SCRAM-SHA-512, and ACLs are enforced. The Secret NAME-admin gets a generated
  # administrator. Default: true with TLS.
  # enabled: false

  # A Secret with more users. Each key is a user name, and each value is that user's password.
  secretName: ""
  # Names of more users that need no ACLs.
  superUsers: []

networkPolicy:
  # Only this release's pods can reach the ports of the nodes. Default: true with TLS.
  # enabled: false

  # The peers that can reach the client port, in the syntax of a NetworkPolicy's `from`. Default: all.
  clientsFrom: []
  # The peers that can reach /metrics, which has no authentication. Default: none.
  metricsFrom: []

# Secures a cluster that was installed with tls.enabled=false, in three upgrades. See the manual.
securingStep: 0

apply:
  # The text of a file for `rookery apply`, with topics, users and ACLs or with Strimzi's manifests. A Job applies it after
  # each installation and upgrade. Use `--set-file apply.file=kafka.yaml`.
  file: ""
  # Names of Secrets with passwords. The file refers to one as `password: {file: /secrets/NAME/KEY}`.
  secrets: []
  # More options of the command, such as `--prune=acls,configs`.
  options: []

rack:
  # Sets broker.rack to a label of the pod's Kubernetes node, and spreads the pods evenly over that label's values.
  # This creates a ClusterRole that allows reading nodes.
  enabled: false
  topologyKey: topology.kubernetes.io/zone

external:
  # A Service for each broker, for clients outside Kubernetes.
  enabled: false
  # LoadBalancer or NodePort.
  type: LoadBalancer
  # The host name that each broker advertises. {id} stands for its node ID, as in "kafka-{id}.example.com".
  # With NodePort, the default is the IP address of the pod's Kubernetes node.
  host: ""
  # With LoadBalancer: the port of each load balancer.
  port: 9095
  # With NodePort: broker N gets the port firstNodePort + N.
  firstNodePort: 30920
  # With securingStep: the second port of each load balancer, or the first of a second range of node ports.
  securedPort: 0
  # Annotations of each Service. {id} works in their values too.
  annotations: {}
  # With LoadBalancer: the address ranges that may connect. Default: all.
  sourceRanges: []
  # Allows external access without authentication.
  allowUnauthenticated: false

metrics:
  # Adds the prometheus.io/scrape annotations to the pods.
  annotations: true
  podMonitor:
    # Creates a PodMonitor for the Prometheus Operator.
    enabled: false
    interval: 30s
    labels: {}

restart:
  # How long a restarting pod waits until stopping it is safe. After that it stops anyway. A drain has no limit.
  waitSeconds: 600
  # The time for the shutdown itself.
  shutdownSeconds: 60
  # How long a starting pod may take to recover its logs and catch up. After that, Kubernetes restarts it.
  startupSeconds: 86400

disruptionBudget:
  # Allows evicting one pod of each StatefulSet at a time.
  enabled: true

# The user and group of the processes and their volumes. On OpenShift, set all three to null.
podSecurityContext:
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000

# More environment variables, volumes and mounts for all nodes, in the syntax of a pod.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
