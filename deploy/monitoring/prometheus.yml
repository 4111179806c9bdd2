# A complete configuration of Prometheus. The targets are the nodes' `metrics.listen`.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [alerts.yml]
scrape_configs:
  - job_name: skep
    static_configs:
      - targets: ["10.0.0.1:7200", "10.0.0.2:7200", "10.0.0.3:7200"]
