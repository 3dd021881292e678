"""proxy.py: forwards connections to a node, and lets a test delay or change the responses."""
import contextlib
import socket
import threading


class Proxy:
    """respond(frame, number) returns what the client gets for each response of a connection. Addresses are (host, port)."""

    def __init__(self, address, target, respond):
        self.listener, self.target, self.respond = socket.create_server(address), target, respond
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            threading.Thread(target=self.serve, args=(self.listener.accept()[0],), daemon=True).start()

    @staticmethod
    def copy_requests(client, node):
        with contextlib.suppress(OSError):
            while data := client.recv(65536):
                node.sendall(data)
            node.shutdown(socket.SHUT_WR)

    def serve(self, client):
        with contextlib.suppress(OSError), client, socket.create_connection(self.target) as node:
            threading.Thread(target=self.copy_requests, args=(client, node), daemon=True).start()
            number = 0
            while size := node.recv(4, socket.MSG_WAITALL):
                client.sendall(self.respond(size + node.recv(int.from_bytes(size, "big"), socket.MSG_WAITALL), number))
                number += 1
            client.shutdown(socket.SHUT_RDWR)
