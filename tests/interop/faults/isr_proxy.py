"""isr_proxy.py: a TCP proxy between rookery brokers and one listener that can hold single requests and responses.

It forwards one request of a connection at a time, as a Kafka server handles them. A held request is still delivered after
its sender has closed the connection, like a packet that was delayed in the network.
"""
import contextlib
import re
import socket
import struct
import threading

from raw import Cursor

REQUEST, RESPONSE = "request", "response"


def read_frame(connection):
    def exactly(n):
        data = bytearray()
        while len(data) < n:
            if not (part := connection.recv(n - len(data))):
                raise ConnectionError("end of stream")
            data += part
        return bytes(data)
    return exactly(struct.unpack(">i", exactly(4))[0])


def write_frame(connection, frame):
    connection.sendall(struct.pack(">i", len(frame)) + frame)


class Exchange:
    """A request and, once the server has sent it, the response. Both include their headers."""

    def __init__(self, client, request):
        header = Cursor(request)
        self.api, self.version, _ = header.take("hhi")
        number = re.search(r"\d+", header.string() or "")  # every client ID of a node has its node ID first
        self.sender = int(number[0]) if number else None
        self.client, self.request, self.header_end, self.response = client, request, header.at, None
        self.gate = threading.Semaphore(0)

    def deliver(self):
        """Lets a held request or response continue."""
        self.gate.release()

    def disconnect(self):
        """Closes the sender's side of the connection. A held request stays held."""
        self.client.shutdown(socket.SHUT_RDWR)


class Hold:
    """Stops the requests or the responses of one API and one sender until it is released."""

    def __init__(self, proxy, key):
        self.proxy, self.key, self.held = proxy, key, []

    def take(self):
        """The oldest held exchange, or None. It stays held until the caller delivers it."""
        with self.proxy.lock:
            return self.held.pop(0) if self.held else None

    def release(self):
        """Ends the hold, and delivers everything that was not taken."""
        with self.proxy.lock:
            del self.proxy.holds[self.key]
        while exchange := self.take():
            exchange.deliver()


class Proxy:
    def __init__(self, host, port, server_port):
        self.server, self.lock, self.holds, self.exchanges = (host, server_port), threading.Lock(), {}, []
        self.listener = socket.create_server((host, port))
        threading.Thread(target=self._accept, daemon=True).start()

    def hold(self, direction, api, sender):
        hold = Hold(self, (direction, api, sender))
        with self.lock:
            assert hold.key not in self.holds
            self.holds[hold.key] = hold
        return hold

    def answered(self, api, sender):
        """The exchanges to which the server has responded, in the order of their requests."""
        with self.lock:
            return [x for x in self.exchanges if (x.api, x.sender) == (api, sender) and x.response is not None]

    def _accept(self):
        while True:
            threading.Thread(target=self._forward, args=(self.listener.accept()[0],), daemon=True).start()

    def _wait_if_held(self, direction, exchange):
        with self.lock:
            if not (hold := self.holds.get((direction, exchange.api, exchange.sender))):
                return
            hold.held.append(exchange)
        exchange.gate.acquire()

    def _forward(self, client):
        with contextlib.suppress(OSError), client, socket.create_connection(self.server) as server:
            for side in client, server:
                side.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while True:
                exchange = Exchange(client, read_frame(client))
                with self.lock:
                    self.exchanges.append(exchange)
                self._wait_if_held(REQUEST, exchange)
                write_frame(server, exchange.request)
                exchange.response = read_frame(server)
                self._wait_if_held(RESPONSE, exchange)
                write_frame(client, exchange.response)
