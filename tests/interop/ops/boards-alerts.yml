# promtool test rules: every rule of doc/watch fires for what is ill, after its time, and not for what is well or Kafka's.
rule_files: [../../../doc/watch/alerts.yml, ../../../doc/watch/sums.yml]
tests:
  - name: a node that is down, not one that restarts
    interval: 1m
    input_series:
      - {series: 'up{job="rookery-ill",instance="a"}', values: '1 0x9'}
      - {series: 'up{job="rookery-well",instance="a"}', values: '1 0 1x9'}
      - {series: 'up{job="kafka",instance="a"}', values: '1 0x9'}
    promql_expr_test:
      - {expr: &firing 'count by (alertname, job) (ALERTS{alertstate="firing"})', eval_time: 2m, exp_samples: []}
      - {expr: *firing, eval_time: 3m, exp_samples: [{labels: '{alertname="RookeryNodeDown",job="rookery-ill"}', value: 1}]}
  - name: no active controller, not a change of it
    interval: 1m
    input_series:
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="rookery-ill",instance="a"}', values: '1 0x9'}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="rookery-well",instance="a"}', values: '1 0 1x9'}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="kafka",instance="a"}', values: '1 0x9'}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: []}
      - {expr: *firing, eval_time: 2m, exp_samples: [{labels: '{alertname="RookeryNoActiveController",job="rookery-ill"}', value: 1}]}
  - name: partitions without a leader
    interval: 1m
    input_series:
      - {series: 'kafka_controller_kafkacontroller_offlinepartitionscount{job="rookery-ill",instance="a"}', values: '0 3x9'}
      - {series: 'kafka_controller_kafkacontroller_offlinepartitionscount{job="rookery-well",instance="a"}', values: '0 3 0x9'}
      - {series: 'kafka_controller_kafkacontroller_offlinepartitionscount{job="kafka",instance="a"}', values: '0 3x9'}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: []}
      - {expr: *firing, eval_time: 2m, exp_samples: [{labels: '{alertname="RookeryPartitionsOffline",job="rookery-ill"}', value: 1}]}
  - name: too few in sync
    interval: 1m
    input_series:
      - {series: 'kafka_server_replicamanager_underminisrpartitioncount{job="rookery-ill",instance="a"}', values: '0 3x9'}
      - {series: 'kafka_server_replicamanager_underminisrpartitioncount{job="rookery-well",instance="a"}', values: '0 3 0x9'}
      - {series: 'kafka_server_replicamanager_underminisrpartitioncount{job="kafka",instance="a"}', values: '0 3x9'}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: []}
      - {expr: *firing, eval_time: 2m, exp_samples: [{labels: '{alertname="RookeryUnderMinIsr",job="rookery-ill"}', value: 1}]}
  - name: a failed directory, at once
    interval: 1m
    input_series:
      - {series: 'kafka_log_logmanager_offlinelogdirectorycount{job="rookery-ill",instance="a"}', values: '0 1x9'}
      - {series: 'kafka_log_logmanager_offlinelogdirectorycount{job="rookery-well",instance="a"}', values: '0x9'}
      - {series: 'kafka_log_logmanager_offlinelogdirectorycount{job="kafka",instance="a"}', values: '0 1x9'}
    promql_expr_test:
      - {expr: *firing, eval_time: 0m, exp_samples: []}
      - {expr: *firing, eval_time: 1m, exp_samples: [{labels: '{alertname="RookeryLogDirectoryFailed",job="rookery-ill"}', value: 1}]}
  - name: a disk with less than a twentieth
    interval: 1m
    input_series:
      - {series: 'rookery_logdirectory_free_bytes{job="rookery-ill",instance="a"}', values: '49x9'}
      - {series: 'rookery_logdirectory_free_bytes{job="rookery-well",instance="a"}', values: '51x9'}
      - {series: 'rookery_logdirectory_total_bytes{job="rookery-ill",instance="a"}', values: '1000x200'}
      - {series: 'rookery_logdirectory_total_bytes{job="rookery-well",instance="a"}', values: '1000x200'}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: []}
      - {expr: *firing, eval_time: 2m, exp_samples: [{labels: '{alertname="RookeryDiskAlmostFull",job="rookery-ill"}', value: 1}]}
  - name: an unclean election, not an old one or a restart
    interval: 1m
    input_series:
      - {series: 'kafka_controller_controllerstats_uncleanleaderelections_total{job="rookery-ill",instance="a"}', values: '0 0 0 1x9'}
      - {series: 'kafka_controller_controllerstats_uncleanleaderelections_total{job="rookery-well",instance="a"}', values: '2 2 0x9'}
      - {series: 'kafka_controller_controllerstats_uncleanleaderelections_total{job="kafka",instance="a"}', values: '0 0 0 1x9'}
    promql_expr_test:
      - {expr: *firing, eval_time: 2m, exp_samples: []}
      - {expr: *firing, eval_time: 3m, exp_samples: [{labels: '{alertname="RookeryUncleanElection",job="rookery-ill"}', value: 1}]}
  - name: a node that does not get ready
    interval: 1m
    input_series:
      - {series: 'rookery_ready{job="rookery-ill",instance="a"}', values: '0x20'}
      - {series: 'rookery_ready{job="rookery-well",instance="a"}', values: '0x5 1x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - {expr: *firing, eval_time: 10m, exp_samples: [{labels: '{alertname="RookeryNodeNotReady",job="rookery-ill"}', value: 1}]}
  - name: a voter that is not heard
    interval: 1m
    input_series:
      - {series: 'rookery_quorum_voters{job="rookery-ill",instance="a"}', values: '3x9'}
      - {series: 'rookery_quorum_voters{job="rookery-well",instance="a"}', values: '3x9'}
      - {series: 'rookery_quorum_voters_heard{job="rookery-ill",instance="a"}', values: '2x9'}
      - {series: 'rookery_quorum_voters_heard{job="rookery-well",instance="a"}', values: '2 2 3x9'}
    promql_expr_test:
      - {expr: *firing, eval_time: 4m, exp_samples: []}
      - {expr: *firing, eval_time: 5m, exp_samples: [{labels: '{alertname="RookeryVoterMissing",job="rookery-ill"}', value: 1}]}
  - name: a repair that needs a person, not one that waits for a moment
    interval: 1m
    input_series:
      - {series: 'rookery_repairs_blocked{job="rookery-ill",instance="a"}', values: '3x9'}
      - {series: 'rookery_repairs_blocked{job="rookery-well",instance="a"}', values: '3x2 0x9'}
    promql_expr_test:
      - {expr: *firing, eval_time: 4m, exp_samples: []}
      - {expr: *firing, eval_time: 5m, exp_samples: [{labels: '{alertname="RookeryRepairBlocked",job="rookery-ill"}', value: 1}]}
  - name: a broker that stays fenced
    interval: 1m
    input_series:
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="rookery-ill",instance="a"}', values: '1x20'}
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="rookery-well",instance="a"}', values: '1x5 0x20'}
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="kafka",instance="a"}', values: '1x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - {expr: *firing, eval_time: 10m, exp_samples: [{labels: '{alertname="RookeryBrokerFenced",job="rookery-ill"}', value: 1}]}
  - name: a replica that stays out of sync
    interval: 1m
    input_series:
      - {series: 'kafka_server_replicamanager_underreplicatedpartitions{job="rookery-ill",instance="a"}', values: '4x20'}
      - {series: 'kafka_server_replicamanager_underreplicatedpartitions{job="rookery-well",instance="a"}', values: '4x5 0x20'}
      - {series: 'kafka_server_replicamanager_underreplicatedpartitions{job="kafka",instance="a"}', values: '4x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - {expr: *firing, eval_time: 10m, exp_samples: [{labels: '{alertname="RookeryUnderReplicated",job="rookery-ill"}', value: 1}]}
  - name: a disk that fills, not one with much room
    interval: 1m
    input_series:
      - {series: 'rookery_logdirectory_free_bytes{job="rookery-ill",instance="a"}', values: '300-2x60'}
      - {series: 'rookery_logdirectory_free_bytes{job="rookery-well",instance="a"}', values: '900-3x60'}
      - {series: 'rookery_logdirectory_total_bytes{job="rookery-ill",instance="a"}', values: '1000x200'}
      - {series: 'rookery_logdirectory_total_bytes{job="rookery-well",instance="a"}', values: '1000x200'}
    promql_expr_test:
      - {expr: *firing, eval_time: 30m, exp_samples: []}
      - {expr: *firing, eval_time: 31m, exp_samples: [{labels: '{alertname="RookeryDiskFullSoon",job="rookery-ill"}', value: 1}]}
  - name: a certificate that ends
    interval: 1m
    input_series:
      - {series: 'rookery_host_certificate_days{job="rookery-ill",instance="a"}', values: '14 13.9x9'}
      - {series: 'rookery_host_certificate_days{job="rookery-well",instance="a"}', values: '90x9'}
    promql_expr_test:
      - {expr: *firing, eval_time: 0m, exp_samples: []}
      - {expr: *firing, eval_time: 1m, exp_samples: [{labels: '{alertname="RookeryCertificateEnds",job="rookery-ill"}', value: 1}]}
  - name: a node that stays busy
    interval: 1m
    input_series:
      - {series: 'kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent{job="rookery-ill",instance="a"}', values: '0.05x20'}
      - {series: 'kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent{job="rookery-well",instance="a"}', values: '0.05x5 0.5x20'}
      - {series: 'kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent{job="kafka",instance="a"}', values: '0.05x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - {expr: *firing, eval_time: 15m, exp_samples: [{labels: '{alertname="RookeryNodeBusy",job="rookery-ill"}', value: 1}]}
  - name: slow produce requests, not the last ones of long ago
    interval: 1m
    input_series:
      - {series: 'kafka_network_requestmetrics_totaltimems{job="rookery-ill",instance="a",request="Produce",quantile="0.99"}', values: '2000x20'}
      - {series: 'kafka_network_requestmetrics_totaltimems{job="rookery-well",instance="a",request="Produce",quantile="0.99"}', values: '2000x20'}
      - {series: 'kafka_network_requestmetrics_totaltimems{job="kafka",instance="a",request="Produce",quantile="0.99"}', values: '2000x20'}
      - {series: 'kafka_network_requestmetrics_requests_total{job="rookery-ill",instance="a",request="Produce"}', values: '0+9x20'}
      - {series: 'kafka_network_requestmetrics_requests_total{job="rookery-well",instance="a",request="Produce"}', values: '7x20'}
      - {series: 'kafka_network_requestmetrics_requests_total{job="kafka",instance="a",request="Produce"}', values: '0+9x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - {expr: *firing, eval_time: 11m, exp_samples: [{labels: '{alertname="RookeryProduceSlow",job="rookery-ill"}', value: 1}]}
  - name: descriptors that run short
    interval: 1m
    input_series:
      - {series: 'process_open_fds{job="rookery-ill",instance="a"}', values: '950x20'}
      - {series: 'process_open_fds{job="rookery-well",instance="a"}', values: '500x20'}
      - {series: 'process_open_fds{job="kafka",instance="a"}', values: '950x20'}
      - {series: 'process_max_fds{job="rookery-ill",instance="a"}', values: '1000x20'}
      - {series: 'process_max_fds{job="rookery-well",instance="a"}', values: '1000x20'}
      - {series: 'process_max_fds{job="kafka",instance="a"}', values: '1000x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - {expr: *firing, eval_time: 10m, exp_samples: [{labels: '{alertname="RookeryDescriptorsShort",job="rookery-ill"}', value: 1}]}
  - name: a clock that is off
    interval: 1m
    input_series:
      - {series: 'rookery_time_seconds{job="rookery-ill",instance="a"}', values: '-45+60x20'}
      - {series: 'rookery_time_seconds{job="rookery-well",instance="a"}', values: '1+60x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - {expr: *firing, eval_time: 10m, exp_samples: [{labels: '{alertname="RookeryClockOff",job="rookery-ill"}', value: 1}]}
  - name: a group that is behind, not one that nobody is in
    interval: 1m
    input_series:
      - {series: 'kafka_consumergroup_lag_seconds{job="rookery-ill",instance="a",consumergroup="g"}', values: '1000x9'}
      - {series: 'kafka_consumergroup_lag_seconds{job="rookery-well",instance="a",consumergroup="g"}', values: '1000x9'}
      - {series: 'kafka_consumergroup_lag_seconds{job="kafka",instance="a",consumergroup="g"}', values: '1000x9'}
      - {series: 'kafka_consumergroup_members{job="rookery-ill",instance="a",consumergroup="g"}', values: '2x9'}
      - {series: 'kafka_consumergroup_members{job="rookery-well",instance="a",consumergroup="g"}', values: '0x9'}
      - {series: 'kafka_consumergroup_members{job="kafka",instance="a",consumergroup="g"}', values: '2x9'}
    promql_expr_test:
      - {expr: *firing, eval_time: 4m, exp_samples: []}
      - {expr: *firing, eval_time: 5m, exp_samples: [{labels: '{alertname="RookeryGroupBehind",job="rookery-ill"}', value: 1}]}
  - name: a transaction that stays open
    interval: 1m
    input_series:
      - {series: 'kafka_server_transaction_coordinator_metrics_active_transaction_total_time_max{job="rookery-ill",instance="a"}', values: '1150000+60000x9'}
      - {series: 'kafka_server_transaction_coordinator_metrics_active_transaction_total_time_max{job="rookery-well",instance="a"}', values: '60000x9'}
      - {series: 'kafka_server_transaction_coordinator_metrics_active_transaction_total_time_max{job="kafka",instance="a"}', values: '1150000+60000x9'}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: []}
      - {expr: *firing, eval_time: 2m, exp_samples: [{labels: '{alertname="RookeryTransactionOpen",job="rookery-ill"}', value: 1}]}
  - name: a partition whose leader has just changed is summed once
    interval: 1m
    input_series:
      - {series: 'kminion_kafka_topic_partition_high_water_mark{job="rookery",instance="a",topic_name="t",partition_id="0"}', values: '5'}
      - {series: 'kminion_kafka_topic_partition_high_water_mark{job="rookery",instance="b",topic_name="t",partition_id="0"}', values: '6'}
      - {series: 'kminion_kafka_topic_partition_high_water_mark{job="rookery",instance="b",topic_name="t",partition_id="1"}', values: '10'}
    promql_expr_test:
      - {expr: sum(kminion_kafka_topic_high_water_mark_sum), eval_time: 0m, exp_samples: [{labels: '{}', value: 16}]}
  - name: a failed mirror partition, not a stopped one
    interval: 1m
    input_series:
      - {series: 'rookery_mirror_partitions{job="rookery-ill",instance="a",mirror="m",state="FAILED"}', values: '0 1x9'}
      - {series: 'rookery_mirror_partitions{job="rookery-well",instance="a",mirror="m",state="STOPPED"}', values: '0 1x9'}
      - {series: 'rookery_mirror_partitions{job="rookery-well",instance="a",mirror="m",state="FAILED"}', values: '0x9'}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: []}
      - {expr: *firing, eval_time: 2m, exp_samples: [{labels: '{alertname="RookeryMirrorFailed",job="rookery-ill"}', value: 1}]}
  - name: a mirror that keeps retrying, not a restart of its source
    interval: 1m
    input_series:
      - {series: 'rookery_mirror_partitions{job="rookery-ill",instance="a",mirror="m",state="RETRYING"}', values: '0 1 1 0 1x9'}
      - {series: 'rookery_mirror_partitions{job="rookery-ill",instance="a",mirror="m",state="LOG_ALIGNMENT"}', values: '0 0 0 1 0x9'}
      - {series: 'rookery_mirror_partitions{job="rookery-well",instance="a",mirror="m",state="RETRYING"}', values: '0 1 1 0x9'}
      - {series: 'rookery_mirror_partitions{job="rookery-well",instance="a",mirror="m",state="MIRRORING"}', values: '5x12'}
    promql_expr_test:
      - {expr: *firing, eval_time: 5m, exp_samples: []}
      - {expr: *firing, eval_time: 6m, exp_samples: [{labels: '{alertname="RookeryMirrorStalled",job="rookery-ill"}', value: 1}]}
  - name: a mirror that stays behind, not one that catches up
    interval: 1m
    input_series:
      - {series: 'rookery_mirror_max_lag_seconds{job="rookery-ill",instance="a",mirror="m"}', values: '290+60x9'}
      - {series: 'rookery_mirror_max_lag_seconds{job="rookery-well",instance="a",mirror="m"}', values: '290 350 410 2x9'}
    promql_expr_test:
      - {expr: *firing, eval_time: 5m, exp_samples: []}
      - {expr: *firing, eval_time: 6m, exp_samples: [{labels: '{alertname="RookeryMirrorBehind",job="rookery-ill"}', value: 1}]}
  - name: a forgotten pause of a mirror, not a short one
    interval: 1m
    input_series:
      - {series: 'rookery_mirror_partitions{job="rookery-ill",instance="a",mirror="m",state="PAUSED"}', values: '0 1x70'}
      - {series: 'rookery_mirror_partitions{job="rookery-well",instance="a",mirror="m",state="PAUSED"}', values: '0 1x30 0x40'}
    promql_expr_test:
      - {expr: *firing, eval_time: 60m, exp_samples: []}
      - {expr: *firing, eval_time: 61m, exp_samples: [{labels: '{alertname="RookeryMirrorPaused",job="rookery-ill"}', value: 1}]}
  - name: a lasting sync problem of a mirror
    interval: 1m
    input_series:
      - {series: 'rookery_mirror_sync_problems{job="rookery-ill",instance="a",mirror="m"}', values: '0 2x20'}
      - {series: 'rookery_mirror_sync_problems{job="rookery-well",instance="a",mirror="m"}', values: '0 2 0x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - {expr: *firing, eval_time: 11m, exp_samples: [{labels: '{alertname="RookeryMirrorSyncProblem",job="rookery-ill"}', value: 1}]}
  - name: an object that stays missing, not one bad response
    interval: 1m
    input_series:
      - {series: 'rookery_remote_failures_total{job="rookery-ill",instance="a",cause="missing"}', values: '0+1x20'}
      - {series: 'rookery_remote_failures_total{job="rookery-well",instance="a",cause="missing"}', values: '0 1x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - {expr: *firing, eval_time: 11m, exp_samples: [{labels: '{alertname="RookeryRemoteDataUnreadable",job="rookery-ill"}', value: 1}]}
  - name: a lasting failure of remote storage
    interval: 1m
    input_series:
      - {series: 'rookery_remote_problem{job="rookery-ill",instance="a"}', values: '0 1x20'}
      - {series: 'rookery_remote_problem{job="rookery-well",instance="a"}', values: '0 1 1 0x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - {expr: *firing, eval_time: 11m, exp_samples: [{labels: '{alertname="RookeryRemoteStorageFailing",job="rookery-ill"}', value: 1}]}
  - name: remote metadata that does not load
    interval: 1m
    input_series:
      - {series: 'rookery_remote_metadata_loaded{job="rookery-ill",instance="a"}', values: '1 0x20'}
      - {series: 'rookery_remote_metadata_loaded{job="rookery-well",instance="a"}', values: '0 0 1x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - {expr: *firing, eval_time: 11m, exp_samples: [{labels: '{alertname="RookeryRemoteStorageFailing",job="rookery-ill"}', value: 1}]}
  - name: a lasting copy lag, not the latest segment
    interval: 1m
    input_series:
      - {series: 'rookery_remote_copy_backlog_segments{job="rookery-ill",instance="a"}', values: '0 3x40'}
      - {series: 'rookery_remote_copy_backlog_segments{job="rookery-well",instance="a"}', values: '9 5 1x40'}
    promql_expr_test:
      - {expr: *firing, eval_time: 30m, exp_samples: []}
      - {expr: *firing, eval_time: 31m, exp_samples: [{labels: '{alertname="RookeryRemoteCopyBehind",job="rookery-ill"}', value: 1}]}
  - name: rejected writes, not a short series of them
    interval: 1m
    input_series:
      - {series: 'rookery_problems{job="rookery-ill",instance="a",kind="writes_rejected"}', values: '0 1x9'}
      - {series: 'rookery_problems{job="rookery-well",instance="a",kind="writes_rejected"}', values: '0 1 0x9'}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: []}
      - {expr: *firing, eval_time: 2m, exp_samples: [{labels: '{alertname="RookeryClientsFail",job="rookery-ill"}', value: 1}]}
  - name: a failed compaction
    interval: 1m
    input_series:
      - {series: 'rookery_problems{job="rookery-ill",instance="a",kind="uncleanable"}', values: '0 1x9'}
      - {series: 'rookery_problems{job="rookery-well",instance="a",kind="uncleanable"}', values: '0x9'}
    promql_expr_test:
      - {expr: *firing, eval_time: 0m, exp_samples: []}
      - {expr: *firing, eval_time: 1m, exp_samples: [{labels: '{alertname="RookeryProblem",job="rookery-ill"}', value: 1}]}
  - name: deleted records that a group has not read, not a late commit
    interval: 1m
    input_series:
      - {series: 'rookery_consumergroup_deleted_unread_records{job="rookery-ill",consumergroup="g"}', values: '0 900x9'}
      - {series: 'rookery_consumergroup_deleted_unread_records{job="rookery-well",consumergroup="g"}', values: '0 5 0x9'}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: []}
      - {expr: *firing, eval_time: 2m, exp_samples: [{labels: '{alertname="RookeryRecordsDeletedUnread",job="rookery-ill"}', value: 1}]}
  - name: a failed Connect task, not a paused one
    interval: 1m
    input_series:
      - {series: 'rookery_connect_task_state{job="rookery-ill",connector="c",task="0",state="failed"}', values: '_ 1x9'}
      - {series: 'rookery_connect_task_state{job="rookery-well",connector="c",task="0",state="paused"}', values: '1x9'}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: []}
      - {expr: *firing, eval_time: 2m, exp_samples: [{labels: '{alertname="RookeryConnectTaskFailed",job="rookery-ill"}', value: 1}]}
  - name: a Connect task that keeps retrying, not one that has reconnected
    interval: 1m
    input_series:
      - {series: 'rookery_connect_task_retries_total{job="rookery-ill",connector="c",task="0"}', values: '0+6x20'}
      - {series: 'rookery_connect_task_retries_total{job="rookery-well",connector="c",task="0"}', values: '0 6x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 15m, exp_samples: []}
      - {expr: *firing, eval_time: 16m, exp_samples: [{labels: '{alertname="RookeryConnectTaskRetrying",job="rookery-ill"}', value: 1}]}
  - name: a paused PostgreSQL source, not a paused sink
    interval: 1m
    input_series:
      - {series: 'rookery_connect_connector_state{job="rookery-ill",connector="c",state="paused"}', values: '1x40'}
      - {series: 'rookery_connect_connector_info{job="rookery-ill",connector="c",class="io.debezium.connector.postgresql.PostgresConnector"}', values: '1x40'}
      - {series: 'rookery_connect_connector_state{job="rookery-well",connector="c",state="paused"}', values: '1x40'}
      - {series: 'rookery_connect_connector_info{job="rookery-well",connector="c",class="io.debezium.connector.jdbc.JdbcSinkConnector"}', values: '1x40'}
    promql_expr_test:
      - {expr: *firing, eval_time: 29m, exp_samples: []}
      - {expr: *firing, eval_time: 31m, exp_samples: [{labels: '{alertname="RookeryConnectSlotUnread",job="rookery-ill"}', value: 1}]}
  - name: a growing slot, not one that catches up
    interval: 1m
    input_series:
      - {series: 'rookery_connect_task_slot_lag_bytes{job="rookery-ill",connector="c",task="0"}', values: '0+600000000x20'}
      - {series: 'rookery_connect_task_slot_lag_bytes{job="rookery-well",connector="c",task="0"}', values: '9000000000-100000000x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 15m, exp_samples: []}
      - {expr: *firing, eval_time: 18m, exp_samples: [{labels: '{alertname="RookeryConnectSlotGrowing",job="rookery-ill"}', value: 1}]}
