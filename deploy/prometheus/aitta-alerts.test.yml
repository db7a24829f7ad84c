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
              description: "Look at the output of the Deployment or of aitta-backup-follow.service. See 'Continuous backup' in docs/operating/backup.md."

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
