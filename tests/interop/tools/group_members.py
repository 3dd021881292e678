"""group_members.py: creates groups in every state, over connections that stay open.

g-connect: of another protocol type; g-wait: nobody has told who gets what; g-prep: a second member waits for the first;
g-mix: committed and assigned are not the same; g-none: a member without partitions; g-odd: an assignment that is none;
g-static: with a group.instance.id and many partitions."""
import struct
import time

import schema
from raw import Conn, string

keep = []


def conn(port):
    keep.append(Conn(port))
    return keep[-1]


def join(c, group, member, kind, meta, instance=None, wait=True):
    request = dict(group_id=group, session_timeout_ms=600000, rebalance_timeout_ms=600000, member_id=member, group_instance_id=instance,
                   protocol_type=kind, protocols=[dict(name="range", metadata=meta)])
    if not wait:
        c.send(*schema.encode("join_group", 5, **request))
        return None
    r = schema.ask(c, "join_group", 5, **request)
    return r["error_code"], r["generation_id"], r["member_id"]


def enter(port, group, kind="consumer", topics=("k-one",), instance=None):
    """A member of its own connection that is in the group now."""
    c, meta = conn(port), struct.pack(">hi", 0, len(topics)) + b"".join(string(t) for t in topics) + struct.pack(">i", -1)
    for _ in range(200):
        error, generation, member = join(c, group, "", kind, meta, instance)
        if error == 79:
            error, generation, member = join(c, group, member, kind, meta, instance)
        if error not in (14, 15, 16):
            break
        time.sleep(0.1) # the coordinator loads
    assert error == 0, f"{group}: error {error}"
    return c, generation, member, meta


def assignment(*parts):
    return struct.pack(">hi", 0, len(parts)) + b"".join(string(t) + struct.pack(f">i{len(p)}i", len(p), *p) for t, p in parts) + struct.pack(">i", -1)


def sync(c, group, generation, member, *plan):
    r = schema.ask(c, "sync_group", 3, group_id=group, generation_id=generation, member_id=member, group_instance_id=None,
                   assignments=[dict(member_id=m, assignment=a) for m, a in plan])
    assert not schema.errors(r), (group, r)


def commit(port, group, generation, member, topic, partition, offset):
    partitions = [dict(partition_index=partition, committed_offset=offset, committed_leader_epoch=5)]
    r = schema.ask(conn(port), "offset_commit", 7, group_id=group, generation_id_or_member_epoch=generation, member_id=member,
                   group_instance_id=None, topics=[dict(name=topic, partitions=partitions)])
    assert not schema.errors(r), (group, r)


def create(port):
    c, g, m, _ = enter(port, "g-connect", "connect")
    sync(c, "g-connect", g, m, (m, b"xyz"))
    enter(port, "g-wait")
    c, g, m, meta = enter(port, "g-prep")
    sync(c, "g-prep", g, m, (m, assignment(("k-one", [0, 2]))))
    second = conn(port)
    _, _, other = join(second, "g-prep", "", "consumer", meta)
    join(second, "g-prep", other, "consumer", meta, wait=False)
    c, g, m, _ = enter(port, "g-mix", topics=("k-one", "k-two"))
    sync(c, "g-mix", g, m, (m, assignment(("k-two", [1]), ("k-one", [1, 0]))))
    for topic, partition, offset in (("k-one", 2, 5), ("k-one", 1, 0), ("k-two", 0, 500)):
        commit(port, "g-mix", g, m, topic, partition, offset)
    c, g, m, _ = enter(port, "g-none")
    sync(c, "g-none", g, m, (m, assignment()))
    c, g, m, _ = enter(port, "g-odd")
    sync(c, "g-odd", g, m, (m, b"\0"))
    c, g, m, _ = enter(port, "g-static", instance="one-of-one")
    sync(c, "g-static", g, m, (m, assignment(("k-many", list(range(12))))))
