# Recording rules for the kminion and kafka-minion metrics that are sums over several nodes.
# They need a scrape with names=kminion,kafka_minion (doc/monitoring.md).
groups:
  - name: rookery-sums
    rules:
      - record: kminion_kafka_topic_high_water_mark_sum
        expr: sum by (job, topic_name) (max without (instance) (kminion_kafka_topic_partition_high_water_mark{job=~"rookery.*"}))
      - record: kminion_kafka_topic_low_water_mark_sum
        expr: sum by (job, topic_name) (max without (instance) (kminion_kafka_topic_partition_low_water_mark{job=~"rookery.*"}))
      - record: kminion_kafka_topic_log_dir_size_total_bytes
        expr: sum by (job, topic_name) (label_replace(kafka_log_log_size{job=~"rookery.*"}, "topic_name", "$1", "topic", "(.*)"))
      - record: kafka_minion_topic_subscribed_groups_count
        expr: count by (job, topic) (max without (instance) (kafka_minion_group_topic_lag{job=~"rookery.*"}))
