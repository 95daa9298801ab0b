# The ops addresses of all nodes and routers. With a name a cluster stays the same one after a restore.
- targets: ["127.0.0.1:8401"]
  labels: {cluster: shop}
