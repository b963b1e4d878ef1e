# Scrapes `coronet cluster local`. Replace the targets with your nodes' metrics ports.
#
#   prometheus --config.file=tuning/monitoring/prometheus.yml --web.listen-address=127.0.0.1:9090
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  # Nodes and proxies share the job. The dashboard and the rules group them by the label `cluster`.
  - job_name: coronet
    static_configs:
      - labels:
          cluster: local
        targets: [127.0.0.1:7500, 127.0.0.1:7501, 127.0.0.1:7502, 127.0.0.1:7503, 127.0.0.1:7504, 127.0.0.1:7505]
