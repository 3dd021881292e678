"""tiered_lib.py - what the parts of tiered.py share: the store, the brokers, and topics that are copied and read back."""
import contextlib
import fcntl
import functools
import itertools
import os
import socket
import tempfile
import threading
import time
from contextlib import ExitStack
from pathlib import Path

from mirror_lib import BATCH, Site, wait_for
from minio import BUCKET, Minio
from servers import BUILD, ROOT, pairs, rest, run
from tiers import AIVEN, LOCAL, METADATA, alter, list_offset, plugin_settings

PACED = f"{BUILD}/tests/bench/paced"
MIB = 1 << 20
SEGMENTS, SEGMENT_BYTES = 3, 256 * MIB
# The sizes are rookery's defaults. The plug-in's defaults are no cache and no prefetch.
CHUNK_CACHE = [f"class={AIVEN}.fetch.cache.DiskChunkCache", f"size={512 * MIB}", f"prefetch.max.size={48 * MIB}",
               "thread.pool.size=16"]


@functools.cache
def plugin_libs() -> str:
    return os.environ.get("TIERED_LIBS") or run(f"{ROOT}/tests/interop/kafka/fetch-tiered", timeout=None).strip()


def common_settings() -> list[str]:
    return [*plugin_settings(plugin_libs()), f"rsm.config.chunk.size={4 * MIB}", "remote.fetch.max.wait.ms=10000",
            "log.segment.delete.delay.ms=0", "rookery.remote.topic.delete.delay.ms=0"]


def memory_folder(stack: ExitStack) -> str:
    return stack.enter_context(tempfile.TemporaryDirectory(prefix="bench-tiered-", dir="/dev/shm"))


class Store(Minio):
    """MinIO on tmpfs, behind a proxy that holds each request for delay_s and counts the bytes of responses.

    Unlike mirror_link.py's delay line, the proxy leaves TCP's round trips short, as they are within a cloud region, and
    its delay can change while a warm Kafka keeps running."""

    def __init__(self, stack: ExitStack) -> None:
        super().__init__(memory_folder(stack))
        stack.callback(self.stop)
        self.start()
        self.delay_s, self.listener = 0.0, socket.create_server((self.host, 0))
        self.sent_bytes, self.counting = 0, threading.Lock()
        self.url = f"http://{self.host}:{self.listener.getsockname()[1]}"
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        with contextlib.suppress(OSError):  # MinIO has been stopped.
            while True:
                client, server = self.listener.accept()[0], socket.create_connection((self.host, self.port))
                for args in (client, server, True), (server, client, False):
                    threading.Thread(target=self.relay, args=args, daemon=True).start()

    def relay(self, source: socket.socket, sink: socket.socket, delayed: bool) -> None:
        out, into = os.pipe()
        fcntl.fcntl(into, fcntl.F_SETPIPE_SZ, MIB)
        sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with contextlib.suppress(OSError):
            while count := os.splice(source.fileno(), into, MIB):
                if not delayed:
                    with self.counting:
                        self.sent_bytes += count
                elif self.delay_s:
                    time.sleep(self.delay_s)
                while count:
                    count -= os.splice(out, sink.fileno(), count)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)
        os.close(out)
        os.close(into)

    def segments(self, topic: str) -> int:
        """Looks into MinIO's directory, which costs no server any CPU."""
        try:
            return len(list(self.folder.glob(f"data/{BUCKET}/*/{topic}-*/*/*.rsm-manifest")))
        except FileNotFoundError:
            return 0


class Broker(Site):
    def __init__(self, stack: ExitStack, kind: str, port: int, store: Store, settings: list[str], build: str) -> None:
        self.store, self.name = store, {"kafka": "Kafka", "baseline": "baseline"}.get(kind, "rookery")
        cache = stack.enter_context(tempfile.TemporaryDirectory(prefix="bench-chunks-", dir=os.environ.get("BENCH_DIR")))
        super().__init__(stack, kind, port, *common_settings(), *store.settings(), f"rsm.config.key.prefix={kind}/",
                         f"rsm.config.storage.backend.class={AIVEN}.storage.s3.S3Storage",
                         "rsm.config.storage.s3.path.style.access.enabled=true",
                         *(f"rsm.config.fetch.chunk.cache.{line}" for line in (*CHUNK_CACHE, f"path={cache}")), *settings,
                         build=build)
        wait_for(METADATA, lambda: self.conn.wait_leader(METADATA))
        self.topic("local")


class Backlog:
    """A new partition with closed segments that are not tiered yet. No cache has its remote records."""
    numbers = itertools.count()

    def __init__(self, broker: Broker, scale: float) -> None:
        self.broker, self.topic, size = broker, f"history{next(self.numbers)}", max(MIB, int(SEGMENT_BYTES * scale))
        broker.topic(self.topic, 1, f"segment.bytes={size}")
        broker.load("produce", self.topic, conns=8, batch=BATCH, bytes=SEGMENTS * size + BATCH)
        *closed, active = sorted(Path(broker.dir, "data", f"{self.topic}-0").glob("*.log"))
        self.count, self.end = len(closed), int(active.stem)
        self.settle(SEGMENTS * size)
        self.bytes = sum(path.stat().st_size for path in closed)

    def settle(self, size: int) -> None:
        self.broker.await_idle_compiler()
        rest(2 * size)

    def configure(self, change: str) -> None:
        code, message = alter(self.broker.conn, self.topic, change)
        if code:
            raise RuntimeError(f"{change}: {message}")

    def copy(self) -> None:
        self.configure("remote.storage.enable=true")
        wait_for("the copy", lambda: self.broker.store.segments(self.topic) >= self.count, 0.03)

    def evict(self) -> None:
        self.configure("local.retention.bytes=1")
        wait_for("local retention", lambda: list_offset(self.broker.conn, self.topic, LOCAL).offset >= self.end, 0.05)
        self.settle(self.bytes // 2)

    def read(self) -> None:
        got = pairs(run(PACED, "consume", self.broker.addr(), self.topic, "parts=1", f"bytes={self.bytes}"))
        if got["next"] < self.end:
            raise RuntimeError(f"the consumer stopped at offset {got['next']} of {self.end}")

    def delete(self) -> None:
        self.broker.conn.delete_topic(self.topic)
        wait_for("the deletion", lambda: self.broker.store.segments(self.topic) == 0, 0.05)


class WideBacklog(Backlog):
    """As Backlog, with one closed segment in each of 256 partitions. Slow consumers read the first half of each."""
    PARTITIONS, SEGMENT_BYTES, READ_BYTES_S = 256, 8 * MIB, 60e6

    def __init__(self, broker: Broker, scale: float) -> None:
        self.broker, self.topic, size = broker, f"history{next(self.numbers)}", max(MIB, int(self.SEGMENT_BYTES * scale))
        self.count, self.bytes = self.PARTITIONS, self.PARTITIONS * size
        broker.topic(self.topic, self.count, f"segment.bytes={size}")
        run(PACED, "produce", broker.addr(), self.topic, f"parts={self.count}", f"batch={BATCH}", "acks=1",
            f"rate={(self.bytes + 2 * self.count * BATCH) // 2}", "ms=2000")

    def evict(self) -> None:
        self.configure("local.retention.bytes=1")
        for p in range(self.count):
            wait_for("local retention", lambda: list_offset(self.broker.conn, self.topic, LOCAL, p).offset > 0, 0.05)

    def read_slowly(self) -> tuple[float, float]:
        """Returns the bytes that the store has sent for each byte read, and the MB/s."""
        before = self.broker.store.sent_bytes
        got = pairs(run(PACED, "consume", self.broker.addr(), self.topic, f"parts={self.count}", f"bytes={self.bytes // 2}",
                        f"rate={self.READ_BYTES_S:.0f}"))
        time.sleep(0.5)  # Read-ahead that has begun counts too.
        return (self.broker.store.sent_bytes - before) / got["bytes"], got["mb_s"]
