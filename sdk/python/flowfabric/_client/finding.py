"""Looks up runs by key, by ID and by filter."""

from __future__ import annotations

import re
import urllib.parse
from collections.abc import Collection, Mapping
from typing import TYPE_CHECKING, Any

from .._encryption.keyring import Keyring
from .._encryption.responses import decrypt_description
from .._transport.connection import Request
from .._transport.exchange import Exchange, call_operation
from ..call import is_list_of_strings
from ..errors import BadValue, FlowFabricError, RunNotFound, ServerAway
from ..run_counts import RunCounts
from .recording import find_once

if TYPE_CHECKING:
    from ..descriptions import RunDescription

IS_ID = re.compile(r"(\d+\.|\{fp:\d+\}:)[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
PAGE_RUNS = 200


def find_same_run_id(key: object, task: str | None) -> Exchange[str]:
    """Like `find_run_id`, but a task function finds the same run in every invocation."""
    if not isinstance(key, str) or IS_ID.fullmatch(key):
        return find_run_id(key, task)
    return find_once(task, key, lambda: find_run_id(key, task))


def find_run_id(key: object, task: str | None) -> Exchange[str]:
    """`key` is a key or an ID. A `task` of None matches every task."""
    if not isinstance(key, str):
        raise BadValue("key", f"expected a string, got {key!r}", "pass the key of the run, or run.id")
    try:
        answer = yield from call_operation("find_executions", idempotency_key=key, execution_kind=task)
    except ServerAway as outage:
        if not IS_ID.fullmatch(key):
            raise
        advice = f"{outage.advice}; if a shard is down, pass the run's key to the task's find instead of its ID"
        raise ServerAway(str(outage).removesuffix(f": {outage.advice}"), advice=advice) from None
    found = answer.body["execution_ids"]
    if not found and IS_ID.fullmatch(key):
        run = (yield from call_operation("describe_execution", execution_id=key)).body.get("execution")
        found = [key] if run and task in (None, run.get("execution_kind")) else []
    if not found:
        word = "id" if IS_ID.fullmatch(key) else "key"
        advice = "pass run.id or the key from options(key=…), or look for the run with `ff list`"
        said = f"no run has the {word} {key!r}"
        raise RunNotFound(said, code="execution_not_found", field="key", advice=advice)
    if len(found) > 1:
        raise FlowFabricError(
            f"runs of several tasks have the key {key!r}",
            code="config",
            field="key",
            advice="call find on the task instead of the app, as in order.find(key)",
        )
    return str(found[0])


class RunPages:
    """The position in a list of runs."""

    def __init__(
        self,
        filters: Mapping[str, object],
        status: str | Collection[str] | None,
        tags: Mapping[str, str] | None,
        limit: int | None,
        dismissed: bool | None = None,
    ) -> None:
        if limit is not None and (type(limit) is not int or limit < 0):
            raise BadValue("limit", f"{limit!r} is not a valid limit", "use an integer of 0 or more")
        if dismissed is not None and type(dismissed) is not bool:
            raise BadValue("dismissed", f"expected True or False, got {dismissed!r}", "omit it to list all runs")
        statuses = [status] if isinstance(status, str) else status
        if statuses is not None and not (statuses and is_list_of_strings(statuses)):
            raise BadValue("status", f"{status!r} is not a status or a list of them", 'use a value such as "failed"')
        if tags is not None and not (hasattr(tags, "items") and is_list_of_strings([*tags, *tags.values()])):
            raise BadValue("tags", f"expected a dict of strings, got {tags!r}", 'use a value such as {"user": "7"}')
        for name, value in filters.items():
            if value is not None and (not isinstance(value, str) or not value):
                raise BadValue(name, f"expected a non-empty string, got {value!r}", "omit it to list all runs")
        self._query = [(name, str(value)) for name, value in filters.items() if value is not None]
        self._query += [("status", ",".join(statuses))] if statuses else []
        self._query += [("tag", f"{name}={value}") for name, value in (tags or {}).items()]
        self._query += [] if dismissed is None else [("dismissed", str(dismissed).lower())]
        self._remaining = limit
        self._after: list[tuple[str, str]] = []
        self.has_more = limit != 0

    def count(self) -> Exchange[RunCounts]:
        counted = yield Request("GET", f"/v1/counts?{urllib.parse.urlencode(self._query, errors='surrogatepass')}")
        return RunCounts({status: count for status, count in counted["counts"].items() if count}, counted["more"])

    def read_next(self, keys: Keyring) -> Exchange[list[RunDescription]]:
        """A page can be empty even if more follow."""
        from ..descriptions import read_run  # slow to import

        size = min(self._remaining or PAGE_RUNS, PAGE_RUNS)
        query = urllib.parse.urlencode([*self._query, *self._after, ("limit", size)], errors="surrogatepass")
        page: dict[str, Any] = yield Request("GET", f"/v1/runs?{query}")
        if self._remaining is not None:
            self._remaining -= len(page["runs"])
        self._after = [("after", page.get("next", ""))]
        self.has_more = bool(page.get("next")) and self._remaining != 0
        return [read_run(decrypt_description(keys, run)) for run in page["runs"]]
