"""On Valkey, the fields of a run from number 223 on are wrapped. Their numbers and values survive every upgrade."""

import json
import os
import subprocess
import uuid
from pathlib import Path
from typing import Any

from servers import FfServer, Valkey, dev_server, ff_output, run_cases, running, serving

TOOL = Path(os.environ["SOURCE_DIR"], "tool/previous-release")
VERSION_0_4 = Path(subprocess.check_output([TOOL, "7a71456e"], text=True).strip(), "build/release")
PREVIOUS = Path(subprocess.check_output([TOOL, "24dc9d22"], text=True).strip(), "build/release")
WRAPPER = 223
INPUT = "x" * 500  # engines update a row of this size in place


def post(server: FfServer, path: str, **body: Any) -> Any:
    status, response = server.ask("POST", f"/v1/{path}", json.dumps(body))
    assert status < 300, response
    return response


def claim(server: FfServer) -> str:
    options = {"queues": ["job"], "tasks": ["job"], "lease_ms": 600_000, "wait_ms": 20_000}
    (run,) = post(server, "worker/claim", worker="w", request_id=uuid.uuid4().hex, **options)["runs"]
    return str(run["lease"])


def command(server: FfServer, lease: str, kind: str, **fields: Any) -> None:
    response = post(server, "worker/commands", worker="w", commands=[{"type": kind, "lease": lease, **fields}])
    assert "error" not in response["results"][0], response


def read_fields(store: Valkey) -> list[bytes]:
    """Returns the lines of the schema that number the fields."""
    return [line for line in store.call("GET", "{ff}/schema").splitlines() if line.startswith((b"kind", b"overflow"))]


def wrap(store: Valkey, field: bytes, value: bytes) -> bytes:
    (names,) = (line.split()[2:] for line in read_fields(store) if line.startswith(b"overflow execution "))
    inner = bytes([WRAPPER + names.index(field), 1]) + value  # a varint from 128 to 255 is that byte and a 1
    return bytes([WRAPPER, 1, len(inner)]) + inner


def rollback_and_second_upgrade(work: Path) -> None:
    with running(Valkey(work)) as store:
        upgrade = ["--url", store.url, "schema", "upgrade"]
        with running(dev_server(store.url, work / "oldest.log", VERSION_0_4)) as oldest:
            post(oldest, "runs", task="job", key="mine", input=INPUT)
        with serving(store.url, work) as new:
            command(new, claim(new), "release", crashed=True)  # sets has_own_process
        schema, fields = store.call("GET", "{ff}/schema"), read_fields(store)
        (key,) = store.call("KEYS", "{ff}:execution:*")
        values = [wrap(store, b"has_own_process:n", b"\x01"), wrap(store, b"dismiss_reason:o", b"\x05later")]
        store.call("APPEND", key, values[1])  # no call stores this field in an unfinished run

        def rewrite_row(server: FfServer, lease: str) -> None:
            for _ in range(3):
                before = store.call("GET", key)
                command(server, lease, "save_step", name=uuid.uuid4().hex, value=1)
                row = store.call("GET", key)
                assert row != before and [row.count(value) for value in values] == [1, 1], row
            assert server.ask("GET", "/v1/runs/mine")[1]["input"] == INPUT

        subprocess.run([PREVIOUS / "ff", *upgrade], env={**os.environ, "FF_MODULE_DIR": str(PREVIOUS)}, check=True)
        with running(dev_server(store.url, work / "previous.log", PREVIOUS)) as old:
            lease = claim(old)
            rewrite_row(old, lease)
            ff_output(*upgrade)
            with serving(store.url, work) as new:
                rewrite_row(new, lease)
            rewrite_row(old, lease)
        assert store.call("GET", "{ff}/schema") == schema

        ff_output(*upgrade, "--force")
        assert store.call("GET", "{ff}/schema") != schema and read_fields(store) == fields
        with serving(store.url, work) as new:
            rewrite_row(new, lease)
            assert new.ask("GET", "/v1/runs/mine")[1]["dismiss_reason"] == "later"


run_cases([rollback_and_second_upgrade])
