"""growth.py: samples each node's resources under a steady load, and decides whether one keeps growing."""
import os
import re
import statistics
import time
import urllib.request
from pathlib import Path

from production import HTTP

PARTS = 4
# A resource keeps growing if each quarter of the steady phase exceeds the one before by more than (amount, share of its level).
# The heap varies by 0.3 MB on its plateau, and gains about 1 MB in the minutes after a restart.
NOISE = {"memory, MB": (1, 0), "heap, MB": (0.25, 0),
         "descriptors": (2, 0.01), "sockets": (2, 0), "files": (10, 0.01), "CPU per record, µs": (0, 0.05)}


def cpu_seconds(pid):
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def sample(node, producers):
    process = Path(f"/proc/{node.server.pid}")
    urllib.request.urlopen(f"http://{node.addr}:{HTTP}/metrics", timeout=60).read()  # monitoring is part of the load
    return {"time": time.monotonic(), "cpu": node.cpu(), "producers' cpu": sum(cpu_seconds(p.pid) for p in producers),
            "written": node.volume.written(),
            "memory, MB": int(re.search(r"RssAnon:\s+(\d+)", (process / "status").read_text())[1]) / 1000,
            "descriptors": len(os.listdir(process / "fd")),
            "sockets": int(re.search(r"sockets: used (\d+)", (process / "net/sockstat").read_text())[1]),
            "heap, MB": min(map(int, Path(node.home, "heap").read_text().split()[-20:])) / 1e6,  # without the requests in progress
            "files": sum(1 + len(files) for _, _, files in os.walk(node.data))}


def quarters(samples):
    size = len(samples) // PARTS
    return [samples[i * size:(i + 1) * size] for i in range(PARTS)]


def spent(part, counter):
    return part[-1][counter] - part[0][counter]


def keeps_growing(levels, amount, share):
    return all(after - before > amount + share * before for before, after in zip(levels, levels[1:]))


def trends(samples, written):
    """Yields (resource, its level in each quarter, whether it keeps growing)."""
    parts = quarters(samples)
    for resource, noise in NOISE.items():
        if not resource.startswith("CPU"):
            levels = [statistics.median(s[resource] for s in part) for part in parts]
            beyond_fluctuation = min(s[resource] for s in parts[-1]) > max(s[resource] for s in parts[0])
            yield resource, levels, beyond_fluctuation and keeps_growing(levels, *noise)
        else:
            levels = [1e6 * spent(part, "cpu") / sum(part[0]["time"] <= e.began < part[-1]["time"] for e in written) for part in parts]
            # The producers' work is constant, so their CPU time shows whether the whole machine has become slower.
            relative = [spent(part, "cpu") / spent(part, "producers' cpu") for part in parts]
            yield resource, levels, keeps_growing(levels, *noise) and keeps_growing(relative, *noise)
