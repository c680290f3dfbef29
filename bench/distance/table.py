"""Formats the figures as one Markdown table with a column for each store."""

import statistics
from collections.abc import Iterator
from typing import Any

from peers.report import format_table

Rows = Iterator[tuple[str, str]]
STORE_NAMES = {"postgres": "PostgreSQL", "valkey": "Valkey"}


def format_ratio(value: float, base: float) -> str:
    return f"{value / base:.2f}" if base else "n/a"


def round_trip_rows(figures: dict[str, Any]) -> Rows:
    for kind in "plain", "limited":
        calls = ("submit", "claim", "step", "signal", "complete")
        yield f"Round trips, {kind} run: {' / '.join(calls)}", " / ".join(str(figures[kind][call]) for call in calls)


def throughput_rows(figures: dict[str, Any]) -> Rows:
    counts = sorted(figures["plain"], key=int)
    engines = f"{' / '.join(counts)} engines"
    plain, limited = ([figures[kind][count]["runs_per_s"] for count in counts] for kind in ("plain", "limited"))
    for kind, rates in ("Plain", plain), ("Limited", limited):
        label = f"{kind} runs/s at {figures['delay_ms']:g} ms, {figures['clients']} clients: {engines}"
        yield label, " / ".join(f"{rate:,.0f}" for rate in rates)
    yield f"Ratio of limited to plain runs/s, {counts[-1]} engines", format_ratio(limited[-1], plain[-1])
    yield f"Connections under that load: {engines}", " / ".join(str(figures["plain"][n]["connections"]) for n in counts)
    errors = sum(figures[kind][count]["errors"] for kind in ("plain", "limited") for count in counts)
    yield "Failed calls under that load", str(errors)


def scaling_rows(figures: dict[str, Any]) -> Rows:
    for delay, pairs in figures["pairs"].items():
        setting = f"{figures['engines']} engines at {delay} ms"
        ratios = [pair["many"]["runs_per_s"] / max(pair["one"]["runs_per_s"], 0.1) for pair in pairs]
        spread = f"{statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})"
        yield f"{setting}: limited runs/s relative to 1 engine, median of {len(pairs)} pairs", spread
        yield f"{setting}: cores in use", f"{statistics.fmean(pair['many']['busy'] for pair in pairs):.0%}"
        waiters = [pair["many"]["lock_waiters"] for pair in pairs if "lock_waiters" in pair["many"]]
        yield f"{setting}: average sessions waiting for a lock", f"{statistics.fmean(waiters):.2f}" if waiters else ""


def idle_rows(figures: dict[str, Any]) -> Rows:
    yield "Idle worker's engine: statements/s", f"{figures['statements_per_s']:.1f}"
    yield "Idle worker's engine: connections", str(figures["connections"])


def waiting_rows(figures: dict[str, Any]) -> Rows:
    alone = figures["none"]
    yield f"Submit latency at {figures['delay_ms']:g} ms, no idle clients", f"{alone['submit_ms']:,.1f} ms"
    for kind in "stream_readers", "result_waiters":
        name, loads = kind.replace("_", " "), sorted((int(count), load) for count, load in figures[kind].items())
        for count, load in loads:
            ratio = format_ratio(load["submit_ms"], alone["submit_ms"])
            yield f"Submit latency with {count:,} idle {name}", f"{load['submit_ms']:,.1f} ms ({ratio} times)"
        loads.insert(0, (0, alone))
        label = f"Statements/s with {' / '.join(f'{count:,}' for count, _ in loads)} idle {name}"
        yield label, " / ".join(f"{load['statements_per_s']:,.0f}" for _, load in loads)


ROWS = {
    "round_trips": round_trip_rows,
    "throughput": throughput_rows,
    "scaling": scaling_rows,
    "idle": idle_rows,
    "waiting": waiting_rows,
}


def format_distance(stores: list[dict[str, Any]]) -> str:
    """All stores must have been measured with the same options."""
    cells: dict[str, list[str]] = {}
    for figures in stores:
        for part in (part for part in ROWS if part in figures):
            for label, value in ROWS[part](figures[part]):
                cells.setdefault(label, [label]).append(value)
    return format_table(["Measure", *(STORE_NAMES[figures["store"]] for figures in stores)], cells.values())
