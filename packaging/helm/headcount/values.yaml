# docs/operate/kubernetes.md is the manual of this chart.
image: headcount:0.5.0
imagePullPolicy: IfNotPresent
# Number of nodes in the group `main`. The nodes of a group hold the same keys.
replicas: 3
# More groups, which divide the keys with `main`, such as b: { replicas: 3 }. A group may have its own `storage`,
# `storageClassName` and `resources`. A group that is left out or has 0 replicas is drained, and its nodes are removed.
groups: {}
# Name of a Secret with the keys `password` and `cluster-secret`, such as one of External Secrets or Sealed Secrets. The
# chart then creates none, and ignores the two values below.
existingSecret: ""
# Password of the default user. Required without existingSecret.
password: ""
# Secret that the nodes share. If empty, it is derived from the first password. Argo CD derives it anew at each sync: set
# it before you change the password there.
clusterSecret: ""
# More directives, such as maxmemory: 2gb. Unless the application only counts, begin with these three, which make the pods
# behind the Service act as one Redis (docs/concepts/primary.md):
#   primary-prefix: "*"
#   primary-quorum: yes
#   single-server-view: yes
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
  # A name in the certificate, which the chart's jobs verify. If empty, the name of the release.
  serverName: ""
# Whether the nodes of a group run on different machines: "preferred", "required" or "none".
antiAffinity: preferred
# The label that tells these machines apart, such as topology.kubernetes.io/zone.
topologyKey: kubernetes.io/hostname
# Seconds after which a job gives up waiting for nodes, when groups or replicas change.
scaleTimeout: 3600
# Whether Prometheus finds the nodes by annotations. They carry no login, so everybody in the Kubernetes cluster can read the metrics.
prometheus: true
# "writes": a node that refuses writes, because its disk or maxmemory is full, gets no clients. As the nodes of a group hold the same
# data, that may be all of them at once. "reads": clients go on reading there.
readyFor: writes
storage: 10Gi
storageClassName: null
resources:
  requests: { cpu: 500m, memory: 1Gi }
