"""promises.py: what a script was written against: commands, their actions and flags, config keys, routes, metrics.

Each is a set of lines; a line of then that is not there now is a broken promise, unless `allowed` has a reason for it.
"""
import os
import re
import subprocess
import urllib.request

HERE = os.path.dirname(os.path.abspath(__file__))
VALUE = r'"(?:[^"\\]|\\.)*"'  # of a label


def said(*argv):
    got = subprocess.run(argv, capture_output=True, text=True, stdin=subprocess.DEVNULL, timeout=60)
    return got.stdout + got.stderr


def commands(rookery):
    return re.findall(r"^  ([a-z][a-z0-9-]*) +[a-z]", said(rookery, "help"), re.M)


def surface(rookery):
    told = set()
    for command in commands(rookery):
        told.add(f"command {command}")
        text = said(rookery, command, "--help")
        told |= {f"action {command} {x}" for x in re.findall(r"^  ([A-Za-z][\w-]*)  ", text, re.M)}
        for line in re.findall(r"^--?[A-Za-z].*", text, re.M):
            told |= {f"flag {command} {x}" for x in re.findall(r"(?:^|, )(--?[A-Za-z][\w.-]*)", line.split("  ")[0])}
    return told | {f"config {key}" for key in re.findall(r"^#([a-z][a-z0-9.]*)=", said(rookery, "server", "--print-config"), re.M)}


def served(at):
    """Routes that answer, and the metrics by name, type and labels."""
    told = set()
    for path in ("/metrics", "/health/live", "/health/ready"):
        try:
            with urllib.request.urlopen(f"http://{at}{path}", timeout=10) as answer:
                body = answer.read().decode()
                told.add(f"route {path} {answer.status} {answer.headers['Content-Type']}")
        except OSError as e:
            told.add(f"route {path} {e}")
            continue
        if path == "/metrics":
            told |= {f"metric {name} {kind}" for name, kind in re.findall(r"^# TYPE (\S+) (\S+)", body, re.M)}
            for name, labels in re.findall(r"^([a-z_0-9]+)(?:\{(.*)\})? ", body, re.M):
                told.add(f"series {name} {' '.join(re.findall('([a-z_]+)=', re.sub(VALUE, '', labels)))}".strip())
    return told


def missing(then, now):
    """Lines of then that are not there now and have no reason to be away."""
    rules = []
    for line in open(os.path.join(HERE, "allowed")):
        rule, _, reason = line.partition("  #")
        if rule.strip() and not rule.startswith("#"):
            assert reason.strip(), f"allowed: no reason for {rule}"
            rules.append(re.compile(rule.strip()))
    return sorted(x for x in set(then) - set(now) if not any(r.fullmatch(x) for r in rules))
