# Alert rules for Prometheus. They assume that the scrape job has `job_name: strandline`.
# Each alert has an entry in runbook.md, and a kind of finding in health.md.
groups:
  - name: strandline
    rules:
      - alert: StrandlineBrokerDown # finding: broker_down
        expr: up{job="strandline"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Broker {{ $labels.instance }} is unreachable"
          description: "Prometheus cannot scrape the broker's metrics."
          runbook: docs/operations/runbook.md#strandlinebrokerdown
      - alert: StrandlineNoMetadataLeader # finding: no_majority
        expr: max(strandline_controller_id) == -1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The metadata quorum has no leader"
          description: "No broker can reach a majority of the voters, so topics, groups and committed offsets cannot change."
          runbook: docs/operations/runbook.md#strandlinenometadataleader
      - alert: StrandlineOfflinePartitions # finding: offline
        expr: max(strandline_partitions_offline) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} partitions have no leader"
          description: "Clients cannot produce to or consume from these partitions."
          runbook: docs/operations/runbook.md#strandlineofflinepartitions
      - alert: StrandlineBelowMinInsyncReplicas # finding: refuses_writes
        expr: sum(strandline_partitions_under_min_isr) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} partitions reject writes with acks=all"
          description: "These partitions have fewer in-sync replicas than min.insync.replicas."
          runbook: docs/operations/runbook.md#strandlinebelowmininsyncreplicas
      - alert: StrandlineProduceRefused # finding: refuses_writes
        expr: strandline_journal_space_level > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The disk of {{ $labels.instance }} is full"
          description: "The broker rejects produce requests until disk space is freed."
          runbook: docs/operations/runbook.md#strandlineproducerefused
      - alert: StrandlineBrokerFenced # finding: broker_down
        expr: max(strandline_brokers{state="fenced"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} brokers are fenced"
          description: "These brokers stopped sending heartbeats, and other brokers have taken over their work."
          runbook: docs/operations/runbook.md#strandlinebrokerfenced
      - alert: StrandlineUnderReplicated # finding: under_replicated
        expr: sum(strandline_partitions_under_replicated) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} partitions are under-replicated"
          description: "One more failure may block producers, or lose records that are not yet in the bucket."
          runbook: docs/operations/runbook.md#strandlineunderreplicated
      - alert: StrandlineDiskFullSoon # finding: refuses_writes
        expr: predict_linear(strandline_disk_free_bytes[6h], 24 * 3600) + strandline_journal_unused_bytes < 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within a day"
          description: "The estimate is based on the growth of the last six hours."
          runbook: docs/operations/runbook.md#strandlinediskfullsoon
      - alert: StrandlineDiskHangs # finding: refuses_writes
        expr: strandline_journal_write_age_seconds > 3
        labels:
          severity: warning
        annotations:
          summary: "A disk write on {{ $labels.instance }} has been pending for {{ $value | humanizeDuration }}"
          description: "Other brokers have taken over its partitions until the disk responds again."
          runbook: docs/operations/runbook.md#strandlinediskhangs
      - alert: StrandlineSlowDisk # finding: refuses_writes
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(strandline_journal_group_write_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The p99 disk write latency on {{ $labels.instance }} is {{ $value | humanizeDuration }}"
          description: "Every acknowledgement waits for a disk write, so producers are slowed down."
          runbook: docs/operations/runbook.md#strandlineslowdisk
      - alert: StrandlineTierBlocked # finding: uploads
        expr: max by (instance, cause) (strandline_tier_blocked) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot upload to the object store: {{ $labels.cause }}"
          description: "Records stay on the local disk, which is filling up."
          runbook: docs/operations/runbook.md#strandlinetierblocked
      - alert: StrandlineTierDamaged # finding: damaged_objects
        expr: strandline_tier_damaged_objects > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} found {{ $value }} damaged or missing objects in the bucket"
          description: "Their records cannot be read, because they are no longer on a local disk."
          runbook: docs/operations/runbook.md#strandlinetierdamaged
      - alert: StrandlineTierBehind # finding: uploads
        expr: strandline_tier_recovery_point_seconds > 2 * clamp_min(strandline_tier_tail_interval_seconds, 30)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Uploads from {{ $labels.instance }} are {{ $value | humanizeDuration }} behind"
          description: "Uploads are not keeping up with producers. Check the bandwidth to the bucket."
          runbook: docs/operations/runbook.md#strandlinetierbehind
      - alert: StrandlineDrillFailed # finding: drill
        expr: max(strandline_tier_drill_failed) == 1 or max(strandline_tier_drill_age_seconds) > 3 * 24 * 3600
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The last restore drill has failed, or none has run for three days"
          description: "A restore from the bucket may not bring all records back."
          runbook: docs/operations/runbook.md#strandlinedrillfailed
      - alert: StrandlineMemoryShort # finding: refuses_writes
        expr: sum by (instance, pool) (rate(strandline_memory_waits_total[5m])) > 10
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Requests on {{ $labels.instance }} are waiting for memory in the pool {{ $labels.pool }}"
          description: "The broker is slowing clients down to stay within its memory limit."
          runbook: docs/operations/runbook.md#strandlinememoryshort
      - alert: StrandlineRestarts # finding: broker_down
        expr: changes(strandline_start_timestamp_seconds[30m]) > 2
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has restarted {{ $value }} times in 30 minutes"
          description: "The broker may be crashing repeatedly with the same error."
          runbook: docs/operations/runbook.md#strandlinerestarts
      - alert: StrandlineCertificateExpires # finding: refuses_writes
        expr: strandline_certificate_seconds_left < 7 * 24 * 3600
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The certificate of {{ $labels.listener }} on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: "Clients cannot connect once the certificate has expired."
          runbook: docs/operations/runbook.md#strandlinecertificateexpires
      - alert: StrandlineAuditLogIncomplete # finding: audit
        expr: increase(strandline_audit_events_dropped_total[10m]) > 0 or min_over_time(strandline_audit_events_waiting[10m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot write all events to the audit log ({{ $labels.destination }})"
          description: "Queued events are lost if the broker stops."
          runbook: docs/operations/runbook.md#strandlineauditlogincomplete
      - alert: StrandlineClockWrong # finding: clock
        expr: max(strandline_time_deletion_paused) == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The brokers' clocks cannot be trusted"
          description: "Time-based deletion is paused, so the disks are filling up."
          runbook: docs/operations/runbook.md#strandlineclockwrong
      - alert: StrandlineUnhealthy # finding: job
        expr: max by (kind) (strandline_health_findings) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The health report has a finding of the kind {{ $labels.kind }}"
          description: "Run strandline status, which says what it affects and what to do."
          runbook: docs/operations/runbook.md#strandlineunhealthy
      - alert: StrandlineTableBlocked # finding: table
        expr: max by (topic) (strandline_table_blocked) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The Iceberg table of {{ $labels.topic }} is blocked"
          description: "It gets no new rows until somebody solves its problem."
          runbook: docs/operations/runbook.md#strandlinetableblocked
      - alert: StrandlineTableBehind # finding: table
        expr: max by (topic) (strandline_table_lag_seconds) > 3600
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The Iceberg table of {{ $labels.topic }} is more than an hour behind"
          description: "Queries miss its newest records, and the topic's retention waits for it."
          runbook: docs/operations/runbook.md#strandlinetablebehind
      - alert: StrandlineTenantCloseToLimit # finding: tenant_limit
        expr: max by (tenant) (strandline_tenant_limit_used_ratio) >= 0.8
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Tenant {{ $labels.tenant }} uses {{ $value | humanizePercentage }} of a limit"
          description: "Whatever exceeds the limit is refused."
          runbook: docs/operations/runbook.md#strandlinetenantclosetolimit
      - alert: StrandlineErasureBlocked # finding: erasure
        expr: max(strandline_erasures_blocked) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} erasures are blocked"
          description: "Records that were to be erased are still on a disk or in the object store."
          runbook: docs/operations/runbook.md#strandlineerasureblocked
      - alert: StrandlineErasureOverdue # finding: erasure
        expr: max(strandline_erasures_overdue) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} erasures have missed their deadline"
          description: "Records that were to be erased within erasure.deadline may still exist."
          runbook: docs/operations/runbook.md#strandlineerasureoverdue
