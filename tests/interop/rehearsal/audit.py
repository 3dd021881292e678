"""audit.py: compares what was served with what the clients were told. Each function returns a list of violations."""
import collections

from history import TOMBSTONE, checksum


def by_partition(events):
    """{(topic, partition): events in offset order}"""
    found = collections.defaultdict(list)
    for event in sorted(events):
        found[event[:2]].append(event)
    return found


def absent(events, others):
    """The records that are not among the others with the same offset, key and value."""
    known = {other[:5] for other in others}
    return [event for event in events if event[:5] not in known]


def out_of_order(written):
    """Offsets that were acknowledged twice, and records that follow a later one of their producer. Keys are PRODUCER:NUMBER."""
    wrong = []
    for events in by_partition(written).values():
        numbers, offset = {}, -1
        for event in events:
            producer, number = event.key.split(":")
            if event.offset <= offset or int(number) <= numbers.get(producer, -1):
                wrong.append(event)
            numbers[producer], offset = int(number), event.offset
    return wrong


def lost(written, served, expired_before):
    """Retention may remove only a prefix of a partition, and only records that were sent before that time."""
    starts = {partition: events[0].offset for partition, events in by_partition(served).items()}
    return [e for e in absent(written, served) if e.began >= expired_before or e.offset >= starts.get(e[:2], e.offset + 1)]


def table(records):
    """What a reader of a compacted topic ends up with."""
    latest = {record.key: record.value for record in sorted(records)}
    return {key: value for key, value in latest.items() if value != TOMBSTONE}


def counted(orders):
    """The table that Counter.java must make of these records."""
    counts = collections.Counter()
    for order in sorted(orders):
        counts[order.key] = 0 if order.value == TOMBSTONE else counts[order.key] + 1
    return {key: checksum(b"%d" % count) for key, count in counts.items() if count}


def differences(got, wanted):
    return [(key, got.get(key), wanted.get(key)) for key in got.keys() | wanted.keys() if got.get(key) != wanted.get(key)]


def forgotten_commits(committed, resumed):
    """Offsets that a coordinator returned after it had confirmed a higher one."""
    highest, wrong = {}, []
    for _, is_commit, event in sorted([(e.ended, True, e) for e in committed] + [(e.began, False, e) for e in resumed]):
        if is_commit:
            highest[event[:2]] = max(event.offset, highest.get(event[:2], event.offset))
        elif event.offset < highest.get(event[:2], event.offset):
            wrong.append(event)
    return wrong


def repeated(events):
    return [record for record, count in collections.Counter(event[:3] for event in events).items() if count > 1]
