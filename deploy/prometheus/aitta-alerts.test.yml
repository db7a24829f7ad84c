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
              description: "Look at the output of the CronJob or of aitta-backup.service. docs/BACKUP.md explains its errors."
      - {eval_time: 31h, alertname: AittaBackupTooOld, exp_alerts: []}

  - name: a cluster that is never backed up
    interval: 5m
    input_series:
      - {series: 'aitta_backup_last_success_timestamp_seconds{instance="n1"}', values: 0x384}
    alert_rule_test:
      - {eval_time: 25h, alertname: AittaNoBackup, exp_alerts: []}
      - {eval_time: 28h, alertname: AittaBackupTooOld, exp_alerts: []}
      - eval_time: 28h
        alertname: AittaNoBackup
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: The cluster has never been backed up
              description: "Schedule aitta backup create, as docs/BACKUP.md describes. If the data needs no backup, remove this rule."
