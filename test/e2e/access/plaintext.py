"""With FF_ENCRYPTION_KEYS, ff stores no value in plain text, and servers still store what their clients send."""

from __future__ import annotations

import os
import subprocess
from typing import TYPE_CHECKING

from e2e.support.http_api import ALL_SCOPES, PATIENCE_S, run_cases, serving

if TYPE_CHECKING:
    from e2e.support.http_api import Server

KEYS = "k1:" + "1a" * 32
SECRET = "Lovelace"


def run_ff(server: Server, *arguments: str, keys: str = KEYS) -> subprocess.CompletedProcess[str]:
    environment = dict(os.environ, FF_URL=server.origin, FF_API_TOKEN=ALL_SCOPES, FF_ENCRYPTION_KEYS=keys)
    command = [os.environ["FF"], *arguments]
    return subprocess.run(
        command, env=environment, cwd=server.folder, capture_output=True, text=True, check=False, timeout=PATIENCE_S
    )


def every_command_rejects_a_value(server: Server) -> None:
    run = server.submit("admit")
    (server.folder / "jobs.txt").write_text(f"echo {SECRET}\n")
    for command in (
        ["submit", "admit", SECRET],
        ["--url", "sqlite:own.db", "submit", "admit", SECRET],
        ["edit", run, "--input", SECRET],
        ["send", run, "name", SECRET],
        ["publish", "admitted", f'"{SECRET}"'],
        ["schedule", "put", "daily", "@daily", "admit", "--payload", SECRET],
        ["call", "submit_many", '{"items": [{"lane_id": "a"}, {"lane_id": "a", "input_payload": "QQ=="}]}'],
        ["call", "fail_step", f"reason={SECRET}"],
        ["run", "jobs.txt"],
    ):
        done = run_ff(server, *command)
        assert done.returncode != 0, command
        assert "FF_ENCRYPTION_KEYS is set" in done.stderr, (command, done.stderr)
        assert "or unset the variable" in done.stderr, (command, done.stderr)
    assert not any(SECRET.encode() in file.read_bytes() for file in server.folder.glob("*.db*") if file.is_file())


def worker_fails_before_it_claims_a_run(server: Server) -> None:
    run = server.submit("print", queue="printer")
    done = run_ff(server, "work", "printer", "--", "true")
    assert (done.returncode, "can't encrypt results" in done.stderr) == (2, True), done
    assert server.ok("GET", f"/v1/runs/{run}")["status"] == "queued"


def commands_without_plain_values_work(server: Server) -> None:
    for command in (
        ["submit", "admit", "--key", "empty"],
        ["submit", "admit", '{"$jwe":"a..b.c.d"}'],
        ["call", "send_signal", f"execution_id={server.submit('ask')}", "name=ok", "payload=yes", "answer=true"],
        ["cancel", "empty", "--reason", "duplicate"],
        ["events", "--family", "completion"],
    ):
        done = run_ff(server, *command)
        assert done.returncode == 0, done


def keys_that_do_not_encrypt_allow_values(server: Server) -> None:
    for keys in ("", f"none:,{KEYS}"):
        assert run_ff(server, "submit", "admit", "Ada", keys=keys).returncode == 0


def server_ignores_its_own_keys(server: Server) -> None:
    run = server.submit("admit", input="Ada")
    assert server.ok("GET", f"/v1/runs/{run}")["input"] == "Ada"


if __name__ == "__main__":
    with serving(FF_ENCRYPTION_KEYS=KEYS) as started:
        run_cases(
            started,
            [
                every_command_rejects_a_value,
                worker_fails_before_it_claims_a_run,
                commands_without_plain_values_work,
                keys_that_do_not_encrypt_allow_values,
                server_ignores_its_own_keys,
            ],
        )
