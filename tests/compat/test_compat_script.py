"""The commands in `script` keep the exit statuses and JSON fields that they had in the previous release."""
import json
import os
import re
from pathlib import Path

import data
import promises
import tiered_site
from compat import PORT
from node import Node
from sites import Result, Site
from system_fixtures import ONE_NODE
from upgrading import HERE, NOW, previous_release, use
from waiting import until

LINES = [line for line in (HERE / "script").read_text().splitlines() if not line.startswith("#")]
CONFIGS = [*ONE_NODE, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
           "group.initial.rebalance.delay.ms=0", "log.cleaner.backoff.ms=50", "offsets.topic.num.partitions=3",
           "transaction.state.log.num.partitions=3", "share.coordinator.state.topic.num.partitions=3"]


def fields(value, path=""):
    """Yields the path and the type of each value. The type of null is None."""
    yield path, None if value is None else type(value).__name__
    for name, inner in value.items() if isinstance(value, dict) else [("[]", x) for x in value] if isinstance(value, list) else ():
        yield from fields(inner, f"{path}/{name}")


def documents(text):
    while text := text.lstrip():
        value, end = json.JSONDecoder(parse_int=float).raw_decode(text)
        yield value
        text = text[end:]


def play(program, folder, lines):
    """Returns {command: (exit status, fields)}, on new nodes of that program."""
    os.mkdir(folder)
    os.chdir(folder)
    use(program)
    node = Node(program, f"{folder}/node", PORT, "\n".join(CONFIGS + tiered_site.settings(f"{folder}/store")))
    assert node.format()[0] == 0 and node.start(), node.words()
    west = Site(folder, "west", 2, 1, ONE_NODE)
    data.Data(program, PORT).write(folder)
    Path("mirror.properties").write_text(f"bootstrap.servers=127.0.0.1:{PORT}\n")
    results = {}
    for line in lines:
        command, _, awaited = line.partition("  # until ")
        words = re.sub(r"\$[BM]", lambda m: "--bootstrap-server " + (west.bootstrap() if m[0] == "$M" else f"127.0.0.1:{PORT}"), command).split()
        assert until(lambda: awaited in Result(program, *words).out, 60), f"{line}: {Result.all[-1]}"
        got = Result.all[-1]
        assert got.out or "--json" not in words, f"{line}: {got}"
        results[command] = got.status, {field for value in documents(got.out) for field in fields(value)} if "--json" in words else set()
    node.kill()
    west.term()
    return results


def lost(then, now):
    """A value can be null because it is not known yet, so null matches any type and contents."""
    return {f"{path} {kind}" for path, kind in then - now
            if not any(kind is None and other == path or other_kind is None and (path + "/").startswith(other + "/") for other, other_kind in now)}


def test_comparison():
    then, now = (set(fields(*documents(text))) for text in ('{"a": [{"b": 1, "c": null, "d": 1, "e": 1}]}', '{"a": [{"b": "1", "d": 0.5, "e": null, "f": 1}]}'))
    assert lost(then, now) == {"/a/[]/b float", "/a/[]/c None"}


@previous_release
def test_script(release, namespace, scratch, check):
    old = release.program()
    lines = LINES + [f"{command} {option}" for command in promises.commands(old) for option in ("--help", "--no-such-option")]
    then, now = play(old, f"{scratch}/then", lines), play(NOW, f"{scratch}/now", lines)
    check.equal(f"{len(lines)} exit statuses are the same",
                promises.missing(*({f"status {command}: {status}" for command, (status, _) in results.items()} for results in (then, now))), [])
    check.equal(f"{sum(len(found) for _, found in then.values())} JSON fields keep their names and types",
                promises.missing({f"json {command}: {field}" for command in then for field in lost(then[command][1], now[command][1])}, ()), [])
