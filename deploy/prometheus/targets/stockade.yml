# List the admin port of every node and router. The cluster label replaces the cluster ID in alerts and dashboards.
# The ID changes when you restore a backup, so a fixed label keeps the metrics continuous.
- targets: ["127.0.0.1:8401"]
  labels: {cluster: shop}
