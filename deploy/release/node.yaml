# Configuration for the Stockade node on this machine. Start the node with:
#   systemctl enable --now stockade@node
#
# Unchanged, this file runs a single-node cluster that accepts only local connections. To set up a production cluster,
# see /usr/share/doc/stockade/guides/deploy.md. To list all settings and their current values, run:
#   stockade config print --origins --config /etc/stockade/node.yaml

# The node's unique ID. You cannot change it after the first start.
id: a

# The IDs and peer addresses of the cluster's initial nodes. Use the same list on every node. For three machines:
# initial-cluster: a=10.0.0.1:8402,b=10.0.0.2:8402,c=10.0.0.3:8402
initial-cluster: a=127.0.0.1:8402

# Listen addresses. The data port (http) serves your application's reservations. The admin port (ops) serves inventory
# management, cluster administration and the console.
http: 127.0.0.1:8400
ops: 127.0.0.1:8401

# For a cluster on several machines, set join to the gossip addresses of one or more nodes. Set certs to the directory
# that "stockade certs create" generated for this node.
# join: 10.0.0.1:8403,10.0.0.2:8403,10.0.0.3:8403
# certs: /etc/stockade/certs/a

# The node's failure domain, such as a rack or an availability zone. Stockade spreads each shard's replicas across zones.
# zone: z1
