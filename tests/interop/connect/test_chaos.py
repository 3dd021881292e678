"""A source and a sink in a row, while workers, brokers and the database are killed."""
import collections
import random
import subprocess
import threading
import time

import pytest

from connect_lib import QUICK_GROUPS, Postgres, Worker, payloads
from waiting import until


@pytest.mark.time_limit(1500)
@pytest.mark.parametrize("exactly_once", ["enabled", "disabled"])
def test_kills(start_cluster, port, check, exactly_once, kills=100, seed=0):
    """Without a seed, each run takes a new one."""
    seed = seed or random.randrange(1 << 30)
    print(f"# --set seed={seed}")
    cluster = start_cluster(lines=[*QUICK_GROUPS, "auto.create.topics.enable=true", "num.partitions=3"], flat=True)
    pg, broker, rng, done = Postgres(port + 5), cluster.bootstrap(), random.Random(seed), threading.Event()
    pg.sql("""CREATE SEQUENCE v; CREATE TABLE t (id int PRIMARY KEY, v bigint NOT NULL);
              INSERT INTO t SELECT generate_series(1, 20000), nextval('v'); ALTER TABLE t REPLICA IDENTITY FULL""")
    pg.sql("CREATE DATABASE copy")
    configs = {"exactly.once.source.support": exactly_once, "session.timeout.ms": 1500, "heartbeat.interval.ms": 200,
               "consumer.session.timeout.ms": 1500, "consumer.heartbeat.interval.ms": 200, "offset.flush.interval.ms": 200}
    configs |= {f"{store}.storage.replication.factor": 3 for store in ("config", "offset", "status")}
    workers = [Worker(broker, port + 2 + i, configs=configs).start() for i in range(2)]
    workers[0].create("in", pg.source("db", errors_retry_delay_max_ms=300))
    assert until(pg.streams)  # test_large.py interrupts snapshots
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
    for _ in range(kills):
        time.sleep(rng.uniform(0, 3))
        victim = rng.choice(rng.choice([workers, cluster.members, [pg]]))
        assert all(w.process.poll() is None for w in workers), "a worker has exited"
        victim.crash() if victim is pg else victim.kill()
        victim.start()
    done.set()
    writer.join()
    assert until(pg.slots_have_passed()), workers[0].tasks("in")
    digest = "SELECT count(*), md5(string_agg(id || ':' || v, ',' ORDER BY id)) FROM "
    equal = until(lambda: pg.sql("SELECT to_regclass('db_public_t')", "copy")
                  and pg.sql(digest + "t") == pg.sql(digest + "db_public_t", "copy"))
    check("the target equals the source", equal, "" if equal else (workers[0].tasks("in"), workers[0].tasks("out")))
    events = payloads(broker, "db.public.t")
    counts = collections.Counter((e["op"] == "d", (e["after"] or e["before"])["v"]) for e in events)
    streams = sum(w.output().count("streams from") for w in workers)
    print(f"# {kills} kills, {streams} streaming sessions, {len(events)} events, {len(events) - len(counts)} repeated")
    check("the source made progress between the kills", streams > kills / 10)
    written = {e["after"]["v"] for e in events if e["after"]}
    check.equal("each replaced row had an event before", [e for e in events if e["before"] and e["before"]["v"] not in written][:3], [])
    if exactly_once == "enabled":
        check.equal("no event is repeated", len(events), len(counts))
