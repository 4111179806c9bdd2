# Alert rules for Prometheus. Give each cluster one job whose name contains "skep".
# A critical alert should wake somebody. A warning can wait for the next day.
# Two rules cover all that `skep status --check` finds. The others cover what it cannot know.
groups:
  - name: skep
    rules:
      # The warnings of `skep status`. A node that is cut off takes the whole cluster for broken,
      # so the reports of unready nodes count only if there are no others. Only a removed node
      # knows that it still runs.
      - record: skep:status_warnings
        expr: |
          max by (job, kind, severity) (
            (skep_status_warnings and on (job, instance) skep_node_ready == 1)
            or (skep_status_warnings
              unless on (job) (skep_status_age_seconds and skep_node_ready == 1))
            or skep_status_warnings{kind="node_removed"}
          )

      - alert: SkepClusterDown
        expr: |
          max by (job) (
            (up{job=~".*skep.*"} unless on (job, instance) skep_status_warnings{kind="node_removed"})
            or 0 * up{job=~".*skep.*"}
          ) == 0
          or absent(up{job=~".*skep.*"})
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Prometheus reaches no node of the cluster"
          description: >-
            Run `skep status` on a node. If that works, check `metrics.listen`, the firewall, and
            that the job's name contains `skep`. Otherwise read `journalctl -u skep`, and start the
            nodes.

      - alert: SkepStatusCritical
        expr: skep:status_warnings{severity="critical"} > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The status has a critical fault: {{ $labels.kind }}"
          description: >-
            Run `skep status --brief` on a node. It names the cause and the next step. Remove and
            wipe no disk before you have read it.

      - alert: SkepStatusMissing
        expr: max by (job) (up{job=~".*skep.*"}) == 1 unless on (job) skep_status_age_seconds
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "No node reports the status, so faults raise no alert"
          description: >-
            Run `skep status --check`. The three running nodes with the lowest ids report it: check
            that Prometheus reaches them, and that they are upgraded.

      - alert: SkepRequestsFail
        expr: |
          sum by (job) (rate(skep_api_requests_total{status="5xx", face!="other"}[5m]))
          / sum by (job) (rate(skep_api_requests_total{face!="other"}[5m])) > 0.01
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests fail"
          description: >-
            Run `skep status --check`, and read the log of the node with the failures. If
            `skep_limit_refusals_total` rises, the cluster is overloaded, and its label names the
            limit.

      - alert: SkepStatusWarning
        expr: skep:status_warnings{severity="warning"} > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The status has a fault: {{ $labels.kind }}"
          description: >-
            Run `skep status --brief` on a node. It names the cause and the next step.

      - alert: SkepScrapeFails
        expr: up{job=~".*skep.*"} == 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Prometheus does not reach {{ $labels.instance }}"
          description: >-
            Nothing reports on its disks meanwhile. If the node runs, check `metrics.listen` and the
            firewall. If you have removed it, remove the target too.

      - alert: SkepFullInTwoWeeks
        expr: |
          min by (job) (predict_linear(skep_pool_room_bytes[3d], 14 * 86400)) < 0
          or predict_linear(skep_data_folder_room_bytes[3d], 14 * 86400) < 0
        for: 6h
        labels: { severity: warning }
        annotations:
          summary: "At this rate, space runs out within 14 days"
          description: >-
            Order disks, or shorten the retention. If the alert names an instance, it is about that
            node's data folder. After a large import, it ends by itself.

      - alert: SkepDamageFound
        expr: |
          sum by (job, instance) (
            increase(skep_raft_replicas_damaged_total[1d]) > 0
            or increase(skep_raft_replicas_diverged_total[1d]) > 0
            or increase(skep_raft_logs_damaged_total[1d]) > 0
            or increase(skep_raft_logs_abandoned_total[1d]) > 0
            or increase(skep_raft_followers_reverted_total[1d]) > 0
            or increase(skep_device_records_corrupt_total[1d]) > 0
            or increase(skep_wrong_chunks_total[1d]) > 0
            or increase(skep_scrub_shards_total{result=~"damaged|absent"}[1d]) > 0
            or (skep_raft_logs_abandoned_total > 0 and skep_node_uptime_seconds < 86400)
          )
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has found damaged data"
          description: >-
            The repair is automatic, but its cause remains. That node's log names the device or
            peer: check its disk and memory. Then run `skep scrub --wait`.

      - alert: SkepScrubOverdue
        expr: |
          min by (job, group) (skep_scrub_age_seconds)
          > on (job) group_left 1.5 * max by (job) (skep_scrub_period_seconds)
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "The scrub of group {{ $labels.group }} is overdue"
          description: >-
            Damage can pile up unseen. `skep worker list` shows whether `scrub` is paused, throttled
            or failing. If the disks are too slow, raise `scrub.period_seconds`.

      - alert: SkepWorkerFails
        expr: sum by (job, worker) (increase(skep_worker_errors_total[2h])) > 0
        for: 6h
        labels: { severity: warning }
        annotations:
          summary: "The worker {{ $labels.worker }} keeps failing"
          description: >-
            `skep worker list` has its last error. For `mail` and `connectors`, test the settings in
            the console: a password may have expired.

      - alert: SkepBackupOverdue
        expr: |
          time() - max by (job) (skep_backup_last_success_timestamp_seconds) > 26 * 3600
          unless max by (job) (skep_backup_scheduled) == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "No off-site backup is scheduled, and none has succeeded for 26 hours"
          description: >-
            Check the script that runs your backups, or set them up with `skep backup schedule`.
