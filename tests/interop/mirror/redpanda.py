"""redpanda.py: a proxy that makes a cluster look like Redpanda to clients and mirrors.

The behaviors are those of Redpanda's published source at v26.2.2 and v24.3.18. README.md says where each is defined.
"""
import contextlib
import socket
import ssl
import struct
import threading
import time

from cluster import BROKER
from raw import Cursor, batch, crc32c, record
from schema_codec import load, put_struct, take_struct

CLUSTER_ID = "redpanda.6f1c2a9e-3b7d-4c58-9e21-0a4d8b7c5f13"
FENCE = b"the beginning of a transaction"
API_VERSIONS, UNSUPPORTED_VERSION, TOPIC, BROKER_RESOURCE, OVERRIDE, DEFAULT, TRANSACTIONAL, CONTROL = 18, 35, 2, 4, 1, 5, 16, 32

APIS = {"26.2": dict(
    produce=(0, 7), fetch=(4, 13), list_offsets=(0, 6), metadata=(0, 12), offset_commit=(1, 8), offset_fetch=(1, 8), find_coordinator=(0, 4),
    join_group=(0, 6), heartbeat=(0, 4), leave_group=(0, 4), sync_group=(0, 4), describe_groups=(0, 5), list_groups=(0, 4), sasl_handshake=(0, 1),
    api_versions=(0, 4), create_topics=(0, 7), delete_topics=(0, 6), delete_records=(0, 2), init_producer_id=(0, 3), offset_for_leader_epoch=(0, 4),
    add_partitions_to_txn=(0, 3), add_offsets_to_txn=(0, 1), end_txn=(0, 3), txn_offset_commit=(0, 3), describe_acls=(0, 2), create_acls=(0, 2),
    delete_acls=(0, 2), describe_configs=(0, 4), alter_configs=(0, 2), describe_log_dirs=(0, 2), sasl_authenticate=(0, 2), create_partitions=(0, 3),
    delete_groups=(0, 2), incremental_alter_configs=(0, 1), alter_partition_reassignments=(0, 0), list_partition_reassignments=(0, 0),
    offset_delete=(0, 0), describe_client_quotas=(0, 1), alter_client_quotas=(0, 1), describe_user_scram_credentials=(0, 0),
    alter_user_scram_credentials=(0, 0), describe_cluster=(0, 0), describe_producers=(0, 0), describe_transactions=(0, 0), list_transactions=(0, 0))}
APIS["24.3"] = {api: versions for api, versions in APIS["26.2"].items() if api != "describe_cluster" and "scram" not in api} | dict(
    fetch=(4, 11), list_offsets=(0, 4), metadata=(0, 8), offset_fetch=(1, 7), find_coordinator=(0, 3), api_versions=(0, 3), create_topics=(0, 6),
    delete_topics=(0, 5))

# A selection of the topic configs, with their defaults. There is no min.insync.replicas.
CONFIGS = {"24.3": {
    "compression.type": "producer", "cleanup.policy": "delete", "segment.bytes": "134217728", "retention.ms": "604800000", "retention.bytes": "-1",
    "message.timestamp.type": "CreateTime", "max.message.bytes": "1048576", "write.caching": "false", "flush.bytes": "262144", "flush.ms": "100",
    "redpanda.remote.read": "false", "redpanda.remote.write": "false", "retention.local.target.bytes": "-1", "retention.local.target.ms": "86400000",
    "redpanda.remote.delete": "true", "segment.ms": "1209600000", "delete.retention.ms": "-1"}}
CONFIGS["26.2"] = CONFIGS["24.3"] | {
    "min.cleanable.dirty.ratio": "0.5", "min.compaction.lag.ms": "0", "max.compaction.lag.ms": "9223372036854",
    "message.timestamp.before.max.ms": "9223372036854", "message.timestamp.after.max.ms": "3600000", "redpanda.iceberg.mode": "disabled"}
BROKER_CONFIGS = {"listeners", "advertised.listeners", "log.segment.bytes", "log.retention.bytes", "log.retention.ms", "num.partitions",
                  "default.replication.factor", "log.dirs", "auto.create.topics.enable"}


def term_of(epoch):
    """Raft's terms begin at 1, and a failed election skips one."""
    return epoch if epoch < 0 else 2 * epoch + 1


def epoch_of(term):
    return term if term < 0 else (term - 1) // 2


def convert(fields, value, epochs):
    """The message without its tagged fields, which include rookery's extensions, and with its leader epochs converted."""
    if isinstance(value, list):
        return [convert(fields, item, epochs) for item in value]
    if not isinstance(value, dict):
        return value
    return {f.name: epochs(value[f.name]) if f.name.endswith(("leader_epoch", "fetched_epoch")) else convert(f.fields, value[f.name], epochs)
            for f in fields if f.tag is None}


def read_frame(stream):
    size = stream.read(4)
    if len(size) < 4 or len(frame := stream.read(int.from_bytes(size))) < int.from_bytes(size):
        raise ConnectionError("closed")
    return frame


def framed(data):
    return len(data).to_bytes(4) + data


def partitions_of(topics):
    return [p for t in topics for p in t["partitions"]]


class Redpanda:
    """Listens at 127.0.9.ID for each node of a GuardedCluster. The methods on_API change that API's requests or responses.

    overrides: {topic: {key: value}}, for the topic configs that the nodes cannot store.
    cleaned: {topic: (end, removed)}. Compaction has passed the offsets below end, and removed the batches at the offsets in removed.
    refused: the (key, version) of each request that Redpanda does not serve. Its connection is closed.
    """

    def __init__(self, nodes, release):
        self.apis, self.configs = APIS[release], CONFIGS[release]
        self.names = {load(api, high)[0]: api for api, (_, high) in self.apis.items()}
        self.hosts = {m.addr: f"127.0.9.{m.id}" for m in nodes.members}
        self.overrides, self.cleaned, self.refused, self.topic_names, self.beginning = {}, {}, set(), {}, set()
        self.client_tls, self.server_tls = ssl.create_default_context(cafile=nodes.keys.ca), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.server_tls.load_cert_chain(nodes.keys.give("redpanda", *self.hosts.values()))
        for node, host in self.hosts.items():
            threading.Thread(target=self.accept, args=(socket.create_server((host, BROKER)), node), daemon=True).start()

    def accept(self, listener, node):
        while True:
            threading.Thread(target=self.serve, args=(listener.accept()[0], node), daemon=True).start()

    def serve(self, accepted, node):
        with (contextlib.suppress(OSError), accepted, socket.create_connection((node, BROKER)) as connected,
              self.client_tls.wrap_socket(connected, server_hostname=node) as upstream,
              self.server_tls.wrap_socket(accepted, server_side=True) as client,
              client.makefile("rb") as requests, upstream.makefile("rb") as responses):
            def exchange(frame):
                upstream.sendall(framed(frame))
                return read_frame(responses)
            for s in client, upstream:
                s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while response := self.respond(read_frame(requests), exchange):
                client.sendall(framed(response))

    def respond(self, frame, exchange):
        c = Cursor(frame)
        key, version, correlation = c.take("hhi")
        api = self.names.get(key)
        if api is None or not self.apis[api][0] <= version <= self.apis[api][1]:
            if key == API_VERSIONS:
                return struct.pack(">ihihhh", correlation, UNSUPPORTED_VERSION, 1, key, *self.apis[api])
            self.refused.add((key, version))
            return None
        _, flexible, request_fields, response_fields = load(api, version)
        c.string()
        take_struct(c, [], flexible)
        head, header_tags = frame[:c.at], flexible and key != API_VERSIONS

        def forward(request):
            got = Cursor(exchange(head + put_struct(request_fields, convert(request_fields, request, epoch_of), flexible))[4:])
            take_struct(got, [], header_tags)
            return convert(response_fields, take_struct(got, response_fields, flexible), term_of)
        request = take_struct(c, request_fields, flexible)
        handler = getattr(self, "on_" + api, None)
        response = handler(request, forward) if handler else forward(request)
        return struct.pack(">i", correlation) + b"\0" * header_tags + put_struct(response_fields, response, flexible)

    def on_api_versions(self, request, forward):
        keys = [dict(api_key=key, min_version=self.apis[api][0], max_version=self.apis[api][1]) for key, api in self.names.items()]
        return forward(request) | {"api_keys": keys}

    def on_metadata(self, request, forward):
        response = forward(request)
        for broker in response["brokers"]:
            broker["host"] = self.hosts[broker["host"]]
        if "cluster_id" in response:
            response["cluster_id"] = CLUSTER_ID
        if "topics" in response:
            response["topics"] = [t for t in response["topics"] if t["name"] != "__transaction_state"]
            self.topic_names |= {t["topic_id"]: t["name"] for t in response["topics"] if "topic_id" in t}
        return response

    on_describe_cluster = on_metadata

    def on_find_coordinator(self, request, forward):
        response = forward(request)
        for found in response.get("coordinators", [response]):
            found["host"] = self.hosts.get(found["host"], "")
        return response

    def on_list_offsets(self, request, forward):
        """The start and the end come with the current term, not with that of their records."""
        response = forward(request)
        asked = {(t["name"], p["partition_index"]): p for t in request["topics"] for p in t["partitions"]}
        for t in response["topics"]:
            for p in t["partitions"]:
                q = asked[t["name"], p["partition_index"]]
                if q["timestamp"] < 0 and q.get("current_leader_epoch", -1) >= 0 and not p["error_code"]:
                    p["leader_epoch"] = q["current_leader_epoch"]
        return response

    def on_offset_for_leader_epoch(self, request, forward):
        """The response repeats the requested term, even if the log has no record of it."""
        response = forward(request)
        asked = {(t["topic"], p["partition"]): p["leader_epoch"] for t in request["topics"] for p in t["partitions"]}
        for t in response["topics"]:
            for p in t["partitions"]:
                p["leader_epoch"] = -1 if p["error_code"] else asked[t["topic"], p["partition"]]
        return response

    def on_describe_configs(self, request, forward):
        response = forward(request)
        asked = {(r["resource_type"], r["resource_name"]): r["configuration_keys"] for r in request["resources"]}
        for result in response["results"]:
            kind, name = result["resource_type"], result["resource_name"]
            keys = asked[kind, name]
            if kind != TOPIC or result["error_code"]:
                result["configs"] = [c for c in result["configs"] if kind == BROKER_RESOURCE and c["name"] in BROKER_CONFIGS]
                continue
            own = {c["name"]: c["value"] for c in result["configs"] if c["config_source"] == OVERRIDE} | self.overrides.get(name, {})
            result["configs"] = [dict(name=key, value=own.get(key, default), config_source=OVERRIDE if key in own else DEFAULT)
                                 for key, default in self.configs.items() if keys is None or key in keys]
        return response

    def on_add_partitions_to_txn(self, request, forward):
        self.beginning |= {(request["v3_and_below_transactional_id"], t["name"], p) for t in request["v3_and_below_topics"] for p in t["partitions"]}
        return forward(request)

    def on_produce(self, request, forward):
        """A transaction begins in each partition with a fence batch, which takes an offset and is never fetched."""
        for t in request["topic_data"]:
            for p in t["partition_data"]:
                if (begun := (request["transactional_id"], t["name"], p["index"])) in self.beginning:
                    self.beginning.discard(begun)
                    fence = dict(index=p["index"], records=batch([FENCE], payload=record(0, FENCE, FENCE)))
                    forward(request | dict(transactional_id=None, acks=1, topic_data=[dict(name=t["name"], partition_data=[fence])]))
        return forward(request)

    def on_fetch(self, request, forward):
        for p in partitions_of(request["topics"]):
            if "last_fetched_epoch" in p:
                p["last_fetched_epoch"] = -1
        response, stored, served = forward(request), 0, 0
        for t in response["responses"]:
            for p in t["partitions"]:
                stored += len(p["records"] or b"")
                p["records"] = self.served(t.get("topic") or self.topic_names.get(t["topic_id"]), p["records"] or b"")
                served += len(p["records"])
        if stored and not served:  # the node did not wait, because it had records
            time.sleep(min(request["max_wait_ms"] / 1000, 0.05))
        return response

    def served(self, topic, records):
        """The batches as Redpanda returns them. Its compaction clears the transactional flag of committed records."""
        end, removed = self.cleaned.get(topic, (0, ()))
        batches, at = [], 0
        while at + 12 <= len(records) and at + (size := 12 + int.from_bytes(records[at + 8:at + 12])) <= len(records):
            one, at = bytearray(records[at:at + size]), at + size
            offset, _, epoch = struct.unpack_from(">qii", one)
            if one.endswith(FENCE + b"\0") or offset in removed:
                continue
            struct.pack_into(">i", one, 12, term_of(epoch))
            if offset < end and one[22] & (TRANSACTIONAL | CONTROL) == TRANSACTIONAL:
                one[22] &= ~TRANSACTIONAL
                struct.pack_into(">I", one, 17, crc32c(one[21:]))
            batches.append(one)
        return b"".join(batches)
