"""Records that a worker has to check first are served as any others, also around the write buffers."""
import os
import time

from raw import Conn, batch, last_offset

TRUSTED_S = 1.1  # a broker serves what it has just written without a check


def test_a_response_waits_for_the_checks_of_all_its_partitions(start_node, connect):
    node, records = start_node(), batch([os.urandom(50000)])
    with Conn(node.port) as c:
        assert c.create("t", 20) == 0 and c.wait_leader("t", 20)
        assert all(c.produce("t", records, partition)[0] == 0 for partition in range(20) for _ in range(3))
    time.sleep(TRUSTED_S)
    wanted = [{"partition": partition, "partition_max_bytes": 1 << 20} for partition in range(20)]
    response = connect(node).ask("fetch", 11, max_bytes=50 << 20, min_bytes=1, topics=[{"topic": "t", "partitions": wanted}])
    assert [len(p["records"]) for p in response["responses"][0]["partitions"]] == [3 * len(records)] * 20


def test_a_reader_follows_a_busy_partition_at_a_distance(start_node):
    node, records = start_node(), batch([os.urandom(100000)])
    with Conn(node.port) as c:
        assert c.create("t") == 0 and c.wait_leader("t")
        times, offset = [], 0
        while offset < 200:
            assert c.produce("t", records)[0] == 0
            times.append(time.monotonic())
            time.sleep(0.02)
            if times[-1] - times[offset] > TRUSTED_S + 0.2:
                code, _, got = c.fetch("t", offset, max_bytes=250000)
                assert code == 0 and len(records) <= len(got) <= 250000 and got[16:len(records)] == records[16:]
                offset = last_offset(got) + 1
