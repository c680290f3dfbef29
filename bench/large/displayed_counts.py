"""Reads the size of a backlog from every interface that displays it."""

import contextlib
import re
from collections.abc import Callable

from distance.client import Client

WAITING = ("queued", "throttled", "paused")


def sum_metric(metrics: str, name: str, label: str) -> int:
    lines = re.findall(rf'^{name}{{(.*state="(?:waiting|rate_limited)".*)}} (\S+)$', metrics, re.MULTILINE)
    return round(sum(float(value) for labels, value in lines if label in labels))


def sum_numbers(pattern: str, text: str) -> int:
    """Adds up the numbers in the first group of each match."""
    found = " ".join(re.findall(pattern, text, re.MULTILINE))
    return sum(map(int, re.findall(r"\b\d+\b", found.replace(",", ""))))


def read_displayed_counts(port: int, name: str, ff: Callable[..., str]) -> dict[str, int]:
    """`name` is the backlog's task and queue. A lower bound counts as its number."""

    def waiting(counts: dict[str, int]) -> int:
        return sum(counts.get(status, 0) for status in WAITING)

    with contextlib.closing(Client(port)) as client:
        overview, metrics = client.request("/v1/overview?failed=false"), client.request("/metrics")
        counts = {
            f"/v1/counts?{kind}": waiting(client.request(f"/v1/counts?{kind}={name}")["counts"])
            for kind in ("queue", "task")
        }
    for kind in "queue", "task":
        rows = overview["backlog"][f"{kind}s"]
        counts[f"the console's {kind}s"] = sum(waiting(row["counts"]) for row in rows if row[kind] == name)
    header, *rows = (line.split() for line in ff("queues", "-o", "wide").lower().splitlines())
    cells = next(dict(zip(header, row, strict=False)) for row in rows if row[0] == name)
    return counts | {
        "ff queues": sum_numbers(r".+", " ".join(cells[status] for status in WAITING)),
        "ff stats": sum_numbers(rf"([\d,]+)\+? (?:{'|'.join(WAITING)})", ff("stats", name, "-o", "wide")),
        "ff_queue_runs": sum_metric(metrics, "ff_queue_runs", f'queue="{name}"'),
        "ff_executions": sum_metric(metrics, "ff_executions", f'lane="{name}"'),
        "ff_work_executions": sum_metric(metrics, "ff_work_executions", f'kind="{name}"'),
    }
