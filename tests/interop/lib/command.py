"""command.py: runs rookery's commands and other programs, and reads what they print."""
import os
import re
import shlex
import subprocess
import time

from cluster import ROOKERY


class Result:
    """A finished command. All of them are kept in Result.all. The options are those of subprocess.run."""
    all = []

    def __init__(self, *argv, timeout=400, **options):
        began = time.monotonic()
        got = subprocess.run(list(map(str, argv)), capture_output=True, text=True, timeout=timeout,
                             stdin=None if "input" in options else subprocess.DEVNULL, **options)
        self.status, self.out, self.err, self.text = got.returncode, got.stdout, got.stderr, got.stdout + got.stderr
        self.seconds = time.monotonic() - began
        Result.all.append(self)
        if "ROOKERY_KEEP" in os.environ and "--json" not in argv:
            print(f"# {' '.join(map(str, argv[1:]))[:200]}: {self.status}, {self.seconds:.1f} s\n{self.text}", end="", flush=True)

    def has(self, status, *texts):
        """Runs of white space count as one space."""
        return self.status == status and all(text in " ".join(self.text.split()) for text in texts)

    def require(self):
        """Ends the case unless the command succeeded."""
        assert self.status == 0, str(self)
        return self

    def rows(self):
        """The words of each line of the standard output that has any."""
        return [line.split() for line in self.out.splitlines() if line.strip()]

    def __str__(self):
        return f"status {self.status}, {self.text[-1500:]!r}"


def rookery(line, *more, timeout=120, **options):
    """Runs a command. The line is split as a shell would split it, and further arguments are passed as they are."""
    return Result(ROOKERY, *shlex.split(line), *more, timeout=timeout, **options)


def tool(server, line, *more, **options):
    """Runs a command against a Node or a Cluster."""
    return rookery(line, *more, "--bootstrap-server", server.bootstrap(), **options)


def background(log, line, *more, stdin=subprocess.DEVNULL, **options):
    """Starts a command, and returns its process. Both of its outputs replace the file log, unless an option redirects one."""
    with open(log, "w") as file:
        return subprocess.Popen([ROOKERY, *shlex.split(line), *map(str, more)], stdin=stdin, **{"stdout": file, "stderr": file, **options})


def count(pattern, text):
    """The number of lines that match a regular expression."""
    return sum(1 for line in text.splitlines() if re.search(pattern, line))


def status_after_change(line, theirs):
    """The status of rookery's group command, given the Result of Kafka's tool, which exits with 0 after a failed change."""
    changes = re.search(r"--delete|--execute", line)
    failed = re.search(r"Error: |Deletion of some ", theirs.out)
    return 1 if changes and failed else theirs.status
