"""Formats the rows of bench/results.json as the tables of the docs. To publish a new table, add it to BLOCKS."""

from collections.abc import Callable

from distance.table import format_distance
from peers import ratios, report
from peers.report import Rows, format_number, format_table

RUN_COSTS = {
    "database_cpu": "Database CPU, µs",
    "server_cpu": "`ff-server` CPU, µs",
    "python_cpu": "Python CPU, µs",
}
LOADS = {1: (10, 100), 64: (1000, 5000)}  # runs in flight, and the runs a second to which that cost applies
HEADROOM = 2


def table_of(**headings: str) -> Callable[[Rows], str]:
    """Returns a formatter with one column for each named field. A missing field leaves its cell empty."""

    def cell(value: str | float | None) -> str:
        if isinstance(value, str):
            return value
        return f"{value:,}" if isinstance(value, int) else format_number(value)

    return lambda rows: format_table([*headings.values()], ([cell(row.get(key)) for key in headings] for row in rows))


def hardware_estimate(costs: Rows) -> str:
    """Projects the cores that each load needs."""
    rows = []
    for cost in costs:
        for load in LOADS[cost["in_flight"]]:
            cores = [load * cost[part] / 1e6 * HEADROOM for part in ("database_cpu", "server_cpu", "python_cpu")]
            rows.append([cost["store"], f"{load:,}", *(f"{float(f'{value:.2g}'):,g}" for value in cores)])
    header = ["Store", "Runs/s", "Database cores", "`ff-server` cores", "Python cores"]
    return format_table(header, rows)


def summarize_retention(samples: Rows) -> str:
    """Shows whether the store still grows in the second half of the steady load."""
    rows = samples[len(samples) // 2 :]

    def span(field: str) -> str:
        return " to ".join(format_number(bound(row[field] for row in rows)) for bound in (min, max))

    return (
        f"From minute {span('minute')}, the tables took {span('tables')} MB and the indexes {span('indexes')} MB.\n"
        f"The median claim took {span('p50')} ms, and the 99th percentile was {span('p99')} ms.\n"
    )


BACKLOG = {"store": "Store", "shape": "Backlog", "runs": "Runs"}
BACKLOG_PHASES = {phase: phase.title() for phase in ("counted", "paused", "resumed", "cancelled", "deleted")}
backlog_latencies = table_of(**BACKLOG, counted_usual="Usual p95, ms", **BACKLOG_PHASES)
backlog_costs = table_of(
    **BACKLOG,
    count_error="Worst count, % off",
    count_cpu="Counting, % of a core",
    removed="Removed",
    cancel_cpu="Cancel, µs",
    cancel_ratio="Growth",
    delete_cpu="Delete, µs",
    ff_mb="`ff`, MB",
)


def backlog_tables(rows: Rows) -> str:
    """Formats the latencies of the rows that have them, and the costs of all rows."""
    return f"{backlog_latencies([row for row in rows if 'counted' in row])}\n{backlog_costs(rows)}"


# The part of a name before the first dot is the section that supplies the rows.
BLOCKS: dict[str, Callable[[Rows], str]] = {
    "access": table_of(feature="Feature", workload="Workload", cost="Cost"),
    "capacity.cost": table_of(store="Store", in_flight="Runs in flight", **RUN_COSTS),
    "capacity.estimate": hardware_estimate,
    "celery": ratios.celery,
    "celery.headlines": ratios.celery_headlines,
    "console": table_of(page="Data", ms="Slowest request, median of 5, ms"),
    "costs": table_of(title="Measurement", median="Median", lowest="Lowest", highest="Highest", pairs="Pairs"),
    "distance": format_distance,
    "distant": ratios.table,
    "engine": table_of(work="Workload", store="Store", per_s="Lifecycles/s", p50_ms="p50, ms", p99_ms="p99, ms"),
    "footprint": table_of(store="Store", run="Run", stored="Stored, bytes", log="Log, bytes", trips="Round trips"),
    "in-use": report.in_use,
    "isolated": report.isolated,
    "large-backlog": backlog_tables,
    "large-burst": table_of(store="Store", runs="Runs", idle="Idle, MB", one="1 client, MB", many="32 clients, MB"),
    "large-family": table_of(
        store="Store",
        action="Action",
        delay="Slowest heartbeat, ms",
        delay_cpu="Most CPU during a heartbeat, ms",
        memory="Added memory, MB",
        cpu="Total CPU, s",
    ),
    "large-overload": table_of(store="Store", usual="At capacity", overloaded="At twice that", ratio="Ratio"),
    "large-permits": table_of(store="Store", plain="Plain run, s", limited="Limited run, s", ratio="Ratio"),
    "large-stores": table_of(
        store="Store",
        call="Call",
        small_cpu="CPU, small, ms",
        large_cpu="CPU, large, ms",
        cpu_ratio="CPU ratio",
        latency_ratio="Latency ratio",
    ),
    "no-history": ratios.table,
    "peers.headlines": ratios.headlines,
    "peers.speedups": ratios.table,
    "peers.tables": report.tables,
    "retention": table_of(
        minute="Minute", runs="Stored runs", tables="Tables, MB", indexes="Indexes, MB", p50="Claim, ms", p99="p99, ms"
    ),
    "retention.summary": summarize_retention,
    "shards": table_of(measure="Cost of a run", ordinary="No shards", sharded="3 shards", gain="Median ratio"),
    "waits": ratios.waits,
}
