"""The cost of TLS, quotas, tenants and ACLs."""
import time
from statistics import median

from clients import login, perf_consume, perf_produce
from cluster import sh
from nodes import BUILD, SASL_PORT, with_users
from table import GB, OURS, Figure, workload

TENANT_LIMITS = """producer-byte-rate consumer-byte-rate request-percentage mutation-rate max-storage max-connections max-groups
    max-transactional-ids max-share-sessions max-partition-producers""".split()


@workload("librdkafka with and without TLS",
          (Figure("CPU with TLS", "s/GB", lambda r: r["cpu"] / r["bytes"] * GB), Figure("the same ÷ plaintext", "", "ratio")),
          parameters={"request": ["produce", "fetch"]}, tls=True, warm_seconds=40)
def tls(t, request):
    def produce(secure):  # Compressed, because librdkafka sends each plain record as a TLS record.
        return perf_produce(t.server, topic, size, "batch.size=200000", "linger.ms=50", "compression.type=lz4", tls=secure)

    def fetch(secure):
        return perf_consume(t.server, topic, size, secure)
    topic, size, work = t.new_topic(1), t.bytes(600e6), produce if request == "produce" else fetch
    if work is fetch:
        produce(False)
        fetch(False)
    plain, results = t.measure(lambda: work(False)), t.measure(lambda: work(True))
    return results | {"ratio": results["cpu"] / plain["cpu"]}


def set_quotas(t, *change):
    t.server.admin("configs", "--alter", "--entity-type", "users", "--entity-default", "--entity-type", "clients", "--entity-default", *change)
    time.sleep(0.2)


@workload("Small requests of 100 clients, with quotas that none reaches",
          (Figure("CPU without quotas", "µs", "without"), Figure("with ÷ without", "", "ratio")), OURS,
          parameters={"request": ["produce", "fetch"]}, repeat=1)
def quota_cost(t, request):
    """Each round with quotas is compared with the rounds before and after it."""
    def cpu_us():
        results = t.cost(lambda: t.client("tenants", request, seconds=t.seconds(1)))
        return 1e6 * results["cpu"] / results["requests"]
    t.client("tenants", "produce", seconds=1)
    keys, without, ratios = ("producer_byte_rate", "consumer_byte_rate", "request_percentage"), [cpu_us()], []
    for _ in range(t.count(3)):
        set_quotas(t, "--add-config", ",".join(f"{key}={10 ** 12}" for key in keys))
        limited = cpu_us()
        set_quotas(t, "--delete-config", ",".join(keys))
        without.append(cpu_us())
        ratios.append(2 * limited / sum(without[-2:]))
    return {"without": median(without), "ratio": median(ratios)}


@workload("Clients with quotas of 10 MB/s, after their initial burst", (Figure("producer", "MB/s", "out"), Figure("consumer", "MB/s", "in")),
          fresh=True, repeat=1)
def quota_rate(t):
    t.client("load", "produce", batch=100000, bytes=1000000)
    set_quotas(t, "--add-config", "producer_byte_rate=10000000,consumer_byte_rate=10000000")
    producer, consumer = (t.spawn("tenants", verb, conns=1, skip=12, seconds=t.seconds(10), batch=100000) for verb in ("produce", "fetch"))
    return {"out": t.finish(producer)["out_mb_s"], "in": t.finish(consumer)["in_mb_s"]}


def tenant_produces(t):
    return t.cost(lambda: t.client("tenants", "produce", topic="team0.small", address=f"{t.server.node.host}:{SASL_PORT}", ms=200, login=1))


def tenant_creates(t):
    def create():
        if any(c.create(f"team0.{t.new_name()}") for _ in range(20)):
            raise RuntimeError("the tenant cannot create a topic")
        return {"requests": 20, "seconds": time.monotonic() - began}
    with login(t.server, "u0") as c:
        began = time.monotonic()
        return t.cost(create)


@workload("A node with 1,000 tenants that have every limit set, in turns with a node that has one ACL",
          (Figure("CPU without tenants", "µs", "without"), Figure("ratio of CPU", "", "cpu"), Figure("ratio of wall time", "", "seconds")), OURS,
          parameters={"request": ["create", "produce"]}, nodes=0, repeat=1)
def tenant_cost(t, request):
    plain, shared = t.start(*with_users("u0")), t.start(*with_users("u0"))
    plain.admin(*"acls --add --allow-principal User:u0 --operation All --topic team0. --resource-pattern-type prefixed".split())
    for i in range(t.count(1000)):
        shared.admin("tenants", "--create", "--tenant", f"team{i}", "--user", f"u{i}", "--policy", "total.partitions.max=100000",
                     *(word for limit in TENANT_LIMITS for word in (f"--{limit}", "1T")))
    rounds = {plain: [], shared: []}
    for server in rounds:
        server.create("team0.small")
    for t.server in (plain, shared, shared, plain) * t.count(50):
        results = tenant_creates(t) if request == "create" else tenant_produces(t)
        rounds[t.server].append({key: results[key] / results["requests"] for key in ("cpu", "seconds")})
    ratios = {key: median(b[key] / a[key] for a, b in zip(*rounds.values())) for key in ("cpu", "seconds")}
    return ratios | {"without": 1e6 * median(r["cpu"] for r in rounds[plain])}


@workload("One authorization among 10,000 ACLs, for a user in 100 groups",
          (Figure("the cheapest case", "ns", "least"), Figure("the most expensive", "ns", "most")), ("rookery",), nodes=0, repeat=1)
def authorize(t):
    times = [float(line.split()[0]) for line in sh(f"{BUILD}/tests/bench/authorize").splitlines()]
    return {"least": min(times), "most": max(times)}
