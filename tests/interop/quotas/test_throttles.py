"""Throttle times and the muting of connections are the same as in Apache Kafka, at old and new versions of the APIs.

Each scene has its own client ID and quota, and ignores the throttle time. It returns its name, the throttle time of the
response, the milliseconds for which the connection was muted, and what else the response had.
"""
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

import raw
import schema

PORT = 24620
BYTES = 10000          # a second, of those who produce and fetch
PARTITIONS = 2         # a second, of those who change topics: their bucket holds 22
PIECE = 60000          # two of them are two seconds too much
TINY = 0.0001          # percent of a thread: a few requests are above it


@pytest.fixture
def port(namespace):
    return PORT


class Client(raw.Conn):
    def __init__(self, me):
        super().__init__(PORT, timeout=60)
        self.id = me

    def ask(self, api, version, **request):
        """Leaves out the fields that the version lacks. Sets size to the length of the response."""
        self.send(*schema.encode(api, version, **schema.supported(api, version, **request)), self.id)
        cursor = self.answer()[1]
        self.size = len(cursor.data)
        return schema.decode(api, version, cursor)

    def silence(self):
        """milliseconds until the next request is answered: an ApiVersions, which a broker has ready"""
        began = time.monotonic()
        self.ask("api_versions", 0)
        return round((time.monotonic() - began) * 1000)


# --- produce

def produced(version, acks=1):
    return f"Produce {version}" + (" without an answer" if acks == 0 else "")


def produce(records, version, acks=1):
    what = produced(version, acks)
    c = Client(what)
    request = dict(transactional_id=None, acks=acks, timeout_ms=30000, topic_data=[dict(name="in", partition_data=[dict(records=records)])])

    def put():
        if acks == 0:
            c.send(*schema.encode("produce", version, **request), c.id)
            return 0
        return c.ask("produce", version, **request)["throttle_time_ms"]

    under = put()
    said = put()
    return what, said, c.silence(), f"below the limit {under}"


# --- fetch

def fetched(version, sessions=False):
    return f"Fetch {version}" + (" in a session" if sessions else "")


def fetch(topic_id, version, sessions=False):
    what = fetched(version, sessions)
    c = Client(what)
    session, epoch, offset, served = 0, 0 if sessions else -1, 0, 0
    while True:
        topics = [dict(topic="out", topic_id=topic_id, partitions=[dict(fetch_offset=offset, partition_max_bytes=PIECE)])]
        got = c.ask("fetch", version, max_bytes=10 * BYTES, session_id=session, session_epoch=epoch, topics=topics)
        said, error, mine, size = got["throttle_time_ms"], got.get("error_code", 0), got.get("session_id", 0), c.size
        if said > 0 or served == 9:
            break
        served += 1
        offset += 11  # a piece has as many batches, whatever lies around them
        if sessions:
            assert mine != 0 and mine == (session or mine)
            session, epoch = mine, epoch + 1
    kept = "" if not sessions else ", its session" if mine == session else ", no session"
    return what, said, c.silence(), f"error {error}, {len(got['responses'])} topics, {size} bytes{kept}"


# --- changes of topics

CHANGES = [("create_topics", 4), ("create_topics", 7), ("delete_topics", 3), ("delete_topics", 5), ("create_partitions", 1), ("create_partitions", 3)]


def change_topic(c, api, version, name, partitions):
    topic = {"create_topics": dict(num_partitions=partitions, replication_factor=1), "create_partitions": dict(count=partitions + 1, assignments=None)}
    return c.ask(api, version, topics=[dict(name=name, **topic.get(api, {}))], topic_names=[name], timeout_ms=30000)


def names(what, version):
    return [f"{what}-{version}-{i}" for i in range(2)]


def prepare(c):
    """The topics that are changed."""
    for what, version in CHANGES:
        for name, partitions in zip(names(what, version), (30 if what == "delete_topics" else 1, 1)):
            assert what == "create_topics" or (c.create(name, partitions) == 0 and c.wait_leader(name, partitions, 60))


def change(what, version):
    """Eight partitions more than the bucket holds, and one more change. Both times count from the first one, for the bucket
    fills again while it is made."""
    me = f"{what} {version}"
    c = Client(me)
    said, began = [], time.monotonic()
    for name, partitions in zip(names(what, version), (30, 1)):
        got = change_topic(c, what, version, name, partitions)
        said.append((got["throttle_time_ms"], max(schema.errors(got), default=0)))
        if said[-1][0] > 0:
            break
    before = round((time.monotonic() - began) * 1000) * (len(said) > 1)
    return me, said[-1][0] + before, c.silence() + before, "errors " + " ".join(str(e) for _, e in said)


# --- the time that requests take

REQUESTS = {"api_versions": (0, 1), "metadata": (1, 3, 12), "list_offsets": (1, 2, 6), "find_coordinator": (0, 1, 3, 4), "heartbeat": (0, 1),
            "describe_groups": (0, 1), "list_groups": (0, 4), "create_topics": (2, 7), "init_producer_id": (0,), "describe_configs": (1,),
            "describe_client_quotas": (0,), "describe_cluster": (0,)}
# Each request takes the fields that it has.
FIELDS = dict(replica_id=-1, allow_auto_topic_creation=False, key="g", coordinator_keys=["g"], group_id="g", generation_id=1, member_id="m",
              timeout_ms=1000, transactional_id=None, transaction_timeout_ms=1000)


def busy():
    """One client id has had all its time, and more than a window makes good; then it asks in many ways at once."""
    c = Client("busy")
    asked = 0
    while asked < 1000:
        asked += 1
        said = c.ask("api_versions", 1)["throttle_time_ms"]
        if said >= 1000:
            break
    row = "who takes too much time", said, c.silence(), "-"

    def one(api, version):
        with Client("busy") as mine:
            got = mine.ask(api, version, **FIELDS)
            return (f"{api} {version} of who has had too much time", got.get("throttle_time_ms", 0), mine.silence(),
                    "" if "throttle_time_ms" in got else "its answer has no place for it")

    return [row] + together([(one, api, version) for api, versions in REQUESTS.items() for version in versions])


def together(scenes):
    with ThreadPoolExecutor(len(scenes)) as pool:
        return list(pool.map(lambda scene: scene[0](*scene[1:]), scenes))


def limit(clients):
    """{client id: (key, value)}"""
    entries = [dict(entity=[dict(entity_type="client-id", entity_name=who)], ops=[dict(key=key, value=value)]) for who, (key, value) in clients.items()]
    with raw.Conn(PORT, timeout=60) as c:
        assert not schema.errors(schema.ask(c, "alter_client_quotas", 0, entries=entries))
    time.sleep(3)  # the broker hears of it a moment later


PRODUCES = [(3,), (8,), (9,), (12,), (8, 0)]
FETCHES = [(4,), (11,), (12,), (17,), (11, True), (17, True)]


def ask():
    with Client("nobody") as c:
        topic_id = change_topic(c, "create_topics", 7, "out", 1)["topics"][0]["topic_id"]
        assert c.create("in") == 0 and c.wait_leader("out") and c.wait_leader("in")
        for _ in range(100):
            assert c.produce("out", raw.batch([b"x" * 5350]))[0] == 0
        prepare(c)
    limit({produced(*x): ("producer_byte_rate", BYTES) for x in PRODUCES} | {fetched(*x): ("consumer_byte_rate", BYTES) for x in FETCHES}
          | {f"{x[0]} {x[1]}": ("controller_mutation_rate", PARTITIONS) for x in CHANGES} | {"busy": ("request_percentage", TINY)})
    records = raw.batch([b"x" * PIECE])  # its checksum takes time, which must not pass during a scene
    rows = together([(produce, records, *x) for x in PRODUCES] + [(fetch, topic_id, *x) for x in FETCHES])
    rows += together([(change, *x) for x in CHANGES])
    return {what: rest for what, *rest in rows + busy()}


# --- two nodes

UNTOLD = ("find_coordinator 1", "find_coordinator 3")  # Kafka throttles, and its answer says 0 (doc/reference/differences.md)


def test_throttles(start_kafka_node, start_node, check):
    kafka = start_kafka_node()
    a = ask()
    kafka.kill()
    node = start_node()
    b = ask()
    check(f"{len(a)} scenes were played to their ends, and {len(b)}", a.keys() == b.keys() and len(a) > 30)
    for what in sorted(a.keys() & b.keys()):
        (said, silent, brought), (said2, silent2, brought2) = a[what], b[what]
        # A window's age is chance, and so is what a busy machine adds.
        wanted = 1000 if what.startswith(UNTOLD) else said
        # A fetch brings what the windows still hold: less is owed then (doc/reference/differences.md).
        near = said2 <= 300 + wanted * 1.1 and (what.startswith("Fetch") or said2 >= wanted * 0.9 - 300)
        check(f"{what}: told to be silent for {said2} ms (Kafka's node: {said})", near and (wanted > 0) == (said2 > 0))
        least = max(said2, 1000 if "too much time" in what else 1700 if "without an answer" in what else 0)
        check(f"{what}: its connection is for {silent2} ms (Kafka's node: {silent})", silent2 >= least - 150)
        check(f"{what}: beside that {brought2 or 'nothing'}" + (f" (Kafka's node: {brought})" if brought != brought2 else ""), brought == brought2)
    check.equal("a clean stop", node.stop(), 0)
