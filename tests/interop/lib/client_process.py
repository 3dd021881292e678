"""client_process.py: runs a client program that prints one line, "KIND VALUE", for each of its steps."""
import collections
import os
import subprocess
import threading
import time

from cluster import INTEROP, Cluster, sh


class ClientProcess:
    """One process with all clients of one library. values and times have what it printed for each kind, and when."""

    def __init__(self, name: str, argv: list[str], log: str) -> None:
        self.name = name
        self.values: dict[str, list[str]] = collections.defaultdict(list)
        self.times: dict[str, list[float]] = collections.defaultdict(list)
        with open(log, "w") as errors:
            self.process = subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors, text=True)
        threading.Thread(target=self.read, daemon=True).start()

    def read(self) -> None:
        for line in self.process.stdout or ():
            kind, _, value = line.rstrip().partition(" ")
            self.times[kind].append(time.monotonic())
            self.values[kind].append(value)

    def without_step(self, kinds: list[str], since: float) -> list[str]:
        return [f"{self.name} {k}" for k in kinds if not self.times[k] or self.times[k][-1] <= since]

    def stop_producers(self) -> None:
        print("stop", file=self.process.stdin, flush=True)


def java_command(cluster: Cluster, libs: str, folder: str, program: str) -> list[str]:
    """Compiles a program of ../java into the folder, unless it is there, and returns the command that runs it."""
    if not os.path.exists(os.path.join(folder, program + ".class")):
        sh("javac", "-nowarn", "-proc:none", "-d", folder, "-cp", libs + "/*", "-sourcepath", os.path.join(INTEROP, "java"),
           os.path.join(INTEROP, f"java/{program}.java"))
    return ["java", "-Xmx128m", *cluster.java, "-Dlog4j2.configurationFile=" + os.path.join(INTEROP, "kafka/log4j2.properties"),
            "-cp", f"{libs}/*:{folder}", program]
