"""machine.py - reads the CPU time and memory of processes, and brings the machine to rest."""
import contextlib
import ctypes
import glob
import os
import re
import tempfile
import time


def process_cpu(pid):
    """CPU seconds of a process, with the threads that have exited. The clock is that of clock_getcpuclockid(3)."""
    return time.clock_gettime(~pid << 3 | 2)


def machine_cpu():
    """CPU seconds of all processes and kernel threads. Without cgroup v1's counter, it is sampled in clock ticks."""
    if os.path.exists("/sys/fs/cgroup/cpuacct/release_agent"):  # Only the root of the hierarchy has this file.
        with open("/sys/fs/cgroup/cpuacct/cpuacct.usage") as f:
            return int(f.read()) / 1e9
    with open("/proc/stat") as f:
        user, nice, system, _, _, irq, softirq = map(int, f.readline().split()[1:8])
    return (user + nice + system + irq + softirq) / os.sysconf("SC_CLK_TCK")


def thread_cpu(pid: int, name: str = "") -> dict[int, float]:
    """The CPU seconds of each thread whose name contains that text, by thread ID."""
    found = {}
    for task in glob.glob(f"/proc/{pid}/task/*"):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # The thread has exited.
            with open(f"{task}/comm") as comm, open(f"{task}/schedstat") as times:
                if name in comm.read():
                    found[int(os.path.basename(task))] = int(times.read().split()[0]) / 1e9
    return found


def unfreed_bytes(pid: int) -> int:
    """The disk space of the deleted segments that the process still has open."""
    total = 0
    for link in glob.glob(f"/proc/{pid}/fd/*"):
        with contextlib.suppress(FileNotFoundError):  # It was closed meanwhile.
            if os.readlink(link).endswith((".log (deleted)", ".deleted (deleted)")):
                total += os.stat(link).st_blocks * 512
    return total


def resident_mb(pid):
    with open(f"/proc/{pid}/status") as f:
        return int(re.search(r"VmRSS:\s+(\d+)", f.read())[1]) / 1024


def write_back():
    """Syncs the working directory's file system."""
    with tempfile.TemporaryFile(dir=".") as f:
        if ctypes.CDLL(None, use_errno=True).syncfs(f.fileno()):
            raise OSError(ctypes.get_errno(), "syncfs failed")


def await_idle_disk():
    """A disk can stay busy long after a sync. Waits up to 20 s for 0.3 s of quick syncs."""
    began = quick_since = time.monotonic()
    with tempfile.TemporaryFile(dir=".") as f:
        while (now := time.monotonic()) < min(began + 20, quick_since + 0.3):
            os.pwrite(f.fileno(), bytes(4096), 0)
            os.fsync(f.fileno())
            if time.monotonic() - now > 0.01:
                quick_since = time.monotonic()
            time.sleep(0.005)


def rest(memory):
    """Waits until the disk is idle, and touches that many bytes of memory.

    A virtual machine returns free memory to its host, and getting it back costs more than anything measured here.
    After this, the page cache takes recently used pages, as it does on a machine that has run for a while."""
    write_back()
    await_idle_disk()
    return len(b"x" * int(memory))
