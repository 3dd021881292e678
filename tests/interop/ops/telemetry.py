"""telemetry.py ROOKERY PORT both | ours PID | librdkafka: see the script `telemetry`.

both: a line for each answer, which says nothing of whose node it is. ours: bad input. librdkafka: a producer, for four seconds."""
import gzip
import itertools
import re
import struct
import subprocess
import sys
import time

from node import Report, metric
from raw import Conn

rookery, port, scene = sys.argv[1], int(sys.argv[2]), sys.argv[3]
GET, PUSH, GZIP, NOBODY = 71, 72, 1, bytes(16)
numbers = itertools.count(2)


def unsigned(n):
    return bytes([n]) if n < 128 else bytes([n & 127 | 128]) + unsigned(n >> 7)


def compact(b):
    return unsigned(len(b) + 1) + b


def field(number, b):
    return bytes([number << 3 | 2]) + unsigned(len(b)) + b


def gauge(name, value=1):
    return field(1, field(2, field(2, field(1, name.encode()) + field(5, field(1, b"\x21" + struct.pack("<d", value))))))


def subscribe(name, *words):
    subprocess.run([rookery, "client-metrics", "--bootstrap-server", f"127.0.0.1:{port}", "--name", name, *words], check=True, capture_output=True)
    time.sleep(0.5)


class Client:
    def __init__(self, name="probe", software=b"lib"):
        self.c, self.name, self.id, self.subscription = Conn(port), name, struct.pack(">qq", 77, next(numbers)), 0
        self.versions = self.call(18, 3, compact(software) + compact(b"1.2"), False)

    def call(self, key, version, body, tagged=True):
        self.c.send(key, version, b"\0" + body + b"\0", self.name)
        got = self.c.answer()[1]
        got.bytes(1 if tagged else 0)
        return got

    def get(self, as_=None):
        got = self.call(GET, 0, as_ or self.id)
        code, who, subscription = got.take("ih")[1], got.bytes(16), got.take("i")
        codecs = list(got.bytes(got.take("B") - 1))
        interval, most, delta = got.take("iib")
        names = sorted(got.bytes(got.take("B") - 1).decode() for _ in range(got.take("B") - 1))
        self.subscription = self.subscription if code else subscription
        whose = "its own" if who == self.id else "nobody's" if who == NOBODY else "a new"
        return f"error {code}, {whose} id, codecs {codecs}, every {interval} ms, {most} bytes, delta {delta}, {names}"

    def push(self, data=gauge("a.b"), codec=0, last=False, as_=None, off=0):
        return self.call(PUSH, 0, (as_ or self.id) + struct.pack(">ibb", self.subscription ^ off, last, codec) + compact(data)).take("ih")[1]


def asked(**how):
    c = Client(**how)
    c.get()
    return c


def both():
    c = Client()
    c.versions.take("h")
    print("advertised:", [x for x in (c.versions.take("hhhb")[:3] for _ in range(c.versions.take("B") - 1)) if x[0] in (GET, PUSH)])
    print("no subscription:", c.get())
    print("at once again:", c.get())
    print("without an id:", Client().get(NOBODY))
    subscribe("a", "--alter", "--metrics", "a.,b.", "--interval", "2000", "--match", "client_id=pro.*")
    subscribe("b", "--alter", "--metrics", "b.,c.", "--interval", "9000", "--match", r"client_software_name=(?i)LIB,client_software_version=1\.\d")
    subscribe("c", "--alter", "--metrics", "*", "--match", r"client_id=all,client_source_address=127\.0\.0\.1,client_source_port=\d+")
    subscribe("d", "--alter", "--metrics", "d.", "--interval", "3600000", "--match", "client_id=slow")
    print("a push for the subscription of before:", c.push())
    print("two subscriptions:", c.get())
    for name, software in ("other", b"lib"), ("xprobe", b"x"), ("all", b"lib"), ("slow", b"x"):
        print(f"client {name} of {software.decode()}:", Client(name, software).get())
    print("a push, at once another, and a question:", c.push(), c.push(), c.get())
    time.sleep(2.1)
    print("after the interval; the last, early; one more:", c.push(), c.push(last=True), c.push(last=True))
    print("by nobody:", c.push(as_=NOBODY), c.push(as_=bytes(15) + b"\1"))
    print("never asked:", Client().push())
    for what, how in {"empty": {"data": b""}, "gzip": {"data": gzip.compress(gauge("a.b")), "codec": GZIP}, "no gzip": {"codec": GZIP},
                      "another subscription": {"off": 1}, "codec 5": {"codec": 5}, "codec -1": {"codec": -1}, "too long": {"data": bytes((1 << 20) + 1)},
                      "too long inside": {"data": gzip.compress(bytes(100 << 20)), "codec": GZIP}}.items():
        c = asked()
        print(f"{what}, and a question then:", c.push(**how), c.get()[:9])
    for name in "abcd":
        subscribe(name, "--delete")


def ours(pid):
    report, http = Report("telemetry"), port + 2

    def resident():
        return int(re.search(r"VmHWM:\s+(\d+)", open(f"/proc/{pid}/status").read())[1]) / 1024
    subscribe("bad", "--alter", "--metrics", "*", "--interval", "100", "--match", "client_id=probe")
    before, bomb = resident(), gzip.compress(bytes(20 << 20)) * 50
    began = time.monotonic()
    code = asked().push(bomb, GZIP)
    report.check("a push that inflates to a gigabyte is refused at once", code == 87 and time.monotonic() - began < 2, f"error {code}")
    report.check("what is no OTLP is refused", asked().push(b"\x0a\x7f") == 87)
    had, c, codes, now = metric(http, "rookery_telemetry_series"), asked(), set(), 0
    for n in range(4):
        codes.add(c.push(b"".join(gauge(f"m{n}.{i}") for i in range(25000))))
        now = max(now, metric(http, "rookery_telemetry_series"))
        time.sleep(0.11)
    report.check("of 100,000 metrics a client has its share", codes == {0} and now - had == 5000, f"{now - had:.0f} series")
    many = b"".join(gauge(f"m.{i}") for i in range(1000))
    codes = {asked().push(many) for _ in range(100)}
    now = metric(http, "rookery_telemetry_series")
    report.check("a hundred more clients fill the room, and no more", codes == {0} and now == 20000, f"{now:.0f} series")
    report.check("memory is bounded", resident() - before < 64, f"{resident() - before:.0f} MB more at its most")
    subscribe("bad", "--delete")
    return report.failures > 0


def librdkafka():
    import confluent_kafka
    p = confluent_kafka.Producer({"bootstrap.servers": f"127.0.0.1:{port}", "client.id": "by-librdkafka"})
    for _ in range(200):
        p.produce("t", b"x")
        p.poll(0)
        time.sleep(0.02)
    return p.flush(10)


sys.exit({"both": both, "ours": ours, "librdkafka": librdkafka}[scene](*sys.argv[4:]))
