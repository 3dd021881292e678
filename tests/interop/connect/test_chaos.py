"""A source and a sink in a row, while workers, the broker and the database are killed."""
import collections
import random
import subprocess
import threading
import time

import pytest

from connect_lib import QUICK_GROUPS, Postgres, Worker, read_topic
from waiting import until


@pytest.mark.long
@pytest.mark.time_limit(1500)
@pytest.mark.parametrize("exactly_once", ["enabled", "disabled"])
def test_kills(start_node, port, check, exactly_once, kills=100, seed=1):
    node, rng, done = start_node(*QUICK_GROUPS), random.Random(seed), threading.Event()
    pg, broker = Postgres(port + 5), f"127.0.0.1:{port}"
    pg.sql("""CREATE SEQUENCE v; CREATE TABLE t (id int PRIMARY KEY, v bigint NOT NULL);
              INSERT INTO t SELECT generate_series(1, 20000), nextval('v'); ALTER TABLE t REPLICA IDENTITY FULL""")
    pg.sql("CREATE DATABASE copy")
    configs = {"exactly.once.source.support": exactly_once, "session.timeout.ms": 1500, "heartbeat.interval.ms": 200,
               "consumer.session.timeout.ms": 1500, "consumer.heartbeat.interval.ms": 200, "offset.flush.interval.ms": 200}
    workers = [Worker(broker, port + 2 + i, configs=configs).start() for i in range(2)]
    workers[0].create("in", pg.source("db", errors_retry_delay_max_ms=300))
    workers[0].create("out", pg.sink("copy", topics="db.public.t", errors_retry_delay_max_ms=300))

    def write(rng):
        while not done.wait(0.1):
            n = rng.randrange(30000)
            subprocess.run(pg.psql(), capture_output=True, text=True, input=f"""BEGIN;
                INSERT INTO t SELECT generate_series({n}, {n + 15}), nextval('v') ON CONFLICT (id) DO UPDATE SET v = excluded.v;
                DELETE FROM t WHERE id BETWEEN {n + 100} AND {n + 103}; {rng.choice(["COMMIT", "COMMIT", "ROLLBACK"])}""")

    writer = threading.Thread(target=write, args=[random.Random(seed)], daemon=True)
    writer.start()
    for _ in range(kills):
        time.sleep(rng.uniform(0, 2))
        victim = rng.choice([*workers, node, pg])
        victim.crash() if victim is pg else victim.kill()
        assert victim.start() is not False
    done.set()
    writer.join()
    digest = "SELECT count(*), md5(string_agg(id || ':' || v, ',' ORDER BY id)) FROM "
    equal = until(lambda: pg.sql("SELECT to_regclass('db_public_t')", "copy")
                  and pg.sql(digest + "t") == pg.sql(digest + "db_public_t", "copy"))
    check("the target equals the source", equal, "" if equal else (workers[0].tasks("in"), workers[0].tasks("out")))
    events = [r.payload() for r in read_topic(broker, "db.public.t") if r.value is not None]
    counts = collections.Counter((e["op"] == "d", (e["after"] or e["before"])["v"]) for e in events)
    streams = sum(w.output().count("streams from") for w in workers)
    print(f"# {kills} kills, {streams} streaming sessions, {len(events)} events, {len(events) - len(counts)} repeated")
    check("the source made progress between the kills", streams > kills / 10)
    if exactly_once == "enabled":
        check.equal("no event is repeated", len(events), len(counts))
