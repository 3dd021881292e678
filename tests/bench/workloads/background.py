"""The cost of compaction and of the scrub."""
import subprocess
from pathlib import Path
from statistics import median

from bulk import metric
from nodes import wait_for
from table import MIB, OURS, Figure, Goal, cpu_per_gb, workload

HTTP_PORT = 9095


@workload("Compaction of 1 KB records, of which one in ten is kept", cpu_per_gb(), settings=("log.cleaner.backoff.ms=500",),
          warm_seconds=20, repeat=1)
def compaction(t):
    def clean():
        t.server.admin("configs", "--alter", "--topic", topic, "--add-config", "min.cleanable.dirty.ratio=0.01")
        wait_for("compaction", lambda: checkpoint.exists() and f"{topic} 0 " in checkpoint.read_text(), 0.1)
        return {"bytes": size}
    count, segment = t.bytes(200e6) // 1000, t.bytes(64 * MIB)
    topic = t.new_topic(1, "cleanup.policy=compact", "min.cleanable.dirty.ratio=1", f"segment.bytes={segment}")
    lines = [b"%d:%s\n" % (i * 7919 % (count // 10), b"v" * 1000) for i in range(count)]
    lines += [b"last:%s\n" % (b"v" * 900000)] * (segment // 900000 + 1)  # These close the segment.
    subprocess.run(["kcat", "-P", "-b", t.server.address, "-t", topic, "-K:"], input=b"".join(lines), check=True)
    data = Path(t.server.node.data)
    checkpoint, size = data / "cleaner-offset-checkpoint", sum(path.stat().st_size for path in data.glob(f"{topic}-0/*.log"))
    return t.measure(clean, writes=False)


@workload("A producer's p99 with and without the scrub",
          (Figure("without", "µs", "off"), Figure("with", "µs", "on"),
           Figure("with ÷ without", "", lambda r: r["on"] / r["off"], (Goal(1.1, when={"mib_s": 2}),))), OURS, parameters={"mib_s": [2, 4]},
          settings=("rookery.scrub.interval.ms=1", f"rookery.http.listeners={{host}}:{HTTP_PORT}"), repeat=1)
def scrub(t, mib_s):
    def set_rate(rate):
        t.server.admin("configs", "--alter", "--entity-type", "brokers", "--entity-default", "--add-config",
                       f"rookery.scrub.bytes.per.second={rate}")
    set_rate(0)
    t.client("load", "produce", topic=t.new_topic(1, f"segment.bytes={t.bytes(32 * MIB)}"), batch=524288, bytes=8 * t.bytes(32 * MIB))
    t.rest(writes=False)
    p99 = {"off": [], "on": []}
    for state in ("off", "on", "on", "off") * t.count(6):  # A steady drift of the machine affects both alike.
        set_rate(mib_s * MIB if state == "on" else 0)
        p99[state].append(t.client("load", "produce", batch=1024, seconds=t.seconds(2))["p99_us"])
    if metric("rookery_scrub_read_bytes_total", HTTP_PORT, t.server.node.host) == 0:
        raise RuntimeError("the scrub read nothing")
    return {state: median(values) for state, values in p99.items()}
