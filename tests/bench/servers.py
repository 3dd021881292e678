"""servers.py - starts the servers that the benchmarks compare, and reads their CPU time and memory.

The kinds of server are "safe" (rookery's default), "rookery" (with write.caching), "baseline" (the default of another
build), "kafka", "null" and "durable" (the null server with --durable)."""
import contextlib
import functools
import glob
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time

from calm import calm

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
BUILD = os.environ.get("ROOKERY_BUILD", os.path.join(ROOT, "build"))
LOAD = os.path.join(BUILD, "tests/bench/load")
KAFKA = os.path.join(ROOT, "tests/interop/kafka/kafka")
VOLUME = os.path.join(ROOT, "tests/interop/faults/volume")
CLUSTER_ID = "AAAAAAAAAAAAAAAAAAAAAQ"
GB, PARTS = 1e9, 6
NULLS = ("null", "durable")


def run(*cmd, timeout=600, **kw):
    r = subprocess.run([str(x) for x in cmd], capture_output=True, text=True, timeout=timeout, **kw)
    if r.returncode:
        raise RuntimeError(f"{cmd[0]} {cmd[1] if len(cmd) > 1 else ''}: {r.stderr.strip()[-300:] or r.stdout[-300:]}")
    return r.stdout


def pairs(text):
    return {k: float(v) for k, v in re.findall(r"(\w+)=([-\d.]+)", text)}


def num(x):
    return f"{x:,.0f}" if abs(x) >= 100 else f"{x:.2f}" if abs(x) >= 1 else f"{x:.3f}"


@functools.cache
def kafka_libs():
    """The folder with Kafka's jars. Raises RuntimeError without Java or Maven."""
    return run(f"{ROOT}/tests/interop/kafka/fetch", timeout=None).strip()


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


def compiler_threads(pid):
    """The just-in-time compiler threads of a JVM: {thread ID: CPU seconds}."""
    found = {}
    for task in glob.glob(f"/proc/{pid}/task/*"):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # The thread has exited.
            with open(f"{task}/comm") as name, open(f"{task}/schedstat") as times:
                if "CompilerThre" in name.read():
                    found[int(os.path.basename(task))] = int(times.read().split()[0]) / 1e9
    return found


class Server:
    """One node. prepare() gives it a new directory, and start() starts it on the current one."""

    def __init__(self, kind, port, build=BUILD, flags=(), parent=None):
        self.kind, self.port, self.build, self.flags = kind, port, build, list(flags)
        self.proc = self.dir = self.conf = None
        self.parent = parent or os.environ.get("BENCH_DIR")

    def addr(self):
        return f"127.0.0.1:{self.port}"

    def prepare(self, extra=()):
        self.stop()
        if self.dir:
            shutil.rmtree(self.dir, ignore_errors=True)
        self.dir = tempfile.mkdtemp(prefix=f"bench-{self.kind}-", dir=self.parent)
        self.conf = os.path.join(self.dir, "server.properties")
        controller = f"127.0.0.1:{self.port + 1}"
        lines = ["process.roles=broker,controller", "node.id=1",
                 f"listeners=PLAINTEXT://{self.addr()},CONTROLLER://{controller}",
                 f"advertised.listeners=PLAINTEXT://{self.addr()}", "controller.listener.names=CONTROLLER",
                 f"controller.quorum.voters=1@{controller}", f"log.dirs={self.dir}/data",
                 "offsets.topic.replication.factor=1", "auto.create.topics.enable=false", *extra]
        if self.kind == "rookery":
            lines.append("log.write.caching=true")
        with open(self.conf, "w") as f:
            f.write("\n".join(lines) + "\n")
        if self.kind == "kafka":
            run(KAFKA, "kafka-storage", "format", "-t", CLUSTER_ID, "-c", self.conf)
        elif self.kind not in NULLS:
            run(f"{self.build}/rookery", "storage", "format", "-t", CLUSTER_ID, "-c", self.conf)

    def command(self):
        if self.kind == "kafka":
            return ["java", "-Xmx1g", "-Xms1g", "-cp", f"{kafka_libs()}/*",
                    f"-Dlog4j2.configurationFile={ROOT}/tests/interop/kafka/log4j2.properties",
                    "kafka.Kafka", self.conf]
        if self.kind in NULLS:
            return [f"{self.build}/tests/bench/null", "--port", str(self.port), "--dir", self.dir,
                    "--partitions", str(PARTS), *(["--durable"] if self.kind == "durable" else []), *self.flags]
        return [f"{self.build}/rookery", "server", self.conf]

    def start(self, wait=True, env=None):
        with open(os.path.join(self.dir, "out"), "ab") as out:
            self.proc = subprocess.Popen(self.command(), stdout=out, stderr=out, env={**os.environ, **(env or {})})
        if not wait:
            return
        for _ in range(1200):
            if not self.runs():
                raise RuntimeError(f"{self.kind} ended: {self.tail()}")
            try:
                socket.create_connection(("127.0.0.1", self.port), 1).close()
                break
            except OSError:
                time.sleep(0.05)
        time.sleep({"kafka": 2, "null": 0, "durable": 0}.get(self.kind, 0.2))

    def runs(self):
        return self.proc is not None and self.proc.poll() is None

    def stop(self, sig=signal.SIGTERM):
        if self.runs():
            self.proc.send_signal(sig)
            self.proc.wait(60)
        self.proc = None

    def tail(self):
        if not self.dir or not os.path.exists(os.path.join(self.dir, "out")):
            return ""
        with open(os.path.join(self.dir, "out"), errors="replace") as f:
            return f.read()[-400:]

    def close(self):
        self.stop(signal.SIGKILL)
        if self.dir:
            shutil.rmtree(self.dir, ignore_errors=True)
            self.dir = None

    def cpu(self, core=False):
        """CPU seconds of all threads, or of the first thread alone."""
        if not core:
            return process_cpu(self.proc.pid)
        with open(f"/proc/{self.proc.pid}/schedstat") as f:
            return int(f.read().split()[0]) / 1e9

    def compiler_threads(self):
        return compiler_threads(self.proc.pid) if self.kind == "kafka" else {}

    def compiler_cpu(self):
        return sum(self.compiler_threads().values())

    def nice_compiler(self, nice):
        for thread in self.compiler_threads():
            with contextlib.suppress(PermissionError, ProcessLookupError):
                os.setpriority(os.PRIO_PROCESS, thread, nice)

    def await_idle_compiler(self):
        """Waits up to 10 s for the JVM to finish the compilations that it has queued."""
        for _ in range(100 if self.kind == "kafka" else 0):
            before = self.compiler_cpu()
            time.sleep(0.1)
            if self.compiler_cpu() - before < 0.005:
                break

    def rss_mb(self):
        with open(f"/proc/{self.proc.pid}/status") as f:
            return int(re.search(r"VmRSS:\s+(\d+)", f.read())[1]) / 1024

    def topic(self, name, parts=1, *configs):
        return {} if self.kind in NULLS else pairs(run(LOAD, "create", self.addr(), name, parts, *configs))

    def load(self, what, topic, **kw):
        before, core = self.cpu(), self.cpu(True)
        out = pairs(run(LOAD, what, self.addr(), topic, *[f"{k}={v}" for k, v in kw.items()]))
        out["cpu"], out["core"] = self.cpu() - before, self.cpu(True) - core
        return out


class Volume:
    """A file system on a device that writes mb_s megabytes a second, for the duration of a with statement."""

    def __init__(self, mb_s: int) -> None:
        self.mb_s = mb_s

    def __enter__(self) -> "Volume":
        self.dir = tempfile.mkdtemp(prefix="bench-volume-")
        self.mount = f"{self.dir}/mnt"
        run(VOLUME, "start", self.dir, self.mb_s)
        return self

    def __exit__(self, *_: object) -> None:
        run(VOLUME, "stop", self.dir)
        os.rmdir(self.dir)

    def written(self) -> tuple[int, int]:
        """Writes the page cache back, and returns the device's counters of bytes and of writes, including flushes."""
        size, writes, _ = map(int, run(VOLUME, "written", self.dir).split())
        return size, writes


def perf_test(program, server, topic, records, record, *settings):
    """Runs Kafka's producer performance tool, or rookery's."""
    said = run(*program, "--topic", topic, "--num-records", records, "--record-size", record, "--throughput", -1,
               "--producer-props", f"bootstrap.servers={server.addr()}", *settings)
    sent, rate = re.findall(r"(\d+) records sent, ([\d.]+) records/sec", said)[-1]
    if int(sent) != records:
        raise RuntimeError(f"the producer sent {sent} of {records} records")
    return {"bytes": records * record, "mb_s": float(rate) * record / 1e6}


def rest(memory):
    """Waits until the disk is idle, and touches that many bytes of memory.

    A virtual machine returns free memory to its host, and getting it back costs more than anything measured here.
    After this, the page cache takes recently used pages, as it does on a machine that has run for a while."""
    os.sync()
    calm(os.environ.get("BENCH_DIR"), 0.3, 20)
    return len(b"x" * int(memory))


def warm(turn):
    """Repeats turn(), which returns a cost, until the last three turns were not 3% cheaper than the earlier ones."""
    costs = []
    while len(costs) < 4 or (len(costs) < 15 and min(costs[-3:]) < 0.97 * min(costs[:-3])):
        costs.append(turn())
    print("# Kafka warms up:", " ".join(map(num, costs)), file=sys.stderr, flush=True)
