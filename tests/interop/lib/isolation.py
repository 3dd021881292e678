"""isolation.py: runs a function in a child process, and leaves none of its processes or mounts behind."""
import contextlib
import ctypes
import faulthandler
import functools
import os
import pwd
import signal
import subprocess
import sys
import traceback
from collections.abc import Callable

from waiting import until

CLONE_NEWNS, CLONE_NEWPID, CLONE_NEWNET = 0x20000, 0x20000000, 0x40000000
PR_SET_PDEATHSIG = 1
GRACE_SECONDS = 5  # for a stopped child's clean-up; ./dev kills a suite 10 seconds after SIGTERM
private_mounts = False  # whether this process has left the machine's mount namespace


def libc(function: str, *arguments: int) -> None:
    if getattr(ctypes.CDLL(None, use_errno=True), function)(*arguments):
        raise OSError(ctypes.get_errno(), f"{function}: {os.strerror(ctypes.get_errno())}")


@functools.cache
def namespaces_allowed() -> bool:
    probe = "unshare -n -m -p -f --mount-proc sh -c 'ip link set lo up && ip link add br9 type bridge'"
    return subprocess.run(probe, shell=True, capture_output=True).returncode == 0


def enter_network_namespace() -> None:
    libc("unshare", CLONE_NEWNET)
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)


def continue_in_child() -> None:
    """Returns in a new child. This process reaps orphans until that child ends, and then exits with its status."""
    child = os.fork()
    if child == 0:
        libc("prctl", PR_SET_PDEATHSIG, signal.SIGKILL)
        return
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    while (ended := os.wait())[0] != child:
        pass
    status = os.waitstatus_to_exitcode(ended[1])
    os._exit(status if status >= 0 else 128 - status)


def enter_pid_and_mount_namespaces() -> None:
    global private_mounts
    libc("unshare", CLONE_NEWPID | CLONE_NEWNS)
    continue_in_child()  # PID 1: when it exits, the kernel kills every other process of the namespace
    # A JVM names a file there after its PID, and prints a warning if a JVM in another namespace has the same PID.
    jvm_files = "/tmp/hsperfdata_" + pwd.getpwuid(os.getuid()).pw_name
    os.makedirs(jvm_files, exist_ok=True)
    for arguments in "--make-rprivate /", "-t proc proc /proc", f"-t tmpfs -o mode=755 none {jvm_files}":
        subprocess.run(["mount", *arguments.split()], check=True)
    private_mounts = True
    continue_in_child()


def run(function: Callable[[], None], seconds: float) -> str | None:
    """Returns None if the function returned, and otherwise what went wrong.

    After the time limit or a KeyboardInterrupt, the child prints the stacks of its threads and gets a SystemExit.
    Without namespaces, only the child's process group is killed.
    """
    private = namespaces_allowed()
    sys.stdout.flush()
    child = os.fork()
    if child == 0:
        try:
            os.setsid()
            libc("prctl", PR_SET_PDEATHSIG, signal.SIGKILL)
            if private:
                enter_pid_and_mount_namespaces()
            signal.signal(signal.SIGTERM, lambda *_: sys.exit("stopped"))
            faulthandler.register(signal.SIGTERM, chain=True)
            function()
            sys.stdout.flush()
            os._exit(0)
        except BaseException:
            traceback.print_exc()
        finally:
            os._exit(1)

    def ended() -> bool:
        return os.waitid(os.P_PID, child, os.WEXITED | os.WNOHANG | os.WNOWAIT) is not None

    def send(number: int) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(child, number)

    try:
        in_time = until(ended, seconds)
    finally:
        if not ended():
            send(signal.SIGTERM)
            until(ended, GRACE_SECONDS)
        send(signal.SIGKILL)
        status = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
    if not in_time:
        return f"timed out after {seconds:g} s"
    return f"its process exited with status {status}" if status else None
