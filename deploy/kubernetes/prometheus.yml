# How Prometheus, running in the same Kubernetes, finds all nodes and routers: put this job into its configuration,
# with rules.yml and alerts.yml of deploy/prometheus, which ask for a job of this name. Prometheus may list pods in
# the namespace, and has two files in /etc/prometheus/stockade: ca.crt of the certificates, and a token:
#
#   kubectl -n stockade exec stockade-0 -- /stockade token make prometheus --role read --certs /certs > token
scrape_configs:
  - job_name: stockade
    scrape_interval: 5s
    scheme: https
    # Pods are asked at their IP addresses, and every certificate of the cluster is valid for localhost.
    tls_config: {ca_file: /etc/prometheus/stockade/ca.crt, server_name: localhost}
    authorization: {credentials_file: /etc/prometheus/stockade/token}
    kubernetes_sd_configs:
      - role: pod
        namespaces: {names: [stockade]}
    relabel_configs:
      - {source_labels: [__meta_kubernetes_pod_label_app, __meta_kubernetes_pod_container_port_name], regex: stockade;ops, action: keep}
      # Kubernetes keeps pods that are over, with their addresses.
      - {source_labels: [__meta_kubernetes_pod_phase], regex: Failed|Succeeded, action: drop}
      - {source_labels: [__meta_kubernetes_pod_name], target_label: instance}
      - {source_labels: [__meta_kubernetes_namespace], target_label: cluster}
