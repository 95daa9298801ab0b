# Prometheus for Stockade. Put the ops addresses of all nodes and routers into targets/stockade.yml beside this
# file; it is read again when it changes. Targets without TLS, such as those of "stockade events --metrics", are a
# group of their own there:
#
#   - targets: [10.0.0.1:8401, 10.0.0.2:8401, 10.0.0.3:8401]
#     labels: {cluster: shop}
#   - targets: [10.0.0.9:9100]
#     labels: {cluster: shop, __scheme__: http}
#
# /metrics needs a token that may read, and can change nothing. "stockade token make prometheus --role read" shows it
# once: write it into the file "token" beside this one. ca.crt is that of the cluster's certificates. A
# cluster without certificates needs neither, but "scheme: http".
global:
  scrape_interval: 5s
  evaluation_interval: 5s

rule_files:
  - rules.yml
  - alerts.yml

scrape_configs:
  - job_name: stockade
    scheme: https
    tls_config: {ca_file: ca.crt}
    authorization: {credentials_file: token}
    file_sd_configs:
      - files: [targets/*.yml]
  # If there is one, with deploy/haproxy: "- targets: [10.0.0.9:8405]" in haproxy.yml.
  - job_name: haproxy
    file_sd_configs:
      - files: [haproxy.yml]

# alerting:
#   alertmanagers:
#     - static_configs: [{targets: ["127.0.0.1:9093"]}]
