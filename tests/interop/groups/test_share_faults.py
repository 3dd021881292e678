"""Java's share consumer, librdkafka's and franz-go's
are one share group, while records come in and members and nodes are killed by kill -9 and started again. In the mixed cluster, first the partitions'
leader, the share coordinator and the group's coordinator go from node 1 to node 2 and back, one at a time, through all eight placings.

A record is "NUMBER FATE". A member accepts "plain", releases "again" at its first delivery and accepts it later, rejects "reject", and always
releases "poison". All append to one file, so its order is that of time: "got NAME PARTITION OFFSET DELIVERY RECORD" before they
acknowledge, and "answered ..." when the server has said yes.

A client may hand out a record that it fetched long ago, and an acknowledgement of what others have finished since is no error. So an
acknowledgement counts as undone when the record comes to a member that was started after the answer (at some kills all members go with the
nodes), or when the same delivery of a record is finished, and answered, twice. The latter proves nothing where a session outlives a leader's
state (after a move; Kafka's leader reads anew when it has fenced itself): the new state delivers again what the member still holds, the first
acknowledgement finishes that, and the second finds it finished. There such records are only counted.
"""
import collections
import json
import os
import random
import subprocess
import sys
import threading
import time

import pytest
from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition

from client_process import java_command
from cluster import INTEROP
from current import check
from sharing import BRISK, configure, lags, nodes, quiet, rookery, until
from stream import QUICK

GROUP, TOPIC, DEAD, PARTITIONS, LIMIT = "workers", "jobs", "dlq.jobs", 4, 5
ROLES = {"the partitions' leader": TOPIC, "the share coordinator": "__share_group_state", "the group's coordinator": "__consumer_offsets"}
RATE, STORY = 200, "story"
KINDS, CLIENTS, members, died = [], {}, [], []  # these and the next are set by the case
cluster = story = jobs = mixed = None
started = time.monotonic()


def note(what):
    print(f"# {time.monotonic() - started:6.1f} s: {what}", flush=True)


def fate(n):
    return "poison" if n % 499 == 7 else "reject" if n % 101 == 3 else "again" if n % 13 == 5 else "plain"


def some(things):
    return f"{len(things)}: {sorted(things)[:5]}" if things else ""


class Member:
    def __init__(self, client):
        self.client, self.lives = client, 0
        self.start()

    def start(self):
        self.lives += 1
        self.name = f"{self.client}-{self.lives}"
        with open(STORY, "a") as story, open(os.path.join(cluster.folder, self.name + ".err"), "a") as err:
            print("start", self.name, file=story, flush=True)
            self.p = subprocess.Popen([*CLIENTS[self.client], cluster.bootstrap(), GROUP, TOPIC, self.name], stdout=story, stderr=err)

    def kill(self):
        if self.p.poll() is not None:
            died.append(self.name)
        self.p.kill()
        self.p.wait()


class Jobs(threading.Thread):
    def __init__(self):
        super().__init__(daemon=True)
        self.n, self.over, self.wrong = 0, False, []

    def run(self):
        p = Producer({"bootstrap.servers": cluster.bootstrap(), "enable.idempotence": True, "linger.ms": 20, "message.timeout.ms": 600000, "log_level": 0, **QUICK})
        began = time.monotonic()
        while not self.over:
            while self.n < (time.monotonic() - began) * RATE:
                p.produce(TOPIC, f"{self.n} {fate(self.n)}", partition=self.n % PARTITIONS, on_delivery=lambda e, m: self.wrong.append(str(e)) if e else None)
                self.n += 1
            p.poll(0.02)
        if p.flush(120):
            self.wrong.append("not all have left")


class Story:
    """The members' file, as far as it has been read. A record is (partition, offset)."""

    def __init__(self):
        self.file, self.rest, self.line = open(STORY, "a+b"), b"", 0
        self.born, self.newest, self.by = {}, [-1] * PARTITIONS, collections.Counter()
        self.got = collections.defaultdict(list)  # record: [(delivery, text)]
        self.finished = {}  # record: (the line of the first answer, the deliveries that were answered)
        self.undone, self.twice, self.lines = set(), set(), collections.defaultdict(list)

    def read(self):
        *lines, self.rest = (self.rest + self.file.read()).split(b"\n")
        for line in lines:
            self.line += 1
            words = line.decode().split()
            # kill -9 may cut a write short: the next one begins in the middle of a line
            if len(words) >= 2 and words[-2].endswith("start"):
                self.born[words[-1]] = self.line
            elif len(words) >= 7:
                self.take(*words[-7:])
        return self

    def take(self, word, name, partition, offset, delivery, n, what):
        record, delivery = (int(partition), int(offset)), int(delivery)
        self.lines[record].append(f"line {self.line}: {word} {name} delivery {delivery} ({what})")
        if word.endswith("got"):
            self.got[record].append((delivery, f"{n} {what}"))
            if record in self.finished and self.finished[record][0] < self.born[name]:
                self.undone.add(record)
        elif finishes(what, delivery):
            deliveries = self.finished.setdefault(record, (self.line, set()))[1]
            if delivery in deliveries:
                (self.twice if mixed or "kafka" in KINDS else self.undone).add(record)
            deliveries.add(delivery)
            self.newest[record[0]] = max(self.newest[record[0]], int(n))
            self.by[name] += 1


def finishes(what, delivery):
    return what in ("plain", "reject") or (what == "again" and delivery > 1)


def going_on(what):
    """Records that are made from now on are finished in every partition, and every member has a hand in it."""
    began, n, before = time.monotonic(), jobs.n, story.read().by.copy()

    def idle():
        return [m.name for m in members if story.by[m.name] == before[m.name]]
    good = until(lambda: min(story.read().newest) > n and not idle())
    if not check(f"{what}: it goes on", good, f"after {time.monotonic() - began:.1f} s" + ("" if good else f"; idle: {idle()}, newest {story.newest} of {n}")):
        pytest.fail("the group makes no progress")


def leaders(topic):
    return {leader for _, leader, _, _ in cluster.state(topic).get(topic, [])}


def move(topic, m):
    """All partitions of the topic get this leader."""
    plan, order = os.path.join(cluster.folder, "plan.json"), [m.id] + [x.id for x in cluster.members if x is not m]
    with open(plan, "w") as f:
        json.dump({"version": 1, "partitions": [{"topic": topic, "partition": p, "replicas": order} for p in range(4)]}, f)

    def there():
        rookery(cluster, "reassign-partitions", "--reassignment-json-file", plan, "--execute")
        rookery(cluster, "leader-election", "--election-type", "preferred", "--all-topic-partitions")
        return until(lambda: leaders(topic) == {m.id}, 3)
    assert until(there), f"{topic} is led by {leaders(topic)}, not by {m.id}"


def moves():
    at = dict.fromkeys(ROLES, 1)
    for topic in ROLES.values():
        move(topic, cluster[1])
    going_on(f"all three are on {cluster[1].kind}")
    for role in (list(ROLES)[i] for i in (0, 1, 0, 2, 0, 1, 0, 2)):
        at[role] = 3 - at[role]
        move(ROLES[role], cluster[at[role]])
        going_on(f"{role} moves to {cluster[at[role]].kind} ({', '.join(cluster[i].kind for i in at.values())})")
    move(TOPIC, cluster[2])


def kill(n):
    """The same order whatever the seed, so that counts of doubles compare."""
    role = list(ROLES)[n % 3]
    which = ["a member", role, "a member and " + role, "a member", "all members and all nodes"][(n + mixed) % 5]
    who = members if "all" in which else [members[n % 3]] if "member" in which else []
    where = cluster.members if "all" in which else [cluster[random.choice(sorted(until(lambda: leaders(ROLES[role]) - {-1})))]] if role in which else []
    for x in where + who:
        x.kill()
    time.sleep(random.uniform(0, 1))
    if where and len(where) < len(KINDS) and not who:
        going_on(f"kill -9 of {which} ({where[0].kind}), who stays away")
    for x in where + who:
        x.start()
    going_on(f"kill -9 of {which}")
    assert cluster.in_sync([*ROLES.values(), DEAD], len(KINDS)), "the replicas do not catch up"


def read_all(topic):
    c = Consumer({"bootstrap.servers": cluster.bootstrap(), "group.id": "nobody", "enable.auto.commit": False, "enable.partition.eof": True})
    c.assign([TopicPartition(topic, p, OFFSET_BEGINNING) for p in range(PARTITIONS)])
    got, ended, end = [], set(), time.monotonic() + 120
    while len(ended) < PARTITIONS:
        assert time.monotonic() < end, f"{topic} cannot be read"
        for m in c.consume(10000, 0.2):
            if not m.error():
                got.append(m)
            elif m.error().name() == "_PARTITION_EOF":
                ended.add(m.partition())
    c.close()
    return got


def judge(kills):
    log = {(m.partition(), m.offset()): m.value().decode() for m in read_all(TOPIC)}
    letters = [({k.split(".", 2)[2]: v.decode() for k, v in m.headers()}, m.value()) for m in read_all(DEAD)]
    dead = {(int(h["partition"]), int(h["offset"])): (int(h["delivery.count"]), value and value.decode()) for h, value in letters}
    got, what = story.read().got, {r: text.split()[1] for r, text in log.items()}
    check(f"all {jobs.n} records are in the topic", len(set(log.values())) == jobs.n and not jobs.wrong, str(jobs.wrong[:1]) if jobs.wrong else "")
    wrong = [r for r in got if any(text != log.get(r) for _, text in got[r])]
    check("what was delivered is what stands at that offset", not wrong, some(wrong))
    wrong = [r for r in log if r not in dead and not any(finishes(what[r], d) or d == LIMIT for d, _ in got.get(r, []))]
    check("every record was delivered and finished at least once, or is a dead letter", not wrong, some(wrong))
    check(f"none of {len(story.finished)} answered acknowledgements was undone", not story.undone,
                 some(story.undone) + "".join(f"; {r}: {story.lines[r]}" for r in sorted(story.undone)[:1]))
    wrong = [r for r in got if max(got[r])[0] > LIMIT]
    check(f"no delivery has a count above {LIMIT}", not wrong, some(wrong))
    missing = [r for r in log if what[r] in ("poison", "reject") and r not in dead]
    if "kafka" in KINDS:  # it archives a record whose letter cannot be written
        note(f"rejected records and those at their limit without a dead letter: {some(missing) or 0}")
    else:
        check("every rejected record, and every one at its limit, is a dead letter", not missing, some(missing))
    wrong = [r for r, (count, text) in dead.items() if r not in log or text not in (log[r], *[None] * ("kafka" in KINDS)) or (what[r] != "reject" and count != LIMIT)]
    check(f"and {len(dead)} dead letters are of such records", dead and not wrong, some(wrong))
    doubles = sum(max(sum(finishes(what[r], d) for d, _ in got[r]) - 1, 0) for r in got if r in log)
    note(f"doubles: {doubles} among {len(log)} records, over {kills} kills; {len(letters) - len(dead)} among the dead letters; "
         f"{len(story.twice)} finished and answered twice")


@pytest.mark.time_limit(900)
@pytest.mark.parametrize("layout", ["one", "three", "mixed"])
def test_faults(kafka_libs, franz, kind, namespace, scratch, layout, kills=0, seed=0):
    global cluster, story, jobs, mixed
    mixed, jobs = layout == "mixed", Jobs()
    kills, seed = kills or (4 if mixed else 15), seed or int(time.time())
    random.seed(seed)
    note(f"seed {seed}")
    KINDS.extend({"one": [kind], "three": [kind] * 3, "mixed": ["kafka", kind, kind]}[layout])
    cluster = nodes(scratch, KINDS, BRISK + ["group.share.session.timeout.ms=6000", "auto.leader.rebalance.enable=false"])
    CLIENTS.update(java=java_command(cluster, kafka_libs, scratch, "ShareMember"),
                   librdkafka=[sys.executable, os.path.join(INTEROP, "clients/share_member.py")], franz=[franz, "share"])
    story = Story()
    assert cluster.create(TOPIC, PARTITIONS, len(KINDS)) == 0 and cluster.create(DEAD, PARTITIONS, len(KINDS), errors_deadletterqueue_group_enable="true") == 0
    configure(cluster, GROUP, "share.auto.offset.reset=earliest", "share.record.lock.duration.ms=10000", "errors.deadletterqueue.topic.name=" + DEAD,
              "errors.deadletterqueue.copy.record.enable=true")
    jobs.start()
    members.extend(Member(client) for client in CLIENTS)
    going_on("three clients are one group")
    if mixed:
        moves()
    for n in range(kills):
        time.sleep(random.uniform(2, 5))
        kill(n)
    jobs.over = True
    jobs.join()
    through = until(lambda: lags(cluster, GROUP, TOPIC, PARTITIONS) == [0] * PARTITIONS)
    check("none is stuck: the group's lag comes to 0", through, "" if through else str(lags(cluster, GROUP, TOPIC, PARTITIONS)))
    for m in members:
        m.kill()
    check("no member ended by itself", not died, some(died))
    judge(kills)
    quiet(check, cluster)
