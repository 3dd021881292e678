# Alert rules for Prometheus (doc/monitoring.md). A cluster is a job whose name begins with "rookery".
# Their tests: promtool test rules tests/interop/ops/boards-alerts.yml
groups:
  - name: rookery
    rules:
      # --- clients are refused now, or records are at risk
      - alert: RookeryNodeDown
        expr: up{job=~"rookery.*"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          action: "On that machine: systemctl status rookery"
      - alert: RookeryNoActiveController
        expr: sum by (job) (kafka_controller_kafkacontroller_activecontrollercount{job=~"rookery.*"}) != 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has {{ $value }} active controllers"
          action: "Start a majority of the controllers; see that they reach each other"
      - alert: RookeryPartitionsOffline
        expr: max by (job) (kafka_controller_kafkacontroller_offlinepartitionscount{job=~"rookery.*"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} have no leader"
          action: "rookery-topics --describe --unavailable-partitions; start the brokers that it names"
      - alert: RookeryUnderMinIsr
        expr: sum by (job) (kafka_server_replicamanager_underminisrpartitioncount{job=~"rookery.*"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} refuse acks=all"
          action: "rookery-topics --describe --under-min-isr-partitions; bring a replica back"
      - alert: RookeryLogDirectoryFailed
        expr: kafka_log_logmanager_offlinelogdirectorycount{job=~"rookery.*"} > 0
        labels: {severity: critical}
        annotations:
          summary: "A log directory of {{ $labels.instance }} has failed"
          action: "The node's log names it; replace the disk and restart the node"
      - alert: RookeryDiskAlmostFull
        expr: rookery_logdirectory_free_bytes / rookery_logdirectory_total_bytes < 0.05
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.logdirectory }} on {{ $labels.instance }} has {{ $value | humanizePercentage }} free"
          action: "Shorten retention, move partitions away, or add space"
      - alert: RookeryUncleanElection
        expr: sum by (job) (increase(kafka_controller_controllerstats_uncleanleaderelections_total{job=~"rookery.*"}[15m])) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has chosen a leader that may lack acknowledged records"
          action: "Tell the owners of the topics that had no leader; look at unclean.leader.election.enable"

      # --- one more fault, or some time, and it is one of the above
      - alert: RookeryNodeNotReady
        expr: rookery_ready == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} runs and serves no client"
          action: "Its /health/ready says why"
      - alert: RookeryVoterMissing
        expr: max by (job) (rookery_quorum_voters - rookery_quorum_voters_heard) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} voters of {{ $labels.job }} do not follow the leader"
          action: "rookery-metadata-quorum describe --replication; stop no other controller"
      - alert: RookeryBrokerFenced
        expr: max by (job) (kafka_controller_kafkacontroller_fencedbrokercount{job=~"rookery.*"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} brokers of {{ $labels.job }} are fenced"
          action: "Start them; one that is gone for good: rookery-cluster unregister"
      - alert: RookeryUnderReplicated
        expr: sum by (job) (kafka_server_replicamanager_underreplicatedpartitions{job=~"rookery.*"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} have a replica out of sync"
          action: "rookery-topics --describe --under-replicated-partitions; look at the broker that is missing"
      - alert: RookeryDiskFullSoon
        expr: |
          predict_linear(rookery_logdirectory_free_bytes[1h], 6 * 3600) < 0
            and rookery_logdirectory_free_bytes / rookery_logdirectory_total_bytes < 0.4
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.logdirectory }} on {{ $labels.instance }} is full within six hours"
          action: "Shorten retention, move partitions away, or add space"
      - alert: RookeryCertificateEnds
        expr: rookery_host_certificate_days < 14
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.listener }} on {{ $labels.instance }} ends within 14 days"
          action: "Replace its file"
      - alert: RookeryNodeBusy
        expr: kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent{job=~"rookery.*"} < 0.1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is idle for less than a tenth of the time"
          action: "rookery-quotas top names who uses it; set a quota, or spread the leaders"
      - alert: RookeryProduceSlow
        expr: |
          kafka_network_requestmetrics_totaltimems{job=~"rookery.*", request="Produce", quantile="0.99"} > 1000
            and on (job, instance) rate(kafka_network_requestmetrics_requests_total{request="Produce"}[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "One Produce in a hundred takes more than a second on {{ $labels.instance }}"
          action: "The board shows where the time goes; waiting is for the disk, here or on a follower"
      - alert: RookeryDescriptorsShort
        expr: process_open_fds{job=~"rookery.*"} / process_max_fds > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses more than nine tenths of its descriptors"
          action: "Raise LimitNOFILE, or find who opens the connections"
      - alert: RookeryClockOff
        expr: abs(rookery_time_seconds - timestamp(rookery_time_seconds)) > 30
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} is more than 30 s from Prometheus' clock"
          action: "Look at the time service there: retention and transactions go by it"

      # --- applications
      - alert: RookeryGroupBehind
        expr: |
          max by (job, consumergroup) (kafka_consumergroup_lag_seconds{job=~"rookery.*"}) > 900
            and on (job, consumergroup) kafka_consumergroup_members > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The group {{ $labels.consumergroup }} has members and is more than 15 minutes behind"
          action: "rookery-consumer-groups --describe --group {{ $labels.consumergroup }}"
      - alert: RookeryTransactionOpen
        expr: kafka_server_transaction_coordinator_metrics_active_transaction_total_time_max{job=~"rookery.*"} > 1200000
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A transaction on {{ $labels.instance }} has been open for more than 20 minutes"
          action: "rookery-transactions list; read_committed consumers wait for it"
