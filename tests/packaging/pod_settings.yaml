# Values that pods.rs looks for in the rendered chart, and that api_server/run has Kubernetes accept.
global: { imagePullSecrets: [shared] }
imagePullSecrets: [{ name: own }, shared]
groups: { b: { replicas: 1, nodeSelector: { pool: large } } }
service:
  type: LoadBalancer
  annotations: { internal: "true" }
  nodePorts: { http: 30080 }
  loadBalancerSourceRanges: [192.0.2.0/24]
serviceAccount: { create: true, name: counts, annotations: { role: backups } }
podDisruptionBudget: { maxUnavailable: 0 }
commonLabels: { team: shop }
commonAnnotations: { owner: shop }
podLabels: { tier: data }
podAnnotations: { mesh: "on" }
nodeSelector: { disk: ssd }
tolerations: [{ key: data, operator: Exists }]
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [{ matchExpressions: [{ key: disk, operator: Exists }] }] }
  podAntiAffinity:
    preferredDuringSchedulingIgnoredDuringExecution:
      - { weight: 1, podAffinityTerm: { topologyKey: rack, labelSelector: { matchLabels: { tier: data } } } }
topologySpreadConstraints: [{ maxSkew: 1, topologyKey: zone, whenUnsatisfiable: DoNotSchedule }]
priorityClassName: high
schedulerName: other
dnsPolicy: ClusterFirst
dnsConfig: { options: [{ name: ndots, value: "4" }] }
hostAliases: [{ ip: 192.0.2.1, hostnames: [old] }]
podSecurityContext: { runAsUser: 1000680000, runAsGroup: 0 }
securityContext: { readOnlyRootFilesystem: false }
config: { backup-dir: $(BACKUPS) }
extraEnv: [{ name: BACKUPS, value: /backups/$(POD_NAME) }]
extraEnvFrom: [{ configMapRef: { name: more } }]
extraVolumes: [{ name: backups, emptyDir: {} }]
extraVolumeMounts: [{ name: backups, mountPath: /backups }]
initContainers: [{ name: first, image: a, securityContext: &restricted { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } } }]
extraContainers: [{ name: upload, image: a, securityContext: *restricted }]
lifecycle: { preStop: { exec: { command: [sleep, "5"] } } }
livenessProbe: { timeoutSeconds: 5 }
readinessProbe: { periodSeconds: 1 }
startupProbe: { failureThreshold: 30 }
terminationGracePeriodSeconds: 120
updateStrategy: { type: RollingUpdate }
persistentVolumeClaimRetentionPolicy: { whenDeleted: Delete }
jobs:
  podAnnotations: { mesh: "off" }
  resources: { limits: { memory: 128Mi } }
  extraEnv: [{ name: TZ, value: UTC }]
  extraVolumes: [{ name: scratch, emptyDir: {} }]
  extraVolumeMounts: [{ name: scratch, mountPath: /tmp }]
