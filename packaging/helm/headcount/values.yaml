# docs/operate/kubernetes.md is the manual of this chart.
image: headcount:0.6.0
imagePullPolicy: IfNotPresent
# Names of Secrets, or { name: … }. Those of global.imagePullSecrets are added.
imagePullSecrets: []
# The cluster's objects are named after the release, and in a subchart RELEASE-headcount or RELEASE-ALIAS. These values make
# it RELEASE-nameOverride, or fullnameOverride. The name cannot be changed later.
nameOverride: ""
fullnameOverride: ""
# Ending of the names that nodes announce to clients, such as cluster.local. If this and global.clusterDomain are empty, they
# end with .svc, which the search path of a pod completes.
clusterDomain: ""
# Number of nodes in the group `main`. The nodes of a group hold the same keys. Locks, pops and scripts need a majority of them.
replicas: 3
# More groups, which divide the keys with `main`, such as b: { replicas: 3 }. A group may have its own `storage`,
# `storageClassName`, `resources`, and the values from `podLabels` to `priorityClassName`. A group that is left out or has
# 0 replicas is drained, and its nodes are removed.
groups: {}
# Name of a Secret with the keys `password` and `cluster-secret`, such as one of External Secrets or Sealed Secrets. The
# chart then creates none, and ignores the two values below.
existingSecret: ""
# Password of the default user. Required without existingSecret.
password: ""
# Secret that the nodes share. If empty, `helm install` draws one, and `helm upgrade` keeps it. Argo CD and `helm template`
# cannot look it up, and so require this value.
clusterSecret: ""
# Whether the nodes read both from files. With false they get flags, which images before 0.6.0 need.
secretFiles: true
# More directives, such as timeout: 300. The pods need none to act as one Redis. Ids from INCR need a primary-prefix
# (docs/concepts/levels.md).
config: {}
tls:
  # Name of a Secret with the keys `tls.crt`, `tls.key` and `ca.crt`, such as one of cert-manager.
  secret: ""
  # Which connections use TLS: false, true, or "optional" for both kinds. Clients then have the port 6390, and HTTPS 6391.
  clients: false
  peers: false
  http: false
  # Whether clients need a certificate of the authority in `ca.crt`.
  clientCertificates: false
  # Name of another Secret for HTTPS, with `tls.crt` and `tls.key`.
  httpSecret: ""
  # A name in the certificate, which the chart's jobs verify. If empty, the name of the cluster.
  serverName: ""
# Whether the nodes of a group run on different machines: "preferred", "required" or "none".
antiAffinity: preferred
# The label that tells these machines apart, such as topology.kubernetes.io/zone.
topologyKey: kubernetes.io/hostname
# Whether the nodes of a group are spread over zones: "preferred" or "none". `topologySpreadConstraints` replace this rule.
zoneSpread: preferred
# Seconds after which a job gives up waiting for nodes, when groups or replicas change.
scaleTimeout: 3600
# Whether Prometheus finds the nodes by annotations. It has to log in, as a user in `config`: docs/operate/kubernetes.md#metrics.
prometheus: true
# "writes": a node that refuses writes, because its disk or maxmemory is full, gets no clients. As the nodes of a group hold the same
# data, that may be all of them at once. "reads": clients go on reading there. "decisions": like "writes", and a node without a majority
# gets no clients either, although it could count.
readyFor: writes
storage: 10Gi
storageClassName: null
# Set limits.memory: `maxmemory` follows from it.
resources:
  requests: { cpu: 500m, memory: 1Gi }
# `maxmemory` is this share of the memory limit less 64 MiB, unless `config` has that directive.
maxmemoryPercent: 70

# The Service for clients. It also takes clusterIP, externalIPs, externalTrafficPolicy, internalTrafficPolicy, ipFamilies,
# ipFamilyPolicy, loadBalancerClass, loadBalancerIP, loadBalancerSourceRanges, sessionAffinity, sessionAffinityConfig and
# trafficDistribution.
service:
  # If empty, the name of the cluster.
  name: ""
  type: ClusterIP
  labels: {}
  annotations: {}
  # By the names of the ports: redis, redis-tls, http, https.
  nodePorts: {}
serviceAccount:
  create: false
  # If empty, the name of the cluster with `create`, and otherwise the namespace's default account.
  name: ""
  annotations: {}
  # Whether pods get the account's token. Headcount does not use it.
  automount: false
# Each group has a budget of its own.
podDisruptionBudget: { enabled: true, maxUnavailable: 1 }
# For all objects of the chart. Pods get the labels, too.
commonLabels: {}
commonAnnotations: {}

# These apply to the pods of nodes and of jobs.
podLabels: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
# The rule of `antiAffinity` is added. Jobs do not get podAntiAffinity.
affinity: {}
# A constraint without a labelSelector spreads the pods of each group.
topologySpreadConstraints: []
priorityClassName: ""
runtimeClassName: ""
schedulerName: ""
dnsPolicy: ""
dnsConfig: {}
hostAliases: []
# A key replaces that of the default, which is
# { runAsNonRoot: true, runAsUser: 10001, runAsGroup: 10001, fsGroup: 10001, seccompProfile: { type: RuntimeDefault } }.
podSecurityContext: {}
# The same for the container: { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: [ALL] } }.
securityContext: {}
# Leaves the three ids out of the default, as OpenShift requires.
platformAssignsUser: false

# These apply to nodes only. Strings in `config` can refer to the variables as $(NAME), and to $(TOPOLOGY_REGION).
extraEnv: []
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []
initContainers: []
extraContainers: []
lifecycle: {}
# Changes to the probes, such as timeoutSeconds: 5. There is a startup probe only if it has some.
livenessProbe: {}
readinessProbe: {}
startupProbe: {}
terminationGracePeriodSeconds: 60
minReadySeconds: 0
updateStrategy: {}
persistentVolumeClaimRetentionPolicy: {}

# Values for the jobs alone: `resources`, those from `podLabels` to `priorityClassName`, both security contexts, and those
# from `extraEnv` to `extraVolumeMounts`.
jobs: {}
