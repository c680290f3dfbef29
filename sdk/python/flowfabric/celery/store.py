"""The store behind a broker URL, and the runs that belong to a Celery ID.

A value that belongs to no run, such as a saved group, is the input of a *record run*. It is readable at once. Any
worker then completes the run, so that retention deletes it.
"""

import contextlib
import json
import urllib.parse
from collections.abc import Iterator, Mapping
from typing import Any

from celery.exceptions import ImproperlyConfigured
from kombu.exceptions import OperationalError

from .._client.submission import submit_calls
from ..app import App
from ..call import Call, Options
from ..errors import FlowFabricError, ServerAway
from ..run import Run

Fields = dict[str, Any]

SCHEME = "flowfabric"
ID_TAG = "celery.id"
RECORD_TASK = "celery.record"  # also its queue
APP_OPTIONS = ("token", "encryption_keys", "outage_timeout")
PAGE_RUNS = 20
MAX_SENT = 20_000
DAY_S = 86_400
FINISHED = ("completed", "failed", "cancelled", "timed_out")
URL_ADVICE = (
    "Use a value such as flowfabric+postgres://db/shop, flowfabric+http://host:9090 or flowfabric+sqlite:runs.db."
)


def is_flowfabric_url(url: object) -> bool:
    return isinstance(url, str) and (url == SCHEME or url.startswith((f"{SCHEME}+", f"{SCHEME}:")))


def create_app(url: str, options: Mapping[str, Any]) -> App:
    location = url.removeprefix(f"{SCHEME}+")
    if is_flowfabric_url(location) or location.startswith("sqlite://"):  # SQLAlchemy and ff read the latter differently
        raise ImproperlyConfigured(f"Invalid broker URL {url.rpartition('@')[2]!r}. {URL_ADVICE}")
    chosen = {name: options[name] for name in APP_OPTIONS if name in options}
    try:
        return App(location.removeprefix("sqlite:"), **chosen)
    except FlowFabricError as error:
        raise ImproperlyConfigured(f"Invalid broker_url or broker_transport_options: {error}") from error


@contextlib.contextmanager
def translating_outages() -> Iterator[None]:
    """Applications catch Celery's error. kombu doesn't retry it, which could otherwise create a second run."""
    try:
        yield
    except ServerAway as outage:
        raise OperationalError(str(outage)) from outage


class Store:
    def __init__(self, url: str, options: Mapping[str, Any]) -> None:
        self.client = create_app(url, options).client
        self.sent: dict[str, str | None] = {}  # run IDs by task ID

    def get(self, path: str, wait_ms: int = 0, **query: object) -> Fields:
        text = urllib.parse.urlencode(query | ({"wait": f"{wait_ms}ms"} if wait_ms else {}))
        with translating_outages():
            response: Fields = self.client.request("GET", f"{path}?{text}", waiting_ms=wait_ms)
        return response

    def submit(self, task: str, value: Fields, options: Options, retention_s: float = 0, **call: Any) -> Run[Any]:
        return self.submit_calls([make_call(task, value, options, retention_s, **call)])[0]

    def submit_calls(self, calls: list[Call[Any]]) -> list[Run[Any]]:
        with translating_outages():
            return self.client.perform(submit_calls(self.client, calls))

    def note_sent(self, task_id: str, run_id: str | None) -> None:
        """Waiting for a task that this process has sent then needs no search for its run."""
        if len(self.sent) >= MAX_SENT:
            self.sent.clear()
        self.sent[task_id] = run_id

    def list_runs(self, **query: object) -> Iterator[Fields]:
        """Newest first."""
        while True:
            page = self.get("/v1/runs", 0, **{"limit": PAGE_RUNS} | query)
            yield from page["runs"]
            if not page.get("next"):
                return
            query["after"] = page["next"]

    def write_record(self, tag: str, name: str, value: object, retention_s: float) -> str:
        """Returns the record's run ID."""
        return self.submit(RECORD_TASK, {"value": value}, Options(RECORD_TASK, tags={tag: str(name)}), retention_s).id

    def read_record(self, run_id: str) -> Any:
        return self.client.keys.decrypt(self.get(f"/v1/runs/{run_id}")["input"], "input")["value"]

    def find_record(self, tag: str, name: str) -> Any:
        """Returns the value that was written last, or None."""
        record = next(self.list_runs(tag=f"{tag}={name}"), None)
        return record and self.read_record(record["id"])


def make_call(task: str, value: Fields, options: Options, retention_s: float = 0, **call: Any) -> Call[Any]:
    policy: Fields = {"auto_reclaim_delay_ms": 0}
    if retention_s:
        policy["stream_policy"] = {"retention_ttl_ms": round(retention_s * 1000)}
    call |= {"task": task, "input": to_text(value), "options": options, "policy": policy, "definition": None}
    return Call[Any](returns=lambda: Any, **call)


def to_text(value: object) -> str:
    return json.dumps(value, separators=(",", ":"))


stores: dict[str, Store] = {}


def get_store(url: str, options: Mapping[str, Any]) -> Store:
    """Celery creates many connections and backends. They share one client, which survives a fork."""
    key = repr([url, *map(options.get, APP_OPTIONS)])
    return stores.get(key) or stores.setdefault(key, Store(url, options))


def store_of(app: Any) -> Store:
    url = app.conf.broker_write_url
    if not is_flowfabric_url(url):
        raise ImproperlyConfigured(f'The result backend "{SCHEME}" needs a FlowFabric broker_url. {URL_ADVICE}')
    return get_store(url, store_options(app.conf))


def store_options(conf: Any) -> Fields:
    """An application that turns off `task_publish_retry` wants an error as soon as a connection would time out."""
    options = dict(conf.broker_transport_options or {})
    if not conf.task_publish_retry and conf.broker_connection_timeout:
        options.setdefault("outage_timeout", conf.broker_connection_timeout)
    return options
