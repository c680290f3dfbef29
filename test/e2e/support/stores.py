"""A PostgreSQL or Valkey of a test's own, and servers on it."""

import contextlib
import pathlib
from collections.abc import Iterator

from servers import FfServer, Postgres, Valkey, dev_server, isolate_home, running, temporary_folder


@contextlib.contextmanager
def empty_store(kind: str) -> Iterator[tuple[str, pathlib.Path]]:
    """Its URL, and a folder. kind: postgres or valkey."""
    with temporary_folder() as work:
        isolate_home(work)
        if kind == "postgres":
            database, query = Postgres(work, "--fsync=off"), "schema=own"
        else:
            database, query = Valkey(work, "--appendonly", "no"), "prefix=own&wait=0"
        with running(database):
            yield f"{database.url}?{query}", work


@contextlib.contextmanager
def two_servers(kind: str) -> Iterator[list[FfServer]]:
    """Ready, on one empty store."""
    with empty_store(kind) as (url, work), contextlib.ExitStack() as started:
        servers = [dev_server(url, work / f"{name}.log") for name in ("first", "second")]
        for server in servers:
            started.enter_context(running(server))
        try:
            yield servers
        except Exception:
            for server in servers:
                print(f"--- {server.log.name}", server.log.read_text(errors="replace")[-6000:], sep="\n")
            raise
