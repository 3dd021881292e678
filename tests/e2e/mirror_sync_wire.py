"""mirror_sync_wire.py: the requests that the mirror suites send, and a proxy that imitates an old or faulty source."""
import socket
import struct
import threading
from types import SimpleNamespace

from raw import Conn, Cursor, batch
from schema import decode, encode, errors
from waiting import until

CREATE, ALTER, DELETE, START, STOP, PAUSE, RESUME = range(1, 8)
STATUS, CHECK, PLAN, RUN, FAIL_BACK, CUTOVER = range(1, 7)
VERDICTS = "- NEW MIRRORED STOPPED SKIPPED REFUSED FAIL_BACK CAUGHT_UP BEHIND".split()
PROBLEMS = "- UNREACHABLE AUTHENTICATION AUTHORIZATION CLUSTER_ID TOPIC CONFIG OFFSETS ACTIVE_HERE ACTIVE_AT_SOURCE ACL REDELIVERY SOURCE_AHEAD".split()
RETRIED = {14, 15, 16, 51}  # the coordinator is loading, missing, elsewhere or busy


def ask(c, api, version, /, **request):
    """Client.ask for any Conn."""
    return decode(api, version, c.call(*encode(api, version, **request)))


def retried(c, api, version, /, **request):
    """Repeats a request until its coordinator is ready."""
    response = until(lambda: not errors(got := ask(c, api, version, **request)) & RETRIED and got, 60)
    assert response, f"no coordinator for {api}"
    return response


def entries(configs):
    return [{"name": name, "value": value} for name, value in dict(configs).items()]


def alter(c, mirror, action, *patterns, configs=(), **more):
    # A new cluster refuses mirrors until all its controllers have registered.
    assert until(lambda: ask(c, "alter_mirror", 0, mirror=mirror, action=action, configs=entries(configs), patterns=patterns,
                             **more)["error_code"] == 0, 30), (mirror, action)


def sync(c, mirror, mode, *patterns, configs=(), timeout_ms=60000, **more):
    r = ask(c, "sync_mirror", 0, mirror=mirror, mode=mode, configs=entries(configs), patterns=patterns, timeout_ms=timeout_ms, **more)
    return SimpleNamespace(error=r["error_code"], message=r["error_message"], groups=r["groups_synced"], users=sorted(r["missing_users"]),
                           problems={(PROBLEMS[p["kind"]], p["subject"]): p["message"] for p in r["problems"]},
                           verdicts={t["name"]: VERDICTS[t["verdict"]] for t in r["topics"]},
                           messages={t["name"]: t["message"] for t in r["topics"]},
                           records={t["name"]: t["records"] for t in r["topics"]})


def find(c, name, kind=0):
    assert not errors(retried(c, "find_coordinator", 1, key=name, key_type=kind))


def commit(c, group, topic, offset, epoch=-1, metadata="", replaces=None):
    """Commits partition 0. With replaces, the request is marked as a mirror's."""
    partition = {"committed_offset": offset, "committed_leader_epoch": epoch, "committed_metadata": metadata}
    find(c, group)
    r = retried(c, "offset_commit", 8, group_id=group, topics=[{"name": topic, "partitions": [partition]}],
                mirror_replaces=[] if replaces is None else [replaces])
    return r["topics"][0]["partitions"][0]["error_code"]


def committed(c, group, topic):
    """(offset, epoch, metadata) of partition 0"""
    find(c, group)
    r = retried(c, "offset_fetch", 5, group_id=group, topics=[{"name": topic, "partition_indexes": [0]}])
    assert r["error_code"] == 0, r
    partition = r["topics"][0]["partitions"][0]
    return partition["committed_offset"], partition["committed_leader_epoch"], partition["metadata"]


def set_share_start(c, group, topic, offset, mirrored=False):
    find(c, group)
    r = retried(c, "alter_share_group_offsets", 0, group_id=group, mirrored=mirrored,
                topics=[{"topic_name": topic, "partitions": [{"start_offset": offset}]}])
    return r["error_code"] or r["responses"][0]["partitions"][0]["error_code"]


def share_topics(c, group):
    return ask(c, "describe_share_group_offsets", 0, groups=[{"group_id": group, "topics": None}])["groups"][0]["topics"]


def share_start(c, group):
    topics = share_topics(c, group)
    return topics[0]["partitions"][0]["start_offset"] if topics else None


def acknowledge(c, group, topic, types):
    """Acquires the first records of partition 0 for a new share group, and accepts (1), releases (2) or rejects (3) each."""
    assert set_share_start(c, group, topic, 0) == 0
    member, topic_id = {"group_id": group, "member_id": "A" * 21 + "Q"}, share_topics(c, group)[0]["topic_id"]

    def topics(*batches):
        return [{"topic_id": topic_id, "partitions": [{"acknowledgement_batches": batches}]}]
    assert ask(c, "share_fetch", 1, **member, max_wait_ms=30000, min_bytes=1, max_bytes=1 << 20, max_records=len(types),
               batch_size=len(types), topics=topics())["error_code"] == 0
    r = ask(c, "share_acknowledge", 1, **member, share_session_epoch=-1,
            topics=topics({"last_offset": len(types) - 1, "acknowledge_types": types}))
    results = [(t["topic_id"], p["partition_index"], p["error_code"]) for t in r["responses"] for p in t["partitions"]]
    assert (r["error_code"], r["error_message"], results) == (0, None, [(topic_id, 0, 0)])


def heartbeat(c, group, topic, epoch):
    """Joins a consumer group with epoch 0, and leaves it with -1. Returns the member's epoch."""
    find(c, group)
    r = retried(c, "consumer_group_heartbeat", 1, group_id=group, member_id="member", member_epoch=epoch,
                rebalance_timeout_ms=60000, subscribed_topic_names=[topic], topic_partitions=[])
    assert not errors(r)
    return r["member_epoch"]


def join(c, group):
    """Joins a classic group."""
    assert not errors(ask(c, "join_group", 2, group_id=group, session_timeout_ms=300000, rebalance_timeout_ms=300000,
                          protocol_type="test", protocols=[{"name": "p"}]))


def logged_in(host, user, password):
    c = Conn(9094, 90, host=host)
    assert not errors([ask(c, "sasl_handshake", 1, mechanism="PLAIN"), ask(c, "sasl_authenticate", 0, auth_bytes=f"\0{user}\0{password}")])
    return c


def begin_transaction(c, topic):
    """Writes one record in a transaction. Returns the function that commits it."""
    find(c, topic, 1)
    r = retried(c, "init_producer_id", 1, transactional_id=topic, transaction_timeout_ms=600000)
    pid, epoch = r["producer_id"], r["producer_epoch"]
    assert not errors(retried(c, "add_partitions_to_txn", 1, v3_and_below_transactional_id=topic, v3_and_below_producer_id=pid,
                              v3_and_below_producer_epoch=epoch, v3_and_below_topics=[{"name": topic, "partitions": [0]}]))
    assert c.produce(topic, batch([b"t"], pid, epoch, 0, codec=16), transaction=topic)[0] == 0
    return lambda: retried(c, "end_txn", 1, transactional_id=topic, producer_id=pid, producer_epoch=epoch, committed=True)


def overrides(c, topic):
    r = ask(c, "describe_configs", 1, resources=[{"resource_type": 2, "resource_name": topic, "configuration_keys": None}])
    return {k["name"]: k["value"] for k in r["results"][0]["configs"] if k["config_source"] == 1 and not k["name"].startswith("mirror.")}


def acls(c, principal):
    """{(resource type, name, pattern type, operation, permission)}"""
    r = ask(c, "describe_acls", 1, resource_type_filter=1, resource_name_filter=None, pattern_type_filter=1, principal_filter=principal,
            host_filter=None, operation=1, permission_type=1)
    return {(resource["resource_type"], resource["resource_name"], resource["pattern_type"], acl["operation"], acl["permission_type"])
            for resource in r["resources"] for acl in resource["acls"]}


class OldSource(threading.Thread):
    """Forwards port 9096 to 9095 with the API versions of Kafka 2.1. edit(key, body) changes the coordinator's responses."""
    VERSIONS = {1: 10, 2: 4, 3: 7, 9: 5, 15: 2, 16: 2, 18: 2, 23: 2, 29: 1, 32: 2, 50: 0}  # 50 is newer; see respond

    def __init__(self, host):
        super().__init__(daemon=True)
        self.host, self.listener, self.edit = host, socket.create_server((host, 9096)), None
        self.start()

    def run(self):
        while True:
            threading.Thread(target=self.serve, args=self.listener.accept()[:1], daemon=True).start()

    def respond(self, request, server):
        key, version = struct.unpack_from(">hh", request)
        if key == 18:
            apis = b"".join(struct.pack(">hhh", k, 0, v) for k, v in self.VERSIONS.items())
            return struct.pack(">hi", 35 * (version > 2), len(self.VERSIONS)) + apis + bytes(4 * (version in (1, 2)))
        if key == 50 and request.endswith(b"\0\0\0"):
            raise OSError("Kafka 4.4 cannot deny DescribeUserScramCredentials with a null list")
        server.sendall(struct.pack(">i", len(request)) + request)
        body, edit = self.frame(server)[4:], self.edit
        return edit(key, body) if edit and Cursor(request[8:]).string().endswith("-sync") else body

    @staticmethod
    def frame(s):
        return s.recv(struct.unpack(">i", s.recv(4, socket.MSG_WAITALL))[0], socket.MSG_WAITALL)

    def serve(self, client):
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        try:
            with client, socket.create_connection((self.host, 9095)) as server:
                while True:
                    request = self.frame(client)
                    body = self.respond(request, server)
                    client.sendall(struct.pack(">i", len(body) + 4) + request[4:8] + body)
        except (OSError, struct.error):
            pass  # either side has closed its connection
