"""goals_table.py - the Markdown table of goals.py: medians, ratios and verdicts."""
import statistics
from dataclasses import dataclass
from typing import Callable, Optional

from servers import num

COLUMNS = {"safe": "default", "rookery": "write.caching", "kafka": "Kafka", "null": "null", "durable": "durable null",
           "baseline": "baseline"}
NAMES = {**COLUMNS, "disk": "disk"}
FAILED = None  # In place of a server's results.


@dataclass
class Goal:
    """A limit for a subject's median, divided by the reference's median if there is a reference."""
    limit: float
    reference: Optional[str] = None
    at_least: bool = False
    subject: str = "safe"

    def __str__(self):
        return f"{'≥' if self.at_least else '≤'} {self.limit:g}"

    def holds(self, ratio):
        return ratio >= self.limit if self.at_least else ratio <= self.limit

    def judge(self, values):
        """The ratio and the verdict, as text."""
        needed = [self.subject, *([self.reference] if self.reference else [])]
        if any(k in values and values[k] is FAILED for k in needed):
            return "–", "NOT MEASURED"
        missing = [NAMES[k] for k in needed if k not in values]
        if missing:
            return "–", f"not judged without {' and '.join(missing)}"
        ours, theirs = values[self.subject], values[self.reference] if self.reference else [1]
        ratio = statistics.median(ours) / statistics.median(theirs)
        text = f"{ratio:.2f}" + (f" × {NAMES[self.reference]}" if self.reference else "")
        if self.reference and self.reference not in COLUMNS:
            text += f" of {cell(theirs)}"
        if self.subject != "safe":
            text = f"{NAMES[self.subject]}: {text}"
        extremes = {self.holds(min(ours) / max(theirs)), self.holds(max(ours) / min(theirs))}
        return text, ("reached" if self.holds(ratio) else "missed") + (" (within the spread)" * (len(extremes) == 2))


@dataclass
class Figure:
    """A row. value takes the results of one turn. kinds: the servers for which it has a meaning, if not all."""
    name: str
    unit: str
    value: Callable
    goals: tuple = ()
    kinds: Optional[tuple] = None


def cell(values):
    if values is FAILED:
        return "FAILED"
    return num(statistics.median(values)) + (f" ({num(min(values))}–{num(max(values))})" if len(values) > 1 else "")


class Table:
    """Prints each line at once, to standard output and to the file at path."""

    def __init__(self, kinds, path=None):
        self.kinds, self.path, self.lines = [k for k in COLUMNS if k in kinds], path, []
        head = ["work", "unit", *(COLUMNS[k] for k in self.kinds), "ratio", "goal", "result"]
        self.line(head)
        self.line(["---"] * len(head))

    def line(self, cells):
        self.lines.append("| " + " | ".join(cells) + " |\n")
        print(self.lines[-1], end="", flush=True)
        if self.path:
            with open(self.path, "w") as f:
                f.writelines(self.lines)

    def add(self, title, figure, results, cold=False):
        """results: for each kind of server, the results of its turns or FAILED. cold: Kafka was not warm."""
        values = {kind: FAILED if turns is FAILED else [figure.value(turn) for turn in turns]
                  for kind, turns in results.items() if kind in (figure.kinds or COLUMNS)}
        judged = [goal.judge(values) for goal in figure.goals]
        cells = [cell(values[k]) + ", not warm" * (cold and k == "kafka") if k in values else "–" for k in self.kinds]
        self.line([f"{title}: {figure.name}", figure.unit, *cells,
                   "; ".join(ratio for ratio, _ in judged), "; ".join(map(str, figure.goals)),
                   "; ".join(verdict for _, verdict in judged)])
