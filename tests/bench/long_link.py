"""long_link.py - a link with 80 ms round trips, and the speed of one plain TCP stream over it.

The link is a TUN device that delays IP packets, so TCP's windows and slow start act as on a real link, and the kernel
needs no netem. It loses nothing and has no bandwidth limit: the kernel's socket buffers limit a stream."""
import collections
import fcntl
import multiprocessing
import os
import select
import socket
import struct
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

from cluster import sh
from nodes import PATIENCE_S

NEAR, FAR = "10.79.0.1", "10.79.0.2"
ONE_WAY_S, MTU = 0.04, 9000
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x1, 0x1000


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
    sh("ip", "address", "add", f"{NEAR}/24", "dev", "delay0")
    sh("ip", "link", "set", "delay0", "mtu", MTU, "txqueuelen", 20000, "up")
    process = multiprocessing.get_context("fork").Process(target=reflect, args=(tun,), daemon=True)
    process.start()
    stack.callback(process.join)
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
