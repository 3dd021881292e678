"""object_store.py - the S3 server of the tiered workloads."""
import contextlib
import fcntl
import os
import socket
import tempfile
import threading
import time
from contextlib import ExitStack

from minio import BUCKET, Minio
from table import MIB


def memory_folder(stack: ExitStack) -> str:
    return stack.enter_context(tempfile.TemporaryDirectory(prefix="bench-tiered-", dir="/dev/shm"))


class Store(Minio):
    """MinIO on tmpfs, behind a proxy that holds each request for delay_s and counts the bytes of responses.

    Unlike long_link.py's delay line, the proxy leaves TCP's round trips short, as they are within a cloud region, and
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
