"""The targets, tables, plot and page of bench/versus-kafka."""
import html
import json
import sys
from pathlib import Path
from typing import Any

from probe import STALL_S
from volumes import COLUMNS, REQUESTS_PER_MB

Result = dict[str, Any]
Table = list[list[str]]     # the first row is the header

STORED_RECORD_BYTES = 517   # value, key and framing
DISK_SHARE = 0.8
KEPT_UP_SHARE = 0.97        # of the offered rate, with the time until the last acknowledgement
METRICS = [("records_per_s", "records/s"), ("cores", "server CPU, cores"), ("cpu_us", "CPU a record, µs"),
           ("memory_mb", "memory, MB"), ("p50_ms", "p50, ms"), ("p99_ms", "p99, ms"), ("max_ms", "max, ms")]
# colour and marker
SERIES = {"Moldau": ("#0072b2", "o"), "Moldau, replicated": ("#009e73", "D"), "Kafka": ("#d55e00", "s"),
          "Kafka, flush.messages=1": ("#cc79a7", "^"), "Moldau in plaintext": ("#56b4e9", "v")}
PLAINTEXT = "moldau in plaintext"   # the name of that system in a run with --production
SECURITY_CPU_MAX = 1.25
TARGET_COLUMNS = {"p99": "p99 (≤ 1)", "memory": "memory (≤ 1/20)", "throughput": "records/s (≥ 1)",
                  "throughput_replicated": "records/s, replicated (≥ 2)",
                  "security_cpu": f"CPU / own in plaintext (≤ {SECURITY_CPU_MAX})"}
TOOL_FIGURES = [("end_to_end", "mean_ms", "EndToEndLatency: mean, ms"),
                ("end_to_end", "p99_ms", "EndToEndLatency: p99, ms"),
                ("steady", "p99_ms", "ProducerPerformance, 10,000/s, 100 partitions: p99, ms"),
                ("steady", "p999_ms", "the same: p99.9, ms"),
                ("steady", "bare_longest_ms", "meanwhile, the longest bare sync, ms"),
                ("saturated", "mb_per_s", "ProducerPerformance, saturated, 12 partitions: MB/s"),
                ("large", "mb_per_s", "the same with batches of 256 KiB: MB/s")]


def series_of(row: Result) -> str:
    return str(row["system"]).capitalize() + (f", {row['durability']}" if row["durability"] else "")


def label_of(row: Result) -> str:
    return ", ".join(["1 broker" if row["replicas"] == 1 else f"{row['replicas']} replicas",
                      f"{row['partitions']:,} partitions", f"{row['rate']:,}/s" if row["rate"] else "saturated",
                      "Java" if row["client"] == "java" else row["client"]])


def by_workload(results: Result) -> dict[str, dict[str, Result]]:
    """{workload: {series: row}}, in the order of the tables."""
    def order(row: Result) -> tuple:
        return (row["rate"] == 0, row["replicas"], row["client"] == "java", row["rate"], row["partitions"],
                list(SERIES).index(series_of(row)))

    workloads: dict[str, dict[str, Result]] = {}
    for row in sorted(results["rows"], key=order):
        workloads.setdefault(label_of(row), {})[series_of(row)] = row
    return workloads


def check_targets(results: Result) -> list[Result]:
    """Each has Moldau's figure as a ratio to Kafka's."""
    targets = []

    def add(label: str, name: str, ratio: float, met: bool, **more: float) -> None:
        targets.append({"workload": label, "target": name, "ratio": round(ratio, 3), "met": met, **more})

    for label, rows in by_workload(results).items():
        ours, unsynced, kafka, _, plaintext = (rows.get(series) for series in SERIES)
        if ours and plaintext:
            ratio = ours["cpu_us"] / plaintext["cpu_us"]
            add(label, "security_cpu", ratio, ratio <= SECURITY_CPU_MAX)
        if not ours or not kafka:
            continue
        ratios = {key: ours[key] / max(kafka[key], 1e-9) for key, _ in METRICS}
        add(label, "memory", ratios["memory_mb"], ratios["memory_mb"] <= 1 / 20)
        if ours["rate"]:
            add(label, "p99", ratios["p99_ms"], ratios["p99_ms"] <= 1)
        elif ours["replicas"] > 1:
            share = ours["records_per_s"] * STORED_RECORD_BYTES * ours["replicas"] / 1e6 / results["disk_mb_per_s"]
            add(label, "throughput", ratios["records_per_s"], ratios["records_per_s"] >= 1 or share >= DISK_SHARE,
                disk_share=round(share, 2))
            if unsynced:
                ratio = unsynced["records_per_s"] / kafka["records_per_s"]
                add(label, "throughput_replicated", ratio, ratio >= 2)
    return targets


def format_number(value: float) -> str:
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"


def kept_up(row: Result) -> bool:
    return bool(row["records_per_s"] >= KEPT_UP_SHARE * row["rate"])


def figures_table(results: Result) -> Table:
    columns = [*METRICS, ("client_cores", "client CPU, cores")]
    table = [["workload", "system", *(title for _, title in columns)]]
    for label, rows in by_workload(results).items():
        table += [["" if i else label, series + ("" if kept_up(row) else " (fell behind)"),
                   *(format_number(row[key]) for key, _ in columns)] for i, (series, row) in enumerate(rows.items())]
    return table


def stalls_table(results: Result) -> Table:
    """Pass by pass, since a median would hide which pass met a stall."""
    columns = {"p99_ms": "p99, ms", "max_ms": "max, ms", "bare_longest_ms": "longest bare sync, ms",
               "bare_stalled_ms": f"in bare syncs of over {STALL_S * 1000:g} ms, ms"}
    return [["each pass beside a bare loop", "system", *columns.values()],
            *([label, series, *("; ".join(format_number(p[key]) for p in row["passes"]) for key in columns)]
              for label, rows in by_workload(results).items() for series, row in rows.items())]


def volume_table(results: Result) -> Table:
    table = [["what a volume got in a second", "system", *COLUMNS.values()]]
    for label, rows in by_workload(results).items() if results.get("volume_mb_per_s") else ():
        table += [["" if i else label, series, *(format_number(row[key]) for key in COLUMNS)]
                  for i, (series, row) in enumerate(rows.items())]
    return table


def targets_table(results: Result) -> Table:
    cells: dict[str, dict[str, str]] = {}
    for target in results["targets"]:
        disk = f", {target['disk_share']} of the disk" if "disk_share" in target else ""
        verdict = "met" if target["met"] else "MISSED"
        cells.setdefault(target["workload"], {})[target["target"]] = f"{target['ratio']:.3g}{disk}: {verdict}"
    return [["Moldau / Kafka", *TARGET_COLUMNS.values()],
            *([label, *(row.get(name, "-") for name in TARGET_COLUMNS)] for label, row in cells.items())]


def tools_table(results: Result) -> Table:
    systems = results.get("tools", {})
    return [["Kafka's tools, three replicas", *(name.capitalize() for name in systems)],
            *([label, *(format_number(runs[run][key]) for runs in systems.values())]
              for run, key, label in TOOL_FIGURES if systems and all(run in runs for runs in systems.values()))]


def tables(results: Result) -> list[Table]:
    makers = figures_table, stalls_table, volume_table, tools_table, targets_table
    return [table for make in makers if len(table := make(results)) > 1]


def notes(results: Result) -> list[str]:
    lines = [f"Kafka {results['kafka_version']}, Linux {results['kernel']}, {results['cores']} cores for servers and "
             f"clients. Each figure is the median of {results.get('passes', 1)} passes of {results['seconds']} s, "
             f"after {results['warmup']} s of warm-up.",
             "Moldau syncs before it acknowledges, except in the replicated rows; Kafka only with flush.messages=1. "
             f"A system fell behind if it took less than {KEPT_UP_SHARE} of the offered rate. A faster system "
             "gets more and smaller requests, so its CPU for a record is not that of the same work."]
    lines += [f"Kafka with {warmup['replicas']} of each node was warmed up for {warmup['seconds']} s, and its CPU time "
              f"for a record was {'' if warmup['steady'] else 'NOT yet '}steady then."
              for warmup in results.get("jvm_warmups", [])]
    if results.get("production"):
        lines.append("Both systems had TLS for clients and between brokers, SCRAM and ACLs. Moldau took backups.")
    if results.get("sync_delay_ms"):
        lines.append(f"Every sync of both systems took {results['sync_delay_ms']:g} ms longer.")
    if rate := results.get("volume_mb_per_s"):
        lines.append(f"Each broker had {results['file_system']} on a volume of {rate:g} MB and "
                     f"{rate * REQUESTS_PER_MB:g} requests a second.")
    if results["disk_mb_per_s"]:
        lines.append(f"The disk makes {results['disk_mb_per_s']:,} MB/s durable, for all replicas together; "
                     f"{DISK_SHARE} of that also meets the target of the default durability.")
    return lines + [f"Failed: {failure}" for failure in results["failures"]]


def markdown(results: Result) -> str:
    def render(table: Table) -> str:
        lines = [f"| {' | '.join(row)} |" for row in table]
        return "\n".join([lines[0], "|---" * len(table[0]) + "|", *lines[1:]])

    return "\n\n".join([*map(render, tables(results)), "\n".join(notes(results))])


def page(results: Result, has_plot: bool) -> str:
    def render_cell(tag: str, text: str) -> str:
        return f"<{tag}{' class=missed' if text.endswith('MISSED') else ''}>{html.escape(text)}</{tag}>"

    def render(table: Table) -> str:
        rows = ("".join(render_cell("td" if i else "th", cell) for cell in row) for i, row in enumerate(table))
        return "<table>\n" + "".join(f"<tr>{row}</tr>\n" for row in rows) + "</table>"

    return "\n".join([
        '<!doctype html>\n<html lang="en">\n<meta charset="utf-8">\n<title>Moldau beside Apache Kafka</title>',
        "<style>body { font: 15px/1.4 sans-serif; max-width: 75em; margin: 2em auto } img { width: 100% }",
        "table { border-collapse: collapse; margin: 2em 0 } .missed { color: #b00020; font-weight: bold }",
        "td, th { padding: .2em .7em; text-align: right; border-bottom: 1px solid #ddd }",
        "td:first-child, th:first-child { text-align: left }</style>",
        "<h1>Moldau beside Apache Kafka</h1>", *(f"<p>{html.escape(line)}</p>" for line in notes(results)),
        '<img src="plot.svg" alt="Latency by offered rate">' if has_plot else "", *map(render, tables(results)),
        '<p><a href="results.json">results.json</a></p>\n'])


def find_rate_sweep(results: Result) -> list[Result]:
    """The rows of the workload that was measured at the most rates; none if there is only one rate."""
    sweeps: dict[tuple[int, int, str], list[Result]] = {}
    for row in sorted((row for row in results["rows"] if row["rate"]), key=lambda row: row["rate"]):
        sweeps.setdefault((row["replicas"], row["partitions"], row["client"]), []).append(row)
    rows: list[Result] = max(sweeps.values(), key=lambda rows: len({row["rate"] for row in rows}), default=[])
    return rows if len({row["rate"] for row in rows}) > 1 else []


def plot(rows: list[Result], path: Path) -> bool:
    try:
        import matplotlib as mpl
        from matplotlib.figure import Figure
        from matplotlib.ticker import FuncFormatter, LogLocator, NullFormatter
    except ImportError:
        print("no plot: install python3-matplotlib, then use --from-json", file=sys.stderr)
        return False
    mpl.rcParams.update({"svg.fonttype": "none", "svg.hashsalt": "moldau", "font.size": 9})
    figure = Figure(figsize=(9, 3.6), layout="constrained")
    panels = figure.subplots(1, 2, sharey=True)
    for panel, (key, title) in zip(panels, (("p50_ms", "p50"), ("p99_ms", "p99")), strict=True):
        for series, (colour, marker) in SERIES.items():
            points = [(row["rate"], row[key]) for row in rows if series_of(row) == series and kept_up(row)]
            if points:
                panel.plot(*zip(*points, strict=True), marker=marker, color=colour, label=series)
        panel.set(title=f"{title}, end to end", xlabel="offered records a second", xscale="log", yscale="log")
        panel.set_xticks(sorted({row["rate"] for row in rows}))
        panel.yaxis.set_major_locator(LogLocator(subs=(1, 2, 5)))
        for axis in panel.xaxis, panel.yaxis:
            axis.set_major_formatter(FuncFormatter(lambda value, _: format_number(value)))
            axis.set_minor_formatter(NullFormatter())
        panel.grid(color="#e4e4e4")
    panels[0].set_ylabel("milliseconds (less is better)")
    panels[0].legend(frameon=False)
    figure.savefig(path, metadata={"Date": None, "Creator": None}, facecolor="white")
    return True


def write(results: Result, directory: str) -> None:
    Path(directory, "results.json").write_text(json.dumps(results, indent=2) + "\n")
    Path(directory, "tables.md").write_text(markdown(results) + "\n", encoding="utf-8")
    sweep = find_rate_sweep(results)
    has_plot = len(sweep) > 0 and plot(sweep, Path(directory, "plot.svg"))
    Path(directory, "index.html").write_text(page(results, has_plot), encoding="utf-8")
