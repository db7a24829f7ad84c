# Makes Prometheus monitor Aitta. The targets are the nodes of deploy/docker/compose.yaml; replace them by your own. If
# the nodes require tokens, add one with the role monitor: authorization: {credentials_file: /etc/prometheus/token}.
# List a second cluster in the same job, as another entry of static_configs with labels: {cluster: NAME}.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - aitta-alerts.yml

scrape_configs:
  - job_name: aitta
    metrics_path: /metrics
    static_configs:
      - targets: ["n1:7402", "n2:7402", "n3:7402"]
