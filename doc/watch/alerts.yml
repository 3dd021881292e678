# Alert rules for Prometheus (doc/monitoring.md). Each cluster is one job whose name starts with "rookery".
# To test them: promtool test rules tests/interop/ops/boards-alerts.yml
groups:
  - name: rookery
    rules:
      # --- critical: client requests fail, or records are at risk
      - alert: RookeryNodeDown
        expr: up{job=~"rookery.*"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is down or cannot be scraped"
          action: "Run systemctl status rookery on that machine"
      - alert: RookeryNoActiveController
        expr: sum by (job) (kafka_controller_kafkacontroller_activecontrollercount{job=~"rookery.*"}) != 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has {{ $value }} active controllers"
          action: "Start a majority of the controllers, and check that they can reach each other"
      - alert: RookeryPartitionsOffline
        expr: max by (job) (kafka_controller_kafkacontroller_offlinepartitionscount{job=~"rookery.*"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} have no leader"
          action: "Run rookery-topics --describe --unavailable-partitions, and start the brokers that hold the replicas"
      - alert: RookeryUnderMinIsr
        expr: sum by (job) (kafka_server_replicamanager_underminisrpartitioncount{job=~"rookery.*"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} are below min.insync.replicas and reject writes with acks=all"
          action: "Run rookery-topics --describe --under-min-isr-partitions, and restore the brokers that are not in the ISR"
      - alert: RookeryLogDirectoryFailed
        expr: kafka_log_logmanager_offlinelogdirectorycount{job=~"rookery.*"} > 0
        labels: {severity: critical}
        annotations:
          summary: "A log directory of {{ $labels.instance }} has failed"
          action: "Find the directory and the error in the node's log, then repair or replace the disk and restart the node"
      - alert: RookeryDiskAlmostFull
        expr: rookery_logdirectory_free_bytes / rookery_logdirectory_total_bytes < 0.05
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.logdirectory }} on {{ $labels.instance }} has {{ $value | humanizePercentage }} free"
          action: "Add disk space, reassign partitions to other brokers, or reduce retention"
      - alert: RookeryUncleanElection
        expr: sum by (job) (increase(kafka_controller_controllerstats_uncleanleaderelections_total{job=~"rookery.*"}[15m])) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} had an unclean leader election, which may have lost acknowledged records"
          action: "Inform the owners of the topics that had no leader, and review unclean.leader.election.enable"
      - alert: RookeryClientsFail
        expr: rookery_problems{kind=~"requests_failing|replica_unwritable|replica_failed|writes_rejected|topic_not_created|poll_timeout"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Clients of {{ $labels.instance }} fail: {{ $labels.kind }}"
          action: "Run rookery cluster doctor for the cause and the fix"

      # --- warning: another failure, or more time, can make these critical
      - alert: RookeryNodeNotReady
        expr: rookery_ready == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is running but not ready to serve clients"
          action: "Get the reason from the node's /health/ready endpoint"
      - alert: RookeryProblem
        expr: rookery_problems{kind!~"requests_failing|replica_unwritable|replica_failed|writes_rejected|topic_not_created|poll_timeout|topic_missing"} > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} reports a problem: {{ $labels.kind }}"
          action: "Run rookery cluster doctor for the cause and the fix"
      - alert: RookeryVoterMissing
        expr: max by (job) (rookery_quorum_voters - rookery_quorum_voters_heard) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} voters of {{ $labels.job }} are not fetching from the quorum leader"
          action: "Run rookery-metadata-quorum describe --replication to find them. Do not stop another controller"
      - alert: RookeryBrokerFenced
        expr: max by (job) (kafka_controller_kafkacontroller_fencedbrokercount{job=~"rookery.*"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} brokers of {{ $labels.job }} are fenced"
          action: "Start these brokers. Remove a permanently retired broker with rookery-cluster unregister"
      - alert: RookeryRepairBlocked
        expr: max by (job) (rookery_repairs_blocked{job=~"rookery.*"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} have lost a replica that the cluster cannot replace by itself"
          action: "Run rookery cluster moves for the cause and the fix"
      - alert: RookeryUnderReplicated
        expr: sum by (job) (kafka_server_replicamanager_underreplicatedpartitions{job=~"rookery.*"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} are under-replicated"
          action: "Run rookery-topics --describe --under-replicated-partitions, and check the brokers that are not in the ISR"
      - alert: RookeryDiskFullSoon
        expr: |
          predict_linear(rookery_logdirectory_free_bytes[1h], 6 * 3600) < 0
            and rookery_logdirectory_free_bytes / rookery_logdirectory_total_bytes < 0.4
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.logdirectory }} on {{ $labels.instance }} is predicted to be full within six hours"
          action: "Add disk space, reassign partitions to other brokers, or reduce retention"
      - alert: RookeryCertificateEnds
        expr: rookery_host_certificate_days < 14
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.listener }} on {{ $labels.instance }} expires within 14 days"
          action: "Renew the certificate and replace the key store file. No restart is needed"
      - alert: RookeryNodeBusy
        expr: kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent{job=~"rookery.*"} < 0.1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The event loop of {{ $labels.instance }} is more than 90% busy"
          action: "Find the busiest clients with rookery-quotas top, then set a quota or rebalance the partition leaders"
      - alert: RookeryProduceSlow
        expr: |
          kafka_network_requestmetrics_totaltimems{job=~"rookery.*", request="Produce", quantile="0.99"} > 1000
            and on (job, instance) rate(kafka_network_requestmetrics_requests_total{request="Produce"}[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The p99 latency of Produce requests is above 1 s on {{ $labels.instance }}"
          action: "Check the Produce latency breakdown in the dashboard. High remote time means slow fsync or replication"
      - alert: RookeryDescriptorsShort
        expr: process_open_fds{job=~"rookery.*"} / process_max_fds > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses more than 90% of its file descriptors"
          action: "Raise LimitNOFILE, or find the clients that open many connections"
      - alert: RookeryClockOff
        expr: abs(rookery_time_seconds - timestamp(rookery_time_seconds)) > 30
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} differs from that of Prometheus by more than 30 s"
          action: "Check time synchronization (NTP) on that machine. Retention and the expiry of certificates and tokens depend on the clock"

      # --- mirrors
      - alert: RookeryMirrorFailed
        expr: sum by (job, mirror) (rookery_mirror_partitions{state="FAILED"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions of mirror {{ $labels.mirror }} have failed and copy nothing"
          action: "Run rookery-cluster-mirrors --describe --mirror {{ $labels.mirror }} --failed for the cause and the next step"
      - alert: RookeryMirrorStalled
        expr: sum by (job, mirror) (rookery_mirror_partitions{state!~"MIRRORING|FAILED|PAUSED|STOPPED"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions of mirror {{ $labels.mirror }} are retrying or waiting"
          action: "Run rookery-cluster-mirrors --describe --mirror {{ $labels.mirror }}, and check the source and the network"
      - alert: RookeryMirrorBehind
        expr: max by (job, mirror) (rookery_mirror_max_lag_seconds) > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The mirror {{ $labels.mirror }} is {{ $value | humanizeDuration }} behind its source"
          action: "A failover would lose these records. Check the mirror's throttled.rate, the network and the disks"
      - alert: RookeryMirrorPaused
        expr: sum by (job, mirror) (rookery_mirror_partitions{state="PAUSED"}) > 0
        for: 60m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions of mirror {{ $labels.mirror }} have been paused for an hour"
          action: "Run rookery-cluster-mirrors --resume before the source's retention deletes records that are not copied yet"
      - alert: RookeryMirrorSyncProblem
        expr: max by (job, mirror) (rookery_mirror_sync_problems) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The mirror {{ $labels.mirror }} cannot sync some topics, group offsets or ACLs"
          action: "Run rookery-cluster-mirrors --describe --mirror {{ $labels.mirror }} to list the problems"

      # --- tiered storage
      - alert: RookeryRemoteDataUnreadable
        expr: sum by (job, instance, cause) (increase(rookery_remote_failures_total{cause=~"missing|corrupt"}[5m])) > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} keeps finding {{ $labels.cause }} objects in remote storage"
          action: "Run rookery-tiered-storage --check --verify, and look for lifecycle rules on the bucket"
      - alert: RookeryRemoteStorageFailing
        expr: rookery_remote_problem == 1 or rookery_remote_metadata_loaded == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot use remote storage or its metadata"
          action: "Run rookery cluster doctor for the cause. Local disks fill until copying works again"
      - alert: RookeryRemoteCopyBehind
        expr: rookery_remote_copy_backlog_segments >= 3
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "A partition on {{ $labels.instance }} has {{ $value }} segments that are not copied"
          action: "Run rookery-tiered-storage --describe. Check the store, the copy quota and long-running transactions"

      # --- applications
      - alert: RookeryGroupBehind
        expr: |
          max by (job, consumergroup) (kafka_consumergroup_lag_seconds{job=~"rookery.*"}) > 900
            and on (job, consumergroup) kafka_consumergroup_members > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The consumer lag of the active group {{ $labels.consumergroup }} is above 15 minutes"
          action: "Run rookery-consumer-groups --describe --group {{ $labels.consumergroup }}"
      - alert: RookeryRecordsDeletedUnread
        expr: sum by (job, consumergroup) (rookery_consumergroup_deleted_unread_records) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} records were deleted before the group {{ $labels.consumergroup }} read them"
          action: "Run rookery cluster doctor --only groups, and review the retention of the group's topics"
      - alert: RookeryTransactionOpen
        expr: kafka_server_transaction_coordinator_metrics_active_transaction_total_time_max{job=~"rookery.*"} > 1200000
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A transaction on {{ $labels.instance }} has been open for more than 20 minutes"
          action: "Find it with rookery-transactions list. It blocks read_committed consumers"

      # --- Connect workers
      - alert: RookeryConnectTaskFailed
        expr: rookery_connect_task_state{state="failed"} == 1 or rookery_connect_connector_state{state="failed"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The connector {{ $labels.connector }} or one of its tasks has failed"
          action: "Run rookery connectors --describe, fix the cause, and restart it. A source's slot keeps WAL meanwhile"
      - alert: RookeryConnectTaskRetrying
        expr: rate(rookery_connect_task_retries_total[5m]) > 0 or ignoring (state) rookery_connect_task_state{state="retrying"} == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "A task of the connector {{ $labels.connector }} keeps retrying"
          action: "Run rookery connectors --describe --connector {{ $labels.connector }} for the cause"
      - alert: RookeryConnectSlotUnread
        expr: rookery_connect_connector_state{state=~"paused|stopped|unassigned"} and ignoring (state, class) rookery_connect_connector_info{class=~".*PostgresConnector"}
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The source {{ $labels.connector }} is {{ $labels.state }}, so its replication slot keeps all WAL"
          action: "Resume it, or delete it and drop its slot. Check the free space on the database's WAL disk"
      - alert: RookeryConnectSlotGrowing
        expr: min_over_time(rookery_connect_task_slot_lag_bytes[10m]) > 2^30 and deriv(rookery_connect_task_slot_lag_bytes[10m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The replication slot of {{ $labels.connector }} is {{ $value | humanize1024 }}B behind, and growing"
          action: "Check the task's status, and the free space on the database's WAL disk"
