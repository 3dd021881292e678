"""mirror_link.py - a mirror over a link with 80 ms round trips, beside one plain TCP stream, and its bandwidth limit.

The link is a TUN device that delays IP packets, so TCP's windows and slow start act as on a real link, and the kernel
needs no netem. It loses nothing and has no bandwidth limit: the kernel's socket buffers limit a stream."""
import collections
import fcntl
import multiprocessing
import os
import select
import socket
import statistics
import struct
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

from mirror_lib import PATIENCE_S, RECORD, Destination, Source, at_least, row
from servers import PARTS, num, rest, run

NEAR, FAR, PORT = "10.79.0.1", "10.79.0.2", 9094
ONE_WAY_S, MTU = 0.04, 9000
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x1, 0x1000
TRANSFER_BYTES, RATES, RATE_SECONDS = 450e6, (10e6, 3e6), 7


def reflect(tun: int) -> None:
    """Returns each packet later with its addresses swapped, so FAR is this host. The checksums stay valid."""
    queue: collections.deque[tuple[float, bytes]] = collections.deque()
    while True:
        if select.select([tun], [], [], max(0, queue[0][0] - time.monotonic()) if queue else None)[0]:
            packet = os.read(tun, MTU)
            if packet[0] >> 4 == 4:
                queue.append((time.monotonic() + ONE_WAY_S, packet[:12] + packet[16:20] + packet[12:16] + packet[20:]))
        while queue and queue[0][0] <= time.monotonic():
            os.write(tun, queue.popleft()[1])


def start_delay_line(stack: ExitStack) -> None:
    tun = os.open("/dev/net/tun", os.O_RDWR)
    stack.callback(os.close, tun)
    fcntl.ioctl(tun, TUNSETIFF, struct.pack("16sH22x", b"delay0", IFF_TUN | IFF_NO_PI))
    run("ip", "address", "add", f"{NEAR}/24", "dev", "delay0")
    run("ip", "link", "set", "delay0", "mtu", MTU, "txqueuelen", 20000, "up")
    process = multiprocessing.get_context("fork").Process(target=reflect, args=(tun,), daemon=True)
    process.start()
    stack.callback(process.kill)
    os.setpriority(os.PRIO_PROCESS, process.pid, -10)


def plain_stream(size: int) -> tuple[float, float]:
    """Seconds to connect, and bytes per second from the start of connecting."""
    def send(listener: socket.socket) -> None:
        block = memoryview(bytes(1 << 20))
        with listener.accept()[0] as peer:
            for sent in range(0, size, len(block)):
                peer.sendall(block[:size - sent])
    with socket.create_server((NEAR, 0)) as listener, ThreadPoolExecutor(1) as pool:
        listener.settimeout(PATIENCE_S)
        sender, began, buffer = pool.submit(send, listener), time.monotonic(), bytearray(1 << 20)
        with socket.create_connection((FAR, listener.getsockname()[1]), PATIENCE_S) as peer:
            round_trip = time.monotonic() - began
            while peer.recv_into(buffer):
                pass
        sender.result()
        return round_trip, size / (time.monotonic() - began)


def backlog(source: Source, destination: Destination, topic: str, partitions: int, size: float) -> tuple[list[int], int]:
    """Creates a paused mirror topic that lacks about size bytes. Returns the source's end offsets and stored bytes."""
    source.create(topic, partitions)
    destination.mirror("--start", "--topics", topic)
    destination.mirror("--pause", "--topics", topic)
    source.fill(topic, int(size) // RECORD)
    stored = source.cache(topic)
    rest(size)
    return source.ends(topic, partitions), stored


def throttle(source: Source, destination: Destination, seconds: float) -> None:
    """Progress comes in steps of one response, so the rate is the slope of a line through many samples."""
    ends, stored = backlog(source, destination, "limited", PARTS, sum(RATES) * (seconds + 3) * 1.5)
    for rate in RATES:
        destination.mirror("--alter", "--add-config", f"throttled.rate={rate:.0f}")
        if rate == RATES[0]:
            destination.mirror("--resume", "--topics", "limited")
        time.sleep(2)
        times, copied, began = [], [], time.monotonic()
        while time.monotonic() < began + seconds:
            copied.append(sum(destination.ends("limited", PARTS)) * stored / sum(ends))
            times.append(time.monotonic() - began)
            time.sleep(0.05)
        measured = statistics.linear_regression(times, copied).slope
        row(f"Long link: throttled.rate {'set' if rate == RATES[0] else 'changed while copying'} to {rate / 1e6:g} MB/s",
            f"{num(measured / 1e6)} MB/s", "within 10%", abs(measured / rate - 1) <= 0.1)


def link(stack: ExitStack, scale: float) -> None:
    size = max(int(TRANSFER_BYTES * scale), 1000000)
    start_delay_line(stack)
    round_trip, plain = plain_stream(size)
    row("Long link: a plain TCP stream", f"{num(plain / 1e6)} MB/s, round trip {round_trip * 1000:.0f} ms")
    source = Source(stack, f"listeners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093,FAR://{NEAR}:{PORT}",
                    f"advertised.listeners=PLAINTEXT://127.0.0.1:9092,FAR://{FAR}:{PORT}",
                    "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,FAR:PLAINTEXT")
    destination = Destination(stack, f"{FAR}:{PORT}")
    for topic, partitions, title in ("one", 1, "one partition"), ("many", PARTS, f"{PARTS} partitions"):
        ends, stored = backlog(source, destination, topic, partitions, size)
        began = time.monotonic()
        destination.mirror("--resume", "--topics", topic)
        destination.await_ends(topic, ends)
        rate = stored / (time.monotonic() - began)
        destination.mirror("--pause", "--topics", topic)
        row(f"Long link: a mirror of {title}, from --resume to the last record", f"{num(rate / 1e6)} MB/s")
        at_least(f"Long link: {title} ÷ the TCP stream", rate / plain, 0.8)
    throttle(source, destination, max(3, RATE_SECONDS * scale))
