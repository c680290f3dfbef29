"""prometheus.py SERVER PROMETHEUS PACKAGING: tests the shipped dashboard and alerts in a real Prometheus.

Each query of the dashboard and each side of an alert that compares has to give a value, but for those of what has not
happened. Work that no worker takes has to set off its alert.
"""

import http.client
import json
import re
import sys
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import quote

server, prometheus, packaging = int(sys.argv[1]), int(sys.argv[2]), Path(sys.argv[3])
WAIT_S = 40
# Metrics of Valkey and shards, and of errors that don't occur in this test.
NOT_HERE = re.compile(
    r'ff_store_peak_bytes|ff_shard_|status="429"|status=~"5|ff_(quota|budget)_hit|absent\(|ff_worker_at_capacity'
)
over = threading.Event()


def work() -> None:
    """Generates runs that are submitted, claimed and finished, with some failures and some invalid calls."""
    connection = http.client.HTTPConnection("127.0.0.1", server, timeout=60)

    def ask(operation: str, **arguments: object) -> dict[str, dict[str, dict[str, object]]]:
        connection.request("POST", f"/v1/ops/{operation}", json.dumps(arguments), {"Content-Type": "application/json"})
        answer: dict[str, dict[str, dict[str, object]]] = json.loads(connection.getresponse().read())
        return answer

    worker = {"worker_id": "w", "worker_instance_id": "w1"}
    ask("register_worker", **worker, lanes=["mail"], liveness_ttl_ms=60000)
    while not over.is_set():
        for end in ("complete", "complete", "fail"):
            ask("submit", lane_id="mail", execution_kind="letter", namespace="acme")
            task = ask("claim_task", **worker, lane_ids=["mail"], lease_ttl_ms=60000)["Claimed"]["task"]
            ask("renew", handle=task["handle"])
            ask(end, handle=task["handle"])
        ask("complete", handle="none")
        time.sleep(0.02)


def get(path: str) -> dict[str, list[dict[str, object]]]:
    connection = http.client.HTTPConnection("127.0.0.1", prometheus, timeout=60)
    connection.request("GET", path)
    answer = json.loads(connection.getresponse().read())
    if answer["status"] != "success":
        sys.exit(f"{path}: {answer}")
    data: dict[str, list[dict[str, object]]] = answer["data"]
    return data


def queries() -> Iterator[str]:
    dashboard = json.loads((packaging / "grafana-dashboard.json").read_text())
    for panel in dashboard["panels"]:
        for target in panel.get("targets", []):
            yield re.sub(r'=~"\$\w+"', '=~".*"', target["expr"]).replace("$__rate_interval", "5s")
    for group in get("/api/v1/rules")["groups"]:
        for rule in group["rules"]:  # type: ignore[attr-defined]
            yield re.split(r" (?:[<>]|==) ", rule["query"])[0]


def empty() -> list[str]:
    asked = [query for query in queries() if not NOT_HERE.search(query)]
    if len(asked) < 30:
        sys.exit(f"only {len(asked)} queries")
    return [query for query in asked if not get("/api/v1/query?query=" + quote(query))["result"]]


def firing() -> set[tuple[str, str]]:
    labels = [alert["labels"] for alert in get("/api/v1/alerts")["alerts"] if alert["state"] == "firing"]
    return {(label["alertname"], label.get("lane", "")) for label in labels}  # type: ignore[index, attr-defined]


threading.Thread(target=work, daemon=True).start()
until = time.monotonic() + WAIT_S
while True:
    left, alerts = empty(), firing()
    waits = ("FlowFabricWorkWaits", "nobody") in alerts
    if waits and not left:
        break
    if time.monotonic() > until:
        sys.exit(f"no value: {left}\nfiring: {alerts}")
    time.sleep(0.5)
over.set()
if ("FlowFabricWorkWaits", "mail") in alerts or ("FlowFabricAbsent", "") in alerts:
    sys.exit(f"fires for nothing: {alerts}")
