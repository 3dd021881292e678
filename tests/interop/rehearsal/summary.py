"""summary.py: the tables on the rehearsal's last page."""
from growth import spent


def print_table(*rows):
    widths = [max(len(row[i]) for row in rows) for i in range(len(rows[0]))]
    for name, *cells in rows:
        print(name.ljust(widths[0]), *(cell.rjust(width) for cell, width in zip(cells, widths[1:])), sep="  ")
    print()


def quantiles(spans, began, ended, shares):
    times = sorted(end - start for start, end in spans if began <= start < ended)
    return " / ".join(f"{1000 * times[int(share * (len(times) - 1))]:,.0f}" for share in shares) if times else "-"


def print_latencies(history, phases, streams, groups):
    columns = {"produce": ([e[-2:] for e in history.of("written", *streams)], (0.5, 0.99, 1)),
               "transaction": ([e[-2:] for e in history.of("written", "counts")], (0.5, 1))}
    for kind, topics in groups.items():
        first_read = {e[:3]: e.ended for e in sorted(history.of("read", *topics), key=lambda e: -e.ended)}
        columns[kind + " group"] = [(e.began, first_read[e[:3]]) for e in history.of("written", *topics) if e[:3] in first_read], (0.5, 1)
    print("Latency in ms. The maximum is the longest pause. For groups, it is the time from sending to receiving a record.")
    print_table(["", "", *columns], ["phase", "s", "p50 / p99 / max", *["p50 / max"] * (len(columns) - 1)],
                *([name, f"{ended - began:.0f}", *(quantiles(spans, began, ended, shares) for spans, shares in columns.values())]
                  for name, began, ended in phases))


def print_resources(trends, samples, turnover):
    rows = {}
    for _, resource, levels, growing in trends:
        rows.setdefault(resource, []).append(" ".join(f"{x:.2f}" if "MB" in resource else f"{x:.0f}" for x in levels) + " GROWS" * growing)
    for index, name, unit in (0, "disk writes, MB/s", 1e6), (1, "disk writes per second", 1):
        rows[name] = [f"{(s[-1]['written'][index] - s[0]['written'][index]) / spent(s, 'time') / unit:.1f}" for s in samples.values()]
    print_table(["steady phase, by quarter", *samples], *([name, *cells] for name, cells in rows.items()))
    print("Turnover:", ", ".join(f"{count:,} {what}" for what, count in turnover.items()) + "\n")
