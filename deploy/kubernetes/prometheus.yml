# Scrape jobs that discover all Stockade nodes, routers and exporters, for a Prometheus server in the same Kubernetes
# cluster.
#
# 1. Add these jobs to your Prometheus configuration. Keep their names, because the alerts and dashboards depend on them.
# 2. Load rules.yml and alerts.yml from deploy/prometheus.
# 3. Allow Prometheus to list and watch pods in the stockade namespace.
# 4. Mount two files in /etc/prometheus/stockade: the cluster's ca.crt, and an API token in a file named "token".
#    To create the token, run:
#
#   (set -C; kubectl -n stockade exec stockade-0 -- /stockade token create prometheus --role monitor --certs /certs > token)
scrape_configs:
  - job_name: stockade
    scrape_interval: 5s
    scheme: https
    # Prometheus connects to pod IP addresses, which are not in the certificates. Every cluster certificate is valid for
    # "localhost", so verify against that name.
    tls_config: {ca_file: /etc/prometheus/stockade/ca.crt, server_name: localhost}
    authorization: {credentials_file: /etc/prometheus/stockade/token}
    kubernetes_sd_configs:
      - role: pod
        namespaces: {names: [stockade]}
    relabel_configs:
      - {source_labels: [__meta_kubernetes_pod_label_app, __meta_kubernetes_pod_container_port_name], regex: stockade;ops, action: keep}
      # Skip terminated pods, which Kubernetes still lists with their old IP addresses.
      - {source_labels: [__meta_kubernetes_pod_phase], regex: Failed|Succeeded, action: drop}
      - {source_labels: [__meta_kubernetes_pod_name], target_label: instance}
      - {source_labels: [__meta_kubernetes_namespace], target_label: cluster}
  # The exporter serves plain HTTP, so it must not receive the token.
  - job_name: stockade-exporter
    scrape_interval: 5s
    kubernetes_sd_configs:
      - role: pod
        namespaces: {names: [stockade]}
    relabel_configs:
      - {source_labels: [__meta_kubernetes_pod_label_app, __meta_kubernetes_pod_container_port_name], regex: stockade;metrics, action: keep}
      # Skip terminated pods, which Kubernetes still lists with their old IP addresses.
      - {source_labels: [__meta_kubernetes_pod_phase], regex: Failed|Succeeded, action: drop}
      - {source_labels: [__meta_kubernetes_pod_name], target_label: instance}
      - {source_labels: [__meta_kubernetes_namespace], target_label: cluster}
