"""An ff-server, and a minimal client for its operations."""

import contextlib
import http.client
import json
import os
import re
from pathlib import Path
from typing import Any

from .daemon import Daemon, running
from .host import HOST, free_port
from .polling import TIMEOUT_S

LISTENING = re.compile(r'listening.*port[":=]+(\d+)\D')  # in either log format
DEV_SETTINGS = {"FF_DEV_MODE": "1", "FF_LANES": "images", "FF_SHUTDOWN_GRACE_MS": "3000"}


class CallFailed(Exception):
    """An operation returned an error."""


class FfServer(Daemon):
    """Runs `program`, or else $FFSERVER, with the environment variables in `settings`.

    The server has the same port after a restart, and is up when /readyz succeeds. With `any_port`, which works on every
    operating system, the server chooses a port at each start, and is up when it has logged that port.
    """

    def __init__(
        self,
        store_url: str,
        log: Path,
        settings: dict[str, str] | None = None,
        *,
        program: str | Path | None = None,
        folder: Path = Path(),
        any_port: bool = False,
    ) -> None:
        self.store_url = store_url
        self.port = 0 if any_port else free_port()
        command = [str(program or os.environ["FFSERVER"]), "--listen", f"{HOST}:{self.port}"]
        super().__init__(command, folder, log, self._read_port if any_port else self.ready)
        self.environment = {**(settings or {}), "FF_STORE_URL": store_url}

    @property
    def origin(self) -> str:
        return f"http://{HOST}:{self.port}"

    def use_build(self, build: Path) -> None:
        """Selects the program and the store modules in that folder for the next start."""
        self.command[0] = str(build / "ff-server")
        self.environment["FF_MODULE_DIR"] = str(build)

    def ask(self, method: str, path: str, body: str | None = None) -> tuple[int, Any]:
        """Sends a request on a new connection, and returns the status and the JSON of the response."""
        with contextlib.closing(http.client.HTTPConnection(HOST, self.port, timeout=TIMEOUT_S)) as connection:
            connection.request(method, path, body, {"Content-Type": "application/json"})
            response = connection.getresponse()
            return response.status, json.loads(response.read() or "null")

    def call(self, operation: str, **args: object) -> Any:
        """Calls an operation that must succeed."""
        status, response = self.ask("POST", f"/v1/ops/{operation}", json.dumps(args))
        if status != 200:
            raise CallFailed(f"{operation}: {status} {response}")
        return members(response)

    def ready(self) -> bool:
        return self.ask("GET", "/readyz")[0] == 200

    def _read_port(self) -> bool:
        if found := LISTENING.search(self.output()):
            self.port = int(found[1])
        return bool(found)


def members(response: Any) -> Any:
    """Returns the fields of a result, which may be wrapped in an outcome such as {"Created": {...}}."""
    inner = list(response.values()) if isinstance(response, dict) else []
    return inner[0] if len(inner) == 1 and isinstance(inner[0], dict) else response


def dev_server(store_url: str, log: Path, build: Path | None = None) -> FfServer:
    """Returns a server that accepts a store without durability, and shuts down quickly."""
    server = FfServer(store_url, log, DEV_SETTINGS)
    if build:
        server.use_build(build)
    return server


def serving(store_url: str, work: Path) -> contextlib.AbstractContextManager[FfServer]:
    return running(dev_server(store_url, work / "server.log"))
