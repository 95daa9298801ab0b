# See docs/operations/kubernetes.md for installation and maintenance.

# The Stockade image. Push it to your own registry, and enter its full name here.
image: stockade:0.1.0

# Number of Stockade nodes, at least 3. Each one needs its own Kubernetes worker.
# Before you lower this number, remove the nodes from the cluster as described in docs/operations/kubernetes.md.
nodes: 3

# Number of standalone routers. The stockade-http and stockade-ops Services send all traffic to the routers.
routers: 2

# Size of each node's volume and of the backup volume.
# To increase it after installation, follow docs/operations/kubernetes.md.
storage: 20Gi

# Memory request and limit of each node. See docs/operations/sizing.md.
memory: 4Gi

# Settings for all nodes and routers, as environment variables. See docs/configuration.md. For example:
#   settings:
#     STOCKADE_LOG_LEVEL: debug
settings: {}
