"""An ff-server of a test's own, and a client for its JSON routes and server-sent events."""

from __future__ import annotations

import contextlib
import dataclasses
import hashlib
import http.client
import json
import os
import pathlib
import re
import subprocess
import sys
import traceback
from typing import TYPE_CHECKING, Any

from servers import FfServer, temporary_folder

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

PATIENCE_S = 120
SCOPES = ["read", "submit", "work", "admin", "work+submit", "read+submit+work+admin"]
ALL_SCOPES = SCOPES[-1]
ROLES = ["operate", "viewer", "operator", "administrator"]


@dataclasses.dataclass
class Response:
    status: int
    headers: http.client.HTTPMessage
    text: str

    @property
    def json(self) -> Any:
        return json.loads(self.text)

    @property
    def problem(self) -> tuple[int, str | None, str | None]:
        """The status, the error code and the field at fault."""
        body = self.json
        return self.status, body.get("code"), body.get("context", {}).get("field")


class Server(FfServer):
    """Requires a bearer token. Each entry of SCOPES is also the token that has those scopes."""

    def __init__(self, folder: pathlib.Path, store_url: str, **environment: str) -> None:
        hashes = ",".join(f"{scopes}:{hashlib.sha256(scopes.encode()).hexdigest()}" for scopes in SCOPES + ROLES)
        settings = {"FF_API_TOKEN_HASHES": hashes, **environment}
        super().__init__(store_url, folder / f"server-{id(self)}.log", settings, folder=folder, any_port=True)
        self.start()

    def stop(self) -> None:
        super().stop()
        assert self.process.returncode == 0, self.output()[-4000:]

    def send(
        self, method: str, path: str, body: Any = None, token: str | None = ALL_SCOPES, **headers: str
    ) -> http.client.HTTPConnection:
        """Sends a request without waiting for its response. A body that is a string is sent as it is."""
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE_S)
        sent = {name.replace("_", "-"): value for name, value in headers.items()}
        sent["Content-Type"] = "application/json"
        if token:
            sent["Authorization"] = f"Bearer {token}"
        text = body if isinstance(body, str) or body is None else json.dumps(body)
        connection.request(method, path, None if text is None else text.encode(), sent)
        return connection

    def request(
        self, method: str, path: str, body: Any = None, token: str | None = ALL_SCOPES, **headers: str
    ) -> Response:
        return receive(self.send(method, path, body, token, **headers))

    def ok(self, method: str, path: str, body: Any = None) -> Any:
        response = self.request(method, path, body)
        assert response.status == 200, (path, response.status, response.text[:1000])
        return response.json

    def operation(self, operation: str, /, **arguments: Any) -> Any:
        return self.ok("POST", f"/v1/ops/{operation}", arguments)

    def submit(self, task: str, **fields: Any) -> str:
        return str(self.ok("POST", "/v1/runs", {"task": task, **fields})["id"])

    def process_status(self, field: str) -> int:
        """A number from /proc, such as `Threads` or `VmRSS`."""
        found = re.search(rf"^{field}:\s*(\d+)", pathlib.Path(f"/proc/{self.process.pid}/status").read_text(), re.M)
        assert found
        return int(found[1])

    def ff(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        environment = dict(os.environ, FF_URL=f"http://127.0.0.1:{self.port}", FF_API_TOKEN=ALL_SCOPES)
        command = [os.environ["FF"], *arguments]
        return subprocess.run(command, env=environment, capture_output=True, text=True, check=False)


def receive(connection: http.client.HTTPConnection) -> Response:
    with contextlib.closing(connection):
        response = connection.getresponse()
        return Response(response.status, response.headers, response.read().decode())


class EventReader:
    """Reads server-sent events as a browser does."""

    def __init__(self, server: Server, path: str, token: str | None = ALL_SCOPES, **headers: str) -> None:
        self.response = server.send("GET", path, None, token, **headers).getresponse()
        assert self.response.status == 200, self.response.read()
        assert self.response.headers["Content-Type"] == "text/event-stream"

    def next(self) -> tuple[str, Any] | None:
        """Returns the name and the data of the next event, or None if the server has closed the stream."""
        fields: dict[str, str] = {}
        while line := self.response.readline().decode():
            name, _, value = line.rstrip("\n").partition(": ")
            if name:
                assert name not in fields, line
                fields[name] = value
            elif fields:
                data = json.loads(fields["data"])
                assert fields.get("id") == (str(data["id"]) if "id" in data else None)
                return fields.get("event", "message"), data
        return None

    def rest(self) -> list[tuple[str, Any]]:
        with contextlib.closing(self.response):
            return list(iter(self.next, None))


@contextlib.contextmanager
def serving(store_url: str = "sqlite:test.db", **environment: str) -> Iterator[Server]:
    with temporary_folder() as folder:
        server = Server(folder, store_url, **environment)
        try:
            yield server
            server.stop()
        finally:
            server.kill()


def run_cases(server: Server, cases: Sequence[Callable[[Server], None]]) -> None:
    """Runs the cases that the command line names, or all of them. Exits with 1 if any failed."""
    failed = []
    for case in cases:
        if sys.argv[1:] and case.__name__ not in sys.argv[1:]:
            continue
        try:
            case(server)
            print(f"ok {case.__name__}", flush=True)
        except Exception:
            traceback.print_exc()
            failed.append(case.__name__)
    if failed:
        sys.exit(f"failed: {', '.join(failed)}\n{server.log.read_text()[-3000:]}")
