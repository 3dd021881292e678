"""report.py - the Markdown table of results: medians, ratios and verdicts."""
import sys
from statistics import median

FAILED = None  # In place of a server's results.
COLD = 0.15  # Kafka is not warm if its JIT compiler has more than this share of its CPU.


def note(text):
    print(f"# {text}", file=sys.stderr, flush=True)


def num(x):
    return f"{x:,.0f}" if abs(x) >= 100 else f"{x:.2f}" if abs(x) >= 1 else f"{x:.3f}"


def cell(values):
    if not values:
        return "FAILED" if values is FAILED else "–"
    return num(median(values)) + (f" ({num(min(values))}–{num(max(values))})" if len(values) > 1 else "")


def ratio(values, reference):
    """rookery's median, divided by the reference's if there is one. None if either is missing."""
    ours, theirs = values.get("rookery"), values.get(reference) if reference else [1]
    return median(ours) / median(theirs) if ours and theirs and median(theirs) else None


def verdict(figure, case, values):
    """Leaves out the goals whose servers were not measured."""
    texts, met = [], []
    for goal in figure.goals:
        value = ratio(values, goal.reference)
        if value is not None and goal.when.items() <= case.items():
            texts.append(f"{'≥' if goal.at_least else '≤'} {goal.limit:g}" + f" × {goal.reference}" * bool(goal.reference))
            met.append(value >= goal.limit if goal.at_least else value <= goal.limit)
    word, reached = (" or ", any(met)) if figure.either else (" and ", all(met))
    return f"{word.join(texts)}: {'met' if reached else 'MISSED'}" if met else ""


def section(work, case, results):
    """results: for each kind of server, the results of its turns or FAILED."""
    references = [kind for kind in ("kafka", "baseline") if kind in results]
    names = [kind + ", not warm" * (median(r.get("compiling", 0) for r in turns or [{}]) > COLD) for kind, turns in results.items()]
    rows = [["figure", *names, *(f"rookery ÷ {kind}" for kind in references), "goal"]]
    for figure in work.figures:
        values = {kind: turns and [v for v in map(figure.of, turns) if v is not None] for kind, turns in results.items()}
        ratios = (ratio(values, kind) for kind in references)
        rows.append([figure.name + f", {figure.unit}" * bool(figure.unit), *map(cell, values.values()),
                     *("–" if r is None else num(r) for r in ratios), verdict(figure, case, values)])
    widths = [max(map(len, column)) for column in zip(*rows)]
    rows.insert(1, ["-" * width for width in widths])
    title = " ".join([work.name, *(f"{key}={value}" for key, value in case.items())])
    return f"### {title}: {work.title}\n\n" + "".join(f"| {' | '.join(map(str.ljust, row, widths))} |\n" for row in rows)
