"""The command line as an on-call engineer uses it, on a pseudo-terminal and on a pipe (CL-50)."""

from __future__ import annotations

import concurrent.futures
import contextlib
import fcntl
import hashlib
import json
import os
import pty
import re
import struct
import subprocess
import termios
import tty
import unicodedata
from typing import Any
from uuid import uuid4

from e2e.monitoring.operating import (
    AT_ONCE,
    SLOW,
    apply,
    error,
    fail,
    failed_family,
    get,
    give_up,
    save,
    suspend_for_approval,
)
from e2e.support.http_api import ALL_SCOPES, Server, run_cases, serving
from e2e.workers.worker_protocol import HOUR_MS, Worker
from servers import until

ACTOR = f"token:{hashlib.sha256(ALL_SCOPES.encode()).hexdigest()[:8]}"


def on_terminal(server: Server, *arguments: str, columns: int = 200, status: int = 0, **environment: str) -> str:
    reader, writer = pty.openpty()
    tty.setraw(writer)
    fcntl.ioctl(writer, termios.TIOCSWINSZ, struct.pack("HHHH", 24, columns, 0, 0))
    url = f"http://127.0.0.1:{server.port}"
    usual = {"FF_URL": url, "FF_API_TOKEN": ALL_SCOPES, "TERM": "xterm", "NO_COLOR": "1", "BROWSER": "true"}
    received = b""
    environment = {**os.environ, **usual, **environment}
    with subprocess.Popen([os.environ["FF"], *arguments], stdout=writer, stderr=writer, env=environment) as ff:
        os.close(writer)
        with contextlib.suppress(OSError):  # Linux reports the end of a pseudo-terminal as EIO
            while chunk := os.read(reader, 65536):
                received += chunk
    os.close(reader)
    assert ff.returncode == status, (arguments, received)
    return received.decode()


def on_pipe(server: Server, *arguments: str) -> str:
    finished = server.ff(*arguments)
    assert finished.returncode == 0, (arguments, finished.stderr)
    return finished.stdout


def rows(table: str) -> list[list[str]]:
    return [re.split(r"  +", line) for line in table.splitlines()]


def width(line: str) -> int:
    return sum(2 if unicodedata.east_asian_width(character) == "W" else 1 for character in line)


def tables(server: Server) -> None:
    worker, key = Worker(server), "注文-\x1b[2J-" + "k" * 100
    apply(worker, worker.start(key=key), {"type": "finish", "error": error("KeyError", "x" * 20_000)})
    [run] = get(server, "runs", task=worker.name)["runs"]
    listing = ("list", "--task", worker.name)
    for columns in (60, 80, 120):
        table = on_terminal(server, *listing, columns=columns)
        assert max(map(width, table.splitlines())) <= columns, table
        assert [text in table for text in (run["id"], "failed", "\x1b", "shop.py")] == [True, True, False, False]
    assert rows(table)[0] == ["KEY", "TASK", "STATUS", "RUN", "AGE", "DETAIL"]
    assert "k" * 100 in on_terminal(server, *listing, "-o", "wide", columns=80)
    assert "\x1b[31mfailed\x1b[0m" in on_terminal(server, *listing, NO_COLOR="")
    assert "\x1b" not in on_terminal(server, *listing, NO_COLOR="", TERM="dumb")
    assert on_terminal(server, "submit", "thumbnail", "--queue", "images").startswith("{fp:")
    assert ["images", "active", "1", "0", "0", "0", "0", "0"] in rows(on_terminal(server, "queues"))
    assert rows(on_pipe(server, "list", "--state", "queued", "--task", "thumbnail"))[1][2] == "queued"
    on_pipe(server, "flow", "create", "nightly")
    assert rows(on_terminal(server, "flow", "list"))[1][0] == "nightly"
    on_pipe(server, "schedule", "put", "report", "0 9 1 1 *", "report")
    on_pipe(server, "schedule", "run", "report")
    schedule = rows(on_terminal(server, "schedule", "list", TZ="UTC"))[1]
    assert (schedule[1][-9:], schedule[3]) == ("09:00 UTC", "queued")


def pipes_get_the_same_words(server: Server) -> None:
    def words(text: str) -> list[str]:
        """Ages and durations differ between two calls."""
        return re.sub(r"\b[\d.]+ ?(ms|s|m|min|h)\b|\d\d:\d\d:\d\d", "", text).split()

    worker = Worker(server, retries=10, backoff=SLOW)
    apply(worker, worker.start(key="same-1"), save("quote"), {"type": "finish", "error": error("OSError")})
    apply(worker, worker.start(key="same-2"), {"type": "wait", "name": "go", "signal": "go"}, {"type": "suspend"})
    on_pipe(server, "submit", worker.name, "--key", "same-3", "--delay", "1d")
    commands = [["list", "--task", worker.name], ["cancel", "--task", worker.name, "--dry-run"], ["stats", worker.name]]
    commands += [["workers"], ["queues"], ["suspended"], ["leases"], ["flow", "list"], ["schedule", "list"]]
    for command in ("get", "why", "steps", "attempts", "events", "state"):
        commands += [[command, f"same-{number}"] for number in (1, 2, 3)]
    for command in commands:
        shown, piped = on_terminal(server, "-q", *command, columns=2000), on_pipe(server, "-q", *command)
        assert words(shown) == words(piped), command


def pipes_get_every_row(server: Server) -> None:
    """A long table is printed in parts of 1,000 rows."""
    for part, count in enumerate((1000, 1000, 1)):
        runs = [{"task": "many", "key": f"many-{part}-{number}"} for number in range(count)]
        server.ok("POST", "/v1/runs/batch", {"runs": runs})
        headings, *listed = rows(on_pipe(server, "list", "--task", "many"))
        assert headings[0] == "KEY" and len({row[0] for row in listed}) == len(listed) == 1000 * part + count
    assert len(on_pipe(server, "list", "--task", "many", "-o", "jsonl").splitlines()) == 2001
    *table, note = on_terminal(server, "list", "--task", "many").splitlines()
    assert len(table) == 51 and "more runs match" in note
    rest = on_pipe(server, "list", "--task", "many", "--cursor", note.rpartition("--cursor ")[2])
    assert len(rest.splitlines()) == 1 + 2001 - 50
    on_pipe(server, "cancel", "--task", "many", "--yes")


def ids(server: Server) -> None:
    run_id = server.submit("ids")
    partition, uuid = run_id.split(".")
    whole = f"{{fp:{partition}}}:{uuid}"
    server.submit("ids")

    def resolve(text: str) -> str:
        return str(json.loads(on_pipe(server, "get", text, "--json"))["execution_id"])

    assert [resolve(form) for form in (run_id, uuid, run_id[:-6], whole[:-6], uuid[:30])] == [whole] * 5
    until(lambda: get(server, "runs", q=uuid[-17:])["runs"])
    assert resolve(uuid[-17:]) == whole
    ambiguous, too_short = f"{partition}.{uuid[:4]}", uuid[:7]
    assert [server.ff("cancel", text).returncode for text in (ambiguous, too_short, "unknown")] == [2, 3, 3]
    assert server.ff("get", f"{partition}.ffffffff{uuid[8:]}").returncode == 3
    assert resolve(server.submit("ids", key=run_id[:-6])) == resolve(run_id[:-6]) != whole
    assert on_terminal(server, "open", run_id) == f"http://127.0.0.1:{server.port}/#/runs/{run_id}\n"
    assert on_pipe(server, "open") == f"http://127.0.0.1:{server.port}/\n"
    alone = ("--url", f"sqlite:{server.folder}/alone.db")
    on_pipe(server, "submit", "ids", *alone)
    assert "no console is running" in server.ff("open", *alone).stderr


def retry(server: Server) -> None:
    parent, child = failed_family(server, "payroll")
    root = get(server, "runs/payroll")["id"]
    [failed] = get(server, "runs", task=child.name, status="failed")["runs"]
    shown = rows(on_terminal(server, "get", failed["id"]))
    assert ["parent", root, f"{parent.name} payroll"] in shown
    assert ["console", f"http://127.0.0.1:{server.port}/#/runs/{failed['id']}"] in shown
    assert f"child {failed['id']}: StepFailed: notify" in on_terminal(server, "steps", "payroll")
    assert on_pipe(server, "retry", "payroll", "--dry-run").splitlines() == [
        "Keeps 3 results. Repeats 1 step.",
        f"resume {root} {parent.name} payroll",
        "  keep    payout",
        "  keep    plan",
        f"resume child {failed['id']} {child.name} [{get(server, 'runs/payroll')['step']['key']}]",
        "  keep    transfer",
        "  repeat  notify x (failed)",
    ]
    assert get(server, "runs/payroll")["status"] == "failed"
    assert on_pipe(server, "retry", failed["id"], root, "--yes") == f"{root}  queued\n"  # a family is retried once

    worker = Worker(server)
    apply(worker, worker.start(key="saga"), fail("a b", "OSError"), save("refund"), give_up("a b", "OSError"))
    apply(worker, worker.start(key="other"), {"type": "finish", "error": error("ValueError")})
    assert "needs --from 'a b'" in on_pipe(server, "retry", "--error-type", "OSError", "--dry-run")
    assert len(on_pipe(server, "retry", "--error-type", "ValueError", "--yes").splitlines()) == 1
    assert [get(server, f"runs/{key}")["status"] for key in ("saga", "other")] == ["failed", "queued"]
    until(lambda: get(server, "runs", q="sag")["runs"])
    assert [row[0] for row in rows(on_pipe(server, "list", "--search", "sag", "-o", "wide"))] == ["KEY", "saga"]


def failed_child(server: Server) -> None:
    parent, child = Worker(server), Worker(server, retries=1, backoff=AT_ONCE)
    starts = [{"type": "start_child", "name": "sellers", "key": key, "task": child.name} for key in ("ann", "bob")]
    apply(parent, parent.start(key="market"), *starts, {"type": "suspend", "children": 2})
    steps = {step["key"]: step for step in json.loads(on_pipe(server, "steps", "market", "--json"))}
    apply(child, child.claim()["lease"], {"type": "finish", "value": 1})
    message = "the payment service at payments.example.com closed the connection without a response"
    attempts = [fail("transfer", attempt=n, error=error("OSError", message)) for n in (0, 1)]
    apply(child, child.claim()["lease"], *attempts, give_up("transfer"))
    [failed] = get(server, "runs", task=child.name, status="failed")["runs"]
    [key] = [key for key, step in steps.items() if step["child_execution_id"].endswith(failed["id"][-36:])]
    apply(parent, parent.claim()["lease"], give_up(f"sellers[{key}]", "StepFailed"))
    for command in ("why", "get"):
        shown = on_terminal(server, command, "market", columns=80)
        assert ["failed step", f"sellers[{key}]"] in rows(shown), shown
        assert ["failed child", failed["id"]] in rows(shown), shown
        assert ["cause", "OSError: the payment service at payments.example.com closed"] in rows(shown), shown
        assert "StepFailed" not in shown, shown
    assert "shop.py" in on_terminal(server, "get", "market", "-o", "wide")
    children = on_terminal(server, "list", "--parent", "market", columns=80)
    assert sorted(row[0] for row in rows(children)) == ["KEY", "[ann]", "[bob]"], children  # and no retention note
    assert f"{failed['id']} {child.name} [{key}]" in on_terminal(server, "retry", "market", "--dry-run")
    assert ["attempt", "1 (step: 2 of 2)"] in rows(on_terminal(server, "get", failed["id"]))
    assert [row[3] for row in rows(on_terminal(server, "steps", "market"))] == ["ATTEMPTS", "-", "-"]
    assert re.search("has no logs.*ff list --parent", on_terminal(server, "logs", "market"), re.DOTALL)
    on_pipe(server, "retry", "market")
    assert "Retry or rerun  " in on_terminal(server, "events", "market", columns=80)


def hints(server: Server) -> None:
    for arguments, hint in (
        (["reschedule"], "edit"),
        (["approvals"], "list --status awaiting_approval"),
        (["list", "--status", "waiting"], "use --state waiting"),
    ):
        rejected = server.ff(*arguments)
        assert (rejected.returncode, hint in rejected.stderr) == (2, True), rejected.stderr


def rerun(server: Server) -> None:
    worker = Worker(server)
    apply(worker, worker.start(key="again"), save("charge"), {"type": "finish", "value": 1})
    on_pipe(server, "rerun", "again", "--dry-run")
    assert "earlier result" not in on_terminal(server, "get", "again")
    assert get(server, "runs/again")["result"] == 1
    on_terminal(server, "rerun", "again", USER="ann")
    assert "result" not in get(server, "runs/again")
    apply(worker, worker.claim()["lease"], {"type": "finish", "value": "second"})
    assert server.request("POST", "/v1/runs/again/retry", {"by": "x" * 513}).problem == (400, "invalid_input", "by")
    server.ok("POST", "/v1/runs/again/retry", {"by": "bo", "rerun": True})
    apply(worker, worker.claim()["lease"], {"type": "finish"})
    earlier = [row[1] for row in rows(on_terminal(server, "get", "again")) if row[0] == "earlier result"]
    assert earlier == ['attempt 2: "second"', "attempt 1: 1"]
    on_terminal(server, "rerun", "again", USER="\udcff" * 600)  # an unusable name must not block the retry
    names = [row[2] for row in rows(on_terminal(server, "events", "again")) if row[1] == "Retry or rerun"]
    assert (names[:2], len(names)) == (["ann", "bo"], 3)


def backoff_and_logs(server: Server) -> None:
    worker = Worker(server, retries=10, backoff=SLOW)
    logs = [{"type": "log", "text": text} for text in ("one\ntw", "o\nthree\n")]
    apply(worker, worker.start(key="hook"), *logs, {"type": "finish", "error": error("OSError")})
    why = on_pipe(server, "why", "hook")
    assert (["attempt", "1 of 11"] in rows(why), "shop.py" in why) == (True, False)
    assert rows(on_terminal(server, "attempts", "hook"))[1][:2] == ["1", "failed"]
    last = [on_pipe(server, "logs", "hook", "--attempt=1", "-n", count) for count in "024"]
    assert last == ["", "two\nthree\n", "one\ntwo\nthree\n"]
    assert re.fullmatch(r"([-\d]{10} [:.\d]{12} (one|two|three)\n){3}", on_pipe(server, "logs", "hook", "--timestamps"))
    assert server.ff("logs", "hook", "--attempt", "0").returncode == 2
    assert on_pipe(server, "retry", "--now", "--task", worker.name, "--yes").endswith("  queued\n")
    assert server.ff("retry", "--now", "hook").returncode == 1


def signals(server: Server) -> None:
    worker = Worker(server)
    paid = {"type": "wait", "name": "paid", "signal": "paid"}
    ask = {"type": "wait", "name": "ship", "signal": "ship", "question": "Ship it?"}
    apply(worker, worker.start(key="order"), paid, ask, {"type": "suspend"})
    assert server.ff("signal", "order", "other").returncode == 1
    assert on_pipe(server, "signal", "order", "paid", "--payload", "7") == "resumed\n"
    assert on_terminal(server, "approve", "order", "--comment", "checked").startswith("Approved ship")
    assert [(s["result"], s.get("comment")) for s in get(server, "runs/order/steps")["steps"]] == [
        (7, None),
        ("yes", "checked"),
    ]


def agent_steps(server: Server) -> None:
    worker, approval = Worker(server), "agent.refund:1.1.call_8f"
    keys = {"agent.model": "1.1", "charge tokens": "agent:1.1", "bot.tool.find": "[a/b].1.call_7e"}
    keys |= {"agent.check.refund": "1.1.call_8f", "train.model": "large"}
    saves = [{"type": "save_step", "name": name, "key": key} for name, key in keys.items()]
    ask = {"type": "wait", "name": approval, "signal": approval, "question": "OK?"}
    apply(worker, worker.start(key="agent"), *saves, ask, {"type": "suspend", "after": len(saves)})
    labels = [row[0] for row in rows(on_terminal(server, "steps", "agent"))[1:-1]]
    assert labels == ["Model call 1", "Tool find (bot)", "train.model", "Approval for refund"], labels
    for table in on_pipe(server, "steps", "agent", "-o", "wide"), on_terminal(server, "steps", "agent", "-o", "wide"):
        assert [row[0] for row in rows(table)[1:]] == [*keys, approval]
    on_pipe(server, "cancel", "agent")


def named_approval(server: Server) -> None:
    worker = Worker(server)
    asks = [{"type": "wait", "name": name, "signal": name, "question": "OK?"} for name in ("delete", "send")]
    apply(worker, worker.start(key="tools"), *asks, {"type": "suspend"})
    assert ["tools", worker.name] in [row[:2] for row in rows(on_terminal(server, "suspended"))]
    misspelled = server.ff("approve", "tools", "--name", "sned")
    assert (misspelled.returncode, "it is waiting for 'delete', 'send'" in misspelled.stderr) == (1, True)
    assert "unread" not in on_pipe(server, "why", "tools")
    assert on_terminal(server, "approve", "tools", "--name", "send").startswith("Approved send")
    assert [pending["name"] for pending in get(server, "runs/tools")["approvals"]] == ["delete"]

    worker = Worker(server)
    apply(worker, worker.start(key="typo"), asks[1], {"type": "suspend"})
    stored = on_terminal(server, "send", "typo", "sned", "yes", "--answer")
    assert "no step is waiting for 'sned', so it was only stored; the run is waiting for the approval 'send'" in stored
    assert get(server, "runs/typo")["why"].endswith('; unread signal "sned"')
    server.ok("POST", "/v1/runs/typo/approve", {"name": "snd"})
    assert '; unread signal "snd" and 1 more' in on_pipe(server, "why", "typo")
    assert get(server, "runs/typo")["unread_signals"] == {"name": "snd", "count": 2}
    assert "unread_signals" not in get(server, "runs/tools")
    assert "unread_signal" not in on_pipe(server, "why", "typo")
    sent = server.ff("send", "typo", "later")
    assert sent.stdout == "accepted\n" and "it was only stored" in sent.stderr
    server.operation("cancel_execution", execution_id=get(server, "runs/typo")["id"])
    assert get(server, "runs/typo")["unread_signals"]["count"] == 3


def history(server: Server) -> None:
    worker = Worker(server, retries=1, backoff=AT_ONCE)
    ask = {"type": "wait", "name": "ship", "signal": "ship", "question": "Ship\x1b[2J it?"}
    apply(worker, worker.start(key="story"), {"type": "finish", "error": error("OSError")})
    apply(worker, worker.claim()["lease"], ask, {"type": "suspend"})
    on_pipe(server, "approve", "story", "--by", "ann", "--comment", "checked")
    on_terminal(server, "priority", "story", "5", USER="bo")
    apply(worker, worker.claim()["lease"], {"type": "finish", "error": error("KeyError")})
    headings, created, *entries = (row[1:] for row in rows(on_terminal(server, "events", "story")))
    assert (headings, created) == (["EVENT", "BY", "DETAIL"], ["Created", "-", "-"])
    assert sorted(entries) == [  # entries of one millisecond can be in either order
        ["Approval requested", "-", "Ship [2J it?"],
        ["Approved", f'{ACTOR} as "ann"', "checked"],
        ["Attempt failed", "-", "-"],
        ["Awaiting approval", "-", "step ship"],
        ["Failed", "-", "KeyError: 'email'"],
        ["Priority changed", "bo", "from 0 to 5"],
        ["Resumed", "-", "attempt 2"],
        ["Started", "-", "attempt 2"],
        ["Started", worker.name, "attempt 1"],
    ]
    spent = r"^time +\S+s queued, \S+s running, \S+s waiting$"
    assert re.search(spent, on_terminal(server, "get", "story"), re.MULTILINE)
    assert rows(on_pipe(server, "events", "story", "--limit", "9"))[1][2:4] == ["acquired", "0"]
    assert rows(on_terminal(server, "steps", "story"))[1][-1] == f'yes (by {ACTOR} as "ann")'
    stats = json.loads(on_pipe(server, "stats", worker.name, "--period", "1h30m", "--json"))
    assert stats["total"]["started"] == 1
    assert len(rows(on_pipe(server, "list", "--task", worker.name, "--newer", "1h30m"))) == 2
    assert [server.ff("list", "--newer", age).returncode for age in ("1w", "1h30", "1h 30m", "")] == [0, 2, 2, 2]


def answers(server: Server) -> None:
    """The history and the list of answers read an answer as the task does."""
    worker = Worker(server)
    meanings = {"ok": "Approved", " Y\n": "Approved", '"APPROVED"': "Approved", "true": "Approved"}
    meanings |= {"false": "Rejected", "yes please": "Rejected", "approveds": "Rejected", '""': "Rejected"}
    lease = worker.start(key="wording")
    for number, text in enumerate(meanings):
        apply(worker, lease, {"type": "wait", "name": f"ask{number}", "signal": f"ask{number}", "question": "OK?"})
        on_pipe(server, "send", "wording", f"ask{number}", text, "--by", f"user{number}")
    senders = [f"user{number}" for number in range(8)]
    shown = {row[2]: row[1] for row in rows(on_terminal(server, "events", "wording"))}
    listed = {entry.get("by"): entry["answer"] for entry in get(server, "approvals", state="answered")["approvals"]}
    in_history = [shown[f'{ACTOR} as "{by}"'] for by in senders]
    assert in_history == [listed[by].capitalize() for by in senders] == list(meanings.values())


def flow_history(server: Server) -> None:
    suspend_for_approval(server)
    on_pipe(server, "approve", "deploy", "--by", "bo", "--reject", "--comment", "not today")
    answered_at = max(entry["answered_at"] for entry in get(server, "approvals", state="answered")["approvals"])
    until(lambda: server.operation("server_time_ms")["now_ms"] > answered_at)
    worker = Worker(server)
    lease = worker.start()
    for first in range(0, 1000, 100):  # these time out, and push the verdict out of the latest 1,000 answers
        ask = {"type": "wait", "name": "ok", "signal": "ok", "question": "OK?", "duration_ms": 0}
        apply(worker, lease, *({**ask, "key": str(n)} for n in range(first, first + 100)))
    latest = get(server, "approvals", state="answered", limit=1000)["approvals"]
    assert {entry["task"] for entry in latest} == {worker.name}
    shown = [row[1:] for row in rows(on_terminal(server, "events", "deploy"))]
    assert ["Rejected", f'{ACTOR} as "bo"', "not today"] in shown
    assert ["Awaiting signal or approval", "-", "-"] in shown


def waits(server: Server) -> None:
    """The history names the reason for a wait, and JSON has the low-level event."""
    sleep = {"type": "wait", "name": "trial", "duration_ms": HOUR_MS}
    signal = {"type": "wait", "name": "payment", "signal": "paid"}
    child = {"type": "start_child", "name": "part", "task": "part"}
    cases: list[tuple[list[dict[str, Any]], str, str]] = [
        ([sleep], "Sleeping", "step trial"),
        ([sleep, fail("post")], "Retrying", "step post"),
        ([child], "Waiting for child runs", "step part"),
        ([fail("post"), signal], "Awaiting signal", "signal paid"),
        ([signal, {**signal, "name": "ship", "signal": "ship", "question": "OK?"}], "Awaiting approval", "step ship"),
    ]
    for number, (commands, label, detail) in enumerate(cases):
        worker, key = Worker(server, retries=3, backoff=SLOW), f"wait-{number}"
        apply(worker, worker.start(key=key), *commands, {"type": "suspend"})
        assert rows(on_terminal(server, "events", key))[-1][1:] == [label, "-", detail]
        assert "worker_delay" in on_pipe(server, "events", key, "--json")
    assert number == 4


def cleared_backoff(server: Server) -> None:
    """The backoff of a step keeps its name after the step has failed and the run has been retried."""
    worker = Worker(server, retries=3, backoff=SLOW)
    apply(worker, worker.start(key="cleared"), fail("post"), {"type": "suspend"})
    on_pipe(server, "retry", "--now", "cleared")
    apply(worker, worker.claim()["lease"], fail("post", attempt=1, final=True), give_up("post"))
    backoff = ["Retrying", "-", "step post"]
    assert backoff in [row[1:] for row in rows(on_terminal(server, "events", "cleared"))]
    on_pipe(server, "retry", "cleared")
    apply(worker, worker.claim()["lease"], save("post"), {"type": "finish"})
    assert backoff in [row[1:] for row in rows(on_terminal(server, "events", "cleared"))]


def workers(server: Server) -> None:
    worker = Worker(server)
    worker.post("register", **worker.registration, host="web-1", pid=4711, slots=12)
    headings, *listed = rows(on_terminal(server, "workers", columns=80))
    assert headings[:4] == ["WORKER", "SLOTS", "TASKS", "LAST SEEN"]
    assert ["web-1:4711", "12", worker.name] in [row[:3] for row in listed]


def queue_of_the_task(server: Server) -> None:
    """A run that was submitted without a queue, and that its paused task holds back."""
    worker = Worker(server)
    server.submit(worker.name, key="parked")
    assert ["why", f'in queue {worker.name}, waiting for a worker of task "{worker.name}"'] in rows(
        on_terminal(server, "get", "parked")
    )
    note = server.ff("wait", "parked", "--timeout", "3s").stderr
    assert "ff work default" not in note, note
    on_pipe(server, "tasks", "pause", worker.name)
    assert worker.post("claim", **worker.claim_fields())["runs"] == []
    assert "waiting_for_worker" in on_pipe(server, "get", "parked", "--json")
    for command in (("get", "parked"), ("list", "--task", worker.name, "-o", "wide")):
        shown = on_terminal(server, *command)
        assert ("paused" in shown.split(), "default" in shown, "paused_by_policy" in shown) == (True, False, False)
    top = rows(on_terminal(server, "top", "--once", "--timeout", "2m"))
    assert top[2] == ["QUEUE", "QUEUED", "RUNNING", "DONE/S", "STATE", "WAITING"]
    assert [worker.name, "0", "0", "-", "active", "1 paused"] in top


def limit_of_runs_without_a_queue(server: Server) -> None:
    on_pipe(server, "limit", "set", "printer", "--running=1")
    worker = Worker(server, limits=["printer"])
    for _ in range(2):
        server.submit(worker.name)
    worker.claim()
    assert worker.post("claim", **worker.claim_fields())["runs"] == []
    assert "full; runs are waiting" in [row[-1] for row in rows(on_terminal(server, "limit", "list"))]


def one_status(server: Server) -> None:
    """These runs all have the low-level state `delayed`."""
    worker = Worker(server, retries=3, backoff=SLOW)
    causes: dict[str, dict[str, Any]] = {
        "sleeping": {"type": "wait", "name": "trial", "duration_ms": HOUR_MS},
        "retrying": fail("post"),
        "awaiting_approval": {"type": "wait", "name": "ship", "signal": "ship", "question": "OK?"},
    }
    for status, command in causes.items():
        apply(worker, worker.start(key=status), command, {"type": "suspend"})
        run_id = get(server, f"runs/{status}")["id"]
        assert f"{run_id} is {status}" in on_terminal(server, "result", status, status=3)
        assert f"{run_id} is {status}; use" in on_terminal(server, "signal", status, "other", status=1)
        assert f"{run_id} is still {status}" in on_terminal(server, "wait", status, "--timeout=0", status=5)
        assert [run_id, status] in rows(on_terminal(server, "cancel", "--task", worker.name, "--dry-run"))
    assert on_pipe(server, "state", "sleeping") == "delayed\n"
    top = ("top", "--once", "--timeout", "2m")
    waiting = "1 retrying, 1 awaiting_approval, 1 sleeping"
    assert [worker.name, "0", "0", "-", "active", waiting] in rows(on_terminal(server, *top))


def flow_statuses(server: Server) -> None:
    flow = str(uuid4())
    members = [{"name": n, "lane_id": "etl", "execution_kind": n, "tags": {"flow.step": n}} for n in ("dump", "load")]
    graph: dict[str, Any] = {"members": members, "edges": [{"upstream": "dump", "downstream": "load"}]}
    server.operation("create_flow_graph", flow_id=flow, flow_kind="etl", namespace="etl", creator_identity="t", **graph)
    on_pipe(server, "queues", "pause", "etl")
    shown = rows(on_terminal(server, "flow", "show", flow))[1:]
    assert [row[1] for row in shown] == ["STATUS", "paused", "awaiting_dependencies"]
    dump, load = (get(server, "runs", task=task)["runs"][0]["id"] for task in ("dump", "load"))
    why = rows(on_terminal(server, "why", load))
    assert ["status", "awaiting_dependencies"] in why
    assert ["dependency", f"{dump} paused"] in why


def first_line_of_error(server: Server) -> None:
    worker = Worker(server)
    apply(worker, worker.start(key="traceback"), give_up("post"))
    run_id = get(server, "runs/traceback")["id"]
    for options in ((), ("--json",)):
        shown = on_terminal(server, "result", "traceback", *options, status=3)
        assert [text in shown for text in (run_id, "KeyError", "shop.py")] == [True, True, False]
    assert server.ff("input", f"0.{uuid4()}").returncode == 3


def backlog(server: Server) -> None:
    oldest, _ = (server.submit("stuck") for _ in range(2))
    shown = on_terminal(server, "stats", "stuck")
    assert ["backlog", "2 queued"] in rows(shown)
    assert f"{oldest}, created " in shown


def step_time(server: Server) -> None:
    worker = Worker(server, retries=3, backoff=AT_ONCE)
    apply(worker, worker.start(key="timed"), save("quick", took_ms=12), fail("post", took_ms=250), save("post"))
    quick, post = (row[5] for row in rows(on_terminal(server, "steps", "timed"))[1:])
    assert quick == "12ms"
    assert re.fullmatch(r"≥250ms \+ ≤\w\S* backoff", post), post

    worker = Worker(server, retries=3, backoff=SLOW)
    apply(worker, worker.start(key="resumed"), fail("post", took_ms=2 * HOUR_MS), {"type": "suspend"})
    on_pipe(server, "retry", "--now", "resumed")
    apply(worker, worker.claim()["lease"], save("post"))
    assert re.fullmatch(r"2h\d\dm \+ \d[^h]* backoff", rows(on_terminal(server, "steps", "resumed"))[1][5])


def limits(server: Server) -> None:
    created = on_pipe(server, "limit", "set", "api", "--each", "--running=20", "--per=1m=500")
    assert created.startswith("api:*  created\n")
    assert rows(on_pipe(server, "limit", "update", "api:acme", "--running=30"))[1:] == [
        ["before", "--running 20 --per 1m=500"],
        ["after", "--running 30 --per 1m=500"],
    ]
    assert rows(on_pipe(server, "limit", "update", "api:acme", "--per=none"))[2] == ["after", "--running 30"]
    assert server.ff("limit", "update", "api:acme", "--running=0").returncode == 2
    assert server.ff("limit", "update", "undefined", "--running=1").returncode == 3
    with concurrent.futures.ThreadPoolExecutor() as pool:
        for n in range(1, 6):
            options = (f"--running={n}", f"--open={n}", f"--per=1m={n}")
            list(pool.map(lambda option: on_pipe(server, "limit", "update", "api:acme", option), options))
            [acme] = (one for one in server.operation("list_limits")["limits"] if one["limit"] == "api:acme")
            assert (acme["max_running"], acme["max_open"], acme["per"]) == (n, n, f"1m={n}")


if __name__ == "__main__":
    with serving() as started:
        cases = [tables, ids, retry, backoff_and_logs, signals, named_approval, history, queue_of_the_task, limits]
        cases += [one_status, flow_statuses, first_line_of_error, backlog, step_time, agent_steps]
        cases += [limit_of_runs_without_a_queue]
        cases += [failed_child, hints, answers, flow_history, waits, cleared_backoff, workers, rerun]
        run_cases(started, [*cases, pipes_get_the_same_words, pipes_get_every_row])
