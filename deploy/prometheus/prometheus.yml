# Prometheus configuration for Stockade. See docs/guides/operate.md.
#
# List the admin port of every node and router in targets/stockade.yml. Prometheus reloads that file when it changes.
# Put targets that do not use TLS in a separate group:
#
#   - targets: [10.0.0.1:8401, 10.0.0.2:8401, 10.0.0.3:8401]
#     labels: {cluster: shop}
#   - targets: [10.0.0.4:8401]
#     labels: {cluster: shop, __scheme__: http}
#
# Add two files to this directory:
#
#   ca.crt  The cluster's CA certificate.
#   token   An API token with the monitor role, which sees no buyer and no order. To create it, run:
#           (set -C; stockade token create prometheus --role monitor > token)
#
# For a cluster without TLS, set "scheme: http" and remove tls_config. If authentication is off, also remove
# authorization.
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
  # If you run event exporters, list their --metrics addresses in exporters.yml in this directory:
  #   - targets: [10.0.0.9:9100]
  #     labels: {cluster: shop}
  - job_name: stockade-exporter
    file_sd_configs:
      - files: [exporters.yml]
  # If you use the HAProxy configuration in deploy/haproxy, list its metrics address in haproxy.yml in this directory:
  #   - targets: [10.0.0.9:8405]
  - job_name: haproxy
    file_sd_configs:
      - files: [haproxy.yml]

# alerting:
#   alertmanagers:
#     - static_configs: [{targets: ["127.0.0.1:9093"]}]
