"""container.py: runs a container's command as a local process, in place of a container engine.

The process is number 1 of its PID namespace, has no privileges, and has a read-only root with only the programs of the
image. Each Sandbox is a network namespace on a bridge. All addresses are in 127.0.0.0/8, so no packet can leave.
"""
import contextlib
import itertools
import os
import shutil
import signal
import socket
import subprocess
import tempfile
import threading

from cluster import ROOKERY, ROOT, sh
from waiting import until

GATEWAY = "127.77.0.1"
# Essential packages of Debian, and what pack/Containerfile adds.
IMAGE_PACKAGES = "bash coreutils curl dash diffutils grep mawk openssl sed".split()
# Only 127.0.x.x stays local, so that the rest of the loopback range can cross the bridge.
LOOPBACK = """echo 1 > /proc/sys/net/ipv4/conf/all/route_localnet; ip link set lo up
    ip addr del 127.0.0.1/8 dev lo; ip addr add 127.0.0.1/16 dev lo"""
HOSTS_BYTES = 4096


def write(path, text):
    with open(path + ".new", "w") as f:
        f.write(text)
    os.rename(path + ".new", path)


class Engine:
    """The bridge, the host names and the image. Needs the fixture `namespace`."""

    def __init__(self, folder):
        self.folder, self.root = folder, os.path.join(folder, "image")
        self.numbers, self.lock = itertools.count(2), threading.Lock()
        sh("sh", "-ec", f"""{LOOPBACK}; ip link add br0 address 02:00:00:00:00:01 type bridge
            ip addr add {GATEWAY}/16 dev br0 scope global; ip link set br0 up""")
        self._make_image()
        self.set_hosts([])
        for name in ("hosts", "nsswitch.conf"):
            sh("mount", "--bind", f"{self.root}/etc/{name}", f"/etc/{name}")

    def _make_image(self):
        for path in ("usr/bin", "etc"):
            os.makedirs(f"{self.root}/{path}")
        files = sh("dpkg", "-L", *IMAGE_PACKAGES).splitlines()
        for path in [f for f in files if os.path.dirname(f) in ("/bin", "/usr/bin")] + ["/usr/bin/setpriv", ROOKERY, ROOKERY + "-connect-worker"]:
            shutil.copy(path, f"{self.root}/usr/bin")
        os.symlink("mawk", f"{self.root}/usr/bin/awk")
        os.symlink("usr/bin", f"{self.root}/bin")
        sh(f"{ROOT}/pack/image/layout", self.root)
        write(f"{self.root}/etc/hosts", "")
        write(f"{self.root}/etc/nsswitch.conf", "hosts: files\n")

    def make_root(self):
        """Returns a new root directory for one container, and the mounts that fill it."""
        root = tempfile.mkdtemp(prefix="root-", dir=self.folder)
        os.chmod(root, 0o755)
        for path in ("dev", "proc", "tmp", "var/lib/kafka/data", "bitnami/kafka/data"):
            os.makedirs(f"{root}/{path}")
        for name in ("bin", "lib", "lib64"):
            os.symlink(f"usr/{name}", f"{root}/{name}")
        os.chmod(shutil.copy(f"{ROOT}/pack/container-run", f"{root}/docker-entrypoint.sh"), 0o755)
        os.symlink("/proc/self/fd", f"{root}/dev/fd")
        mounts = [(self.root + path, path, True) for path in ("/usr/bin", "/usr/local", "/etc", "/opt")]
        mounts += [(path, path, True) for path in ("/usr/lib", "/usr/lib64") if os.path.exists(path)]
        for path in ("/dev/null", "/dev/urandom"):
            write(root + path, "")
            mounts.append((path, path, False))
        return root, mounts

    def set_hosts(self, pairs):
        """Replaces all (address, name) pairs. The file is bind-mounted, so it is overwritten in one write."""
        text = "".join(f"{address} {name}\n" for address, name in [("127.0.0.1", "localhost"), *pairs])
        assert len(text) < HOSTS_BYTES
        with self.lock, open(f"{self.root}/etc/hosts", "r+") as f:
            f.write(text.ljust(HOSTS_BYTES - 1) + "\n")


class Sandbox:
    """A network namespace with an address that no earlier one had."""

    def __init__(self, engine):
        number = next(engine.numbers)
        self.engine, self.address = engine, f"127.77.0.{number}"
        self.holder = subprocess.Popen(["unshare", "-n", "sleep", "infinity"])
        until(lambda: os.readlink(f"/proc/{self.holder.pid}/ns/net") != os.readlink("/proc/self/ns/net"))
        self.enter = ["nsenter", "-t", str(self.holder.pid), "-n"]
        sh("ip", "link", "add", f"v{number}", "up", "master", "br0", "type", "veth", "peer", "name", "eth0",
           "netns", self.holder.pid)
        sh(*self.enter, "sh", "-ec",
           f"{LOOPBACK}; ip addr add {self.address}/16 dev eth0 scope global; ip link set eth0 up")

    def close(self):
        self.holder.kill()
        self.holder.wait()


class Container:
    def __init__(self, sandbox, command, env, mounts, user, group, log):
        """mounts: (source, target, read_only) triples. The root is always read-only."""
        root, system = sandbox.engine.make_root()
        self.env = {"PATH": "/usr/local/bin:/usr/bin:/bin", **env}
        self.unprivileged = ["setpriv", f"--reuid={user}", f"--regid={group}", "--clear-groups", "--no-new-privs",
                             "--bounding-set=-all", "--inh-caps=-all"]
        steps = [f"mount -o bind,ro {root} {root}", f"mount -t proc proc {root}/proc"]
        for source, target, read_only in system + mounts:
            if os.path.isdir(source):
                os.makedirs(root + target, exist_ok=True)
            steps.append(f"mount -o bind,{'ro' if read_only else 'rw'} {source} {root}{target}")
        steps.append(f'exec unshare --root={root} --wd=/var/lib/kafka "$@"')
        with open(log, "a") as output:
            os.chown(log, user, group)  # as runc does with a container's output
            self.process = subprocess.Popen(
                [*sandbox.enter, "unshare", "-m", "-p", "-f", "sh", "-ec", "\n".join(steps), "sh",
                 *self._confined(command, {})], stdin=subprocess.DEVNULL, stdout=output, stderr=output)
        self.pid = until(self._child)

    def _confined(self, command, env):
        return [*self.unprivileged, "env", "-i", *(f"{k}={v}" for k, v in {**self.env, **env}.items()), *command]

    def _child(self):
        """The PID of the command once it is confined, or -1 if it has ended."""
        if not self.running():
            return -1
        found = subprocess.run(["pgrep", "-P", str(self.process.pid), "-u", self.unprivileged[1].split("=")[1]],
                               capture_output=True, text=True).stdout.split()
        return int(found[0]) if found else None

    def running(self):
        return self.process.poll() is None

    def run(self, *command, timeout=120, env=None):
        """Runs a command in the container. Returns its exit status and its output."""
        try:
            done = subprocess.run(["nsenter", "-t", str(self.pid), "-m", "-n", "-p", "-r", "-w",
                                   *self._confined(command, env or {})], stdin=subprocess.DEVNULL,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=timeout)
        except subprocess.TimeoutExpired:
            return 124, "timed out"
        return done.returncode, done.stdout

    def signal(self, number):
        if self.running():
            with contextlib.suppress(ProcessLookupError):  # it has just exited, and its launcher has not yet
                os.kill(self.pid, number)

    def stop(self, seconds):
        """SIGTERM, and SIGKILL after that time. Returns the exit status."""
        self.signal(signal.SIGTERM)
        if not until(lambda: not self.running(), seconds):
            self.signal(signal.SIGKILL)
        return self.process.wait()


def publish(host, port, target):
    """Forwards connections to the (address, port) that target() returns at that moment, or closes them for None."""
    listener = socket.create_server((host, port))

    def copy(source, sink):
        try:
            while data := source.recv(1 << 16):
                sink.sendall(data)
        except OSError:
            pass
        try:
            sink.shutdown(socket.SHUT_RDWR)
        except OSError:
            pass

    def serve(client):
        with client:
            try:
                server = (address := target()) and socket.create_connection(address, timeout=2)
            except OSError:
                return
            if server:
                with server:
                    server.settimeout(None)
                    background(copy, client, server)
                    copy(server, client)

    def accept():
        while True:
            background(serve, listener.accept()[0])
    background(accept)


def background(function, *arguments):
    thread = threading.Thread(target=function, args=arguments, daemon=True)
    thread.start()
    return thread
