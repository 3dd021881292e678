"""nspawn.py: a container under systemd-nspawn. It has no network but its own loopback."""
import contextlib
import os
import re
import shlex
import subprocess
from pathlib import Path

from cluster import sh
from command import Result
from waiting import until

ENVIRONMENT = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin", "LC_ALL=C.UTF-8", "DEBIAN_FRONTEND=noninteractive", "HOME=/root"
JOIN_GROUP = 'echo $$ > "$0/cgroup.procs" && exec "$@"'
# The final exit keeps the shell as the parent of systemd-nspawn, which find_init expects.
MOUNT = 'umount -R /sys/fs/cgroup; mount -t cgroup2 none /sys/fs/cgroup && mount -t tmpfs none /run && "$@"; exit'


class Container:
    """It gets a control group below ours, and sees no other. The harness does not remove that group; kill() does.

    The files console and commands.log in the working directory have its output.
    """

    def __init__(self, root):
        self.root, self.process, self.init = root, None, None
        mount = sh("findmnt", "-n", "-l", "-t", "cgroup2", "-o", "TARGET").splitlines()[0]
        ours = re.search(r"^0::/(.*)", Path("/proc/self/cgroup").read_text(), re.M)[1]
        self.group = Path(mount, ours, f"rookery-debian-{os.urandom(4).hex()}")  # PIDs repeat in namespaces

    def start(self, *options):
        self.group.mkdir()
        with open("console", "w") as console:
            self.process = subprocess.Popen(
                ["sh", "-c", JOIN_GROUP, self.group, "unshare", "-m", "-C", "-p", "-f", "--kill-child", "--mount-proc", "sh", "-c", MOUNT, "sh",
                 "systemd-nspawn", "-q", "-D", self.root, "--keep-unit", "--register=no", "--private-network", "--link-journal=no",
                 "--console=read-only", *options], stdin=subprocess.DEVNULL, stdout=console, stderr=console)

    def console(self):
        return Path("console").read_text(errors="replace")

    def find_init(self, name):
        """Whether its process 1 runs under that name. The ancestors are unshare, a shell and systemd-nspawn."""
        pid = self.process.pid
        for pattern in [], [], ["-x", name]:
            children = Result("pgrep", "-P", pid, *pattern).out.split()
            if not children:
                return False
            pid = int(children[0])
        self.init = pid
        return self.has_own_root()

    def has_own_root(self):
        try:
            return self.init is not None and not os.path.samefile(f"/proc/{self.init}/root", "/")
        except OSError:
            return False

    def wait_ready(self, name, condition):
        def ready():
            assert self.process.poll() is None, f"the container has ended: {self.console()[-2000:]}"
            return self.find_init(name) and condition()
        assert until(ready, pause=1), f"the container is not ready: {self.console()[-2000:]}"

    def run(self, line, *more, **options):
        """Runs a command in the container, and never on this machine. The arguments are as for command.rookery."""
        assert self.has_own_root(), f"no container is running for {line}: {self.console()[-2000:]}"
        got = Result("nsenter", "-t", self.init, "-a", "env", "-i", *ENVIRONMENT, *shlex.split(line), *more,
                     timeout=300, errors="replace", **options)
        with open("commands.log", "a") as log:
            print("$", line, *more, f"\n{got.text}status {got.status}", file=log)
        return got

    def wait(self):
        """Waits until it ends, and returns its exit status."""
        status = self.process.wait(120)
        self.kill()
        return status

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()
        self.process = self.init = None
        assert until(self.remove_group, 30), f"{self.group} still has processes"

    def remove_group(self):
        for folder, _, _ in os.walk(self.group, topdown=False):
            with contextlib.suppress(OSError):
                os.rmdir(folder)
        return not self.group.exists()
