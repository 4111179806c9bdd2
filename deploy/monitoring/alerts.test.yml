# Run with `promtool test rules alerts.test.yml`.
rule_files: [alerts.yml]
evaluation_interval: 40m
tests:
  - name: a healthy cluster raises no alert
    interval: 4m
    input_series:
      - { series: 'up{job="skep"}', values: 1+0x420 }
      - { series: 'skep_data_folder_room_bytes{job="skep"}', values: 9e9+0x420 }
      - { series: 'skep_pool_room_bytes{job="skep"}', values: 9000+0x420 }
      - { series: 'skep_api_requests_total{status="2xx", job="skep"}', values: 0+999x420 }
      - { series: 'skep_api_requests_total{status="5xx", job="skep"}', values: 0+1x420 }
      - { series: 'skep_node_ready{job="skep"}', values: 1+0x420 }
      - { series: 'skep_status_age_seconds{job="skep"}', values: 9+0x420 }
      - { series: 'skep_status_warnings{job="skep", severity="remark"}', values: 1+0x420 }
      - { series: 'skep_api_requests_total{status="5xx", face="other", job="skep"}', values: 0+999x420 }
      - { series: 'skep_backup_scheduled{job="weekly"}', values: 1+0x420 }
      - { series: 'skep_backup_last_success_timestamp_seconds{job="weekly"}', values: 0+0x420 }
      - { series: 'skep_raft_logs_damaged_total{job="skep"}', values: 0+0x420 }
      - { series: 'skep_scrub_period_seconds{job="skep"}', values: 100+0x420 }
      - { series: 'skep_scrub_age_seconds{job="skep"}', values: 110+0x420 }
      - { series: 'skep_worker_errors_total{job="skep"}', values: 3+0x420 }
      - { series: 'skep_backup_last_success_timestamp_seconds{job="skep"}', values: 86400+0x420 }
    promql_expr_test:
      - eval_time: 28h
        expr: ALERTS
        exp_samples: []
  - name: every alert fires once its fault has lasted
    interval: 4m
    input_series:
      - { series: 'up{job="skep"}', values: 0+0x420 }
      - { series: 'skep_data_folder_room_bytes{job="skep"}', values: 9e8+0x420 }
      - { series: 'skep_pool_room_bytes{job="skep"}', values: 400-1x420 }
      - { series: 'skep_api_requests_total{status="2xx", job="skep"}', values: 0+90x420 }
      - { series: 'skep_api_requests_total{status="5xx", job="skep"}', values: 0+2x420 }
      - { series: 'up{job="skep-silent"}', values: 1+0x420 }
      - { series: 'skep_status_warnings{job="skep", severity="critical"}', values: 1+0x420 }
      - { series: 'skep_status_warnings{job="skep", severity="warning"}', values: 1+0x420 }
      - { series: 'skep_backup_scheduled{job="skep"}', values: 0+0x420 }
      - { series: 'skep_raft_logs_damaged_total{job="skep"}', values: 0+1x420 }
      - { series: 'skep_scrub_period_seconds{job="skep"}', values: 100+0x420 }
      - { series: 'skep_scrub_age_seconds{job="skep"}', values: 160+0x420 }
      - { series: 'skep_worker_errors_total{job="skep"}', values: 0+1x420 }
      - { series: 'skep_backup_last_success_timestamp_seconds{job="skep"}', values: 0+0x420 }
    promql_expr_test:
      - eval_time: 28h
        expr: count(count by (alertname) (ALERTS{alertstate="firing"}))
        exp_samples: [{ labels: "{}", value: 11 }]
  - name: a node that is cut off or removed wakes nobody
    interval: 4m
    input_series:
      - { series: 'up{job="skep", instance="a"}', values: 1+0x30 }
      - { series: 'skep_node_ready{job="skep", instance="a"}', values: 1+0x30 }
      - { series: 'skep_status_age_seconds{job="skep", instance="a"}', values: 9+0x30 }
      - { series: 'skep_status_warnings{job="skep", instance="a", kind="node_silent", severity="warning"}', values: 1+0x30 }
      - { series: 'up{job="skep", instance="b"}', values: 1+0x30 }
      - { series: 'skep_node_ready{job="skep", instance="b"}', values: 0+0x30 }
      - { series: 'skep_status_age_seconds{job="skep", instance="b"}', values: 9+0x30 }
      - { series: 'skep_status_warnings{job="skep", instance="b", kind="too_many_failures", severity="critical"}', values: 1+0x30 }
      - { series: 'skep_status_warnings{job="skep", instance="b", kind="node_removed", severity="warning"}', values: 1+0x30 }
    promql_expr_test:
      - eval_time: 40m
        expr: count by (kind, severity) (ALERTS{alertstate="firing"})
        exp_samples:
          - { labels: '{kind="node_silent", severity="warning"}', value: 1 }
          - { labels: '{kind="node_removed", severity="warning"}', value: 1 }
  - name: a removed node does not hide a dead cluster
    interval: 4m
    input_series:
      - { series: 'up{job="skep", instance="a"}', values: 0+0x12 1+0x17 }
      - { series: 'skep_status_age_seconds{job="skep", instance="a"}', values: _x13 9+0x17 }
      - { series: 'up{job="skep", instance="b"}', values: 1+0x30 }
      - { series: 'skep_status_warnings{job="skep", instance="b", kind="node_removed", severity="warning"}', values: 1+0x30 }
    promql_expr_test:
      - eval_time: 40m
        expr: count by (alertname) (ALERTS{alertstate="firing", severity="critical"})
        exp_samples:
          - { labels: '{alertname="SkepClusterDown"}', value: 1 }
          - { labels: '{alertname="SkepStatusMissing"}', value: 1 }
      - eval_time: 80m
        expr: ALERTS{severity="critical"}
        exp_samples: []
  - name: a fault fires once without a ready reporter, and clears
    interval: 4m
    input_series:
      - { series: 'up{job="skep", instance="a"}', values: 1+0x30 }
      - { series: 'skep_node_ready{job="skep", instance="a"}', values: 0+0x30 }
      - { series: 'skep_status_age_seconds{job="skep", instance="a"}', values: 9+0x30 }
      - { series: 'skep_status_warnings{job="skep", instance="a", kind="too_many_failures", severity="critical"}', values: 1+0x12 }
      - { series: 'up{job="skep", instance="b"}', values: 1+0x30 }
      - { series: 'skep_node_ready{job="skep", instance="b"}', values: 0+0x30 }
      - { series: 'skep_status_age_seconds{job="skep", instance="b"}', values: 9+0x30 }
      - { series: 'skep_status_warnings{job="skep", instance="b", kind="too_many_failures", severity="critical"}', values: 1+0x12 }
      - { series: 'up{job="skep", instance="c"}', values: 1+0x30 }
      - { series: 'skep_node_ready{job="skep", instance="c"}', values: 1+0x30 }
    promql_expr_test:
      - eval_time: 40m
        expr: count by (kind, severity) (ALERTS{alertstate="firing"})
        exp_samples:
          - { labels: '{kind="too_many_failures", severity="critical"}', value: 1 }
      - eval_time: 80m
        expr: count by (kind, severity) (ALERTS{alertstate="firing"})
        exp_samples: []
