"""Writes the medians and the spread of the rounds as Markdown tables and as a chart."""

import html
import os
import re
import statistics
import subprocess
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any

from servers import find_program

from .engines import SITUATIONS, Engine
from .install import pinned_version
from .measure import Figures
from .servers import VALKEY

Results = dict[Engine, list[Figures]]
Row = dict[str, Any]
Rows = list[Row]
OURS = "FlowFabric"
LANGUAGES = {"python": "Python", "node": "Node.js", "go": "Go"}
STORES = ["SQLite", "PostgreSQL", "Valkey", "Built-in"]
WORKFLOW_COLUMNS = {
    "ten_steps_p50": "Ten steps, p50, ms",
    "ten_steps_p95": "p95, ms",
    "steps": "Steps/s",
    "fan_out": "Children/s",
}
JOB_RATES = {"single_and_drain": "Jobs/s, single submits", "bulk_and_drain": "Jobs/s, bulk submits"}
JOB_COLUMNS = JOB_RATES | {"single": "Single submits/s", "bulk": "Bulk submits/s", "drain": "Drain, jobs/s"}
PYTHON_COLUMNS = {
    "latency_p50": "Submit to result, p50, ms",
    "latency_p95": "p95, ms",
    "client_cpu": "Client CPU, µs/job",
    "server_cpu": "Server CPU, µs/job",
}
NODE_COLUMNS = {
    "single_and_drain": "Jobs/s, single submits, 64 callers",
    "single": "Single submits/s, 64 callers",
    "calls": "Direct calls/s",
    "latency_p50": "Submit to handler, p50, ms",
    "latency_p95": "p95, ms",
}
TABLES = [
    ("python", "Jobs", JOB_COLUMNS | PYTHON_COLUMNS),
    ("python", "Workflows", WORKFLOW_COLUMNS),
    ("node", "Jobs", JOB_COLUMNS | NODE_COLUMNS),
    ("node", "Workflows", WORKFLOW_COLUMNS),
    ("go", "Jobs", JOB_COLUMNS | NODE_COLUMNS),
    ("go", "Workflows", WORKFLOW_COLUMNS),
]
CHARTS = [
    (language, figure, f"{name}: {NODE_COLUMNS.get(figure, title) if language == 'node' else title}")
    for figure, title in (JOB_RATES | {"steps": "Steps/s"}).items()
    for language, name in LANGUAGES.items()
    if language != "go"  # the chart has two columns
]


def format_number(value: float | None) -> str:
    if value is None:
        return ""
    return f"{value:,.0f}" if value >= 100 else f"{value:.1f}" if value >= 10 else f"{value:.2f}"


def format_table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    lines = ["| " + " | ".join(row) + " |" for row in (header, *rows)]
    return "\n".join([lines[0], "|---" * len(header) + "|", *lines[1:]]) + "\n"


def describe_machine() -> str:
    def version(program: str) -> str:
        try:
            printed = subprocess.run([program, "--version"], capture_output=True, text=True).stdout
        except FileNotFoundError:
            return "not installed"
        return next(iter(re.findall(r"\d+\.\d+", printed)), "unknown")

    model = next(iter(re.findall(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())), os.uname().machine)
    model = re.sub(r"\((R|TM)\)| Processor| CPU| @", "", model)
    memory_gib = os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES") / 2**30
    return (
        f"{os.cpu_count()} cores of {model}, {memory_gib:.0f} GiB of memory, "
        f"PostgreSQL {version(find_program('postgres') or 'postgres')}, {VALKEY} {version(VALKEY)}"
    )


def medians(results: Results) -> Rows:
    """Returns one row for each engine that has finished a round."""
    return [
        {"language": engine.language, "engine": engine.title, "version": pinned_version(engine), "store": engine.store}
        | {figure: statistics.median(each[figure] for each in rounds) for figure in rounds[0]}
        | ({"variant": engine.variant} if engine.variant else {})
        | {"rounds": rounds}
        for engine, rounds in results.items()
        if rounds
    ]


def with_job_rates(row: Row) -> Row:
    """Adds the rate of submitting and then draining, for each submit method that the engine has."""
    methods = [method for method in ("single", "bulk") if method in row]
    return row | {f"{method}_and_drain": 1 / (1 / row[method] + 1 / row["drain"]) for method in methods}


def engines_with(rows: Rows, language: str, *figures: str) -> Rows:
    """Selects the rows that have any of the figures. Engines on the same store are adjacent."""
    found = [row for row in map(with_job_rates, rows) if row["language"] == language and row.keys() & figures]
    return sorted(found, key=lambda row: (STORES.index(row["store"]), row["engine"] != OURS))


def rounds_of(row: Row, figure: str) -> list[float]:
    """Returns only the median if the rounds were not recorded."""
    return [with_job_rates(each)[figure] for each in row.get("rounds", [row])]


def format_figure(row: Row, figure: str) -> str:
    """Shows the median, and the largest deviation of a round from the median."""
    if not row.get(figure) or len(values := rounds_of(row, figure)) == 1:
        return format_number(row.get(figure))
    return f"{format_number(row[figure])} ±{max(abs(value / row[figure] - 1) for value in values):.0%}"


def store_label(row: Row) -> str:
    """Marks a row from an earlier measurement, which may have used another machine."""
    return f"{row['store']}{' (earlier)' if 'source' in row else ''}"


def tables(rows: Rows) -> str:
    parts = []
    for language, title, columns in TABLES:
        lines = []
        for row in engines_with(rows, language, *columns):
            name = f"**{OURS}**" if row["engine"] == OURS else f"{row['engine']} {row['version']}"
            lines.append([name, store_label(row), *(format_figure(row, figure) for figure in columns)])
        if lines:
            table = format_table(["Engine", "Store", *columns.values()], lines)
            parts.append(f"### {title} from {LANGUAGES[language]}\n\n{table}")
    return "\n".join(parts)


def isolated(rows: Rows) -> str:
    columns = {"drain": "Drain, jobs/s", **JOB_RATES, **PYTHON_COLUMNS}
    lines = []
    for row in engines_with(rows, "python", *columns):
        name = f"**{OURS}**, isolated" if row["engine"] == OURS else f"{row['engine']} {row['version']}, prefork"
        lines.append([name, *(format_figure(row, figure) for figure in columns)])
    return format_table(["Engine", *columns.values()], lines)


def in_use(rows: Rows, figure: str = "database_cpu", title: str = "Database CPU, ms/job") -> str:
    """Shows one figure, with a column for each situation."""
    engines: dict[tuple[str, str], dict[str, Row]] = {}
    for row in sorted(rows, key=lambda row: (row["engine"] != OURS, row["engine"].lower())):
        name = f"**{OURS}**" if row["engine"] == OURS else f"{row['engine']} {row['version']}"
        engines.setdefault((name, LANGUAGES[row["language"]]), {})[row["variant"]] = row
    lines = [
        [*names, *(format_figure(found[each], figure) if each in found else "" for each in SITUATIONS)]
        for names, found in engines.items()
    ]
    return format_table([title, "SDK", *SITUATIONS.values()], lines)


def chart(rows: Rows) -> str:
    """Returns an SVG image with one panel of bars for each entry of CHARTS, two panels to a row."""
    shapes, top, bottom = [], 0, 0
    for index, (language, figure, title) in enumerate(CHARTS):
        left, top = (16, bottom) if index % 2 == 0 else (476, top)
        values = {(row["engine"], store_label(row)): row[figure] for row in engines_with(rows, language, figure)}
        y = top + 30
        if values:
            shapes.append(f'<text x="{left}" y="{y}" font-weight="bold">{html.escape(title)}</text>')
        for (engine, store), value in values.items():
            y += 22
            width = 200 * value / max(values.values())
            color = "#2563eb" if engine == OURS else "#9ca3af"
            shapes += [
                f'<text x="{left}" y="{y}">{engine}, {store}</text>',
                f'<rect x="{left + 190}" y="{y - 12}" width="{width:.1f}" height="15" fill="{color}"/>',
                f'<text x="{left + 195 + width:.1f}" y="{y}">{format_number(value)}</text>',
            ]
        bottom = max(bottom, y + 16)
    opening = (
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 940 {bottom}" font-family="sans-serif" font-size="13">'
    )
    return "\n".join([opening, '<rect width="100%" height="100%" fill="white"/>', *shapes, "</svg>\n"])
