# Runs three nodes, two routers, Prometheus and Grafana on one machine:
#
#   docker compose -f deploy/container/compose.yml up --build
#
# Router r1:  https://127.0.0.1:8400 (data port), https://127.0.0.1:8401 (admin port)
# Router r2:  https://127.0.0.1:8410 (data port), https://127.0.0.1:8411 (admin port)
# Prometheus: http://127.0.0.1:9090
# Grafana:    http://127.0.0.1:3000
#
# To add a node, change the scale of n4 or n5 from 0 to 1, and run the command above again. Before you scale a node
# back to 0, remove it from the cluster with "stockade cluster remove".
#
# The certs service creates the TLS certificates and exits. Only that service mounts the volume with the CA's key, and every
# other service gets only its own key. Clients on the host must trust ca.crt and send an API token. Run administrative
# commands in a router's container, which has a certificate with full access.
# These commands copy ca.crt to the host, create a SKU, and create a token:
#
#   docker compose -f deploy/container/compose.yml cp r1:/certs/router/ca.crt .
#   docker compose -f deploy/container/compose.yml exec r1 /stockade sku put tee-black --on-hand 1000
#   docker compose -f deploy/container/compose.yml exec r1 /stockade token create shop --role sell
x-stockade: &stockade
  image: stockade
  build: {context: ../.., dockerfile: deploy/container/Containerfile}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-member: &member
  <<: *stockade
  restart: unless-stopped
  stop_grace_period: 75s
  depends_on: {certs: {condition: service_completed_successfully}}

x-node: &node
  <<: *member
  environment:
    STOCKADE_INITIAL_CLUSTER: n1=n1:8402,n2=n2:8402,n3=n3:8402
    STOCKADE_JOIN: n1:8403,n2:8403,n3:8403
    STOCKADE_HTTP: 0.0.0.0:8400
    STOCKADE_OPS: 0.0.0.0:8401
    STOCKADE_PEER: 0.0.0.0:8402
    STOCKADE_GOSSIP: 0.0.0.0:8403
    STOCKADE_DATA_DIR: /data
    STOCKADE_CERTS: /certs/nodes

x-router: &router
  <<: *member
  volumes: ["router-certs:/certs/router:ro"]
  environment:
    STOCKADE_JOIN: n1:8403,n2:8403,n3:8403
    STOCKADE_HTTP: 0.0.0.0:8400
    STOCKADE_OPS: 0.0.0.0:8401
    STOCKADE_GOSSIP: 0.0.0.0:8403
    STOCKADE_CERTS: /certs/router

services:
  certs:
    <<: *stockade
    command: [certs, create, /certs, "*=n1,n2,n3,n4,n5", --router, "router=r1,r2", --router, prometheus, --allow, dropped-address]
    healthcheck: {disable: true}
    # A new volume gets the owner of its mount point, so the image has these directories.
    volumes: ["certs:/certs", "node-certs:/certs/nodes", "router-certs:/certs/router", "prometheus-certs:/certs/prometheus"]

  n1: {<<: *node, command: [node, --id, n1], volumes: ["n1:/data", "node-certs:/certs/nodes:ro"]}
  n2: {<<: *node, command: [node, --id, n2], volumes: ["n2:/data", "node-certs:/certs/nodes:ro"]}
  n3: {<<: *node, command: [node, --id, n3], volumes: ["n3:/data", "node-certs:/certs/nodes:ro"]}
  n4: {<<: *node, command: [node, --id, n4], volumes: ["n4:/data", "node-certs:/certs/nodes:ro"], scale: 0}
  n5: {<<: *node, command: [node, --id, n5], volumes: ["n5:/data", "node-certs:/certs/nodes:ro"], scale: 0}
  r1: {<<: *router, command: [router, --id, r1], ports: ["127.0.0.1:8400:8400", "127.0.0.1:8401:8401"]}
  r2: {<<: *router, command: [router, --id, r2], ports: ["127.0.0.1:8410:8400", "127.0.0.1:8411:8401"]}

  prometheus:
    image: docker.io/prom/prometheus
    user: "65532:65532" # the owner of the certificate files
    command: [--config.file=/etc/prometheus/prometheus.yml, --storage.tsdb.path=/prometheus]
    tmpfs: [/prometheus]
    depends_on: {certs: {condition: service_completed_successfully}}
    volumes:
      - ../prometheus/rules.yml:/etc/prometheus/rules.yml:ro
      - ../prometheus/alerts.yml:/etc/prometheus/alerts.yml:ro
      - prometheus-certs:/etc/prometheus/certs:ro
    configs:
      - {source: prometheus, target: /etc/prometheus/prometheus.yml}
    ports: ["127.0.0.1:9090:9090"]

  grafana:
    image: docker.io/grafana/grafana
    environment:
      PROMETHEUS_URL: http://prometheus:9090
      GF_AUTH_ANONYMOUS_ENABLED: "true"
    volumes:
      - ../grafana/provisioning:/etc/grafana/provisioning:ro
      - ../grafana/dashboards:/var/lib/grafana/dashboards/stockade:ro
    ports: ["127.0.0.1:3000:3000"]

configs:
  prometheus:
    content: | # Update the targets when you add or remove a node. A target that is not running triggers an alert.
      global: {scrape_interval: 5s, evaluation_interval: 5s}
      rule_files: [rules.yml, alerts.yml]
      scrape_configs:
        - job_name: stockade
          scheme: https
          tls_config: {ca_file: certs/ca.crt, cert_file: certs/tls.crt, key_file: certs/tls.key}
          static_configs: [{targets: ["n1:8401", "n2:8401", "n3:8401", "r1:8401", "r2:8401"], labels: {cluster: shop}}]

volumes: {certs: {}, node-certs: {}, router-certs: {}, prometheus-certs: {}, n1: {}, n2: {}, n3: {}, n4: {}, n5: {}}
