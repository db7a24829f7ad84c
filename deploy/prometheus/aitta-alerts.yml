# Alerts for Aitta. Critical ones cannot wait. Each has a `runbook`: a section of the documentation.
# A node in maintenance raises no alert by its absence. If another node fails meanwhile, that node's alerts fire.
#
# The labels job, cluster, namespace and service identify a cluster; any of them may be absent. Every aggregation and every
# join keeps them, so that a healthy cluster cannot hide another one's problem.
groups:
  - name: aitta
    rules:
      # aitta_build_info links the instance to the node's id. Maintenance lasts at most 24 hours.
      - record: instance:aitta_node_in_maintenance:group
        expr: >-
          group by (job, cluster, namespace, service, instance) (last_over_time(aitta_build_info[25h])
          and on (job, cluster, namespace, service, node) aitta_node_in_maintenance == 1)

      - alert: AittaNodeDown
        expr: up{job="aitta"} == 0 unless on (job, cluster, namespace, service, instance) instance:aitta_node_in_maintenance:group
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Node {{ $labels.instance }} does not respond"
          description: "Its metrics have been missing for a minute. Partitions keep working while a majority of their replicas is up."
          runbook: docs/operating/troubleshooting.md#node-down

      # Service discovery drops a pod without an address, so its `up` is absent instead of 0. The nodes know how many targets
      # there should be, also after scaling down. If no node reports that, the targets of the last day are expected.
      - alert: AittaTargetMissing
        expr: >-
          (max by (job, cluster, namespace, service) (sum without (state) (aitta_nodes{state!="joining"}))
          or count by (job, cluster, namespace, service) (last_over_time(up{job="aitta"}[1d])))
          - count by (job, cluster, namespace, service) (up{job="aitta"}
          or on (job, cluster, namespace, service, instance) instance:aitta_node_in_maintenance:group) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus has no target for {{ $value }} of the cluster's nodes"
          description: "A pod is missing or Pending, or a node is not in the scrape configuration. aitta node list shows which nodes are down."
          runbook: docs/operating/troubleshooting.md#target-missing

      - alert: AittaAllTargetsMissing
        expr: >-
          (group by (job, cluster, namespace, service) (last_over_time(up{job="aitta"}[1d]))
          unless on (job, cluster, namespace, service) up{job="aitta"})
          or on () absent(up{job="aitta"})
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus has no target for any node of the cluster"
          description: "All pods are gone, or service discovery no longer finds them. No other alert can fire for this cluster."
          runbook: docs/operating/troubleshooting.md#target-missing

      - alert: AittaNodeNotReady
        expr: aitta_node_ready == 0 unless on (job, cluster, namespace, service, instance) instance:aitta_node_in_maintenance:group
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.instance }} runs but cannot serve requests"
          description: "GET /ready on its HTTP port shows the reason."
          runbook: docs/operating/troubleshooting.md#node-not-ready

      - alert: AittaNodeIsUnhealthy
        expr: aitta_node_fault == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.instance }} has a fault: {{ $labels.kind }}"
          description: "Other nodes take over its primaries. aitta check describes the fault and says what to do."
          runbook: docs/operating/troubleshooting.md#node-unhealthy

      - alert: AittaPartitionWithoutPrimary
        expr: >-
          min by (job, cluster, namespace, service, table, partition) (aitta_partition_has_primary
          unless on (job, cluster, namespace, service, instance) instance:aitta_node_in_maintenance:group) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "A replica of {{ $labels.table }}/{{ $labels.partition }} knows no primary"
          description: "If all replicas are affected, the partition takes no writes: a majority of its voters must be up. See aitta partition describe."
          runbook: docs/operating/troubleshooting.md#partition-has-no-primary

      # The lowest count is the true one, because a node that is cut off sees all others as down.
      # An idle replica still knows its old primary, so AittaPartitionWithoutPrimary may not fire.
      - alert: AittaQuorumLost
        expr: min by (job, cluster, namespace, service) (sum without (kind) (aitta_partitions_without_quorum)) > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions have no quorum, counting internal ones"
          description: "They take no writes and no strong reads. aitta check names them, and the nodes to start."
          runbook: docs/operating/troubleshooting.md#quorum-lost

      - alert: AittaUnderReplicated
        expr: min by (job, cluster, namespace, service) (sum without (kind) (aitta_partitions_under_replicated)) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions are under-replicated, counting internal ones"
          description: "Start the nodes that are down, or add nodes. aitta migrations shows the repairs, and why some wait."
          runbook: docs/operating/cluster.md#replica-moves-slowdown-and-stuck

      - alert: AittaReplicaLags
        expr: >-
          max by (job, cluster, namespace, service, table, partition, replica) (aitta_replication_lag_entries) > 10000
          unless on (job, cluster, namespace, service, replica)
          label_replace(aitta_node_in_maintenance == 1, "replica", "$1", "node", "(.*)")
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The replica of {{ $labels.table }}/{{ $labels.partition }} on {{ $labels.replica }} lacks {{ $value }} entries"
          description: "Its disk or its network cannot keep up, or it is receiving a snapshot."
          runbook: docs/operating/troubleshooting.md#health-check-aitta-check

      - alert: AittaLearnerLags
        expr: >-
          max by (job, cluster, namespace, service, replica) (aitta_learner_lag_seconds) > 60
          unless on (job, cluster, namespace, service, replica)
          label_replace(aitta_node_in_maintenance == 1, "replica", "$1", "node", "(.*)")
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A learner on {{ $labels.replica }} is {{ $value }} seconds behind"
          description: "Its reads are that old, and a failover to its region would lose those writes. See aitta region list."
          runbook: docs/operating/second-site.md#lag

      - alert: AittaRequestsFail
        expr: >-
          sum by (job, cluster, namespace, service)
          (rate(aitta_request_duration_seconds_count{outcome=~"unavailable|late|unknown|overloaded|fault"}[5m]))
          / sum by (job, cluster, namespace, service) (rate(aitta_request_duration_seconds_count[5m])) > 0.01
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of all requests fail"
          description: "aitta_errors_total shows the reasons, and the nodes' logs have a line for each error."
          runbook: docs/operating/troubleshooting.md#start-here

      # The first error creates its series with the value 1, which increase() does not count. So a new series is an error too,
      # unless it only looks new because a scrape of the running node failed ten minutes ago.
      - alert: AittaFaults
        expr: >-
          group by (job, cluster, namespace, service, instance) (
          increase(aitta_request_duration_seconds_count{outcome="fault"}[10m]) > 0
          or increase(aitta_streams_ended_total{outcome="fault"}[10m]) > 0
          or ({__name__=~"aitta_request_duration_seconds_count|aitta_streams_ended_total", outcome="fault"}
          unless {__name__=~"aitta_request_duration_seconds_count|aitta_streams_ended_total", outcome="fault"} offset 10m
          unless on (job, cluster, namespace, service, instance) (up offset 10m == 0 and process_uptime_seconds > 600)))
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.instance }} returned INTERNAL"
          description: "This is a bug in Aitta. The node's log has the stack trace; please report it."
          runbook: docs/operating/monitoring.md#logging

      # increase() does not count a failure before the node's first scrape.
      - alert: AittaJournalFails
        expr: increase(aitta_journal_failures_total[10m]) > 0 or (aitta_journal_failures_total > 0 and process_uptime_seconds < 600)
        labels: {severity: critical}
        annotations:
          summary: "The journal of node {{ $labels.instance }} failed"
          description: "The node acknowledges no writes until its journal works again. Check its disk and its log."
          runbook: docs/operating/troubleshooting.md#journal-or-store-fails

      - alert: AittaSlowFsync
        expr: >-
          histogram_quantile(0.99, sum by (job, cluster, namespace, service, instance, le)
          (rate(aitta_journal_fsync_duration_seconds_bucket[5m]))) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "fsync takes {{ $value | humanizeDuration }} on {{ $labels.instance }}"
          description: "Every write waits for it. The disk is slow, shared, or failing."
          runbook: docs/operating/troubleshooting.md#slow-disk

      # A node transfers its primaries by itself only from aitta.health.slow-fsync, which is 100 ms.
      - alert: AittaDiskSlowerThanOthers
        expr: >-
          rate(aitta_journal_fsync_duration_seconds_sum[5m]) / rate(aitta_journal_fsync_duration_seconds_count[5m]) > 0.02
          > on (job, cluster, namespace, service) group_left () 5 * quantile by (job, cluster, namespace, service) (0.5,
          rate(aitta_journal_fsync_duration_seconds_sum[5m]) / (rate(aitta_journal_fsync_duration_seconds_count[5m]) > 0))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "fsync takes {{ $value | humanizeDuration }} on {{ $labels.instance }}, over five times as long as on most nodes"
          description: "Writes to its primaries may wait for it. aitta info shows the fsync time of each node."
          runbook: docs/operating/troubleshooting.md#slow-disk

      # Raise the limits if the application is meant to have such a key, for example a queue.
      - alert: AittaHotKey
        expr: >-
          sum by (job, cluster, namespace, service) (aitta_hottest_key_requests_per_second
          > on (job, cluster, namespace, service, instance)
          0.05 * sum by (job, cluster, namespace, service, instance) (rate(aitta_request_duration_seconds_count[1m]))) > 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Hot keys get {{ $value | humanize }} requests a second"
          description: "One key has over 5 % of a node's requests. aitta top names the key."
          runbook: docs/operating/troubleshooting.md#hot-key

      - alert: AittaSlowScripts
        expr: sum by (job, cluster, namespace, service) (avg_over_time(aitta_slow_execution_threads[5m])) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Slow scripts or commands run for {{ $value | humanizeDuration }} of each second"
          description: "Other requests to their partitions wait meanwhile. aitta top --by time names the script and its user."
          runbook: docs/operating/troubleshooting.md#slow-script

      - alert: AittaRequestFlood
        expr: >-
          sum by (job, cluster, namespace, service) (rate(aitta_request_duration_seconds_count[5m])) > 5000
          > 3 * sum by (job, cluster, namespace, service) (rate(aitta_request_duration_seconds_count[10m] offset 1h))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The cluster gets {{ $value | humanize }} requests a second, over three times as many as an hour ago"
          description: "aitta top names the user and the client."
          runbook: docs/operating/troubleshooting.md#flooding-user

      - alert: AittaStoreCannotKeepUp
        expr: aitta_store_throttled == 1 or aitta_store_background_errors > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The store of node {{ $labels.instance }} delays writes, or cannot compact"
          description: "Check its disk. A larger aitta.store.write-buffer helps against bursts."
          runbook: docs/operating/troubleshooting.md#journal-or-store-fails

      - alert: AittaExpiryLags
        expr: max by (job, cluster, namespace, service, table, partition) (aitta_expiry_lag_seconds) > 30
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.table }}/{{ $labels.partition }} removes expired keys {{ $value | humanizeDuration }} late"
          description: "They read as missing, but take space, and their events are late. Check the load and the disk of the primary's node."
          runbook: docs/operating/troubleshooting.md#health-check-aitta-check

      - alert: AittaDiskFillsUp
        expr: aitta_disk_free_bytes / aitta_disk_size_bytes < 0.5 and predict_linear(aitta_disk_free_bytes[6h], 2 * 86400) < 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The disk of node {{ $labels.instance }} will be full within two days"
          description: "aitta du shows the largest prefixes, and how much of them never expires."
          runbook: docs/operating/troubleshooting.md#disk-filling-up

      - alert: AittaDiskFull
        expr: aitta_disk_free_bytes / aitta_disk_size_bytes < 0.15
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "The disk of node {{ $labels.instance }} has {{ $value | humanizePercentage }} left"
          description: "A node with a full disk cannot write. Add nodes or space, or delete data."
          runbook: docs/operating/troubleshooting.md#disk-filling-up

      - alert: AittaMemoryNearLimit
        expr: >-
          process_resident_memory_bytes / process_memory_limit_bytes > 0.9
          and on (job, cluster, namespace, service, instance) aitta_build_info
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.instance }} uses {{ $value | humanizePercentage }} of its memory"
          description: "The system kills it at the limit. Raise the limit, or lower -Xmx or aitta.store.block-cache."
          runbook: docs/operating/troubleshooting.md#out-of-memory

      - alert: AittaHeapFull
        expr: aitta_heap_live_bytes / aitta_heap_limit_bytes > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The heap of node {{ $labels.instance }} is {{ $value | humanizePercentage }} full after garbage collection"
          description: "The node exits if its heap runs out. Give it more memory, or add nodes. aitta info shows what takes the heap."
          runbook: docs/operating/troubleshooting.md#out-of-memory

      - alert: AittaCertificateExpiresSoon
        expr: (aitta_certificate_expiry_timestamp_seconds - time()) and aitta_certificate_renewal_due == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.use }} certificate of node {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: "aitta check names the file. Replace it; the node reloads it without a restart."
          runbook: docs/operating/troubleshooting.md#certificate-expired

      - alert: AittaCertificateExpiresNow
        expr: (aitta_certificate_expiry_timestamp_seconds - time() < 2 * 86400) and aitta_certificate_renewal_due == 1
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "The {{ $labels.use }} certificate of node {{ $labels.instance }} expires within two days, or has expired"
          description: "New connections fail from then on."
          runbook: docs/operating/troubleshooting.md#certificate-expired

      - alert: AittaTokenExpiresSoon
        expr: min by (job, cluster, namespace, service) (aitta_token_expiry_timestamp_seconds > 0) - time() < 14 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A token expires within 14 days, or has expired"
          description: "aitta check names the user. Rotate its token, or revoke the user."
          runbook: docs/operating/security.md#rotate-or-revoke-a-token

      - alert: AittaUnusableSecurityFile
        expr: aitta_security_unusable_files > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.instance }} has an unusable certificate, token file or configuration file"
          description: "aitta check names the file. Correct it before the node restarts."
          runbook: docs/operating/troubleshooting.md#unusable-certificate-or-token-file

      # For a daily backup. Change both times to fit your schedule.
      - alert: AittaBackupTooOld
        expr: time() - (max by (job, cluster, namespace, service) (aitta_backup_last_success_timestamp_seconds) > 0) > 26 * 3600
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The last successful backup is {{ $value | humanizeDuration }} old"
          description: "Look at the output of the CronJob or of aitta-backup.service. docs/operating/backup.md explains its errors."
          runbook: docs/operating/backup.md#scheduling-and-monitoring

      # The backup reports every 30 s to any one node. The metric is 0 if the backups are not continuous.
      - alert: AittaContinuousBackupLags
        expr: time() - (max by (job, cluster, namespace, service) (aitta_backup_continuous_timestamp_seconds) > 0) > 120
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The continuous backup lacks the writes of the last {{ $value | humanizeDuration }}"
          description: "Look at the output of the Deployment or of aitta-backup-follow.service."
          runbook: docs/operating/backup.md#continuous-backup

      - alert: AittaNoBackup
        expr: max by (job, cluster, namespace, service) (aitta_backup_last_success_timestamp_seconds) == 0
        for: 26h
        labels: {severity: warning}
        annotations:
          summary: "The cluster has never been backed up"
          description: "Schedule aitta backup create, as docs/operating/backup.md describes. If the data needs no backup, remove this rule."
          runbook: docs/operating/backup.md#scheduling-and-monitoring

      - alert: AittaBinlogRetentionFull
        expr: aitta_binlog_needed_bytes > 0.8 * aitta_binlog_budget_bytes
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "A replica or the next backup is about to lose its place in the binlogs of {{ $labels.instance }}"
          description: "aitta check names it. Start absent nodes, back up now, or raise aitta.replication.retention-size."
          runbook: docs/operating/sizing.md#binlog-retention

      - alert: AittaRequestsAreRejected
        expr: sum by (job, cluster, namespace, service, instance) (rate(aitta_errors_total{reason="OVERLOADED"}[5m])) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.instance }} is overloaded"
          description: "The error names the limit, in aitta.limits or aitta.replication. Add nodes, or send fewer requests at once."
          runbook: docs/operating/troubleshooting.md#flooding-user

      - alert: AittaTopologyDiffers
        expr: >-
          max by (job, cluster, namespace, service) (aitta_topology_epoch)
          - min by (job, cluster, namespace, service) (aitta_topology_epoch) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The nodes do not know the same topology"
          description: "One of them cannot reach the others. Run aitta node list on each of them to find it."
          runbook: docs/operating/troubleshooting.md#node-unhealthy

      - alert: AittaOrchestrators
        expr: sum by (job, cluster, namespace, service) (aitta_orchestrator_here) != 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} nodes run the orchestrator, not one"
          description: "None: nothing can be changed or repaired. More than one: the nodes cannot reach each other."
          runbook: docs/operating/troubleshooting.md#quorum-lost
