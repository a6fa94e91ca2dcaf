# docs/operations/kubernetes.md has the steps to install, and docs/reference/helm.md the details.

image:
  # Required. Build the image with deploy/build-image.sh, and push it to your registry.
  repository: ""
  # The chart's appVersion if empty.
  tag: ""
  pullPolicy: IfNotPresent
  # The names of Secrets.
  pullSecrets: []
# The same in the form of a pod: [{ name: my-registry }]. The pods get both lists.
imagePullSecrets: []

# How many pods run: 1, 3, 5, 7 or 9. After the first start, also run `ftqueue replicas set`.
replicas: 3
# Whether `helm install` makes a new cluster of empty volumes. Argo CD and `helm template` always install, so set it to false
# there after the first start.
init: true
# Set it together with a new image, so that you can still roll back. Set it to false to finish the upgrade.
holdUpgrade: false
# How long a pod that must stop waits while the cluster needs it for a majority. It then stops anyway. 0 turns the wait off.
stopWaitSeconds: 3600

clusterName: ftqueue
# Required: a Secret with the entry cluster.key, which encrypts the traffic between the replicas.
# For `sqs` with callersSecret, it also needs the entry sqs.key.
clusterKeySecret: ""
# Required: a Secret with the entries tls.crt and tls.key. Callers must use TLS.
tlsSecret: ""
# Required: a Secret with the entry callers.toml. Callers need a token.
callersSecret: ""
# Set it to do without one of these two, or both. Without callers, every pod that reaches the replicas can do everything.
trustedNetwork: false

# Set it if pods have IPv6 addresses. The replicas then listen on [::], which takes IPv4 too.
# It is off by default, because a replica cannot listen there if its node's kernel lacks IPv6.
ipv6: false
# The DNS domain of the Kubernetes cluster. The HTTP port accepts the names of the Services and the pod in this domain.
clusterDomain: cluster.local

# The request and the limit of each pod. The replica refuses pushes before it needs more.
memory: 1Gi
# A request only: a replica that is throttled holds up the others.
cpu: 500m
# The container's `requests` and `limits`. They take precedence over `memory` and `cpu`.
# A limit without a request is also the request. A memory request without a limit is also the limit.
resources: {}

# Kubernetes does not let an upgrade change these two.
storage:
  size: 10Gi
  # The default class if empty.
  className: ""

backup:
  # When a CronJob makes a backup, such as "0 3 * * *". There is no CronJob if this is empty.
  schedule: ""
  # Required for backups: a PersistentVolumeClaim that you create, so that it outlasts the release.
  claim: ""
  # How many backups of this clusterName stay on the volume. It needs space for one more.
  keep: 7
  # A backup that takes longer has failed.
  deadlineSeconds: 3600
  # Required with callersSecret: a Secret with the entry token, of a caller that has backup = true.
  tokenSecret: ""
  # With tlsSecret: a Secret with the entry ca.crt, if tlsSecret lacks it.
  caSecret: ""
  # For the pods that back up and restore.
  podLabels: {}
  podAnnotations: {}
  # The name of a file on the volume. With it, `helm install` restores that backup, and starts no replica.
  restore: ""

# Prometheus' metrics, at port 7200.
metrics:
  enabled: true
  # These two need the Prometheus Operator.
  podMonitor:
    enabled: false
    # The labels by which your Prometheus selects PodMonitors.
    labels: {}
    # Prometheus' defaults if empty.
    interval: ""
    scrapeTimeout: ""
    # For a cluster with callersSecret: a Secret with the entry token, of a caller that has monitor = ["*"].
    tokenSecret: ""
    # If empty, Prometheus trusts the entry ca.crt of tlsSecret, and expects the name of the headless Service.
    tlsConfig: {}
    relabelings: []
    metricRelabelings: []
  # The rules of deploy/alerts.yml, limited to this release. They need the PodMonitor.
  prometheusRule:
    enabled: false
    # The labels by which your Prometheus selects rules.
    labels: {}
    # The names of alerts to leave out, such as FTQueueItemHeld.
    disabled: []

# The status page and the JSON API, at port 7081.
http:
  enabled: false
  # The host names by which browsers reach it, besides localhost and the names of the Services and the pod.
  hosts: []

# The API of Amazon SQS, at port 9324. With callersSecret, requests must be signed: see clusterKeySecret.
sqs:
  enabled: false
  # How the URLs of queues begin, such as https://sqs.example.org. If empty, they have the host that the client called.
  url: ""
  # The host names by which clients reach it, besides localhost and the names of the Services and the pod.
  # They are needed only without tlsSecret and callersSecret.
  hosts: []
  # Set it if the storage class encrypts its volumes. Queues then accept the attributes that ask for encryption.
  disksAreEncrypted: false

# What the scheduler does if it cannot spread the pods evenly: DoNotSchedule or ScheduleAnyway.
spread:
  zones: ScheduleAnyway
  nodes: DoNotSchedule
# These replace `spread`. A constraint without a labelSelector selects the pods of this release.
topologySpreadConstraints: []
affinity: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""

# More variables for `ftqueue serve`, such as FTQUEUE_LOG: debug.
env: {}
# These are added to the container's `env`, `envFrom` and `volumeMounts`, and to the pod's `volumes`.
extraEnv: []
extraEnvFrom: []
extraVolumeMounts: []
# The names data, key, tls and callers are taken.
extraVolumes: []

# For all objects and the pods. Not for the volume claims, whose template Kubernetes does not let an upgrade change.
commonLabels: {}
commonAnnotations: {}
podLabels: {}
podAnnotations: {}
statefulSetAnnotations: {}
# The Service for callers.
service:
  annotations: {}

serviceAccount:
  create: false
  # If empty: the StatefulSet's name with `create`, and otherwise the namespace's default account.
  name: ""
  # For the account that the chart creates.
  annotations: {}
  # Whether the pods get the account's token. The replica does not need it.
  automount: false

# Whether runAsUser, runAsGroup and fsGroup are 65532. Set it to false on OpenShift, which assigns these itself.
fixedUser: true
# Each field replaces the chart's field of that name, and the others stay. The chart's fields meet the `restricted` standard.
# The pod has runAsNonRoot, runAsUser, runAsGroup, fsGroup, fsGroupChangePolicy and seccompProfile.
podSecurityContext: {}
# The container has allowPrivilegeEscalation, readOnlyRootFilesystem and capabilities.
securityContext: {}
