"""history.py: what the clients were told. Each client prints one line for each event into clients/NAME.history.

    written    the record was acknowledged, or its transaction was committed
    aborted    its transaction was aborted
    read       a consumer received it
    accepted   a share consumer's acknowledgement of it was confirmed
    committed  the commit of this offset was confirmed
    resumed    a consumer that was assigned the partition was given this committed offset
"""
import collections
import sys
import time
import zlib
from pathlib import Path

TOMBSTONE = -1
# value is a checksum. The operation lasted from began to ended, on the monotonic clock.
Event = collections.namedtuple("Event", "topic partition offset key value began ended")


def checksum(value):
    return TOMBSTONE if value is None else zlib.crc32(value)


def event_of(message):
    return Event(message.topic(), message.partition(), message.offset(), message.key().decode(), checksum(message.value()), 0.0, 0.0)


def note(kind, event, began):
    sys.stdout.write("%s %s %d %d %s %d %.4f %.4f\n" % (kind, *event[:5], began, time.monotonic()))


def note_offsets(kind, partitions, began):
    for p in partitions:
        if not p.error:
            sys.stdout.write(f"{kind} {p.topic} {p.partition} {p.offset} - 0 {began:.4f} {time.monotonic():.4f}\n")


class History:
    def __init__(self):
        self.events, self.positions = collections.defaultdict(list), collections.Counter()

    def update(self):
        """Reads the lines that have been completed since the last call."""
        for path in Path("clients").glob("*.history"):
            with path.open() as lines:
                lines.seek(self.positions[path])
                for line in lines:
                    if not line.endswith("\n"):
                        break
                    self.positions[path] += len(line)
                    kind, topic, partition, offset, key, value, began, ended = line.split()
                    self.events[kind, topic].append(
                        Event(sys.intern(topic), int(partition), int(offset), key, int(value), float(began), float(ended)))

    def of(self, kind, *topics):
        return [event for topic in topics for event in self.events[kind, topic]]
