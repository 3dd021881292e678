"""The checks of tests/e2e/scripting. Arguments: the program, the broker's port, the scratch directory."""
import base64
import json
import os
import shlex
import struct
import subprocess
import sys

import raw
from waiting import until

rookery, port = sys.argv[1], int(sys.argv[2])
os.chdir(sys.argv[3])
ADDRESS = f"127.0.0.1:{port}"
HOSTILE, HOSTILE_IN_JSON = b'a"\\\n\x1b\xc3\xa9\xff', 'a"\\\n\x1b\xe9\ufffd'
COORDINATOR = {"id": 1, "host": "127.0.0.1", "port": port}
SASL = f"""bootstrap.servers=127.0.0.1:{port + 2}
security.protocol=SASL_PLAINTEXT
sasl.mechanism=PLAIN
sasl.username=alice
sasl.password=alice-secret
"""


def check(what, good, detail):
    print("ok   scripting: " + what if good else f"FAIL scripting: {what}: {detail!r}")


def run(line, *more, text=b"", address=("-b", ADDRESS)):
    return subprocess.run([rookery, *shlex.split(line), *more, *address], input=text, capture_output=True, timeout=120)


def do(line, *more, **options):
    done = run(line, *more, **options)
    assert done.returncode == 0, done
    return done


def write(path, text):
    with open(path, "w") as f:
        f.write(text)


def matches(got, want):
    """Objects may have more fields than are wanted. Types must be equal, so that 1 is neither "1" nor true."""
    if isinstance(want, type):
        return type(got) is want
    if type(got) is not type(want):
        return False
    if isinstance(want, dict):
        return all(key in got and matches(got[key], value) for key, value in want.items())
    if isinstance(want, list):
        return len(got) == len(want) and all(map(matches, got, want))
    return got == want


def document(line, **options):
    done = run(line, "--json", **options)
    return json.loads(done.stdout.decode()) if done.stdout else None, done


def expect(line, want, status=0, wait=False, **options):
    if wait:
        until(lambda: matches(document(line, **options)[0], want), 60)
    got, done = document(line, **options)
    check(line + " --json", matches(got, want) and done.returncode == status and not done.stderr, done)
    return got


def fails(line, message):
    done = run(line, "--json")
    check(line + " --json fails", done.returncode == 1 and not done.stdout and message in done.stderr.decode(), done)


def says(line, message, **options):
    done = run(line, **options)
    check(f"{line.split()[0]} says: {message}", message in done.stderr.decode(), done)


def compact(text):
    return bytes([len(text) + 1]) + text.encode()


def array(*items):
    return bytes([len(items) + 1]) + b"".join(items)


def call_until_accepted(key, version, body, flexible=True):
    """Sends a request whose response starts with a throttle time and an error code; returns the rest."""
    def attempt():
        response = connection.call(key, version, b"\0" + body + b"\0" if flexible else body)
        response.bytes(flexible)
        return response if response.take("ih")[1] == 0 else None
    response = until(attempt, 60)
    assert response, f"request {key} is rejected"
    return response


def topics():
    expect("topics --list", {"topics": []})
    do("topics --create --topic t --partitions 2 --config retention.bytes=1.5G --config cleanup.policy=delete,compact")
    do("topics --create --topic one")
    do("console-producer --topic one --batch-size 16Ki", text=b"a\nb\nc\n")
    expect("topics --list", {"topics": ["one", "t"]})
    partition = {"partition": int, "leader": 1, "replicas": [1], "isr": [1], "adding_replicas": [], "elr": []}
    expect("topics --describe --topic t", {"topics": [{
        "topic": "t", "topic_id": str, "partition_count": 2, "replication_factor": 1, "partitions": [partition] * 2,
        "configs": {"retention.bytes": "1500000000", "cleanup.policy": "delete,compact"}}]})
    expect("topics --describe --unavailable-partitions", {"topics": []})
    fails("topics --describe --topic none", "does not exist")
    fails("topics --delete --topic t", "--json needs --list or --describe")
    expect("get-offsets --topic one", {"offsets": [{"topic": "one", "partition": 0, "offset": 3}]})
    expect("get-offsets --topic one --time 9999999999999", {"offsets": [{"offset": None}]})
    expect("log-dirs --describe --topic-list one", {"brokers": [{"broker": 1, "log_dirs": [{
        "log_dir": os.getcwd() + "/data", "error": None, "total_bytes": int,
        "partitions": [{"topic": "one", "partition": 0, "size_bytes": int, "is_future": False}]}]}]})
    expect("reassign-partitions --list", {"reassignments": []})
    write("plan.json", json.dumps({"partitions": [
        {"topic": "t", "partition": 0, "replicas": [1], "log_dirs": [os.getcwd() + "/data"]},
        {"topic": "t", "partition": 1, "replicas": [2]}, {"topic": "t", "partition": 2, "replicas": [1]}]}))
    expect("reassign-partitions --verify --preserve-throttles --reassignment-json-file plan.json", {
        "partitions": [{"status": "completed"}, {"status": "different", "replicas": [1], "target_replicas": [2]},
                       {"status": "not_found", "replicas": None}],
        "log_dirs": [{"broker": 1, "status": "completed", "future_log_dir": None}], "throttles_removed": False})


def configs():
    do("configs --alter --topic one --add-config segment.bytes=64Mi")
    expect("configs --describe --topic one", {"quotas": [], "scram_credentials": [], "entities": [{
        "entity_type": "topics", "entity_name": "one", "configs": [{
            "name": "segment.bytes", "value": "67108864", "source": "DYNAMIC_TOPIC_CONFIG", "sensitive": False}]}]})
    fails("configs --describe --topic none", "doesn't exist")
    got, done = document("configs --describe --all --broker 1")
    secret = [c for c in got["entities"][0]["configs"] if c["name"] == "delegation.token.secret.key"]
    check("secrets stay hidden", matches(secret, [{"value": None, "sensitive": True}])
          and b"token-secret" not in done.stdout and b"alice-secret" not in done.stdout, secret)
    do("configs --alter --user-defaults --add-config producer_byte_rate=50M,request_percentage=12.5 --client", HOSTILE)
    expect("configs --describe --entity-type users --entity-type clients", {"entities": [], "quotas": [{
        "entity": {"user": None, "client-id": HOSTILE_IN_JSON},
        "values": {"producer_byte_rate": 50000000, "request_percentage": 12.5}}]})
    do("configs --alter --user eve --add-config SCRAM-SHA-256=[password=p]")
    expect("configs --describe --user eve",
           {"scram_credentials": [{"user": "eve", "mechanism": "SCRAM-SHA-256", "iterations": 4096}]})
    do("client-metrics --alter --name m --interval 60000")
    expect("client-metrics --list", {"subscriptions": ["m"]})
    expect("client-metrics --describe", {"subscriptions": [{"name": "m", "configs": {"interval.ms": "60000"}}]})
    fails("client-metrics --describe --name none", "doesn't exist")
    says("topics --create --topic x --config retension.ms=1", "did you mean retention.ms?")
    says("configs --alter --topic t --add-config cleanup_policy=compact", "did you mean cleanup.policy?")
    says("configs --alter --broker 1 --add-config log.cleaner.thread=2", "did you mean log.cleaner.threads?")
    says("configs --alter --user eve --add-config producer.byte.rate=1", "did you mean producer_byte_rate?")
    says("configs --alter --topic t --add-config retention.ms=5M", "Invalid value 5M")
    says("configs --alter --topic t --add-config retention.bytes=99999999T", "Invalid value 99999999T")


def cluster():
    expect("cluster cluster-id", {"cluster_id": "AAAAAAAAAAAAAAAAAAAAAQ"})
    expect("cluster list-endpoints", {"endpoints": [{**COORDINATOR, "rack": None, "fenced": False}]})
    expect("cluster api-versions", {"nodes": [{**COORDINATOR, "apis": list}]})
    expect("metadata-quorum describe", {
        "cluster_id": "AAAAAAAAAAAAAAAAAAAAAQ", "leader_id": 1, "high_watermark": int, "observers": [],
        "voters": [{"id": 1, "directory_id": str, "lag": 0, "endpoints": [f"CONTROLLER://127.0.0.1:{port + 1}"]}]})
    mapping = expect("storage version-mapping", {"features": {"metadata.version": int}}, address=())
    got = expect("features describe", {"epoch": int, "features": list})
    check("features has the level that was formatted", any(matches(f, {
        "name": "metadata.version", "finalized_version": mapping["features"]["metadata.version"],
        "finalized_version_name": mapping["release_version"]}) for f in got["features"]), got)
    got = expect("broker-api-versions", {"nodes": [{**COORDINATOR, "rack": None, "apis": list}]})
    metadata = [a for a in got["nodes"][0]["apis"] if a["name"] == "Metadata"]
    check("the versions of an API are numbers", matches(metadata, [{"key": 3, "usable_version": int}]), metadata)
    expect("storage info -c server.properties", {
        "log_dirs": [os.getcwd() + "/data"], "cluster_id": "AAAAAAAAAAAAAAAAAAAAAQ", "node_id": 1, "problems": []},
        address=())
    with open("server.properties") as f:
        write("other.properties", f.read() + f"log.dirs={os.getcwd()}/none\n")
    expect("storage info -c other.properties", {"cluster_id": None, "problems": [str]}, status=1, address=())


def security():
    do("acls --add --allow-principal User:bob --operation Read --topic t")
    acl = {"resource_type": "TOPIC", "resource_name": "t", "pattern_type": "LITERAL", "principal": "User:bob",
           "host": "*", "operation": "READ", "permission_type": "ALLOW"}
    expect("acls --list", {"acls": [acl]})
    expect("acls --list --principal User:eve", {"acls": []})
    expect("acls --explain --principal User:bob --operation Read --topic t", {"allowed": True, "acl": acl})
    expect("acls --explain --principal User:bob --operation Write --topic t", {"allowed": False, "acl": None}, status=1)
    write("sasl.properties", SASL)
    created = do("delegation-tokens --create --max-life-time-period -1 --renewer-principal User:bob "
                 "--command-config sasl.properties", address=())
    got = expect("delegation-tokens --describe --command-config sasl.properties", {"tokens": [{
        "owner": "User:alice", "renewers": ["User:bob"], "expiry_timestamp": int}]}, address=(), wait=True)
    check("the HMAC is that of the text output", got["tokens"][0]["hmac"].encode() in created.stdout, got)


def client_configs():
    expect("topics --list --topic t --command-config /dev/stdin", {"topics": ["t"]}, address=(), text=SASL.encode())
    write("wrong.properties", "bootstrap.servers=no-port\n")
    expect("topics --list --topic t --command-config wrong.properties", {"topics": ["t"]})
    write("controller.properties", f"bootstrap.controllers=127.0.0.1:{port + 1}\n")
    expect("metadata-quorum describe --command-config controller.properties", {"leader_id": 1}, address=())
    for line in ["console-consumer --topic one --from-beginning --max-messages 1 --consumer.config sasl.properties",
                 "cluster cluster-id --config sasl.properties",
                 "producer-perf-test --topic one --num-records 1 --record-size 1K --throughput -1 "
                 f"--command-config wrong.properties --command-property bootstrap.servers={ADDRESS}"]:
        done = run(line, address=())
        check(line.split()[0] + " finds the address in its client configs", done.returncode == 0 and done.stdout, done)
    write("typo.properties", "securty.protocol=SSL\n")
    says("topics --list --command-config typo.properties", "did you mean security.protocol?")
    says("console-producer --topic t --command-property sasl.jas.config=x", "did you mean sasl.jaas.config?")


def consumer_groups():
    do("consumer-groups --reset-offsets --topic one --to-offset 1 --execute --group", HOSTILE)
    listed = {"group": HOSTILE_IN_JSON, "type": "classic", "state": "Empty"}
    expect("consumer-groups --list", {"groups": [listed]})
    expect("groups --list", {"groups": [listed]})
    expect("consumer-groups --describe --all-groups", {"groups": [{
        "group": HOSTILE_IN_JSON, "coordinator": COORDINATOR, "member_count": 0, "group_epoch": None,
        "offsets": [{"topic": "one", "current_offset": 1, "log_end_offset": 4, "lag": 3, "member_id": None}]}]})
    fails("consumer-groups --describe --group none", "not found")
    member = subprocess.Popen([rookery, "console-consumer", "-b", ADDRESS, "--topic", "one", "--group", "g",
                               "--command-property", "client.id=c"], stderr=subprocess.DEVNULL)
    try:
        expect("consumer-groups --describe --group g --members", {"groups": [{"members": [{
            "client_id": "c", "protocol": "classic", "assignment": [{"topic": "one", "partition": 0}]}]}]}, wait=True)
        expect("consumer-groups --describe --group g --state", {"groups": [{"state": "Stable", "member_count": 1}]})
    finally:
        member.terminate()
        member.wait()


def share_groups():
    do("share-groups --reset-offsets --group queue --topic one --to-offset 3 --execute")
    expect("share-groups --list", {"groups": [{"group": "queue", "type": "share", "state": "Empty"}]})
    expect("share-groups --describe --group queue",
           {"groups": [{"offsets": [{"topic": "one", "start_offset": 3, "lag": 1}]}]}, wait=True)
    member = "A" * 21 + "Q"
    call_until_accepted(76, 1, compact("queue") + compact(member) + b"\0" * 5 + array(compact("one")))  # heartbeat
    expect("share-groups --describe --group queue --members",
           {"groups": [{"member_count": 1, "members": [{"member_id": member, "assignment": list}]}]})
    topic_id = base64.urlsafe_b64decode(document("topics --describe --topic one")[0]["topics"][0]["topic_id"] + "==")
    partition = struct.pack(">i", 0) + array() + b"\0"
    call_until_accepted(78, 1, compact("queue") + compact(member) + struct.pack(">6i", 0, 30000, 1, 1 << 20, 1, 1)
                        + array(topic_id + array(partition) + b"\0") + array())  # ShareFetch
    expect("share-groups --describe --group queue --records", {"groups": [{"records": [
        {"first_offset": 3, "last_offset": 3, "state": "Acquired", "deliveries": 1, "owner": member}]}]})
    fails("share-groups --describe --group none", "not found")


def streams_groups():
    identity = compact("app") + compact("m")
    topology = b"\1" + struct.pack(">i", 0) + array(compact("0") + array(compact("one")) + array() * 5 + b"\0") + b"\0"
    call_until_accepted(88, 1, identity + struct.pack(">iibbi", 0, 0, 0, 0, 300000) + topology + array() * 3
                        + compact("process") + b"\xff" + array() + b"\0\0\0")  # StreamsGroupHeartbeat
    expect("streams-groups --list", {"groups": [{"group": "app", "type": "streams"}]})
    expect("streams-groups --describe --group app --members", {"groups": [{"topology_epoch": 0, "members": [{
        "process_id": "process",
        "assignment": {"active": [{"subtopology": "0", "partitions": [0]}], "standby": []}}]}]})
    expect("streams-groups --describe --group app",
           {"groups": [{"offsets": [{"topic": "one", "current_offset": None, "log_end_offset": 4, "lag": 4}]}]})
    fails("streams-groups --describe --group app --topology", "No topology description")
    node = compact("in") + b"\1" + array(compact("one")) + b"\0" + array() * 2 + b"\0"
    call_until_accepted(93, 0, identity + struct.pack(">i", 0) + array(compact("0") + array(node) + b"\0") + array()
                        + b"\0")  # StreamsGroupTopologyDescriptionUpdate
    expect("streams-groups --describe --group app --topology", {"groups": [{"global_stores": [], "subtopologies": [
        {"subtopology": "0", "nodes": [{"name": "in", "type": "source", "source_topics": ["one"]}]}]}]})


def transactions():
    expect("transactions list", {"transactions": []})
    connection.call(10, 1, raw.string("tx") + b"\1")  # FindCoordinator creates the coordinator's topic
    producer, epoch = call_until_accepted(22, 1, raw.string("tx") + struct.pack(">i", 600000), False).take("qh")
    connection.call(24, 1, raw.string("tx") + struct.pack(">qhi", producer, epoch, 1) + raw.string("t")
                    + struct.pack(">ii", 1, 1))  # AddPartitionsToTxn
    batch = raw.batch([], producer, epoch, 0, codec=0x10, payload=raw.record(0, b"v", b"k"), count=1)
    assert connection.produce("t", batch, partition=1, transaction="tx")[0] == 0
    expect("transactions list", {"transactions": [
        {"transactional_id": "tx", "coordinator": 1, "producer_id": producer, "transaction_state": "Ongoing"}]})
    expect("transactions describe --transactional-id tx", {"transactions": [{
        "transaction_timeout_ms": 600000, "topic_partitions": [{"topic": "t", "partition": 1}]}]})
    expect("transactions describe-producers --topic t --partition 1", {"producers": [{
        "producer_id": producer, "latest_coordinator_epoch": None, "current_transaction_start_offset": 0}]})
    expect("transactions find-hanging --topic t", {"transactions": []})
    fails("transactions describe --transactional-id none", "could not be found")


def input_files():
    first = '{"partitions": [\n{"topic": "t", "partition": 0, "replicas": [1], "offset": 0},\n'
    reassign = "reassign-partitions --execute --reassignment-json-file in"
    delete = "delete-records --offset-json-file in"
    elect = "leader-election --election-type preferred --path-to-json-file in"
    for line, entry, message in [
        (reassign, '"t", "partition": 1, "replicas": [1, "2"]', "48, field partitions[1].replicas[1]: Expected `Int"),
        (reassign, '"t", "replicas": [1]', "1, field partitions[1]: No such field exists: `partition`"),
        (reassign, '"t", "partition": 1, "replicas": []', "44, field partitions[1].replicas: the list is empty"),
        (reassign, '"t", "partition": 1, "replicas": [1,1]', "44, field partitions[1].replicas: a broker is listed"),
        (reassign, '"t", "partition": 1, "replicas": [7]', "44, field partitions[1].replicas: broker 7 does not"),
        (reassign, '"t", "partition": 0, "replicas": [1]', "1, field partitions[1]: partition t-0 is listed more"),
        (reassign, '"t", "partition": 9, "replicas": [1]', "29, field partitions[1].partition: partition t-9 does"),
        (reassign, "'u', \"partition\": 0, \"replicas\": [1],", '11, field partitions[1].topic: topic "u" does not'),
        (reassign, '"t", "partition": 1, "replicas": [1], "log_dirs": []', "61, field partitions[1].log_dirs: each"),
        (delete, '"t", "partition": 1, "offset": 1.5', "42, field partitions[1].offset: Expected `Long`"),
        (delete, '"one", "partition": 0, "offset": 99', "44, field partitions[1].offset: the offset must be"),
        (delete, '"t", "partition": 9, "offset": 0', "1, field partitions[1]: partition t-9 does not exist"),
        (delete, '"t", "partition": 0, "offset": 0', "1, field partitions[1]: partition t-0 is listed more"),
        (elect, '7, "partition": 1', "11, field partitions[1].topic: Expected `String`"),
        (elect, '"t", "partition": 0', "1, field partitions[1]: partition t-0 is listed more"),
        (elect, '"t", "partition": 9', "1, field partitions[1]: partition t-9 does not exist"),
    ]:
        write("in", first + '{"topic": ' + entry + "}]}")
        says(line, "in, line 3, column " + message)
    write("in", '{"version": 1,\n "partitons": []}')
    for line in reassign, delete, elect:
        says(line, 'in, line 2, column 15, field partitons: unknown field; did you mean "partitions"?')
    write("in", '{"topics": [{"topic": "t"},\n{"topic": "u"}]}')
    says("reassign-partitions --generate --broker-list 1 --topics-to-move-json-file in",
         'in, line 2, column 11, field topics[1].topic: topic "u" does not exist')
    for row, message in [("t,1,x", ' is "t,1,x", but the format is topic,partition,offset: the field offset is not'),
                         ("t,1", ", field offset: the value is missing"),
                         ("t,9,0", ", field partition: partition t-9 does not exist"),
                         ("u,0,0", ', field topic: topic "u" does not exist')]:
        write("in", f"t,0,0\n\n{row}\n")
        says("consumer-groups --reset-offsets --group new --dry-run --from-file in", "in, line 3" + message)


connection = raw.Conn(port, timeout=120)
for part in (topics, configs, cluster, security, client_configs, consumer_groups, share_groups, streams_groups,
             transactions, input_files):
    try:
        part()
    except Exception as e:  # the other parts can still tell something
        check(part.__name__, False, e)
