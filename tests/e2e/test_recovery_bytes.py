"""A start after kill -9 reads a bounded number of bytes, and recovers many logs in parallel."""
import os

from raw import batch

MIB = 1 << 20


def bytes_read(node):
    with open(f"/proc/{node.server.pid}/io") as io:
        return int(io.readline().split()[1])


def test_long_log(start_node, connect, check):
    node = start_node()
    client = connect(node)
    assert client.create("long") == 0 and client.wait_leader("long")
    records = batch([os.urandom(MIB // 2)])  # The timestamps never grow, so the time index tells recovery nothing.
    assert all(client.produce("long", records)[0] == 0 for _ in range(400))
    node.kill()
    assert node.start() and connect(node).wait_leader("long")
    check.equal("the log continues at its end", connect(node).produce("long", records)[:2], (0, 400))
    check("the start has read less than 256 MiB", bytes_read(node) < 256 * MIB, f"{bytes_read(node) // MIB} MiB")


def test_many_logs(start_node, connect, check, partitions=150):
    node = start_node()
    client = connect(node)
    assert client.create("wide", partitions) == 0 and client.wait_leader("wide", partitions)
    for partition in range(partitions):
        client.send_produce("wide", batch([b"%d" % partition], pid=1, epoch=0, seq=0), partition)
    assert all(client.produce_answer()[1] == 0 for _ in range(partitions))
    node.kill()
    assert node.start(files=256) and connect(node).wait_leader("wide", partitions)
    client = connect(node)
    check.equal("with few file descriptors, every log has its record",
                [client.read_all("wide", partition) for partition in range(partitions)],
                [[(0, b"%d" % partition)] for partition in range(partitions)])
    check.equal("no error is logged", node.said("ERROR"), None)
