"""The README's two commands work in a Debian root that has only the packages that ./dev installs.

The root shares this machine's network, because ./dev calls apt-get. Ports 9092 and 9093 must be free.
In the gate, it also shares the compiler cache.
"""
import os
import re
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

import isolation
from debian_root import fill_debian, run
from examples import ROOT, blocks
from waiting import until

OWN_POLICY = "#!/bin/sh\nexit 101\n"


class Machine:
    def __init__(self, root, user):
        self.root, self.user, self.policy = root, "root", root / "usr/sbin/policy-rc.d"
        os.umask(0o022)
        fill_debian(root)
        run("mount", "--bind", root, root)  # unshare needs / to be a mount point
        for name in "proc", "sys", "dev":
            run("mount", "--rbind", "/" + name, root / name)
        for name in "hosts", "resolv.conf":
            shutil.copy(Path("/etc", name), root / "etc")
        (root / "etc/dpkg/dpkg.cfg.d/no-fsync").write_text("force-unsafe-io\n")
        self.copy_source(root / "src")
        self.env = [f"{name}={value}" for name, value in os.environ.items() if name == "http_proxy"]
        if user == "root" and "CCACHE_BASEDIR" in os.environ:
            self.share_compiler_cache()
        if user != "root":
            self.sh(f"""apt-get -qq update; apt-get -qq -y --no-install-recommends install sudo
                        useradd -m {user}; echo '{user} ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers.d/{user}; chown -R {user}: .""")
            self.user = user

    def share_compiler_cache(self):
        """The locale is part of the cache's keys, and so are the compiler flags, which CI selects."""
        self.sh("apt-get -qq update; apt-get -qq -y --no-install-recommends install ccache; mkdir /ccache")
        os.makedirs(os.environ["CCACHE_DIR"], exist_ok=True)
        run("mount", "--bind", os.environ["CCACHE_DIR"], self.root / "ccache")
        self.env += [f"{name}={value}" for name, value in os.environ.items() if name.startswith(("CCACHE_", "LANG", "LC_"))]
        self.env += ["CCACHE_DIR=/ccache", "CCACHE_BASEDIR=/src", "CI=true", "PATH=/usr/lib/ccache:/usr/sbin:/usr/bin:/sbin:/bin"]

    @staticmethod
    def copy_source(target):
        """A clone, with the uncommitted changes to tracked files."""
        run("git", "clone", "-q", "--no-hardlinks", ROOT, target)
        changes = subprocess.check_output(["git", "-C", ROOT, "diff", "--binary", "HEAD"])
        subprocess.run(["git", "-C", target, "apply", "--index", "--allow-empty"], input=changes, check=True)

    def start(self, script, stdout=subprocess.PIPE):
        """Runs a script with the environment of a new login."""
        login = ["setpriv", "--reuid", self.user, "--regid", self.user, "--init-groups", "--reset-env"]
        return subprocess.Popen(["chroot", self.root, *login, "env", "-C", "/src", *self.env, "sh", "-ec", script], text=True,
                                stdin=subprocess.DEVNULL, stdout=stdout, stderr=subprocess.STDOUT)

    def sh(self, script):
        process = self.start(script)
        output = process.communicate()[0]
        assert process.returncode == 0, output
        return output


def check_run(check, machine, command, first_message):
    log = Path("run.log")
    with log.open("w") as output:
        node = machine.start("exec " + command, output)
    until(lambda: "ready in" in log.read_text() or node.poll() is not None, 2400)
    assert "ready in" in log.read_text(), log.read_text()
    check.equal("./dev run serves the README's first message", machine.sh(first_message), blocks("README", "Run it", "text")[0])
    node.send_signal(signal.SIGINT)
    check.equal("Ctrl-C stops it", node.wait(120), 0)


def check_test(check, machine, command):
    """Each test program and script counts as one check here. Root may skip only what the gate allows."""
    process, line, skips = machine.start(command), "", 0
    for line in map(str.rstrip, process.stdout):
        if line.startswith("SKIP: tests/e2e/"):  # a later line has the reason
            print("# " + line)
        elif result := re.fullmatch(r"(PASS|FAIL|ERROR|SKIP): (.*)", line):
            check(result[2], result[1] == "PASS")
        elif machine.user == "root" and (skip := re.fullmatch(r"skip ((\d+) of the tests) \((.*)\)", line)):
            check.skip(skip[1], skip[3])
            skips += int(skip[2])
        else:
            print(line if line.startswith("FAIL ") else "# " + line)  # the gate repeats such lines in its report
    check("./dev test passes", process.wait() == 0 and re.fullmatch(r"[1-9]\d* passed, 0 failed, \d+ skipped", line), line)
    if machine.user == "root":
        check("each skip has its reason", line.endswith(f" {skips} skipped"))


@pytest.mark.time_limit(4100)
@pytest.mark.parametrize("user", ["root", pytest.param("sudoer", marks=pytest.mark.long)])
def test_readme(check, scratch, user):
    assert isolation.namespaces_allowed(), "this needs root and namespaces; it cannot be skipped, because it runs the gate's unit tests"
    machine = Machine(Path(scratch, "root"), user)
    two_commands, first_message = blocks("README", "Run it", "sh")[:2]
    dev_run, dev_test = two_commands.splitlines()
    check_run(check, machine, dev_run, first_message)
    check("./dev removes the policy-rc.d that it wrote", not machine.policy.exists())
    machine.policy.write_text(OWN_POLICY)
    machine.policy.chmod(0o755)
    check_test(check, machine, dev_test)
    check("./dev keeps an administrator's policy-rc.d", machine.policy.exists() and machine.policy.read_text() == OWN_POLICY)
