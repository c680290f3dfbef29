"""Runs every command of `ff help` while the database is down, directly and through a server."""

import json
import os
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from subprocess import PIPE

from e2e.support.alert_recording import scrape, total
from flowfabric import App
from servers import Postgres, Valkey, ff_output, run_cases, running, serving, until

MESSAGE = "the store is unavailable; check that the database is running and reachable"
UNREACHABLE = 5
UUID = "550e8400-e29b-41d4-a716-446655440000"
# These need no database, or reach it through the worker that started them.
WITHOUT_STORE = "bench compact dev step sleep ask receive ops init profiles access completion version help"
DIRECT_ONLY = ("backup", "restore", "move", "export", "import", "schema upgrade")
KNOWN_TO_THE_SERVER = ("capabilities", "config", "scanners", "schema status")
MCP_CALL = '{"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": "search_runs", "arguments": {}}}\n'
# Any other command is called with its name, and with a key if its usage starts with RUN.
ARGUMENTS = {
    "run": ["jobs.txt"],
    "submit": ["order", "order --key order-7"],
    "work": ["order -- true"],
    "why": ["order-7", f"7.{UUID}"],
    "cancel": ["order-7", "--task order"],
    "discard": ["--task order"],
    "retry": ["order-7", "--task order"],
    "edit": ["order-7 --now"],
    "open": ["order-7"],
    "search": ["order"],
    "top": ["--once"],
    "priority": ["order-7 5"],
    "reclaim": ["order-7 --worker w --instance w --queue default"],
    "send": ["order-7 paid"],
    "request": ["order-7 total"],
    "signal": ["order-7 paid"],
    "publish": ["paid"],
    "secret": ["kids"],
    "flow": ["list", f"show {UUID}"],
    "edge": ["add order-7 order-8"],
    "schedule": ["list"],
    "tasks": ["", "pause order"],
    "queues": ["", "pause default"],
    "limit": ["list"],
    "quota": ["list"],
    "budget": ["list"],
    "backup": ["new-backup.db"],
    "restore": ["backup.db"],
    "move": ["{url} sqlite:moved.db"],
    "export": ["order-7 new-export.jsonl"],
    "import": ["export.jsonl"],
    "schema": ["", "status", "upgrade"],
    "call": ["list_lanes"],
}


def list_command_lines() -> list[str]:
    listed = ff_output("help").partition("Everyday commands:")[2].partition("Global options:")[0]
    names = set(re.findall(r"^  ([a-z-]+) ", listed, re.MULTILINE)) - set(WITHOUT_STORE.split())
    assert names > set(ARGUMENTS)
    lines = []
    for name in sorted(names):
        takes_run = name not in ARGUMENTS and re.search(r"Usage: ff \S+ RUN", ff_output("help", name))
        lines += [f"{name} {arguments}" for arguments in ARGUMENTS.get(name, ["order-7" if takes_run else ""])]
    return lines


def find_problem(url: str, line: str, work: Path) -> str | None:
    name, is_direct = line.split()[0], url.startswith("postgres")
    if not is_direct and line.startswith(DIRECT_ONLY):
        return None
    command = [os.environ["FF"], "--url", url, "--yes", *line.format(url=url).split()]
    with subprocess.Popen(command, cwd=work, stdin=PIPE, stdout=PIPE, stderr=subprocess.STDOUT, text=True) as process:
        assert process.stdout
        if name == "work" and not is_direct:  # a worker waits for the store
            is_explained = any(MESSAGE in logged for logged in process.stdout)
            process.kill()
            return None if is_explained else f"{command} logged no outage"
        output = process.communicate(MCP_CALL if name == "mcp" else "")[0]
    status, message = UNREACHABLE, MESSAGE
    if name == "mcp":  # the tool's result has the error
        status = 0
    elif name in ("doctor", "ready") and not is_direct:
        status = 1
    elif name == "ready":
        status, message = 2, "requires the URL of a server or worker"
    elif line.startswith(KNOWN_TO_THE_SERVER) and not is_direct:
        status, message = 0, ""
    return None if process.returncode == status and message in output else f"{command}: {process.returncode}: {output}"


def every_command(work: Path) -> None:
    (work / "jobs.txt").write_text("true\n")
    with running(Postgres(work)) as postgres, serving(postgres.url, work) as server:
        source = f"sqlite:{work}/source.db"
        ff_output("--url", source, "export", ff_output("--url", source, "submit", "order"), f"{work}/export.jsonl")
        ff_output("--url", source, "backup", f"{work}/backup.db")
        postgres.stop()
        lines = list_command_lines()
        with ThreadPoolExecutor(32) as pool:  # a client repeats a failed call for at least 10 seconds
            urls = [postgres.url, server.origin]
            results = [pool.submit(find_problem, url, line, work) for url in urls for line in lines]
    problems = [problem for result in results if (problem := result.result())]
    assert not problems, "\n".join(problems)


def submission_outlasts_an_outage(work: Path) -> None:
    with running(Postgres(work)) as postgres, serving(postgres.url, work) as server, ThreadPoolExecutor() as pool:
        postgres.stop()
        submission = pool.submit(ff_output, "--url", server.origin, "submit", "order")
        until(lambda: total(scrape(server), 'ff_operation_errors_total.*"submit"'), "a rejected submission")
        postgres.start()
        submission.result()
        assert len(server.ask("GET", "/v1/runs")[1]["runs"]) == 1


def batch_outlasts_an_outage(work: Path) -> None:
    """The TypeScript and Go SDKs send every submission in a batch."""
    for store in Valkey(work), Postgres(work):
        with running(store), serving(store.url, work) as server, ThreadPoolExecutor() as pool:
            order = App(server.origin).task(name="order")(lambda task: None)
            store.stop()
            submission = pool.submit(order.submit_many, [order.call(), order.call()])
            repeatable = {"task": "order", "request_id": UUID}
            for runs, status in ([repeatable], 503), ([repeatable, {"task": "order"}], 200):
                response = server.ask("POST", "/v1/runs/batch", json.dumps({"runs": runs}))
                assert response[0] == status, response
            store.start()
            assert len(submission.result()) == len(server.ask("GET", "/v1/runs")[1]["runs"]) == 2


if __name__ == "__main__":
    run_cases([every_command, submission_outlasts_an_outage, batch_outlasts_an_outage])
