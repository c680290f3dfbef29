"""A server with an access file, for the tests of named tokens. Each token is the same string as its name."""

from __future__ import annotations

import contextlib
import hashlib
import json
import os
import pathlib
import subprocess
import tempfile
from typing import TYPE_CHECKING, Any

from e2e.support.http_api import ALL_SCOPES, PATIENCE_S, Server, serving
from servers import until

if TYPE_CHECKING:
    from collections.abc import Iterator


def digest(token: str) -> str:
    return hashlib.sha256(token.encode()).hexdigest()


def entry(name: str, **fields: Any) -> dict[str, Any]:
    return {"name": name, "hashes": [digest(name)], "scopes": ALL_SCOPES, **fields}


@contextlib.contextmanager
def serving_with(policy: dict[str, Any], store_url: str = "sqlite:test.db") -> Iterator[Server]:
    with tempfile.TemporaryDirectory() as folder:
        path = pathlib.Path(folder, "access.json")
        path.write_text(json.dumps(policy))
        with serving(store_url, FF_ACCESS_FILE=str(path)) as server:
            yield server


def replace_policy(server: Server, policy: dict[str, Any] | str | None) -> str:
    """Replaces or deletes the access file, and returns the log line of the reload."""

    def reloads() -> list[str]:
        return [line for line in server.log.read_text().split("\n")[:-1] if "reload_access_file" in line]

    path, count = pathlib.Path(server.environment["FF_ACCESS_FILE"]), len(reloads())
    if policy is None:
        path.unlink()
    else:
        text = policy if isinstance(policy, str) else json.dumps(policy)
        path.with_suffix(".new").write_text(text + " " * (count + 1))
        path.with_suffix(".new").replace(path)
    return str(until(lambda: reloads()[count:])[0])


def environment_of(server: Server, token: str) -> dict[str, str]:
    return dict(os.environ, FF_URL=f"http://127.0.0.1:{server.port}", FF_API_TOKEN=token)


def ff_as(server: Server, token: str, *arguments: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
    env = environment_of(server, token)
    command = [os.environ["FF"], *arguments]
    return subprocess.run(
        command, env=env, input=stdin, capture_output=True, text=True, check=False, timeout=PATIENCE_S
    )
