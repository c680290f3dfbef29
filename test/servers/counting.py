"""Counts the statements that a test's own calls send to a database.

Scanners and notifications run on timers, so their statements depend on the machine's load.
"""

import contextlib
import re
from pathlib import Path

from .daemon import running
from .ff_server import FfServer, dev_server
from .postgres import Postgres

SCANNERS = Path(__file__).resolve().parents[2] / "src/base/scanners.def"
LOG_STATEMENTS = "--log_statement=all", "--log_parameter_max_length=0"
# For a proxy's `uncounted`. PostgreSQL's notification is a prepared statement, so a proxy sees only its name.
NOTIFICATION = {"postgres": b"ff_notify", "valkey": b"PUBLISH"}


def stopped_scanners() -> dict[str, str]:
    """Returns the environment variables that turn every scanner off."""
    return dict.fromkeys(re.findall(r'"(FF_\w+)"', SCANNERS.read_text()), "0")


def serving_without_scanners(store_url: str, work: Path) -> contextlib.AbstractContextManager[FfServer]:
    server = dev_server(store_url, work / "server.log")
    server.environment |= stopped_scanners()
    return running(server)


class StatementLog:
    """Reads the log of a PostgreSQL server that has the options LOG_STATEMENTS."""

    def __init__(self, postgres: Postgres) -> None:
        self._path, self._offset = postgres.log, 0

    def read_new(self) -> list[str]:
        """Returns the statements since the last call, without notifications."""
        with self._path.open(errors="replace") as log:
            log.seek(self._offset)
            statements = re.findall(r"LOG: +(?:execute \S+|statement:) (.*)", log.read())
            self._offset = log.tell()
        return [sql for sql in statements if "pg_notify" not in sql]
