"""Shows how many times as fast FlowFabric is as each other engine, and which differences are ties."""

from collections.abc import Iterator
from dataclasses import dataclass

from .engines import CELERY_VARIANTS, DISTANCES, compared_store
from .report import (
    JOB_RATES,
    LANGUAGES,
    OURS,
    Row,
    Rows,
    engines_with,
    format_figure,
    format_number,
    format_table,
    rounds_of,
)

COLUMNS = JOB_RATES | {"latency_p50": "Job latency", "ten_steps_p50": "Ten-step latency", "steps": "Steps/s"}
WAIT_FIGURES = {
    "start_to_result_p50": "Start to result, p50, ms",
    "signal_to_result_p50": "Signal to result, p50, ms",
    "workflows": "Workflows/s",
}
TIE_MARGIN = 0.15  # a few consecutive rounds understate how much a virtual machine's speed varies
HEADLINES = {
    ("python", "Celery", "Valkey"): "single_and_drain",
    ("python", "PgQueuer", "PostgreSQL"): "single_and_drain",
    ("python", "DBOS", "PostgreSQL"): "steps",
    ("node", "BullMQ", "Valkey"): "bulk_and_drain",
}


@dataclass(frozen=True)
class Ratio:
    median: float
    lowest: float  # FlowFabric's worst round against the other engine's best round
    highest: float

    @property
    def is_tie(self) -> bool:
        return self.lowest <= 1 <= self.highest or abs(self.median - 1) <= TIE_MARGIN

    def __str__(self) -> str:
        median, lowest, highest = map(format_number, (self.median, self.lowest, self.highest))
        text = f"tie, {median}" if self.is_tie else f"**{median}**" if self.median < 1 else median
        return text if self.lowest == self.highest else f"{text} ({lowest} to {highest})"


def ratio_of(ours: Row, theirs: Row, figure: str) -> Ratio:
    top, bottom = (theirs, ours) if figure.endswith("_p50") else (ours, theirs)
    ratios = [above / below for above in rounds_of(top, figure) for below in rounds_of(bottom, figure)]
    return Ratio(top[figure] / bottom[figure], min(ratios), max(ratios))


def comparisons(rows: Rows) -> Iterator[tuple[Row, dict[str, Ratio]]]:
    """Yields each other engine, with a ratio for each figure that it has."""
    for language in LANGUAGES:
        engines = engines_with(rows, language, *COLUMNS)
        ours_by_store = {row["store"]: row for row in engines if row["engine"] == OURS}
        for theirs in sorted(engines, key=lambda row: compared_store(row["store"]) == "SQLite"):
            if theirs["engine"] != OURS and (ours := ours_by_store.get(compared_store(theirs["store"]))):
                yield theirs, {each: ratio_of(ours, theirs, each) for each in COLUMNS if each in ours.keys() & theirs}


def method_label(theirs: Row, figure: str) -> str:
    """Names a difference in how the two engines do the work. The comparison page explains each label."""
    engine, is_python = theirs["engine"], theirs["language"] == "python"
    if figure == "single_and_drain" and not is_python:
        return "merged"
    if figure == "bulk_and_drain" and engine in ("Dramatiq", "SAQ", "Temporal"):
        return "no bulk call"
    if engine == "DBOS" and (figure == "ten_steps_p50" or not is_python):
        return "direct call"
    if figure.endswith("_p50") and engine in ("PgQueuer", "DBOS", "Dramatiq", "SAQ", "OpenWorkflow"):
        return "polled"
    if engine == "Celery":
        return "chain" if figure == "ten_steps_p50" else "native API"
    return ""


def format_cell(theirs: Row, figure: str, ratio: Ratio) -> str:
    label = method_label(theirs, figure)
    return f"{ratio}, *{label}*" if label else str(ratio)


def name_cells(theirs: Row) -> list[str]:
    return [LANGUAGES[theirs["language"]], f"{theirs['engine']} {theirs['version']}", compared_store(theirs["store"])]


def table(rows: Rows) -> str:
    lines = [
        name_cells(theirs) + [format_cell(theirs, each, ratios[each]) if each in ratios else "" for each in COLUMNS]
        for theirs, ratios in comparisons(rows)
    ]
    return format_table(["SDKs", "Compared with", "FlowFabric on", *COLUMNS.values()], lines) if lines else ""


def celery_pairs(rows: Rows) -> Iterator[tuple[str, Row, Row]]:
    """Yields the title of each variant of the settings, with the rows of the adapter and of Celery."""
    for variant, title in CELERY_VARIANTS.items():
        if len(pair := [row for row in engines_with(rows, "python", *JOB_RATES) if row["variant"] == variant]) == 2:
            yield title, pair[0], pair[1]


def celery_headlines(rows: Rows) -> str:
    figures = "single_and_drain", "latency_p50"
    lines = [
        [title, *(str(ratio_of(ours, theirs, figure)) for figure in figures)]
        for title, ours, theirs in celery_pairs(rows)
        if title.startswith("Prefork")
    ]
    return format_table(["Celery's settings", *(COLUMNS[figure] for figure in figures)], lines)


def celery(rows: Rows) -> str:
    """Compares the adapter with Celery in each variant of the settings."""
    columns = JOB_RATES | {"drain": "Drain", "latency_p50": "Job latency", "ten_steps_p50": "Chain of ten, latency"}
    lines = []
    for title, ours, theirs in celery_pairs(rows):
        cpu = [format_number(row["client_cpu"] + row["server_cpu"]) for row in (ours, theirs)]
        lines.append([title, *(str(ratio_of(ours, theirs, figure)) for figure in columns), *cpu])
    return format_table(["Settings", *columns.values(), "Adapter's CPU, µs/job", "Celery's CPU, µs/job"], lines)


def waits(rows: Rows) -> str:
    """Shows the figures of both engines and their ratio at each distance. An unmeasured engine has empty cells."""
    rival = next((f"DBOS {row['version']}" for row in rows if row["engine"] != OURS), "DBOS")
    lines = []
    for variant, distance in DISTANCES.items():
        engines = {row["engine"]: row for row in rows if row["variant"] == variant}
        ours, theirs = engines.get(OURS, {}), engines.get("DBOS", {})
        for figure, title in WAIT_FIGURES.items():
            ratio = str(ratio_of(ours, theirs, figure)) if ours and theirs else ""
            lines.append([distance, title, format_figure(ours, figure), format_figure(theirs, figure), ratio])
    return format_table(["PostgreSQL", "Measurement", OURS, rival, "Times as fast"], lines)


def headlines(rows: Rows) -> str:
    """Shows HEADLINES, followed by FlowFabric's worst result. A clear loss counts as worse than any tie."""
    cells = [(theirs, figure, ratio) for theirs, ratios in comparisons(rows) for figure, ratio in ratios.items()]
    worst = min(cells, key=lambda cell: (cell[2].is_tie or cell[2].median > 1, cell[2].median))
    cells.remove(worst)
    chosen = [
        (theirs, figure, ratio)
        for theirs, figure, ratio in cells
        if HEADLINES.get((theirs["language"], theirs["engine"], theirs["store"])) == figure
    ]
    lines = [
        [*name_cells(theirs), COLUMNS[figure], format_cell(theirs, figure, ratio)]
        for theirs, figure, ratio in (*chosen, worst)
    ]
    return format_table(["SDKs", "Compared with", "FlowFabric on", "Measurement", "Times as fast"], lines)
