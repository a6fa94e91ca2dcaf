# docs/kubernetes.md has the steps to install, scale and upgrade.

image:
  # Required. Build the image with deploy/build-image.sh, and push it to your registry.
  repository: ""
  # The chart's appVersion if empty.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# How many pods run: 1, 3, 5, 7 or 9. After the first start, also run `ftqueue replicas set`.
replicas: 3
# Leave it false for the first start. Set it to true when you first change `replicas`, and keep it so.
join: false

clusterName: ftqueue
# Required: a Secret with the entry cluster.key, which encrypts the traffic between the replicas.
clusterKeySecret: ""
# A Secret with the entries tls.crt and tls.key. With it, callers must use TLS.
tlsSecret: ""
# A Secret with the entry callers.toml. With it, callers need a token.
callersSecret: ""

# The request and the limit of each pod. The replica refuses pushes before it needs more.
memory: 1Gi
# A request only: a replica that is throttled holds up the others.
cpu: 500m

# Kubernetes does not let an upgrade change these two.
storage:
  size: 10Gi
  # The default class if empty.
  className: ""

# Prometheus' metrics, at port 7200.
metrics:
  enabled: true

# The status page and the JSON API, at port 7081.
http:
  enabled: false
  # The host names by which browsers reach it, besides localhost and the names of the Service.
  hosts: []

# What the scheduler does if it cannot spread the pods evenly: DoNotSchedule or ScheduleAnyway.
spread:
  zones: ScheduleAnyway
  nodes: DoNotSchedule

# More variables for `ftqueue serve`, such as FTQUEUE_LOG: debug.
env: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""
