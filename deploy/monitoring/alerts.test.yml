# Run with `promtool test rules alerts.test.yml`.
rule_files: [alerts.yml]
evaluation_interval: 40m
tests:
  - name: a healthy cluster raises no alert
    interval: 4m
    input_series:
      - { series: 'up{job="skep"}', values: 1+0x420 }
      - { series: 'skep_group_has_leader{job="skep"}', values: 1+0x420 }
      - { series: 'skep_pool_readable{job="skep"}', values: 1+0x420 }
      - { series: 'skep_group_unreadable_chunks{job="skep"}', values: 0+0x420 }
      - { series: 'skep_group_full_redundancy{job="skep"}', values: 1+0x420 }
      - { series: 'skep_data_folder_room_bytes{job="skep"}', values: 9e9+0x420 }
      - { series: 'skep_device_size_bytes{job="skep"}', values: 10000+0x420 }
      - { series: 'skep_device_room_bytes{job="skep"}', values: 9000+0x420 }
      - { series: 'skep_pool_capacity_bytes{job="skep"}', values: 10000+0x420 }
      - { series: 'skep_pool_room_bytes{job="skep"}', values: 9000+0x420 }
      - { series: 'skep_device_up{job="skep"}', values: 1+0x420 }
      - { series: 'skep_api_requests_total{status="2xx", job="skep"}', values: 0+999x420 }
      - { series: 'skep_api_requests_total{status="5xx", job="skep"}', values: 0+1x420 }
      - { series: 'skep_https_certificate_remaining_seconds{job="skep"}', values: 400000+0x420 }
      - { series: 'skep_cluster_member_up{job="skep"}', values: 1+0x420 }
      - { series: 'skep_node_ready{job="skep"}', values: 1+0x420 }
      - { series: 'skep_raft_logs_damaged_total{job="skep"}', values: 0+0x420 }
      - { series: 'skep_scrub_period_seconds{job="skep"}', values: 100+0x420 }
      - { series: 'skep_scrub_age_seconds{job="skep"}', values: 110+0x420 }
      - { series: 'skep_worker_state{job="skep"}', values: 1+0x420 }
      - { series: 'skep_worker_errors_total{job="skep"}', values: 3+0x420 }
      - { series: 'skep_backup_last_success_timestamp_seconds{job="skep"}', values: 86400+0x420 }
      - { series: 'skep_raft_clock_offset_seconds{job="skep"}', values: 1+0x420 }
      - { series: 'skep_upgrade_unfinished{job="skep"}', values: 0+0x420 }
    promql_expr_test:
      - eval_time: 28h
        expr: ALERTS
        exp_samples: []
  - name: every alert fires once its fault has lasted
    interval: 4m
    input_series:
      - { series: 'up{job="skep"}', values: 0+0x420 }
      - { series: 'skep_group_has_leader{job="skep"}', values: 0+0x420 }
      - { series: 'skep_pool_readable{job="skep"}', values: 0+0x420 }
      - { series: 'skep_group_unreadable_chunks{job="skep"}', values: 1+0x420 }
      - { series: 'skep_group_full_redundancy{job="skep"}', values: 0+0x420 }
      - { series: 'skep_data_folder_room_bytes{job="skep"}', values: 9e8+0x420 }
      - { series: 'skep_device_size_bytes{job="skep"}', values: 10000+0x420 }
      - { series: 'skep_device_room_bytes{job="skep"}', values: 400-1x420 }
      - { series: 'skep_pool_capacity_bytes{job="skep"}', values: 10000+0x420 }
      - { series: 'skep_pool_room_bytes{job="skep"}', values: 400-1x420 }
      - { series: 'skep_device_up{job="skep"}', values: 0+0x420 }
      - { series: 'skep_api_requests_total{status="2xx", job="skep"}', values: 0+90x420 }
      - { series: 'skep_api_requests_total{status="5xx", job="skep"}', values: 0+2x420 }
      - { series: 'skep_https_certificate_remaining_seconds{job="skep"}', values: 200000+0x420 }
      - { series: 'skep_cluster_member_up{job="skep"}', values: 0+0x420 }
      - { series: 'skep_node_ready{job="skep"}', values: 0+0x420 }
      - { series: 'skep_raft_logs_damaged_total{job="skep"}', values: 0+1x420 }
      - { series: 'skep_scrub_period_seconds{job="skep"}', values: 100+0x420 }
      - { series: 'skep_scrub_age_seconds{job="skep"}', values: 160+0x420 }
      - { series: 'skep_worker_state{job="skep"}', values: 2+0x420 }
      - { series: 'skep_worker_errors_total{job="skep"}', values: 0+1x420 }
      - { series: 'skep_backup_last_success_timestamp_seconds{job="skep"}', values: 0+0x420 }
      - { series: 'skep_raft_clock_offset_seconds{job="skep"}', values: -3+0x420 }
      - { series: 'skep_upgrade_unfinished{job="skep"}', values: 1+0x420 }
    promql_expr_test:
      - eval_time: 28h
        expr: count(count by (alertname) (ALERTS{alertstate="firing"}))
        exp_samples: [{ labels: "{}", value: 22 }]
