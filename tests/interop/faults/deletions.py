"""deletions.py: what DeleteRecords has acknowledged stays deleted, whatever ends the server.

test_crash.py ends it with signals, and test_powercut.py with power cuts.
"""
import random

from raw import Conn, batch

PARTITIONS = 6


def rounds(node, check, ends, topic="deleted"):
    """ends: {name: function that ends the server and leaves it ready to be started}, one after the other, twice."""
    rng, low, end = random.Random(7), {p: 0 for p in range(PARTITIONS)}, 0
    with Conn(node.port) as c:
        assert c.create(topic, PARTITIONS, [("segment.bytes", str(1 << 20))]) == 0 # a round fills half of one
        c.wait_leader(topic, PARTITIONS)
    for name in 2 * list(ends):
        with Conn(node.port) as c:
            c.wait_leader(topic, PARTITIONS)
            for p in range(PARTITIONS):
                for i in range(10):
                    code, base, _ = c.produce(topic, batch([b"x" * 5000] * 10), p)
                    assert code == 0 and base == end + 10 * i, (code, base, end)
            end += 100
            below = {p: rng.choice((-1, rng.randrange(low[p], end + 1))) for p in range(PARTITIONS)}
            got = c.delete_records(topic, below)
        want = {p: end if o == -1 else o for p, o in below.items()}
        check(f"deletions, {name}: acknowledged", got == {p: (0, o) for p, o in want.items()}, str(got))
        ends[name]()
        if not check(f"deletions, {name}: it starts again", node.start(), "" if node.runs() else node.words()[-300:]):
            return
        low = want
        with Conn(node.port) as c:
            c.wait_leader(topic, PARTITIONS)
            found = {p: c.end(topic, p, at=-2) for p in range(PARTITIONS)}
            ends_at = {p: c.end(topic, p) for p in range(PARTITIONS)}
        check(f"deletions, {name}: every partition begins where it was told", found == want, f"{found}, wanted {want}")
        check(f"deletions, {name}: and ends where it ended", set(ends_at.values()) == {end}, str(ends_at))
