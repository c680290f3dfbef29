#!/usr/bin/env python3
"""With a shorter --timeout, no command waits the usual 30 s for an unresponsive store.

usage: timeouts.py STORE     postgres or valkey
"""

from __future__ import annotations

import contextlib
import os
import socket
import subprocess
import sys
import urllib.parse
from typing import TYPE_CHECKING

from e2e.support.stores import empty_store
from servers import program

if TYPE_CHECKING:
    from collections.abc import Iterator

FF = os.environ["FF"]
LOCK_ALL = """BEGIN;
SELECT format('LOCK own.%I', tablename) FROM pg_tables WHERE schemaname = 'own' \\gexec
\\echo locked
"""


@contextlib.contextmanager
def silenced(url: str) -> Iterator[None]:
    """Makes the store accept connections, but not respond to reads of its records."""
    if url.startswith("valkey"):
        with socket.create_connection(("127.0.0.1", urllib.parse.urlsplit(url).port)) as server:
            server.sendall(b"CLIENT PAUSE 600000 ALL\r\n")
            assert server.recv(16) == b"+OK\r\n"
            yield
        return
    command = [program("psql"), "-qX", "-v", "ON_ERROR_STOP=1", url.partition("?")[0]]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as psql:
        assert psql.stdin
        assert psql.stdout
        print(LOCK_ALL, file=psql.stdin, flush=True)
        assert psql.stdout.readline() == "locked\n"
        yield


def main() -> int:
    """Each command must exit with the code for an unreachable store, and leave nothing behind."""
    os.environ["FF_DEV_MODE"] = "1"
    with empty_store(sys.argv[1]) as (url, work):

        def ff(*words: str) -> str:
            return subprocess.check_output([FF, *words], cwd=work, text=True, stderr=subprocess.DEVNULL).strip()

        ff("--url", url, "submit", "job")
        execution = ff("--url", "sqlite:a.db", "submit", "job")
        ff("--url", "sqlite:a.db", "backup", "a.backup")
        ff("--url", "sqlite:a.db", "export", execution, "a.jsonl")
        with silenced(url):
            for words in (
                ["--url", url, "backup", "b.backup"],
                ["--url", url, "restore", "a.backup"],
                ["--url", url, "export", execution, "b.jsonl"],
                ["--url", url, "import", "a.jsonl"],
                ["--url", url, "schema", "status"],
                ["--url", url, "schema", "upgrade"],
                ["--yes", "move", url, "sqlite:b.db"],
                ["--yes", "move", "sqlite:a.db", url],
            ):
                ended = subprocess.run([FF, "--timeout", "1s", *words], cwd=work, timeout=25, check=False)
                assert ended.returncode == 5, f"{words}: {ended.returncode}"
        assert not list(work.glob("b.*"))
        assert ff("--url", "sqlite:a.db", "state", execution) == "waiting"
    print(f"timeouts on {sys.argv[1]}: ok")
    return 0


if __name__ == "__main__":
    sys.exit(main())
