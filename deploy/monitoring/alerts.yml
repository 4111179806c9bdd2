# Alert rules for Prometheus. Give each cluster one job whose name contains "skep".
# A critical alert should wake somebody. A warning can wait for the next day.
groups:
  - name: skep
    rules:
      - alert: SkepClusterDown
        expr: |
          max by (job) (up{job=~".*skep.*"}) == 0
          or absent(up{job=~".*skep.*"})
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Prometheus reaches no node"
          description: >-
            Run `skep status` on a node. If that works, check `metrics.listen`, the firewall, and
            that the job's name contains `skep`. Otherwise read `journalctl -u skep`, and start the
            nodes.

      - alert: SkepGroupWithoutLeader
        expr: max by (job, group) (skep_group_has_leader) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Group {{ $labels.group }} has no leader with a quorum"
          description: >-
            Its files are unavailable, and with group 0 everything is. `skep status` names the
            voters: bring a majority of them back. Use `skep recover` only if they are gone for
            good.

      - alert: SkepTooManyDevicesDown
        expr: max by (job, pool) (skep_pool_readable) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "More devices of pool {{ $labels.pool }} are down than it survives"
          description: >-
            Some files cannot be read. Remove and wipe no disk. Bring back the nodes and devices
            that `skep status` names.

      - alert: SkepUnreadableChunks
        expr: max by (job, group) (skep_group_unreadable_chunks) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} chunks of group {{ $labels.group }} are unreadable"
          description: >-
            Remove and wipe no disk. Bring back every node and device that is down. `skep
            unreadable` then lists the files that you must take from a backup.

      - alert: SkepDataFolderNearlyFull
        expr: skep_data_folder_room_bytes < 2^30
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The data folder of {{ $labels.instance }} is nearly full"
          description: >-
            Free space on the file system of `node.data_dir`, or enlarge it. Delete nothing inside
            the folder. Once it is full, only changes that free space are accepted.

      - alert: SkepDevicesNearlyFull
        expr: min by (job) (skep_pool_room_bytes / (skep_pool_capacity_bytes + 1)) < 0.05
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The devices are nearly full"
          description: >-
            Uploads will soon be refused. `skep status` names the nodes or zones that need a disk,
            and shows how much `skep purge` would free.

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

      - alert: SkepCertificateEnds
        expr: |
          skep_https_certificate_remaining_seconds < 3 * 86400
          or skep_node_certificate_remaining_seconds < 3 * 86400
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "A certificate of {{ $labels.instance }} ends within three days"
          description: >-
            `skep status` says which. For HTTPS, replace the two files and run `skep config check`;
            no restart is needed. A node renews its own certificate, and logs why it could not.

      - alert: SkepNodeDown
        expr: avg by (job, member) (skep_cluster_member_up) <= 0.5
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Node {{ $labels.member }} does not answer"
          description: >-
            Start it or mend its network; it catches up by itself. If it is gone for good, run `skep
            node remove NAME`. Stop no other node meanwhile.

      - alert: SkepDeviceDown
        expr: skep_device_up == 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Device {{ $labels.device }} of {{ $labels.instance }} has failed"
          description: >-
            `skep status` gives the reason. Mount the disk again, or mount an empty one in its
            place, or run `skep device replace ID --path FOLDER`.

      - alert: SkepNodeNotReady
        expr: skep_node_ready == 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} runs but is not ready"
          description: >-
            Its `/readyz` lists the reasons. If you have removed the node from the cluster, shut it
            down.

      - alert: SkepScrapeFails
        expr: up{job=~".*skep.*"} == 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Prometheus does not reach {{ $labels.instance }}"
          description: >-
            Nothing reports on its disks meanwhile. If the node runs, check `metrics.listen` and the
            firewall. If you have removed it, remove the target too.

      - alert: SkepRedundancyReduced
        expr: min by (job) (skep_group_full_redundancy) == 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "Redundancy is not full"
          description: >-
            If `skep progress` advances, wait. Otherwise replace the failed hardware, because a
            repair needs a place for the new shards, and look for a paused worker in `skep worker
            list`.

      - alert: SkepDeviceNearlyFull
        expr: skep_device_room_bytes / skep_device_size_bytes < 0.05
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Device {{ $labels.device }} of {{ $labels.instance }} is nearly full"
          description: >-
            Add a disk to that node, or move data away with `skep device set-weight`.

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

      - alert: SkepWorkerPaused
        expr: max by (job, worker) (skep_worker_state) == 2
        for: 1d
        labels: { severity: warning }
        annotations:
          summary: "The worker {{ $labels.worker }} is paused"
          description: >-
            If the maintenance or restore is over, run `skep worker resume NAME`.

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
        expr: time() - max by (job) (skep_backup_last_success_timestamp_seconds) > 26 * 3600
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "No off-site backup has succeeded for 26 hours"
          description: >-
            `skep status` says why a scheduled backup has failed. If there is none, set it up with
            `skep backup schedule`.

      - alert: SkepClockOff
        expr: abs(skep_raft_clock_offset_seconds) > 2
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The clock of {{ $labels.instance }} is off"
          description: >-
            Mend that machine's time synchronisation; see `timedatectl`. From 10 s on, the node is
            not ready.

      - alert: SkepUpgradeUnfinished
        expr: max by (job) (skep_upgrade_unfinished) == 1
        for: 1d
        labels: { severity: warning }
        annotations:
          summary: "An upgrade is not finished"
          description: >-
            New features stay off. `skep upgrade status` says what is missing, and `skep upgrade
            finish` ends a hold.
