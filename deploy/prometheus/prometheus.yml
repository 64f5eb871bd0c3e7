# Scrapes `odradek dev --nodes 3`. Run with: prometheus --config.file=deploy/prometheus/prometheus.yml
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

scrape_configs:
  # One job per cluster, with the odradek.http.listener of every broker and controller.
  - job_name: odradek
    # For a cluster of `odradek deploy init`, with the files of its admin folder:
    # scheme: https
    # tls_config: { ca_file: ca.pem }
    # basic_auth: { username: prometheus, password_file: metrics-password }
    static_configs:
      - targets: ['127.0.0.1:9644', '127.0.0.1:9645', '127.0.0.1:9646']
