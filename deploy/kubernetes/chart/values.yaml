# See docs/operations/kubernetes.md for installation and maintenance.

# The Stockade image. Push it to your own registry, and enter its full name here.
image: stockade:0.1.0

# A different image for the routers, so that you can upgrade them before the nodes. If it is empty, they use "image".
routerImage: ""

# Secrets with the credentials for your registry, for all pods. For example:
#   imagePullSecrets: [{name: registry}]
imagePullSecrets: []

# The workers on which all pods can run. Both values have the same form as in a pod's specification.
nodeSelector: {}
tolerations: []

# Kubernetes prefers to spread the nodes and the routers evenly over its zones. If this value is true, a pod waits for a
# worker in the right zone instead of starting in another one. See docs/operations/kubernetes.md.
strictZones: false

# Whether the chart installs the admission policy that keeps a stalled update from replacing further nodes. That needs
# the rights of a cluster administrator. Set it to false only if an administrator has installed the policy for you, as
# docs/operations/kubernetes.md describes.
updatePolicy: true

# Number of replicas per shard: 3 tolerate one node failure, and 5 tolerate two. With 5, also raise "nodes".
# You cannot change it after installation.
replicas: 3

# Number of Stockade nodes, at least as many as "replicas". Each one needs its own Kubernetes worker.
# That minimum is enough for one active shard. To sell more, raise "routers" instead.
# Before you lower this number, remove the nodes from the cluster as described in docs/operations/kubernetes.md.
nodes: 3

# Number of standalone routers. The stockade-http and stockade-ops Services send all traffic to the routers.
# To sell more, first add routers, then give the nodes more cores, and only then activate more shards.
# See docs/operations/scaling.md for the signs, and docs/operations/sizing.md for the numbers.
routers: 2

# Size of each node's volume.
# To increase it after installation, follow docs/operations/kubernetes.md.
storage: 20Gi

# Size of the backup volume, which needs space for 101 backups.
# If it is empty, an existing volume keeps its size. A new volume gets 100Gi, or the value of storage if you changed that.
backupStorage: ""

# When the CronJob creates a backup, in cron syntax. The volume keeps the last 100 backups.
backupSchedule: "7 * * * *"

# A container that runs after each backup, to copy the files in /backups to other storage. See docs/operations/backups.md.
backupUpload:
  # If it is empty, the chart runs no such container.
  image: ""
  command: []
  # Name of a secret whose keys become the container's environment variables.
  secret: ""

# Storage class of all volumes. If it is empty, Kubernetes uses its default class.
storageClass: ""

# A different storage class for the backup volume, which must not fail together with the nodes' volumes.
# You cannot change either class after installation.
backupStorageClass: ""

# Memory request and limit of each node. See docs/operations/sizing.md.
memory: 4Gi

# CPU request of each node and of each router, such as 4 or 500m. The pods have no CPU limit.
cpu: "1"
routerCPU: 500m

# The event exporter. It needs the secret stockade-exporter, which docs/operations/kubernetes.md describes.
exporter:
  # "postgres" or "webhook". If it is empty, the chart runs no exporter.
  destination: ""
  # Size of the exporter's volume, which holds a webhook's progress, and a snapshot during its delivery.
  storage: 5Gi
  # Settings for the exporter, as environment variables. For example:
  #   settings: {STOCKADE_TYPES: reservation.confirmed}
  settings: {}

# Settings for all nodes and routers, as environment variables. See docs/configuration.md. For example:
#   settings:
#     STOCKADE_LOG_LEVEL: debug
settings: {}
