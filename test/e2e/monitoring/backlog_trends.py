"""The overview says whether each queue will catch up, and reports a backlog that keeps growing (OM-4)."""

import contextlib
import json
import pathlib
import uuid
from typing import Any

from e2e.monitoring.backlog_gauges import get, submit
from e2e.runs.published_events import post
from servers import FfServer, dev_server, run_cases, running, until

MINUTE_MS = 60_000


def serving_with_test_clock(work: pathlib.Path) -> contextlib.AbstractContextManager[FfServer]:
    server = dev_server("memory:", work / "server.log")
    server.environment["FF_TEST_CLOCK"] = "1"
    return running(server)


def sample(server: FfServer, size: int, after_ms: int = 0) -> tuple[dict[str, Any], list[dict[str, Any]]]:
    """Waits for the size, and then for a sample after that time. Returns the trend and the growing backlogs."""

    def read(age_ms: int) -> tuple[dict[str, Any], list[dict[str, Any]]] | None:
        overview = json.loads(get(server, "v1/overview"))
        trend = next(iter(overview["backlog"]["trends"]), {})
        if trend.get("size", 0) != size or trend.get("more") or trend["samples"][0][0] < age_ms:
            return None
        return trend, [incident for incident in overview["incidents"] if incident["cause"] == "backlog_growing"]

    trend, growing = until(lambda: read(0))
    if not after_ms:
        return trend, growing
    server.call("advance_clock", by_ms=after_ms)
    return until(lambda: read(trend["samples"][0][0] + after_ms))


def claim(server: FfServer, count: int) -> None:
    request = {"worker": "w", "lease_ms": 3_600_000, "queues": ["mail"], "max": 50}
    for _ in range(count // 50):
        assert len(post(server, "worker/claim", request_id=str(uuid.uuid4()), **request)["runs"]) == 50


def case_flood(work: pathlib.Path) -> None:
    with serving_with_test_clock(work) as server:
        submit(server, 650, task="email", queue="mail")
        claim(server, 50)
        assert sample(server, 600)[0]["direction"] == "unknown"
        assert sample(server, 600, MINUTE_MS)[0]["direction"] == "steady"
        submit(server, 300, task="email", queue="mail")
        trend, growing = sample(server, 900)
        assert (trend["direction"], growing) == ("growing", []), "one burst is no incident"
        assert sample(server, 900, MINUTE_MS)[0]["direction"] == "steady"
        submit(server, 300, task="email", queue="mail")
        trend, growing = sample(server, 1200)
        assert growing == [{"cause": "backlog_growing", "queue": "mail", "count": 1200, "per_minute": 300}], trend
        assert trend["samples"] == [[2 * MINUTE_MS, 600], [MINUTE_MS, 900], [0, 1200]]

        sample(server, 1200, MINUTE_MS)
        claim(server, 200)
        trend, growing = sample(server, 1000)
        assert (trend["direction"], trend["per_minute"], trend["drain_ms"]) == ("draining", 200, 5 * MINUTE_MS)
        assert growing == []


def case_stalled(work: pathlib.Path) -> None:
    """The claimed runs stay running, as those of a killed worker do."""
    with serving_with_test_clock(work) as server:
        submit(server, 600, task="email", queue="mail")
        assert sample(server, 600, 5000)[0]["direction"] == "stalled", "no run is running"
        for size in range(550, 300, -50):
            claim(server, 50)
            trend = sample(server, size, 4000)[0]
        assert trend["direction"] == "draining"
        trend = sample(server, 350, 9000)[0]
        assert (trend["direction"], "drain_ms" in trend) == ("stalled", False)


def case_throttled(work: pathlib.Path) -> None:
    """The backlog has been shrinking, but the rest of it waits for an hour."""
    with serving_with_test_clock(work) as server:
        server.call("set_limit", limit="smtp", per="1h=100")
        submit(server, 150, task="email", queue="mail", limits=["smtp"])
        sample(server, 150, 20_000)
        claim(server, 100)
        trend = sample(server, 50)[0]
        assert (trend["direction"], "drain_ms" in trend) == ("throttled", False)


def case_paused(work: pathlib.Path) -> None:
    with serving_with_test_clock(work) as server:
        submit(server, 200, task="email", queue="mail")
        server.call("set_lane_state", lane_id="mail", state="paused")
        for size in (200, 400, 600):
            trend, growing = sample(server, size, MINUTE_MS)
            assert (trend["direction"], growing) == ("paused", [])
            submit(server, 200, task="email", queue="mail")
        server.call("set_lane_state", lane_id="mail", state="active")
        until(lambda: sample(server, 800)[0]["direction"] != "paused")
        trend, growing = sample(server, 800, MINUTE_MS)
        assert (trend["direction"], growing) == ("stalled", []), "a resume is no growth"


if __name__ == "__main__":
    run_cases([case_flood, case_stalled, case_throttled, case_paused])
