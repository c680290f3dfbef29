"""Records everything that a new process sends to an existing PostgreSQL store in order to submit one run."""

import contextlib
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from peers.servers import disposable
from servers import Postgres, until

from .recorder import RoundTrip, recording

SCRIPT = """
import sys, flowfabric
job = flowfabric.App(sys.argv[1], strict=1).task(name="job")(lambda task: None)
job.submit()
"""
CLIENTS = ("python", "ff")
CONNECTIONS = "SELECT pid FROM pg_stat_activity WHERE application_name = 'flowfabric'"


@dataclass(frozen=True)
class ColdStore:
    postgres: Postgres
    url: str  # leads through the recorder
    trips: list[RoundTrip]
    checkout: Path
    server: Path  # the program ff-server, with ff in the same folder

    def python_command(self, script: str, url: str) -> list[str]:
        variables = f"PYTHONPATH={self.checkout}/sdk/python", f"FLOWFABRIC_SERVER={self.server}"
        return ["env", *variables, sys.executable, "-B", "-c", script, url]

    def submit(self, client: str) -> list[RoundTrip]:
        """Returns the round trips of one process, up to the end of its embedded server."""
        first = len(self.trips)
        if client == "python":
            subprocess.run(self.python_command(SCRIPT, self.url), check=True)
        else:
            self.run_ff("submit", "job")
        until(lambda: not self.postgres.sql(CONNECTIONS), "the engine to disconnect")
        return self.trips[first:]

    def run_ff(self, *arguments: str) -> str:
        command = [str(self.server.with_name("ff")), "--url", self.url, *arguments]
        return subprocess.run(command, check=True, capture_output=True, text=True).stdout.strip()


@contextlib.contextmanager
def open_cold_store(folder: Path, checkout: Path, server: Path) -> Iterator[ColdStore]:
    """The store has a cancelled run, because opening a store with an empty event log takes one round trip less."""
    postgres = Postgres(folder, "--autovacuum=off")
    trips: list[RoundTrip] = []
    with disposable(postgres), recording(postgres.port, trips, keeps_periodic=True) as port:
        store = ColdStore(postgres, postgres.url.replace(f":{postgres.port}", f":{port}"), trips, checkout, server)
        store.run_ff("cancel", store.run_ff("submit", "job"))
        store.submit("python")
        yield store
