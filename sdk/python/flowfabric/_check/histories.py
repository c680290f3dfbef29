"""Reads runs in the form of a claim, without claiming them."""

import urllib.parse
from collections.abc import Container, Iterator

from .._transport.client import Client
from ..runtime.machine.history import Fields

PAGE_RUNS = 200
UNFINISHED = (
    "scheduled,queued,throttled,paused,running,sleeping,retrying,awaiting_signal,awaiting_approval,awaiting_children"
)


def list_open_runs(client: Client, task: str | None) -> Iterator[Fields]:
    """Yields the started, unfinished runs, newest first. A large run has `more`, and needs `read_run`."""
    page: Fields = {"next": None}
    while "next" in page:
        page = get(client, "/v1/histories", task=task, limit=PAGE_RUNS, after=page["next"])
        yield from page["runs"]


def count_other_runs(client: Client, defined: Container[str]) -> Iterator[tuple[str, int]]:
    """Yields the other registered tasks that have unfinished runs, started or not. Counts are lower bounds."""
    page: Fields = {"next": None}
    while "next" in page:
        page = get(client, "/v1/tasks", after=page["next"])
        for name in (task["name"] for task in page["tasks"] if task["name"] not in defined):
            if count := sum(get(client, "/v1/counts", task=name, status=UNFINISHED)["counts"].values()):
                yield name, count


def read_run(client: Client, id_or_key: str, task: str | None = None) -> Fields:
    """Returns the run with all of its steps."""
    stored = get(client, history_path(id_or_key), task=task)
    while stored.get("more"):
        path, history = history_path(stored["run"]), stored["history"]
        page = get(client, path, after=history["steps"][-1]["seq"])
        if page.get("history", {}).get("id") == history["id"]:
            page["history"]["steps"][:0] = history["steps"]
            stored |= {"more": False, **page}
        else:  # the run was retried or has continued as new
            stored = get(client, path)
    return stored


def history_path(id_or_key: str) -> str:
    return f"/v1/runs/{urllib.parse.quote(id_or_key, safe='', errors='surrogatepass')}/history"


def get(client: Client, path: str, **query: object) -> Fields:
    given = {name: value for name, value in query.items() if value is not None}
    return dict(client.request("GET", f"{path}?{urllib.parse.urlencode(given, errors='surrogatepass')}"))
