"""open_loop.py - drives producers.c against a server on a volume, and samples both once a second.

With --speed, all rates and times here are those of the model, and only CPU time is real."""
import collections
import time

from machine import process_cpu
from report import note

STALL_MS = 300000


def percentile(histogram, share):
    left = share * histogram.total()
    for value in sorted(histogram):
        left -= histogram[value]
        if left <= 0:
            return value


class OpenLoop:
    def __init__(self, turn, partitions, skew):
        self.turn, self.speed, self.second = turn, turn.options.speed, 0
        self.client = turn.spawn("producers", "run", *turn.options.load, urgent=True, parts=partitions,
                                 skewed=int(skew == "rank"), tick_ms=round(1000 / self.speed))
        self.sample = self.counters()

    def offer(self, mb_s):
        """Drops the records that the producers have not sent yet."""
        print(mb_s * 1e6 * self.speed, file=self.client.stdin, flush=True)

    def counters(self):
        server, volume = self.turn.server, self.turn.server.volume
        return {"cpu": server.cpu(), "loop": server.loop_cpu(), "compiler": server.compiler_cpu(), "written": volume.written()[0],
                "operations": volume.operations(), "model_cpu": process_cpu(volume.model.pid),
                "load_cpu": process_cpu(self.client.pid), "elapsed": time.monotonic()}

    def tick(self):
        size, oldest_us, *buckets = self.turn.read_line(self.client).split()
        before, self.sample, to_ms = self.sample, self.counters(), self.speed / 1000
        if int(oldest_us) * to_ms > STALL_MS:
            raise RuntimeError(f"a record has waited for {STALL_MS} ms")
        latencies = collections.Counter({float(us) * to_ms: int(count) for us, count in (b.split(":") for b in buckets)})
        latencies[int(oldest_us) * to_ms] += 1  # A stall shows even if nothing was acknowledged.
        return {key: self.sample[key] - before[key] for key in before} | {
            "bytes": int(size), "latencies": latencies, "rss": self.turn.server.rss_mb()}

    def summary(self, ticks):
        total = {key: sum(tick[key] for tick in ticks) for key in (*self.sample, "bytes")}
        latencies = sum((tick["latencies"] for tick in ticks), collections.Counter())
        return total | {"mb_s": total["bytes"] / len(ticks) / 1e6, "operations_s": total["operations"] / len(ticks),
                        "p50": percentile(latencies, 0.5), "p99": percentile(latencies, 0.99), "max": max(latencies),
                        "rss": max(tick["rss"] for tick in ticks), "compiling": total["compiler"] / (total["cpu"] or 1)}

    def run(self, seconds, phase):
        """The figures of the next seconds."""
        ticks = []
        for _ in range(seconds):
            ticks.append(self.tick())
            self.second += 1
            if self.turn.options.timeline:
                r = self.summary(ticks[-1:])
                cpu, loop, load, model = (r[key] * self.speed for key in ("cpu", "loop", "load_cpu", "model_cpu"))
                note(f"{self.turn.kind} {self.second:3} s {phase:9}{r['mb_s']:6.1f} MB/s  p50 {r['p50']:6.1f}  p99 {r['p99']:6.1f}  "
                     f"max {r['max']:5.0f} ms  volume {r['written'] / 1e6:3.0f} MB/s {r['operations']:4} op/s  "
                     f"CPU {cpu:3.0%} (loop {loop:3.0%}), load {load:3.0%}, model {model:3.0%}  RSS {r['rss']:.0f} MB")
        return self.summary(ticks)
