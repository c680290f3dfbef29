"""Minimal clients of the HTTP API and the worker protocol. They don't batch or retry, so each call is one request."""

import http.client
import json
import uuid
from typing import Any

LEASE_MS = 3_600_000


class RequestFailed(Exception):
    """`status` is 0 if there was no response."""

    def __init__(self, path: str, status: int, text: str) -> None:
        super().__init__(f"{path}: status {status}: {' '.join(text.split())[:400]}")
        self.status = status
        self.is_retryable = status in (0, 429, 502, 503, 504) or '"retryable":true' in text


class Client:
    """One connection to a port of 127.0.0.1."""

    def __init__(self, port: int, timeout_s: float = 120, token: str = "") -> None:
        self.token = token
        self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=timeout_s)

    def close(self) -> None:
        self.connection.close()

    def request(self, path: str, body: object = None) -> Any:
        """Sends a POST if there is a body, and otherwise a GET."""
        headers = {"Authorization": f"Bearer {self.token}"} if self.token else {}
        try:
            if body is None:
                self.connection.request("GET", path, headers=headers)
            else:
                headers["Content-Type"] = "application/json"
                self.connection.request("POST", path, json.dumps(body).encode(), headers)
            response = self.connection.getresponse()
            text = response.read().decode()
        except (OSError, http.client.HTTPException) as error:
            self.close()
            raise RequestFailed(path, 0, repr(error)) from error
        if response.status >= 300:
            raise RequestFailed(path, response.status, text)
        return json.loads(text) if "json" in response.getheader("Content-Type", "") else text


def is_ready(port: int) -> bool:
    client = Client(port)
    try:
        client.request("/readyz")
    except RequestFailed:
        return False
    finally:
        client.close()
    return True


class Worker(Client):
    """Submits and executes the runs of one task. The limit of a `tenant` always has free slots."""

    def __init__(self, port: int, task: str = "job", tenant: str = "", token: str = "") -> None:
        super().__init__(port, token=token)
        self._id = str(uuid.uuid4())
        self._task = task
        self._submission = {"task": task, "limits": [f"tenant:{tenant}"]} if tenant else {"task": task}
        limits = [{"name": "tenant:*", "running": 1000}]
        self._call("register", protocol=1, lease_ms=LEASE_MS, tasks=[{"name": task}], limits=limits)

    def submit(self) -> str:
        return str(self.request("/v1/runs", self._submission)["id"])

    def submit_many(self, count: int) -> list[str]:
        return [run["id"] for run in self.request("/v1/runs/batch", {"runs": [self._submission] * count})["runs"]]

    def claim(self, count: int = 1, wait_ms: int = 1000) -> list[str]:
        """Returns the leases."""
        wanted = {"queues": [self._task], "tasks": [self._task], "max": count, "wait_ms": wait_ms}
        response = self._call("claim", request_id=str(uuid.uuid4()), lease_ms=LEASE_MS, **wanted)
        return [run["lease"] for run in response.get("runs", ())]

    def send(self, command: str, leases: list[str], **fields: object) -> None:
        response = self._call("commands", commands=[{"type": command, "lease": lease, **fields} for lease in leases])
        if not leases or any("error" in result for result in response["results"]):
            raise RequestFailed(command, 200, json.dumps(response))

    def _call(self, name: str, **fields: object) -> Any:
        return self.request(f"/v1/worker/{name}", {"worker": self._id, **fields})
