# docs/operating/kubernetes.md explains the installation. The release name is part of every node's id: at most 36 of a-z, 0-9 and '-'.

# The number of nodes. Three survive the loss of one. Change it with Helm, not with `kubectl scale`: the chart derives the
# seeds from it, and drains nodes before their pods are deleted.
replicas: 3

image:
  repository: aitta
  # Empty: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
# Such as [{name: my-registry}].
imagePullSecrets: []

security:
  # false: nothing is encrypted, and everyone who can reach the pods may do everything. Only for tests.
  enabled: true
  # A Secret with tls.crt, tls.key and ca.crt. The certificate must be valid for all pods, by their names in the
  # headless Service, and for the Service of clients.
  tlsSecret: aitta-tls
  # A Secret with the token of the first administrator (admin-token), and a token file that has its hash (tokens).
  # Commands in the pods and the chart's Jobs use this token.
  tokensSecret: aitta-tokens
  # A Secret with the authorities (ca.crt) whose client certificates identify users. They must be others than those of
  # tlsSecret. Empty: clients use only tokens.
  clientCaSecret: ""

# More settings for the nodes, in the format of reference.conf. A change restarts the pods, one at a time.
#   config: |
#     aitta.store.block-cache = 1 GiB
config: ""
# More arguments for `aitta serve`.
extraArgs: []
# More environment variables for the nodes, such as [{name: AITTA_LOG_FORMAT, value: json}].
extraEnv: []
# More volumes for the nodes, for example with a configuration of Logback.
extraVolumes: []
extraVolumeMounts: []
# Options for the Java VM of a node. The heap is half of resources.limits.memory, unless -Xmx is given here.
javaOptions: "-XX:MaxRAMPercentage=50 -Dsun.net.inetaddr.ttl=5"

# Set no CPU limit, because a node that is throttled for a second looks dead.
# With 2Gi, a value may have 32 MiB. With 4Gi or more, it may have 64 MiB.
resources:
  requests: {cpu: "1", memory: 2Gi}
  limits: {memory: 2Gi}

# Kubernetes does not allow changing these after the installation.
storage:
  size: 20Gi
  # Empty: the cluster's default class.
  className: ""

# For the nodes and the Jobs.
nodeSelector: {}
tolerations: []
# For the nodes only.
affinity: {}
priorityClassName: ""
podLabels: {}
podAnnotations: {}
# The chart adds the labelSelector, and nodeTaintsPolicy: Honor. If there are more pods than usable machines, pods share
# machines. With minDomains: 3 in the first entry, a pod stays Pending instead while fewer than three machines are usable.
topologySpreadConstraints:
  - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule}
  - {maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: ScheduleAnyway}

networkPolicy:
  enabled: true
  # Who may connect to the gRPC and Redis ports, as the `from` of a NetworkPolicy. Empty: nobody.
  clients:
    - podSelector: {matchLabels: {aitta-client: "true"}}
  # Who may connect to the HTTP port, such as Prometheus. Empty: nobody.
  monitors:
    - podSelector: {matchLabels: {aitta-monitor: "true"}}
  # More `egress` rules for the nodes, for example to a collector of traces.
  extraEgress: []

# For the Prometheus Operator. Add Prometheus to networkPolicy.monitors too.
serviceMonitor:
  enabled: false
  # A Secret with the token of a user with the role monitor (token).
  tokenSecret: aitta-monitor
  interval: 15s
  # The labels by which your Prometheus selects ServiceMonitors.
  labels: {}

backup:
  # s3://BUCKET/PREFIX, which no other installation writes to. Empty: no backups.
  location: ""
  # A Secret with the key "backup.key", from `aitta backup key create`. Empty: the backups are not encrypted.
  keySecret: ""
  # true: a Deployment ships all changes every 2 s, and any time within `retention` can be restored.
  # false: a CronJob makes backups by `schedule` and `keep`.
  follow: false
  # The value of `aitta backup create --follow --retention`.
  retention: 7d
  schedule: "17 * * * *"
  # The value of `aitta backup create --keep`.
  keep: 48
  # More arguments for `aitta backup create`.
  extraArgs: []

restore:
  # s3://BUCKET/PREFIX. `helm install` restores this backup into the new cluster. Upgrades ignore it.
  location: ""
  # The backup.keySecret of that backup. Empty: it is not encrypted, and its users need --with-users in extraArgs.
  keySecret: ""
  # More arguments for `aitta restore`, such as [--until, "2026-11-20T10:15:00Z"].
  extraArgs: []

s3:
  # For backup and restore: a Secret with AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION and, unless it is Amazon's
  # S3, AWS_ENDPOINT_URL. Empty: they come from jobs.extraEnv, or from the role of the pod.
  secret: aitta-s3

# The pods that back up, restore, scale down, and check an upgrade.
jobs:
  resources:
    requests: {cpu: 250m, memory: 256Mi}
    limits: {memory: 1536Mi}
  # Empty: the namespace's default.
  serviceAccountName: ""
  podAnnotations: {}
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []

# Stores the binlog in a PostgreSQL database. This cannot be changed after the first start.
postgres:
  enabled: false
  url: "jdbc:postgresql://postgres:5432/aitta"
  # The port in the URL, for the NetworkPolicy.
  port: 5432
  user: aitta
  # A Secret with the key "password".
  passwordSecret: aitta-db

# The domain of the Kubernetes cluster.
clusterDomain: cluster.local
