"""Writes the medians of the rounds as Markdown tables and as a chart."""

import html
import os
import re
import statistics
import subprocess
from collections.abc import Iterable, Sequence
from pathlib import Path

from .engines import Engine
from .install import pinned_version
from .measure import Figures
from .servers import postgres_program, valkey_program

Results = dict[Engine, list[Figures]]
LANGUAGES = {"python": "Python", "node": "Node.js"}
STORES = ["SQLite", "PostgreSQL", "Valkey", "Built-in"]
WORKFLOW_COLUMNS = {
    "ten_steps_p50": "Ten steps, p50, ms",
    "ten_steps_p95": "p95, ms",
    "steps": "Steps/s",
    "fan_out": "Children/s",
}
TABLES = [
    (
        "python",
        "Jobs",
        {
            "bulk_and_drain": "Bulk submit and drain, jobs/s",
            "single": "Single submits/s",
            "bulk": "Bulk submits/s",
            "drain": "Drain, jobs/s",
            "latency_p50": "Submit to result, p50, ms",
            "latency_p95": "p95, ms",
            "client_cpu": "Client CPU, µs/job",
            "server_cpu": "Server CPU, µs/job",
        },
    ),
    ("python", "Workflows", WORKFLOW_COLUMNS),
    (
        "node",
        "Jobs",
        {
            "single_and_drain": "Submit and drain, jobs/s",
            "single": "Single submits/s",
            "bulk": "Bulk submits/s",
            "drain": "Drain, jobs/s",
            "latency_p50": "Submit to handler, p50, ms",
            "latency_p95": "p95, ms",
        },
    ),
    ("node", "Workflows", WORKFLOW_COLUMNS),
]
CHARTS = [
    ("python", "bulk_and_drain", "Python: jobs per second (bulk submit, then drain)"),
    ("node", "single_and_drain", "Node.js: jobs per second (single submits, then drain)"),
    ("python", "steps", "Python: durable steps per second"),
    ("node", "steps", "Node.js: durable steps per second"),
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
    memory_gib = os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES") / 2**30
    return (
        f"{os.cpu_count()} cores of {model}, {memory_gib:.0f} GiB of memory, "
        f"PostgreSQL {version(postgres_program('postgres'))}, {Path(valkey_program()).name} {version(valkey_program())}"
    )


def median(rounds: list[Figures], figure: str) -> float | None:
    values = [figures[figure] for figures in rounds if figure in figures]
    return statistics.median(values) if values else None


def engines_with(results: Results, language: str, figure: str) -> list[Engine]:
    """Groups the engines by store, so that those on the same store are adjacent."""
    found = [engine for engine in results if engine.language == language and median(results[engine], figure)]
    return sorted(found, key=lambda engine: (STORES.index(engine.store), not engine.is_ours))


def speedups(results: Results) -> str:
    """Compares each engine with FlowFabric on the same store, or on SQLite if the engine has a store of its own."""

    def speedup(ours: Engine, theirs: Engine, figure: str) -> str:
        """The median of the ratios within each round, because the machine's speed drifts between rounds."""
        ratios = [
            other[figure] / mine[figure] if figure.endswith("_p50") else mine[figure] / other[figure]
            for mine in results[ours]
            for other in results[theirs]
            if mine["round"] == other["round"] and mine.get(figure) and other.get(figure)
        ]
        if not ratios:
            return ""
        ratio = statistics.median(ratios)
        return format_number(ratio) if ratio >= 1 else f"**{ratio:.2f}**"

    rows = []
    for theirs in (engine for engine in results if results[engine] and not engine.is_ours):
        wanted = f"{theirs.language}/flowfabric/{'sqlite' if theirs.store == 'Built-in' else theirs.store.lower()}"
        jobs = "bulk_and_drain" if theirs.language == "python" else "single_and_drain"
        for ours in (engine for engine in results if engine.name == wanted):
            cells = [speedup(ours, theirs, figure) for figure in (jobs, "latency_p50", "ten_steps_p50", "steps")]
            rows.append([LANGUAGES[theirs.language], theirs.title, ours.store, *cells])
    header = ["SDKs", "Compared with", "FlowFabric on", "Jobs/s", "Job latency", "Ten-step latency", "Steps/s"]
    return f"### How many times as fast FlowFabric is\n\n{format_table(header, rows)}" if rows else ""


def tables(results: Results) -> str:
    parts = []
    for language, title, columns in TABLES:
        rows = []
        for engine in engines_with(results, language, next(iter(columns))):
            name = f"**{engine.title}**" if engine.is_ours else f"{engine.title} {pinned_version(engine)}"
            rows.append([name, engine.store, *(format_number(median(results[engine], figure)) for figure in columns)])
        if rows:
            table = format_table(["Engine", "Store", *columns.values()], rows)
            parts.append(f"### {title} from {LANGUAGES[language]}\n\n{table}")
    return "\n".join([*parts, speedups(results)])


def chart(results: Results) -> str:
    """Returns an SVG image with one panel of bars for each entry of CHARTS, two panels to a row."""
    shapes, top, bottom = [], 0, 0
    for index, (language, figure, title) in enumerate(CHARTS):
        left, top = (16, bottom) if index % 2 == 0 else (476, top)
        values = {engine: median(results[engine], figure) or 0 for engine in engines_with(results, language, figure)}
        y = top + 30
        if values:
            shapes.append(f'<text x="{left}" y="{y}" font-weight="bold">{html.escape(title)}</text>')
        for engine, value in values.items():
            y += 22
            width = 200 * value / max(values.values())
            color = "#2563eb" if engine.is_ours else "#9ca3af"
            shapes += [
                f'<text x="{left}" y="{y}">{engine.title}, {engine.store}</text>',
                f'<rect x="{left + 190}" y="{y - 12}" width="{width:.1f}" height="15" fill="{color}"/>',
                f'<text x="{left + 195 + width:.1f}" y="{y}">{format_number(value)}</text>',
            ]
        bottom = max(bottom, y + 16)
    opening = (
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 940 {bottom}" font-family="sans-serif" font-size="13">'
    )
    return "\n".join([opening, '<rect width="100%" height="100%" fill="white"/>', *shapes, "</svg>\n"])
