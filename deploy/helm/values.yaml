# All objects are named after the release. deploy/README.md has the commands.

image:
  repository: typed-raft
  tag: ""  # default: the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: []  # names of secrets

# Read "Changing the number of nodes" in deploy/README.md before you change this in a running cluster.
replicas: 3

# Two secrets that you create first.
tlsSecret: typed-raft-tls  # ca.crt, tls.crt and tls.key
passwordSecret: typed-raft-password  # password

# Read "Changing the volumes" in deploy/README.md before you change this in a running cluster. That also applies to
# archiver.storage, and to a move of the archive between a volume and a bucket.
storage:
  size: 10Gi
  className: ""  # default: that of the Kubernetes cluster

resources:
  requests: {cpu: "1", memory: 1Gi}
  limits: {memory: 1Gi}

# Options of `typed-raft start`, without the dashes. Each replaces the chart's own setting of that option.
options:
  memory: 300  # the limit for data, in MB; resources.limits.memory must be 2.5 times this, plus 100 MB

oneNodePerMachine: true
nodeSelector: {}
tolerations: []
# These two apply to the nodes, not to the archiver.
affinity: {}  # in addition to oneNodePerMachine
topologySpreadConstraints: []  # one without a labelSelector counts this release's nodes

# Lets a drain evict only one node at a time.
disruptionBudget: true

# Runs the pods without their nodes, for `recover` and `restore`.
maintenance: false

archiver:
  enabled: false
  location: /archive/store  # a directory below /archive, on a volume of its own; or s3://BUCKET/PREFIX
  keep: 7d
  environmentSecret: ""  # a secret with the AWS_* variables
  storage:
    size: 50Gi
    className: ""
  resources:
    requests: {cpu: 100m, memory: 256Mi}

# Needs the Prometheus Operator.
serviceMonitor:
  enabled: false
  labels: {}
