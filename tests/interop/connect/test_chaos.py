"""A source and a sink in a row, while workers, brokers and the database are killed."""
import collections
import functools
import os
import random
import shutil
import subprocess
import threading
import time
from pathlib import Path

import pytest

from cluster import BROKER, CONTROLLER
from connect_lib import QUICK_GROUPS, SIGNAL_TABLE, Postgres, Worker, payloads, stale_rows
from test_access import make_certificate, prefixed
from waiting import until

TLS_PORT = 9192


def add_tls_listeners(cluster):
    def configure(member, plain):
        plain()
        listeners = f"PLAINTEXT://{member.addr}:{BROKER},SSL://{member.addr}:{TLS_PORT}"
        with open(member.properties, "a") as f:
            print(f"listeners={listeners},CONTROLLER://{member.addr}:{CONTROLLER}", f"advertised.listeners={listeners}",
                  "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT",
                  "ssl.keystore.type=PEM", "ssl.keystore.location=" + os.path.abspath("server.pem"), sep="\n", file=f)

    make_certificate("server")
    for member in cluster.members:
        member.configure = functools.partial(configure, member, member.configure)


def require_tls(cluster, pg):
    """Makes the database reject other connections, and returns the configs of a worker."""
    shutil.copy("server.crt", pg.data)
    os.chmod(shutil.copy("server.pem", pg.data + "/server.key"), 0o600)
    if pg.user:
        shutil.chown(pg.data + "/server.key", "postgres")
    pg.sql("ALTER SYSTEM SET ssl = on")
    pg.crash()
    Path(pg.data, "pg_hba.conf").write_text("hostssl all all all trust\n")
    pg.start()
    client = {"security.protocol": "SSL", "ssl.truststore.type": "PEM", "ssl.truststore.location": "server.crt",
              "ssl.endpoint.identification.algorithm": ""}
    return {"bootstrap.servers": ",".join(f"{m.addr}:{TLS_PORT}" for m in cluster.members),
            **client, **prefixed("producer.", client), **prefixed("consumer.", client), **prefixed("admin.", client)}


@pytest.mark.time_limit(1500)
@pytest.mark.parametrize("exactly_once", ["enabled", "disabled"])
def test_kills(start_cluster, port, check, exactly_once, kills=100, seed=0, tls=0):
    """Without a seed, each run takes a new one. With tls=1, the workers reach the brokers and the database through TLS."""
    seed = seed or random.randrange(1 << 30)
    print(f"# --set seed={seed}")
    cluster = start_cluster(lines=[*QUICK_GROUPS, "auto.create.topics.enable=true", "num.partitions=3"], flat=True,
                            prepare=add_tls_listeners if tls else None)
    pg, broker, rng, done = Postgres(port + 5), cluster.bootstrap(), random.Random(seed), threading.Event()
    pg.sql("""CREATE SEQUENCE v; CREATE TABLE t (id int PRIMARY KEY, v bigint NOT NULL);
              INSERT INTO t SELECT generate_series(1, 20000), nextval('v'); ALTER TABLE t REPLICA IDENTITY FULL;""" + SIGNAL_TABLE)
    pg.sql("CREATE DATABASE copy")
    configs = {"exactly.once.source.support": exactly_once, "session.timeout.ms": 1500, "heartbeat.interval.ms": 200,
               "consumer.session.timeout.ms": 1500, "consumer.heartbeat.interval.ms": 200, "offset.flush.interval.ms": 200}
    configs |= {f"{store}.storage.replication.factor": 3 for store in ("config", "offset", "status")}
    configs |= require_tls(cluster, pg) if tls else {}
    workers = [Worker(broker, port + 2 + i, configs=configs).start() for i in range(2)]
    workers[0].create("in", pg.source("db", errors_retry_delay_max_ms=300, snapshot_mode="no_data", incremental_snapshot_chunk_size=50,
                                      signal_data_collection="public.signals", provide_transaction_metadata="true"))
    assert until(pg.streams)  # test_large.py interrupts initial snapshots
    # The condition spreads the snapshot over most of the run. Only it gives the target the rows that never change.
    pg.signal(["public.t"], f"(SELECT pg_sleep({kills / 1000})) IS NOT NULL")
    workers[0].create("out", pg.sink("copy", topics="db.public.t", tasks_max=2, errors_retry_delay_max_ms=300))

    def write(rng):
        while not done.wait(0.1):
            n = rng.randrange(30000)
            subprocess.run(pg.psql(), capture_output=True, text=True, input=f"""BEGIN;
                INSERT INTO t SELECT generate_series({n}, {n + 15}), nextval('v') ON CONFLICT (id) DO UPDATE SET v = excluded.v;
                UPDATE t SET id = 30100 + v, v = nextval('v') WHERE id = {n + 50};
                DELETE FROM t WHERE id BETWEEN {n + 100} AND {n + 103}; {rng.choice(["COMMIT", "COMMIT", "ROLLBACK"])}""")

    writer = threading.Thread(target=write, args=[random.Random(seed)], daemon=True)
    writer.start()
    during = 0
    for _ in range(kills):
        time.sleep(rng.uniform(0, 3))
        during += not any("has completed the requested" in w.output() for w in workers)
        victim = rng.choice(rng.choice([workers, cluster.members, [pg]]))
        assert all(w.process.poll() is None for w in workers), "a worker has exited"
        victim.crash() if victim is pg else victim.kill()
        victim.start()
    done.set()
    writer.join()
    assert until(pg.slots_have_passed()), workers[0].tasks("in")
    assert until(lambda: any("_collections" not in str(o) for o in workers[0].offsets("in")), 300), workers[0].offsets("in")
    digest = "SELECT count(*), md5(string_agg(id || ':' || v, ',' ORDER BY id)) FROM "
    equal = until(lambda: pg.sql("SELECT to_regclass('db_public_t')", "copy")
                  and pg.sql(digest + "t") == pg.sql(digest + "db_public_t", "copy"))
    check("the target equals the source", equal, "" if equal else (workers[0].tasks("in"), workers[0].tasks("out")))
    events = payloads(broker, "db.public.t")
    counts = collections.Counter((e["op"], (e["after"] or e["before"])["v"]) for e in events)
    streams = sum(w.output().count("streams from") for w in workers)
    print(f"# {kills} kills, {during} during the snapshot, {streams} streaming sessions, {len(events)} events, "
          f"{len(events) - len(counts)} repeated")
    check("the source made progress between the kills", streams > kills / 10)
    check("the snapshot was interrupted", during > kills / 10)
    check.equal("no row of it follows a newer change", stale_rows(events)[:3], [])
    written = {e["after"]["v"] for e in events if e["after"]} | set(range(20001))  # a row can change before the snapshot reads it
    check.equal("each replaced row had an event before", [e for e in events if e["before"] and e["before"]["v"] not in written][:3], [])
    if exactly_once == "enabled":
        check.equal("no event is repeated", len(events), len(counts))
        boundaries = payloads(broker, "db.transaction")
        check.equal("each transaction begins and ends once", [key for key, n in collections.Counter(
            b["id"].split(":")[0] for b in boundaries).items() if n != 2], [])
        check.equal("and counts its events", sum(b["event_count"] or 0 for b in boundaries), 1 + sum(e["op"] != "r" for e in events))
