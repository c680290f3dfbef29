"""The embedded server on macOS and Windows. A process `ff-server --join` starts it and holds the locks."""

import json
import logging
import os
import subprocess
import threading
import weakref
from collections.abc import Callable, Mapping

from .._transport.connection import Connection
from .._util.forks import begin_anew_in_children
from ..errors import FlowFabricError, ServerAway
from .location import InUse, place_from
from .programs import NO_TERMINAL, server_command

joiners: list[subprocess.Popen[bytes]] = []  # kept until they have exited


class Joined:
    """The server keeps running until `close`, until this object is collected, or until the process exits."""

    def __init__(self, name: str, store: str, settings: Mapping[str, str] | None = None) -> None:
        self.name = name
        self._settings = {**(settings or {}), "FF_STORE_URL": store}
        self._terms: dict[str, str] = {}
        self._leave: Callable[[], object] = lambda: None
        self.begin_anew()
        begin_anew_in_children(self)

    def begin_anew(self) -> None:
        self._lock = threading.Lock()  # a fork shares the pipe, and so keeps the server running too

    def connect(self, timeout_s: float) -> Connection:
        with self._lock:
            if self._terms:
                try:
                    return place_from(self._terms).connect(timeout_s)
                except (FileNotFoundError, ConnectionError):
                    if self._settings["FF_STORE_URL"] == "memory:":  # a new server would be empty
                        raise
            self._join()
            return place_from(self._terms).connect(timeout_s)

    def terms(self) -> dict[str, str]:
        """Empty until the server has been reached once."""
        return self._terms

    def close(self) -> None:
        self._leave()

    def _join(self) -> None:
        command, pipe = [*server_command(), "--join"], subprocess.PIPE
        environment = {**os.environ, **self._settings}
        environment.pop("FF_ENCRYPTION_KEYS", None)
        try:
            process = subprocess.Popen(command, env=environment, stdin=pipe, stdout=pipe, stderr=pipe, **NO_TERMINAL)
        except OSError as problem:
            raise ServerAway(f"cannot start {command[0]} ({problem.strerror})") from None
        assert process.stdin and process.stdout and process.stderr
        joiners[:] = [joiner for joiner in [*joiners, process] if joiner.poll() is None]
        leave = weakref.finalize(self, process.stdin.close)
        leave.atexit = False  # other exit handlers may still need the server
        try:
            with process.stdout, process.stderr:
                line = process.stdout.readline()
                self._terms = terms_of(line, b"" if line else process.stderr.readline())
        except BaseException:
            leave()
            raise
        self._leave()
        self._leave = leave


def terms_of(line: bytes, complaint: bytes) -> dict[str, str]:
    if not line:
        reason = complaint.decode(errors="replace").strip() or "ff-server exited without a message"
        advice = "install the version of ff-server that matches this SDK"
        raise FlowFabricError(reason, code="config", field="FLOWFABRIC_SERVER", advice=advice)
    joined = json.loads(line)
    if (error := joined.get("error")) and error["retryable"]:
        raise InUse(error["message"], error["advice"])
    if error:
        raise FlowFabricError(error["message"], code=error["code"], field="store", advice=error["advice"])
    if "warning" in joined:
        logging.getLogger("flowfabric").warning(joined["warning"])
    if "socket" in joined:
        return {"file": joined["socket"].removesuffix(".sock")}
    return {"address_file": joined["address_file"]}
