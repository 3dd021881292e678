"""tiers.py: requests and settings for tests of tiered storage. They work with Kafka and with rookery."""
from collections import namedtuple

import schema

METADATA = "__remote_log_metadata"
LATEST, EARLIEST, LARGEST, LOCAL, TIERED, PENDING = range(-1, -7, -1)
TOPIC, BROKER = 2, 4
AIVEN = "io.aiven.kafka.tieredstorage"
Listed = namedtuple("Listed", "error timestamp offset epoch")
Fetched = namedtuple("Fetched", "error high stable start aborted records")


def plugin_settings(jars):
    """Kafka's side of Aiven's plug-in, without a back end. Tasks run often, and the metadata has one partition."""
    return ["remote.log.storage.system.enable=true", f"remote.log.storage.manager.class.name={AIVEN}.RemoteStorageManager",
            f"remote.log.storage.manager.class.path={jars}/*", "remote.log.metadata.manager.listener.name=PLAINTEXT",
            "remote.log.manager.task.interval.ms=300", "log.retention.check.interval.ms=300", "log.initial.task.delay.ms=0",
            *(f"rlmm.config.remote.log.metadata.topic.{key}=1" for key in ("num.partitions", "replication.factor", "min.isr"))]


def list_offset(c, topic, timestamp, partition=0, version=11, committed=False, epoch=-1):
    """For versions from 6."""
    topics = [dict(name=topic, partitions=[dict(partition_index=partition, current_leader_epoch=epoch, timestamp=timestamp)])]
    request = schema.supported("list_offsets", version, replica_id=-1, isolation_level=committed, topics=topics, timeout_ms=5000)
    p = schema.ask(c, "list_offsets", version, **request)["topics"][0]["partitions"][0]
    return Listed(p["error_code"], p["timestamp"], p["offset"], p["leader_epoch"])


def fetch(c, offsets, committed=False, partition_bytes=1 << 20, max_bytes=1 << 20, min_bytes=1, wait_ms=0, replica=-1, epoch=-1):
    """offsets: {topic: offset in its partition 0}. Returns a Fetched for each, in that order."""
    topics = [dict(topic=t, partitions=[dict(current_leader_epoch=epoch, fetch_offset=at, partition_max_bytes=partition_bytes)])
              for t, at in offsets.items()]
    got = schema.ask(c, "fetch", 11, replica_id=replica, max_wait_ms=wait_ms, min_bytes=min_bytes, max_bytes=max_bytes,
                     isolation_level=committed, topics=topics)
    found = {t["topic"]: t["partitions"][0] for t in got["responses"]}
    return [Fetched(p["error_code"], p["high_watermark"], p["last_stable_offset"], p["log_start_offset"],
                    p["aborted_transactions"] and [a["first_offset"] for a in p["aborted_transactions"]], p["records"] or b"")
            for p in (found[topic] for topic in offsets)]


def alter(c, name, changes, kind=TOPIC, validate_only=False):
    """changes: "key=value key", where a bare key is deleted. Returns the error code and the message."""
    configs = [dict(name=key, config_operation=int(not equals), value=value if equals else None)
               for key, equals, value in (change.partition("=") for change in changes.split())]
    resources = [dict(resource_type=kind, resource_name=name, configs=configs)]
    got, = schema.ask(c, "incremental_alter_configs", 0, resources=resources, validate_only=validate_only)["responses"]
    return got["error_code"], got["error_message"]


def describe(c, name, kind=TOPIC):
    """{key: (value, read-only, source, sensitive, synonyms, type)}"""
    resources = [dict(resource_type=kind, resource_name=name, configuration_keys=None)]
    got, = schema.ask(c, "describe_configs", 3, resources=resources, include_synonyms=True)["results"]
    assert got["error_code"] == 0
    return {e["name"]: (e["value"], int(e["read_only"]), e["config_source"], int(e["is_sensitive"]),
                        [tuple(s.values()) for s in e["synonyms"]], e["config_type"]) for e in got["configs"]}
