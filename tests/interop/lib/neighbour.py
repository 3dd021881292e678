"""neighbour.py: a well-behaved client beside those that a test sends; it tells how long it was kept waiting."""
import json
import os
import select
import socket
import time

import raw
from raw import Closed, Conn, batch


class Neighbour:
    """A well-behaved client: one record in, one out, every 5 ms."""

    def __init__(self, port, report, san=False):
        self.port, self.check, self.san = port, report.check, san
        ours, theirs = socket.socketpair()
        self.pid = os.fork()
        if self.pid == 0:
            ours.close()
            try:
                self.run(theirs, port)
            finally:
                os._exit(0)
        theirs.close()
        self.s = ours

    @staticmethod
    def run(s, port):
        took, errors, c = [], [], None
        while True:
            if select.select([s], [], [], 0.005)[0]:
                if not s.recv(1):
                    return
                took.sort()
                n = len(took)
                pick = {"n": n, "errors": errors[:3]}
                if n:
                    pick.update(p50=took[n // 2], p99=took[n * 99 // 100], max=took[-1])
                s.sendall(json.dumps(pick).encode() + b"\n")
                took, errors = [], []
            try:
                if c is None:
                    c = Conn(port, timeout=30)
                start = time.perf_counter()
                code, base, _ = c.produce("neighbour", batch([b"hello"]))
                if code:
                    errors.append(raw.name(code))
                    continue
                code, _, records = c.fetch("neighbour", base)
                if code or raw.values_of(records)[0] != (base, b"hello"):
                    errors.append(f"fetch {raw.name(code)}")
                took.append((time.perf_counter() - start) * 1000)
            except (OSError, Closed) as e:
                errors.append(str(e))
                c = None
                time.sleep(0.1)

    def report(self):
        self.s.sendall(b"?")
        out = b""
        while not out.endswith(b"\n"):
            out += self.s.recv(4096)
        return json.loads(out)

    def undisturbed(self, what, p50=25, worst=2000):
        """Checks its latencies since the last report, and returns them."""
        r = self.report()
        text = "p50 {p50:.1f} ms, p99 {p99:.1f} ms, longest {max:.0f} ms of {n}".format(**r) if r["n"] else "nothing"
        if self.san:
            p50, worst = p50 * 20, worst * 5
        self.check(f"{what}: another client is served meanwhile ({text})",
                   r["n"] > 0 and not r["errors"] and r["p50"] < p50 and r["max"] < worst, ", ".join(r["errors"]))
        return r

    def stop(self):
        self.s.close()
        os.waitpid(self.pid, 0)
