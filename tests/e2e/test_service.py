"""What nodes tell systemd through NOTIFY_SOCKET while a cluster starts one node at a time, reloads and stops."""
import os
import re
import socket
import threading
import time

from waiting import until


class Manager:
    """Starts a node, and collects its notifications."""

    def __init__(self, member, check):
        self.check, self.messages = check, []
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        os.environ["NOTIFY_SOCKET"] = f"{member.folder}/notify"
        self.socket.bind(os.environ["NOTIFY_SOCKET"])
        threading.Thread(target=self.receive, daemon=True).start()
        member.start()

    def receive(self):
        while True:
            self.messages.append(self.socket.recv(4096).decode())

    def find(self, pattern):
        return next(filter(None, (re.search(pattern, message) for message in self.messages)), None)

    def hears(self, what, pattern):
        found = until(lambda: self.find(pattern), 90)
        self.check(what, found, "" if found else self.messages[-3:])
        return found


def test_notifications(local_cluster, check):
    cluster = local_cluster()
    cluster.format()
    first = Manager(cluster[1], check)
    first.hears("the first node says what it waits for", r"EXTEND_TIMEOUT_USEC=\d+\nSTATUS=Not ready: no leader of the metadata quorum is known")
    check("and has not started yet", not first.find("READY=1"))
    first.hears("it counts as started after a while, so that the next one can be", "READY=1\nSTATUS=Not ready: no leader")
    Manager(cluster[2], check).hears("the second has started when it serves", "READY=1\nSTATUS=Serving")
    first.hears("and the first serves, too", "^STATUS=Serving")
    third = Manager(cluster[3], check)
    third.hears("so does the third", "READY=1\nSTATUS=Serving")

    sent = time.monotonic_ns() // 1000
    cluster[3].hangup()
    reload = third.hears("a reload is announced", r"^RELOADING=1\nMONOTONIC_USEC=(\d+)")
    check("not before it was ordered, to the microsecond", reload and int(reload[1]) >= sent)
    third.hears("and its end", r"^READY=1\Z")
    check.equal("the third ends with 0", cluster[3].term(), 0)
    third.hears("and has said that it stops", "STOPPING=1")
