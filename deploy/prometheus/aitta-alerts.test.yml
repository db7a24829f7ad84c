# promtool test rules aitta-alerts.test.yml
rule_files: [aitta-alerts.yml]
evaluation_interval: 5m
tests:
  - name: a backup at 01:00, which one node has not heard of, and the next at 30:00
    interval: 5m
    input_series:
      - {series: 'aitta_backup_last_success_timestamp_seconds{instance="n1"}', values: 0x11 3600x347 108000x24}
      - {series: 'aitta_backup_last_success_timestamp_seconds{instance="n2"}', values: 0x384}
    alert_rule_test:
      - {eval_time: 26h30m, alertname: AittaBackupTooOld, exp_alerts: []}
      - {eval_time: 28h, alertname: AittaNoBackup, exp_alerts: []}
      - eval_time: 28h
        alertname: AittaBackupTooOld
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: The last successful backup is 1d 3h 0m 0s old
              description: "Look at the output of the CronJob or of aitta-backup.service. docs/operating/backup.md explains its errors."
              runbook: docs/operating/backup.md#scheduling-and-monitoring
      - {eval_time: 31h, alertname: AittaBackupTooOld, exp_alerts: []}

  - name: a continuous backup that reports to one node, and stops after 10 minutes
    interval: 5m
    input_series:
      - {series: 'aitta_backup_continuous_timestamp_seconds{instance="n1"}', values: 0 290 590x3}
      - {series: 'aitta_backup_continuous_timestamp_seconds{instance="n2"}', values: 0 10x4}
    alert_rule_test:
      - {eval_time: 10m, alertname: AittaContinuousBackupLags, exp_alerts: []}
      - eval_time: 20m
        alertname: AittaContinuousBackupLags
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: The continuous backup lacks the writes of the last 10m 10s
              description: "Look at the output of the Deployment or of aitta-backup-follow.service."
              runbook: docs/operating/backup.md#continuous-backup

  - name: a token that expires in 14 days and one hour, in the file of one node
    interval: 5m
    input_series:
      - {series: 'aitta_token_expiry_timestamp_seconds{instance="n1"}', values: 1213200x24}
      - {series: 'aitta_token_expiry_timestamp_seconds{instance="n2"}', values: 0x24}
    alert_rule_test:
      - {eval_time: 55m, alertname: AittaTokenExpiresSoon, exp_alerts: []}
      - eval_time: 90m
        alertname: AittaTokenExpiresSoon
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: A token expires within 14 days, or has expired
              description: "aitta check names the user. Rotate its token, or revoke the user."
              runbook: docs/operating/security.md#rotate-or-revoke-a-token

  - name: a cluster that is never backed up
    interval: 5m
    input_series:
      - {series: 'aitta_backup_last_success_timestamp_seconds{instance="n1"}', values: 0x384}
      - {series: 'aitta_backup_continuous_timestamp_seconds{instance="n1"}', values: 0x384}
    alert_rule_test:
      - {eval_time: 25h, alertname: AittaContinuousBackupLags, exp_alerts: []}
      - {eval_time: 25h, alertname: AittaNoBackup, exp_alerts: []}
      - {eval_time: 28h, alertname: AittaBackupTooOld, exp_alerts: []}
      - eval_time: 28h
        alertname: AittaNoBackup
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: The cluster has never been backed up
              description: "Schedule aitta backup create, as docs/operating/backup.md describes. If the data needs no backup, remove this rule."
              runbook: docs/operating/backup.md#scheduling-and-monitoring

  - name: binlogs of which a reader needs more and more
    interval: 5m
    input_series:
      - {series: 'aitta_binlog_needed_bytes{instance="n1"}', values: 100 700 900 950}
      - {series: 'aitta_binlog_budget_bytes{instance="n1"}', values: 1000x3}
    alert_rule_test:
      - {eval_time: 5m, alertname: AittaBinlogRetentionFull, exp_alerts: []}
      - eval_time: 15m
        alertname: AittaBinlogRetentionFull
        exp_alerts:
          - exp_labels: {severity: warning, instance: n1}
            exp_annotations:
              summary: A replica or the next backup is about to lose its place in the binlogs of n1
              description: "aitta check names it. Start absent nodes, back up now, or raise aitta.replication.retention-size."
              runbook: docs/operating/sizing.md#binlog-retention

  - name: a heap that is full for a moment, and one that stays full
    interval: 5m
    input_series:
      - {series: 'aitta_heap_live_bytes{instance="n1"}', values: 100 100 100 950 100}
      - {series: 'aitta_heap_live_bytes{instance="n2"}', values: 100 950x3}
      - {series: 'aitta_heap_limit_bytes{instance="n1"}', values: 1000x4}
      - {series: 'aitta_heap_limit_bytes{instance="n2"}', values: 1000x4}
    alert_rule_test:
      - eval_time: 15m
        alertname: AittaHeapFull
        exp_alerts:
          - exp_labels: {severity: warning, instance: n2}
            exp_annotations:
              summary: The heap of node n2 is 95% full after garbage collection
              description: "The node exits if its heap runs out. Give it more memory, or add nodes. aitta info shows what takes the heap."
              runbook: docs/operating/troubleshooting.md#out-of-memory

  - name: a key with a tenth of a low load, one with a small share of a high load, and then a hot key
    interval: 30s
    input_series:
      - {series: 'aitta_hottest_key_requests_per_second{instance="n1"}', values: 100x40 2000x40}
      - {series: 'aitta_request_duration_seconds_count{instance="n1"}', values: 0+30000x40 1800000+600000x39}
      - {series: 'aitta_hottest_key_requests_per_second{instance="n2"}', values: 2000x80}
      - {series: 'aitta_request_duration_seconds_count{instance="n2"}', values: 0+3000000x80}
    alert_rule_test:
      - {eval_time: 20m, alertname: AittaHotKey, exp_alerts: []}
      - eval_time: 35m
        alertname: AittaHotKey
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: Hot keys get 2k requests a second
              description: "One key has over 5 % of a node's requests. aitta top names the key."
              runbook: docs/operating/troubleshooting.md#hot-key

  - name: one slow script, and later one each second
    interval: 1m
    input_series:
      - {series: 'aitta_slow_execution_threads{instance="n1"}', values: 0x3 0.3 0x14 0.25x20}
    alert_rule_test:
      - {eval_time: 10m, alertname: AittaSlowScripts, exp_alerts: []}
      - eval_time: 35m
        alertname: AittaSlowScripts
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: Slow scripts or commands run for 250ms of each second
              description: "Other requests to their partitions wait meanwhile. aitta top --by time names the script and its user."
              runbook: docs/operating/troubleshooting.md#slow-script

  - name: a steady high load, and then a flood
    interval: 1m
    input_series:
      - {series: 'aitta_request_duration_seconds_count{instance="n1"}', values: 0+600000x90 57000000+3000000x30}
    alert_rule_test:
      - {eval_time: 85m, alertname: AittaRequestFlood, exp_alerts: []}
      - eval_time: 110m
        alertname: AittaRequestFlood
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: The cluster gets 50k requests a second, over three times as many as an hour ago
              description: "aitta top names the user and the client."
              runbook: docs/operating/troubleshooting.md#flooding-user

  - name: a disk that is steadily 60 % full, and one that fills up
    interval: 5m
    input_series:
      - {series: 'aitta_disk_free_bytes{instance="n1"}', values: 400x100}
      - {series: 'aitta_disk_size_bytes{instance="n1"}', values: 1000x100}
      - {series: 'aitta_disk_free_bytes{instance="n2"}', values: 700-4x100}
      - {series: 'aitta_disk_size_bytes{instance="n2"}', values: 1000x100}
    alert_rule_test:
      - {eval_time: 4h, alertname: AittaDiskFillsUp, exp_alerts: []}
      - eval_time: 6h
        alertname: AittaDiskFillsUp
        exp_alerts:
          - exp_labels: {severity: warning, instance: n2}
            exp_annotations:
              summary: The disk of node n2 will be full within two days
              description: "aitta du shows the largest prefixes, and how much of them never expires."
              runbook: docs/operating/troubleshooting.md#disk-filling-up

  - name: disks that all take 30 ms, then 1 ms except for one, beside an idle node
    interval: 1m
    input_series:
      - {series: 'aitta_journal_fsync_duration_seconds_count{instance="n1"}', values: 0+1000x40}
      - {series: 'aitta_journal_fsync_duration_seconds_sum{instance="n1"}', values: 0+30x20 601+1x19}
      - {series: 'aitta_journal_fsync_duration_seconds_count{instance="n2"}', values: 0+1000x40}
      - {series: 'aitta_journal_fsync_duration_seconds_sum{instance="n2"}', values: 0+30x20 601+1x19}
      - {series: 'aitta_journal_fsync_duration_seconds_count{instance="n3"}', values: 0+1000x40}
      - {series: 'aitta_journal_fsync_duration_seconds_sum{instance="n3"}', values: 0+30x40}
      - {series: 'aitta_journal_fsync_duration_seconds_count{instance="n4"}', values: 0x40}
      - {series: 'aitta_journal_fsync_duration_seconds_sum{instance="n4"}', values: 0x40}
    alert_rule_test:
      - {eval_time: 20m, alertname: AittaDiskSlowerThanOthers, exp_alerts: []}
      - eval_time: 35m
        alertname: AittaDiskSlowerThanOthers
        exp_alerts:
          - exp_labels: {severity: warning, instance: n3}
            exp_annotations:
              summary: fsync takes 30ms on n3, over five times as long as on most nodes
              description: "Writes to its primaries may wait for it. aitta info shows the fsync time of each node."
              runbook: docs/operating/troubleshooting.md#slow-disk

  - name: a node stops in maintenance, which ends after 30 minutes without its return
    interval: 5m
    input_series:
      - {series: 'up{job="aitta", instance="b:7402"}', values: 1 0x11}
      - {series: 'aitta_build_info{job="aitta", instance="b:7402", node="n2"}', values: 1 stale}
      - {series: 'aitta_node_in_maintenance{job="aitta", instance="a:7402", node="n2"}', values: _ 1x5 stale}
      - {series: 'aitta_replication_lag_entries{job="aitta", instance="a:7402", table="t", partition="0", replica="n2"}', values: 0 20000x11}
    alert_rule_test:
      - {eval_time: 30m, alertname: AittaNodeDown, exp_alerts: []}
      - {eval_time: 30m, alertname: AittaReplicaLags, exp_alerts: []}
      - eval_time: 45m
        alertname: AittaNodeDown
        exp_alerts:
          - exp_labels: {severity: critical, job: aitta, instance: "b:7402"}
            exp_annotations:
              summary: Node b:7402 does not respond
              description: Its metrics have been missing for a minute. Partitions keep working while a majority of their replicas is up.
              runbook: docs/operating/troubleshooting.md#node-down

  - name: under-replication counts both kinds, and ignores the view of a node that is cut off
    interval: 5m
    input_series:
      - {series: 'aitta_partitions_under_replicated{instance="a:7402", kind="data"}', values: 0x5 8x5}
      - {series: 'aitta_partitions_under_replicated{instance="a:7402", kind="internal"}', values: 0x5 2x5}
      - {series: 'aitta_partitions_under_replicated{instance="b:7402", kind="data"}', values: 20x11}
    alert_rule_test:
      - {eval_time: 25m, alertname: AittaUnderReplicated, exp_alerts: []}
      - eval_time: 50m
        alertname: AittaUnderReplicated
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: 10 partitions are under-replicated, counting internal ones
              description: Start the nodes that are down, or add nodes. aitta migrations shows the repairs, and why some wait.
              runbook: docs/operating/cluster.md#replica-moves-slowdown-and-stuck

  - name: a lost quorum is reported although idle replicas still know their primary, unless only one node sees it
    interval: 5m
    input_series:
      - {series: 'aitta_partition_has_primary{instance="a:7402", table="t", partition="0"}', values: 1x6}
      - {series: 'aitta_partitions_without_quorum{instance="a:7402", kind="data"}', values: 0x2 2x3}
      - {series: 'aitta_partitions_without_quorum{instance="b:7402", kind="data"}', values: 5x2 2x3}
    alert_rule_test:
      - {eval_time: 10m, alertname: AittaQuorumLost, exp_alerts: []}
      - eval_time: 25m
        alertname: AittaQuorumLost
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: 2 partitions have no quorum, counting internal ones
              description: They take no writes and no strong reads. aitta check names them, and the nodes to start.
              runbook: docs/operating/troubleshooting.md#quorum-lost

  - name: a pod loses its address for more than a day
    interval: 5m
    input_series:
      - {series: 'up{job="aitta", instance="aitta-0"}', values: 1 stale}
      - {series: 'up{job="aitta", instance="aitta-1"}', values: 1x320}
      - {series: 'up{job="aitta", instance="aitta-2"}', values: 1x320}
      - {series: 'aitta_nodes{job="aitta", instance="aitta-1", state="up"}', values: 3 2x319}
      - {series: 'aitta_nodes{job="aitta", instance="aitta-1", state="down"}', values: 0 1x319}
    promql_expr_test:
      - eval_time: 0m
        expr: &firing count by (alertname, namespace, instance) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 10m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="AittaTargetMissing"}', value: 1}
      - eval_time: 26h
        expr: *firing
        exp_samples:
          - {labels: '{alertname="AittaTargetMissing"}', value: 1}

  - name: a target is gone, and no node reports the size of the cluster
    interval: 5m
    input_series:
      - {series: 'up{job="aitta", instance="aitta-0"}', values: 1 stale}
      - {series: 'up{job="aitta", instance="aitta-1"}', values: 1x3}
    promql_expr_test:
      - eval_time: 10m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="AittaTargetMissing"}', value: 1}

  - name: a target is gone because the cluster was scaled down
    interval: 5m
    input_series:
      - {series: 'up{job="aitta", instance="aitta-0"}', values: 1x4}
      - {series: 'up{job="aitta", instance="aitta-1"}', values: 1 stale}
      - {series: 'aitta_nodes{job="aitta", instance="aitta-0", state="up"}', values: 2 1x3}
    promql_expr_test:
      - {eval_time: 15m, expr: *firing, exp_samples: []}

  - name: a target is gone during its maintenance, and later another one
    interval: 5m
    input_series:
      - {series: 'up{job="aitta", instance="aitta-0"}', values: 1 stale}
      - {series: 'up{job="aitta", instance="aitta-1"}', values: 1x3 stale}
      - {series: 'up{job="aitta", instance="aitta-2"}', values: 1x6}
      - {series: 'aitta_build_info{job="aitta", instance="aitta-0", node="aitta-0"}', values: 1 stale}
      - {series: 'aitta_node_in_maintenance{job="aitta", instance="aitta-2", node="aitta-0"}', values: 1x6}
      - {series: 'aitta_nodes{job="aitta", instance="aitta-2", state="up"}', values: 2x6}
      - {series: 'aitta_nodes{job="aitta", instance="aitta-2", state="maintenance"}', values: 1x6}
    promql_expr_test:
      - {eval_time: 15m, expr: *firing, exp_samples: []}
      - eval_time: 25m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="AittaTargetMissing"}', value: 1}

  - name: all targets of one cluster are gone, and later those of the other
    interval: 5m
    input_series:
      - {series: 'up{job="aitta", namespace="a", instance="aitta-0"}', values: 1 stale}
      - {series: 'up{job="aitta", namespace="b", instance="aitta-0"}', values: 1x3 stale}
    promql_expr_test:
      - eval_time: 10m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="AittaAllTargetsMissing", namespace="a"}', value: 1}
      - eval_time: 25m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="AittaAllTargetsMissing", namespace="a"}', value: 1}
          - {labels: '{alertname="AittaAllTargetsMissing", namespace="b"}', value: 1}
      - eval_time: 25h
        expr: *firing
        exp_samples:
          - {labels: '{alertname="AittaAllTargetsMissing"}', value: 1}

  - name: two clusters with the same node names, of which one is in maintenance and the other has lost its quorum
    interval: 5m
    input_series:
      - {series: 'up{job="aitta", namespace="a", instance="aitta-0"}', values: 1 0x3}
      - {series: 'up{job="aitta", namespace="b", instance="aitta-0"}', values: 1 0x3}
      - {series: 'aitta_build_info{job="aitta", namespace="a", instance="aitta-0", node="aitta-0"}', values: 1 stale}
      - {series: 'aitta_build_info{job="aitta", namespace="b", instance="aitta-0", node="aitta-0"}', values: 1 stale}
      - {series: 'aitta_node_in_maintenance{job="aitta", namespace="b", instance="aitta-1", node="aitta-0"}', values: 1x4}
      - {series: 'aitta_partitions_without_quorum{job="aitta", namespace="a", instance="aitta-1"}', values: 9x4}
      - {series: 'aitta_partitions_without_quorum{job="aitta", namespace="b", instance="aitta-1"}', values: 0x4}
      - {series: 'aitta_orchestrator_here{job="aitta", namespace="a", instance="aitta-1"}', values: 1x4}
      - {series: 'aitta_orchestrator_here{job="aitta", namespace="b", instance="aitta-1"}', values: 1x4}
      - {series: 'aitta_topology_epoch{job="aitta", namespace="a", instance="aitta-1"}', values: 7x4}
      - {series: 'aitta_topology_epoch{job="aitta", namespace="b", instance="aitta-1"}', values: 80x4}
    promql_expr_test:
      - eval_time: 15m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="AittaNodeDown", namespace="a", instance="aitta-0"}', value: 1}
          - {labels: '{alertname="AittaQuorumLost", namespace="a"}', value: 1}

  - name: the first INTERNAL error of a request and of a stream, a failed scrape, and the second errors
    interval: 5m
    input_series:
      - {series: 'up{job="aitta", instance="aitta-0"}', values: 1x4 0 1x6}
      - {series: 'up{job="aitta", instance="aitta-1"}', values: 1x12}
      - {series: 'process_uptime_seconds{job="aitta", instance="aitta-0"}', values: 1000+300x12}
      - {series: 'aitta_request_duration_seconds_count{job="aitta", instance="aitta-0", outcome="fault"}', values: _ 1x3 stale 1x3 2x2}
      - {series: 'aitta_streams_ended_total{job="aitta", instance="aitta-1", outcome="fault"}', values: _ 1x8 2x2}
    promql_expr_test:
      - {eval_time: 0m, expr: *firing, exp_samples: []}
      - eval_time: 5m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="AittaFaults", instance="aitta-0"}', value: 1}
          - {labels: '{alertname="AittaFaults", instance="aitta-1"}', value: 1}
      - {eval_time: 20m, expr: *firing, exp_samples: []}
      - {eval_time: 35m, expr: *firing, exp_samples: []}
      - eval_time: 50m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="AittaFaults", instance="aitta-0"}', value: 1}
          - {labels: '{alertname="AittaFaults", instance="aitta-1"}', value: 1}

  - name: an INTERNAL error and a journal failure before the first scrape after a restart
    interval: 5m
    input_series:
      - {series: 'up{job="aitta", instance="aitta-0"}', values: 1x3 0 1x5}
      - {series: 'process_uptime_seconds{job="aitta", instance="aitta-0"}', values: 1000+300x3 stale 10+300x5}
      - {series: 'aitta_request_duration_seconds_count{job="aitta", instance="aitta-0", outcome="fault"}', values: 1x3 stale 1x5}
      - {series: 'aitta_journal_failures_total{job="aitta", instance="aitta-0"}', values: 0x3 stale 1x5}
    promql_expr_test:
      - {eval_time: 15m, expr: *firing, exp_samples: []}
      - eval_time: 30m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="AittaFaults", instance="aitta-0"}', value: 1}
          - {labels: '{alertname="AittaJournalFails", instance="aitta-0"}', value: 1}
      - {eval_time: 45m, expr: *firing, exp_samples: []}
