"""compat.py: the comparisons that test_compat.py and test_moving.py share."""
import data
import promises
from raw import Conn

PORT = 9092
GROWS = ("all configs of a topic", "all configs of the broker", "features")  # later builds have more of them


def same(report, what, then, now, both=True):
    """Every line of then is there now, and no other: but where later builds may say more. A topic that was written to until a kill -9 is left out."""
    then, now = ({k: [x for x in lines if not x.startswith("half:")] for k, lines in told.items()} for told in (then, now))
    bad = promises.missing({f"{k}: {x}" for k, lines in then.items() for x in lines}, {f"{k}: {x}" for k, lines in now.items() for x in lines})
    if both:
        bad += ["new: " + x for x in promises.missing({f"{k}: {x}" for k, lines in now.items() for x in lines if k not in GROWS},
                                                      {f"{k}: {x}" for k, lines in then.items() for x in lines})]
    for line in bad[:20]:
        print(f"#   {line}")
    report.check(what, not bad, f"{len(bad)} lines differ" if bad else "")


def same_records(report, what, then, now):
    bad = [f"{k}: {str(v)[:200]}, now {str(now[k])[:200]}" for k, v in then.items() if now[k] != v]
    for line in bad:
        print(f"#   {line}")
    report.check(what, not bad, ", ".join(x.split(":")[0] for x in bad))


def go_on(report, d, what):
    """All that was under way goes on where it was."""
    steps = {
        "an idempotent producer's last batch is known": lambda c: d.again(c, "idem", "idem", [b"last"] * 3) == d.last,
        "and its next one is taken": lambda c: d.produce(c, "idem", "idem", [b"next"] * 3) == d.last + 3,
        "an open transaction is written to": lambda c: d.produce(c, "txn", "t-open", [b"more"], 0, "t-open") > 0,
        "and committed": lambda c: d.end(c, "t-open", True) is None,
        "a member is still in its group": lambda c: d.beat(c, "g-static") is None,
        "a group commits": lambda c: d.commit(c, "g-simple", "codecs", 18) is None,
        "a compacted topic is written to": lambda c: d.overwrite(c, "half", 20) is None,
    }
    with Conn(PORT) as c:
        for step, good in steps.items():
            try:
                report.check(f"{what}: {step}", good(c))
            except AssertionError as e:
                report.no(f"{what}: {step}: {e}")
    for rookery in (d.rookery, d.now):
        try:
            data.Data(rookery, PORT).send("codecs", ["added"] * 5, "--compression-codec", "zstd")
        except AssertionError as e:
            report.no(f"{what}: records are produced: {e}")
