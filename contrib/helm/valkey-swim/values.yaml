# docs/kubernetes.md explains these values. Those marked "fixed" cannot be changed by an upgrade.

# "cluster" shares the keys among shards. "set" keeps one data set, which clients find through the Sentinel protocol. Fixed.
mode: cluster
# The number of shards of a cluster. An upgrade that changes it moves the slots, and restarts no server.
shards: 3
# The number of replicas of each primary. A set needs two or more. In a cluster it is fixed.
replicas: 2
# The name that clients of a set ask the Sentinel port for.
sentinelName: mymaster

# The image that packaging/Containerfile builds.
image:
  repository: valkey-swim
  tag: "9.1"
  pullPolicy: IfNotPresent
  pullSecrets: []

# Keep the memory limit at about twice maxmemory, because a full sync and a rewrite of the append-only file fork the server.
# A CPU limit is not advisable: a server that is throttled for a second loses its lease.
maxmemory: 512mb
resources:
  requests: {cpu: 100m, memory: 1Gi}
  limits: {memory: 1Gi}

# The sidecar that reports the death of the server's container.
keeper:
  resources:
    requests: {cpu: 10m, memory: 16Mi}
    limits: {memory: 64Mi}

# With 1 or more, a reply waits until this many replicas have the write, so that no failover loses it.
minSyncReplicas: 0
# With true, a shard that has lost most of its voters goes on serving. If they were only cut off, the shard has two primaries for
# a while, and all writes to one of them are dropped, even confirmed ones. This is meant for caches without volumes.
serveWithoutMajority: false
# More lines for valkey.conf.
extraConfig: ""

persistence:
  # With false, a pod that is deleted or evicted loses its data and its vote. Fixed, like the other two.
  enabled: true
  size: 10Gi
  # The default storage class is used if this is empty.
  storageClass: ""

# The name of a Secret of your own, with the keys cluster-secret, password, and password-USER for each user (including "metrics").
# If this is empty, the chart generates them and keeps them across upgrades, with a separate Secret for each of auth.users.
existingSecret: ""
auth:
  # Whether clients need a password. Fixed.
  enabled: true
  # ACL users and their rules, for example {app: "~* &* +@all -@admin"}.
  users: {}

tls:
  # TLS for clients, replication and the Sentinel port. Fixed.
  enabled: false
  # The name of a Secret with tls.crt, tls.key and ca.crt. The servers use the certificate as clients, too.
  existingSecret: ""
  # Whether clients need a certificate.
  authClients: false

# The servers of a shard are placed in different failure domains: "node" or "zone". With "zone", a pod that does not have the
# label topology.kubernetes.io/zone uses its node.
failureDomain: node
# If this is empty, the pods are spread evenly over the failure domains where possible.
topologySpreadConstraints: []
affinity: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}
# A deleted pod first waits for its append-only file or, if it has no volume and the only copy of a shard, for a replica to connect.
# That wait may take all but 90 s of this period, and at least 60 s. A primary then waits up to 60 s for a replica to finish its sync.
terminationGracePeriodSeconds: 150
clusterDomain: cluster.local

# These satisfy the "restricted" Pod Security Standard.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 999
  runAsGroup: 999
  fsGroup: 999
  seccompProfile: {type: RuntimeDefault}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}

podDisruptionBudget:
  enabled: true

networkPolicy:
  # Only the servers may reach the cluster bus.
  enabled: true
  # Who may reach the client ports, as NetworkPolicy peers. The default is every pod of the namespace.
  clients:
    - podSelector: {}
  # Who may reach the metrics. The default is every pod of every namespace.
  scrapers:
    - namespaceSelector: {}

metrics:
  enabled: true
  resources:
    requests: {cpu: 10m, memory: 64Mi}
    limits: {memory: 128Mi}
  # A ServiceMonitor and a PrometheusRule with the alerts. They need the Prometheus Operator.
  prometheusOperator:
    enabled: false
    # The labels by which your Prometheus selects them.
    labels: {}
    interval: 15s

# The Jobs that move slots when an upgrade changes the number of pods.
scaling:
  # The --patience of valkey-swim scale.
  patienceSeconds: 300
  resources:
    requests: {cpu: 10m, memory: 64Mi}
    limits: {memory: 128Mi}
