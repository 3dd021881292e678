"""Each rule of the rehearsal accepts a sound history, and rejects one with the fault that the rule is for."""
import audit
import growth
from history import TOMBSTONE, Event, checksum


def event(offset, key=None, value=1, at=None):
    at = offset if at is None else at
    return Event("t", 0, offset, key or f"p:{offset}", value, at, at + 0.5)


LOG = [event(n) for n in range(5)]


def test_records():
    assert not audit.absent(LOG, LOG) and not audit.out_of_order(LOG)
    assert audit.absent([event(2, value=7)], LOG) and audit.absent([event(5, "p:4")], LOG)
    assert audit.out_of_order([*LOG, event(4, "q:0")]) and audit.out_of_order([event(0, "p:1"), event(1, "p:0")])


def test_retention():
    assert not audit.lost(LOG, LOG[2:], 2) and not audit.lost(LOG, [], 9)
    assert audit.lost(LOG, LOG[3:], 2) == [LOG[2]]
    assert audit.lost(LOG, [LOG[1], LOG[3]], 9) == [LOG[2], LOG[4]]


def test_compaction():
    log = [event(0, "a"), event(1, "b"), event(2, "a", 2), event(3, "b", TOMBSTONE)]
    assert not audit.differences(audit.table(log[2:3]), audit.table(log))
    assert audit.differences(audit.table(log[:3]), audit.table(log)) and audit.differences(audit.table(log[:1]), audit.table(log))
    assert audit.counted(log) == {"a": checksum(b"2")}


def test_groups():
    assert not audit.forgotten_commits([event(5, at=1)], [event(0, at=1.2), event(5, at=2)])
    assert audit.forgotten_commits([event(5, at=1)], [event(4, at=2)])
    assert not audit.repeated(LOG) and audit.repeated([*LOG, event(1, at=9)])


def test_growth():
    def growing(changes):
        samples = [{"time": t, "cpu": t, "producers' cpu": t, "memory, MB": 20, "heap, MB": 9,
                    "descriptors": 3000, "sockets": 50, "files": 9000, **changes(t)}
                   for t in range(40)]
        return [resource for resource, _, grows in growth.trends(samples, [event(t) for t in range(40)]) if grows]

    assert growing(lambda t: {"memory, MB": 20 + 10 * (t > 15)}) == []
    assert growing(lambda t: {"memory, MB": 20 + t, "heap, MB": 9 + t / 10}) == ["memory, MB", "heap, MB"]
    assert growing(lambda t: {"files": 9000 + 50 * t, "descriptors": 3000 + 20 * t, "sockets": 50 + t}) == ["descriptors", "sockets", "files"]
    assert growing(lambda t: {"cpu": t * t}) == ["CPU per record, µs"]
    assert growing(lambda t: {"cpu": t * t, "producers' cpu": t * t}) == []
