"""The ways to submit a run, send it a signal and get its result. All raise RejectedError."""

from __future__ import annotations

import base64
import contextlib
import http.client
import json
import os
import subprocess
import time
from typing import TYPE_CHECKING, Any, Protocol

from cases import RejectedError
from flowfabric import App, FlowFabricError
from servers import program

if TYPE_CHECKING:
    from collections.abc import Iterator

TIMEOUT_S = 3000 if os.environ.get("FF_SOAK") else 300


class Caller(Protocol):
    def submit(self, value: bytes, task: str, queue: str, key: str, tag: str) -> str: ...
    def signal(self, run: str, name: str, value: bytes) -> None: ...
    def result(self, run: str) -> bytes: ...


def to_json(value: Any) -> bytes:
    return json.dumps(value, separators=(",", ":")).encode()


def to_base64(value: bytes) -> str:
    return base64.b64encode(value).decode()


def output_of(*command: str, stdin: bytes = b"") -> bytes:
    done = subprocess.run(command, input=stdin, capture_output=True, timeout=TIMEOUT_S, check=False)
    assert done.returncode >= 0 and b"Sanitizer" not in done.stderr, done.stderr
    if done.returncode:
        raise RejectedError((done.stdout + done.stderr).decode())
    return done.stdout


class Http:
    def __init__(self, port: int) -> None:
        self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT_S)
        self.used_at = time.monotonic()

    def request(self, path: str, body: bytes | None = None) -> Any:
        if time.monotonic() - self.used_at > 30:
            self.connection.close()  # before the server closes it as idle; the request opens a new one
        self.used_at = time.monotonic()
        self.connection.request("GET" if body is None else "POST", path, body, {"Content-Type": "application/json"})
        response = self.connection.getresponse()
        content = response.read()
        assert response.status < 500, content
        if response.status >= 400:
            raise RejectedError(content.decode())
        return json.loads(content)

    def call(self, operation: str, /, **args: Any) -> Any:
        return self.request(f"/v1/ops/{operation}", to_json(args))

    def outcome(self, operation: str, /, **args: Any) -> tuple[str, Any]:
        """Most responses are wrapped in the name of their outcome."""
        response = self.call(operation, **args)
        if isinstance(response, str):
            return response, {}
        first = next(iter(response), "")
        return (first, response[first]) if first[:1].isupper() else ("Ok", response)


class OpsCaller(Http):
    def submit(self, value: bytes, task: str, queue: str, key: str, tag: str) -> str:
        args = {"execution_kind": task, "lane_id": queue, "idempotency_key": key, "tags": {"t": tag}}
        return self.outcome("submit", input_payload=to_base64(value), **args)[1]["execution_id"]

    def signal(self, run: str, name: str, value: bytes) -> None:
        self.call("send_signal", execution_id=run, name=name, payload=to_base64(value))

    def result(self, run: str) -> bytes:
        ended = self.outcome("wait_execution", execution_id=run, timeout_ms=TIMEOUT_S * 900)[1]["execution"]
        if ended["public_state"] != "completed":
            raise RejectedError(ended.get("failure_reason"))
        return base64.b64decode(self.call("get_execution_result", execution_id=run)["payload"])


class RunsCaller(Http):
    def submit(self, value: bytes, task: str, queue: str, key: str, tag: str) -> str:
        fields = to_json({"task": task, "queue": queue, **({"key": key} if key else {})})
        run = self.request("/v1/runs", fields[:-1] + b',"input":' + value + b"}")["id"]
        assert to_json(self.request(f"/v1/runs/{run}")["input"]) == value
        return run

    def signal(self, run: str, name: str, value: bytes) -> None:
        self.request(f"/v1/runs/{run}/signals/{name}", value)

    def result(self, run: str) -> bytes:
        ended = self.request(f"/v1/runs/{run}?wait={TIMEOUT_S - 10}s")
        if ended["state"] != "completed":
            raise RejectedError(ended.get("reason"))
        return to_json(ended["result"])


class SqlCaller(OpsCaller):
    """SQL can only submit."""

    def __init__(self, port: int, database: str) -> None:
        super().__init__(port)
        self.psql = [program("psql"), "-XAtq", "-v", "ON_ERROR_STOP=1", database]

    def submit(self, value: bytes, task: str, queue: str, key: str, tag: str) -> str:
        return self.submit_tagged(value, task, queue, key, {"t": tag})

    def submit_tagged(self, value: bytes, task: str, queue: str, key: str, tags: dict[str, str]) -> str:
        options = f"lane => '{queue}', key => nullif('{key}', ''), tags => '{json.dumps(tags)}'"
        run = self.sql(f"SELECT flowfabric.submit('{task}', '{value.decode()}', {options});")
        self.call("run_scanner", name="submissions")  # the run exists only when an engine has read the row
        return run

    def sql(self, statement: str) -> str:
        return output_of(*self.psql, stdin=statement.encode()).decode().strip()


class ShellCaller:
    def __init__(self, url: str) -> None:
        self.ff = [os.environ["FF"], "--url", url]

    def submit(self, value: bytes, task: str, queue: str, key: str, tag: str) -> str:
        options = ["--queue", queue, *(["--key", key] if key else []), *(["--tag", f"t={tag}"] if tag else [])]
        return output_of(*self.ff, "-q", "submit", task, "--payload", "-", *options, stdin=value).decode().strip()

    def signal(self, run: str, name: str, value: bytes) -> None:
        output_of(*self.ff, "send", run, name, "-", stdin=value)

    def result(self, run: str) -> bytes:
        try:
            output_of(*self.ff, "wait", run)
        except RejectedError:
            raise RejectedError(json.loads(output_of(*self.ff, "get", run, "-o", "json"))["failure_reason"]) from None
        return output_of(*self.ff, "result", run)


class CCaller:
    def __init__(self, url: str) -> None:
        self.program = [os.environ["FF_C_CLIENT"], url]

    def submit(self, value: bytes, task: str, queue: str, key: str, tag: str) -> str:
        return output_of(*self.program, "submit", task, queue, key, tag, stdin=value).decode()

    def signal(self, run: str, name: str, value: bytes) -> None:
        output_of(*self.program, "signal", run, name, stdin=value)

    def result(self, run: str) -> bytes:
        return output_of(*self.program, "result", run)


@contextlib.contextmanager
def sdk_errors() -> Iterator[None]:
    try:
        yield
    except FlowFabricError as error:
        raise RejectedError(str(error)) from None


class PythonCaller:
    def __init__(self, app: App, define: Any) -> None:
        self.app, self.define = app, define

    def submit(self, value: bytes, task: str, queue: str, key: str, tag: str) -> str:
        with sdk_errors():
            return self.define(task).options(queue=queue, key=key or None).submit(**json.loads(value)).id

    def signal(self, run: str, name: str, value: bytes) -> None:
        with sdk_errors():
            self.app.find(run).signal(name, json.loads(value))

    def result(self, run: str) -> bytes:
        with sdk_errors():
            return to_json(self.app.find(run).result(timeout=TIMEOUT_S))
