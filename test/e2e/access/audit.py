"""Actors, approvers and the audit log (M-40 M-41 M-42 M-44). usage: audit.py [CASE...]"""

from __future__ import annotations

import contextlib
import hashlib
import http.client
import json
import os
import subprocess
import uuid
from typing import TYPE_CHECKING, Any
from unittest import mock

from flowfabric import App, AsyncTask, FlowFabricError, Task
from servers import FfServer, Postgres, ff, ff_output, run_cases, running, serving, until

if TYPE_CHECKING:
    import pathlib
    from collections.abc import Iterator


ADMIN, FINANCE, WEB = "a" * 40, "f" * 40, "w" * 40
SCOPES = {ADMIN: "administrator", FINANCE: "read+submit", WEB: "read+submit"}
SECRET = "customer-4711"
DAY_MS = 86_400_000


def digest(token: str) -> str:
    """The hash with which the server knows a token."""
    return hashlib.sha256(token.encode()).hexdigest()


def actor(token: str) -> str:
    """The actor of an unnamed token."""
    return f"token:{digest(token)[:8]}"


class Api:
    """A server with three tokens."""

    def __init__(self, server: FfServer) -> None:
        self.server = server
        self.url = f"http://127.0.0.1:{server.port}"

    def request(self, path: str, body: object = None, token: str = ADMIN) -> tuple[int, Any]:
        """Sends a POST if there is a body, and otherwise a GET."""
        headers = {"Content-Type": "application/json", "Authorization": f"Bearer {token}"}
        text = None if body is None else json.dumps(body)
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.server.port, timeout=120)) as connection:
            connection.request("POST" if text else "GET", f"/v1/{path}", text, headers)
            response = connection.getresponse()
            return response.status, json.loads(response.read())

    def ok(self, path: str, body: object = None, token: str = ADMIN) -> Any:
        """A request that must succeed."""
        status, response = self.request(path, body, token)
        assert status < 300, response
        return response

    def entries(self, query: str = "") -> list[Any]:
        """One page of the stored entries."""
        return list(self.ok(f"audit?{query}")["entries"])

    def lines(self, **fields: str) -> list[Any]:
        """The audit lines with these fields."""
        lines = map(json.loads, self.server.log.read_text().split("\n")[:-1])
        return [line for line in lines if line.items() >= {"target": "audit", **fields}.items()]

    def await_status(self, run: str, status: str = "awaiting_approval") -> None:
        """Waits until the run has the status."""
        until(lambda: self.ok(f"runs/{run}")["status"] == status)


@contextlib.contextmanager
def serve(work: pathlib.Path, store: str = "", **settings: str) -> Iterator[Api]:
    """Starts a server, by default on SQLite."""
    hashes = ",".join(f"{scopes}:{digest(token)}" for token, scopes in SCOPES.items())
    environment = mock.patch.dict(os.environ, FF_API_TOKEN_HASHES=hashes, FF_LOG_FORMAT="json", **settings)
    with environment, serving(store or f"sqlite:{work}/audit.db", work) as server:
        yield Api(server)


def check_only_finance_answers(api: Api, run: str, key: str, task: str) -> None:
    """Tries every way to send a signal, with an ordinary token and with the administrator's."""
    api.await_status(run)
    start = {"task": task, "key": key, "signal": {"name": "pay", "value": "yes"}}
    for token in (WEB, ADMIN):
        for path, body in [
            (f"runs/{run}/approve", {"name": "pay", "by": actor(FINANCE)}),
            (f"runs/{run}/approve", {"reject": True}),
            (f"runs/{run}/signals/pay", "yes"),
            ("ops/send_signal", {"execution_id": run, "name": "pay", "sender": actor(FINANCE)}),
            ("runs", start),
        ]:
            status, error = api.request(path, body, token)
            assert (status, error.get("code")) == (403, "forbidden"), (path, error)
            assert actor(FINANCE) in error["error"], error
    assert api.ok("approvals")["approvals"][0]["approvers"] == ["group:finance", actor(FINANCE)]


def python_approvers(work: pathlib.Path) -> None:
    """Only an approver can answer, also after a retry and after continue-as-new."""
    with serve(work) as api:
        app = App(api.url, token=ADMIN)
        approvers = ["group:finance", actor(FINANCE)]

        @app.task
        def payout(task: Task) -> bool:
            return task.approval("pay", "Pay?", approvers=approvers)

        @app.task
        async def twice(task: AsyncTask, is_last: bool = False) -> bool:
            approved = await task.approval("pay", "Pay?", approvers=approvers)
            return approved if is_last else task.continue_as_new(True)

        early = {"name": "pay", "value": "yes"}
        run = api.ok("runs", {"task": "payout", "key": "p", "signal": early}, WEB)["id"]
        with app.worker():
            check_only_finance_answers(api, run, "p", "payout")
            api.ok(f"runs/{run}/cancel", {})
            api.await_status(run, "cancelled")
            api.ok(f"runs/{run}/retry", {"force": True})
            check_only_finance_answers(api, run, "p", "payout")
            App(api.url, token=FINANCE).find(run).reject("pay", by="Ada")
            assert app.find(run).result(120) is False
            answer = next(step for step in app.find(run).steps() if step.name == "pay")
            assert (answer.by, answer.actor, answer.approvers) == ("Ada", actor(FINANCE), tuple(approvers))
            assert api.ok("approvals?state=answered")["approvals"][0]["actor"] == actor(FINANCE)

            run = api.ok("runs", {"task": "twice", "key": "t", "signal": early}, WEB)["id"]
            check_only_finance_answers(api, run, "t", "twice")
            set_aside = [step.actor for step in app.find(run).steps() if step.name == "rejected signal"]
            assert set_aside == [actor(WEB)]
            api.ok(f"runs/{run}/signals/pay", "no", FINANCE)
            check_only_finance_answers(api, run, "t", "twice")
            api.ok("runs", {"task": "twice", "key": "t", "signal": early}, FINANCE)
            assert app.find(run).result(120) is True
            details = [entry["details"] for entry in api.entries(f"run={run}")]
            assert [item.get("answer") for item in details] == ["approved", "rejected", None]
            assert details[-1] == {"name": "pay", "answers_set_aside": "1"}


def invalid_approvers(work: pathlib.Path) -> None:
    """An invalid list never opens an unrestricted question."""
    with serve(work) as api:
        app = App(api.url, token=ADMIN)

        @app.task
        def ask(task: Task, approvers: Any) -> str | None:
            try:
                return str(task.approval("pay", "Pay?", approvers=approvers, timeout=0))
            except FlowFabricError as error:
                return error.field
            except TimeoutError:
                return "asked"

        longest = "user:" + "x" * 315
        with app.worker():
            for invalid in ([], "group:a", ["a"], ["group:"], ["user:a\nuser:b"], [longest + "x"], ["user:a"] * 33):
                assert ask.submit(invalid).result(120) == "approvers", invalid
            assert ask.submit([longest] * 32).result(120) == "asked"


def shell_approvers(work: pathlib.Path) -> None:
    """`ff ask --approvers`. A process that has the store may answer, and is audited."""
    with serve(work) as api, mock.patch.dict(os.environ, FF_URL=api.url, FF_API_TOKEN=ADMIN):
        run = api.ok("runs", {"task": "t", "queue": "q"})["id"]
        script = f'"$FF" ask pay Pay? --approvers "group:finance, {actor(FINANCE)}"'
        with subprocess.Popen([os.environ["FF"], "work", "q", "--", "sh", "-c", script]) as worker:
            try:
                api.await_status(run)
            finally:
                worker.terminate()
        assert f"needs group:finance or {actor(FINANCE)}" in ff_output("steps", run)
        denied = ff("approve", run)
        assert denied.returncode
        assert f"{actor(ADMIN)} may not answer" in denied.stderr, denied.stderr
    store = ("--url", f"sqlite:{work}/audit.db")
    ff_output(*store, "approve", run)
    [entry] = json.loads(ff_output(*store, "audit", "--run", run, "-o", "json"))
    assert (entry["actor"], entry["subject"], entry["details"]["answer"]) == ("local", run, "approved")
    assert "answer=approved" in ff_output(*store, "audit", "--actor", "local")
    assert json.loads(ff_output(*store, "audit", "--actor", "token:other", "-o", "json")) == []
    ff_output(*store, "backup", f"{work}/backup")
    ff_output("--url", f"sqlite:{work}/restored.db", "restore", f"{work}/backup")
    assert json.loads(ff_output("--url", f"sqlite:{work}/restored.db", "audit", "-o", "json")) == [entry]


def lines_and_entries(work: pathlib.Path) -> None:
    """Each change has one line and one entry, which contain no values and survive a crash."""
    with serve(work) as api:
        run, flow = api.ok("runs", {"task": "t", "input": SECRET, "key": SECRET})["id"], str(uuid.uuid4())
        api.ok("ops/create_flow", {"flow_id": flow, "flow_kind": "k", "namespace": "n"})
        api.ok("publish", {"name": "e"})
        other = api.ok("runs", {"task": "t"})["id"]
        schedule = {"name": "nightly", "expression": "@yearly", "execution_kind": "t"}
        changes = [
            ("send_signal", run, f"runs/{SECRET}/approve", {"name": "pay", "comment": SECRET, "by": SECRET}),
            ("send_signal", run, f"runs/{run}/signals/paid?key={SECRET}", SECRET),
            ("set_execution_tags", run, "ops/set_execution_tags", {"execution_id": run, "tags": {"a.b": SECRET}}),
            ("cancel_execution", run, f"runs/{run}/cancel", {"reason": SECRET}),
            ("replay_execution", run, f"runs/{run}/retry", {"force": True}),
            ("put_schedule", "nightly", "ops/put_schedule", schedule),
            ("run_schedule", "nightly", "ops/run_schedule", {"name": "nightly"}),
            ("set_limit", "smtp", "ops/set_limit", {"limit": "smtp", "running": 3}),
            ("cancel_flow", flow, "ops/cancel_flow", {"flow_id": flow, "cancellation_policy": "cancel_all"}),
            ("cancel_execution", other, f"runs/{other}/cancel", {}),
            ("erase_run", other, "ops/erase_run", {"execution_id": other}),
        ]
        for _, _, path, body in changes:
            api.ok(path, body)
        expected = [(action, subject) for action, subject, _, _ in changes]
        assert [(line["message"], line["subject"]) for line in api.lines(actor=actor(ADMIN), outcome="ok")] == expected
        assert api.lines(answer="approved", name="pay")
        assert api.lines(running="3")
        assert SECRET not in json.dumps([api.lines(), api.entries()])

        assert api.request(f"runs/{run}/retry", {})[0] == 409
        assert len(api.lines(message="replay_execution", outcome="failed", subject=run)) == 1
        assert api.request("audit", token=WEB)[0] == 403
        assert len(api.lines(outcome="denied", actor=actor(WEB), path="/v1/audit")) == 1
        api.server.process.kill()
    with serve(work) as api:
        first = api.ok("audit?run=&actor=&after=&limit=5")
        entries = first["entries"] + api.entries(f"after={first['next']}")
        assert [(entry["action"], entry["subject"]) for entry in reversed(entries)] == expected
        assert len(api.entries(f"run={run}&actor={actor(ADMIN)}")) == 5
        assert api.request("audit?run=x")[0] == 404
        for field, query in [("after", "after=x"), ("limit", "limit=0"), ("query", "user=x")]:
            status, error = api.request(f"audit?{query}")
            assert (status, error["context"]["field"]) == (400, field)
        api.ok("publish", {"name": "e", "subject": SECRET})
        api.ok("ops/erase_subject", {"subject": SECRET})
        assert api.entries()[0]["action"] == "erase_subject"
        assert SECRET not in json.dumps([api.lines(), api.entries()])


def denials(work: pathlib.Path) -> None:
    """Every denial is logged or counted, and the rejected token is not logged."""
    with serve(work) as api:
        sent = 0
        while not api.lines(message="denials_suppressed"):
            assert sent < 100_000
            for _ in range(50):
                assert api.request(f"runs?q={SECRET}", token=SECRET)[0] == 401
            sent += 50
            until(lambda total=sent: sum(int(line.get("count", 1)) for line in api.lines(outcome="denied")) == total)
        assert len(api.lines(actor="anonymous", status="401")) >= 10
        assert SECRET not in api.server.log.read_text()


def audit_all(work: pathlib.Path) -> None:
    """FF_AUDIT=all adds each submitted run and each read, but no calls of workers."""
    with serve(work, FF_AUDIT="all") as api:
        api.ok("ops/submit_many", {"items": [{"lane_id": "q"}, {"lane_id": "q" * 999}, {"lane_id": "q"}]}, WEB)
        api.ok("worker/claim", {"worker": "w", "lease_ms": 60_000, "queues": ["q"]})
        assert [line["outcome"] for line in api.lines()] == ["ok", "failed", "ok"]
        runs = [line["subject"] for line in api.lines(outcome="ok")]
        assert sorted(entry["run"] for entry in api.entries()) == sorted(runs)
        api.ok(f"runs/{runs[0]}", token=FINANCE)
        assert [line["path"] for line in api.lines(actor=actor(FINANCE))] == [f"/v1/runs/{runs[0]}"]


def retention(work: pathlib.Path) -> None:
    """A process without the setting follows the retention that another process saved."""

    def sweep(api: Api) -> list[Any]:
        api.ok("ops/run_scanner", {})
        return api.entries()

    with serve(work, FF_AUDIT_RETENTION_MS=str(365 * DAY_MS)) as api:
        api.ok("ops/set_limit", {"limit": "a", "running": 1})
        assert len(sweep(api)) == 1
    with serve(work, FF_AUDIT_RETENTION_MS="1") as api:
        assert len(sweep(api)) == 1
        api.ok("ops/set_config", {"name": "FF_AUDIT_RETENTION_MS", "value": "1"})
        until(lambda: not sweep(api))
    with serve(work) as api:
        api.ok("ops/set_limit", {"limit": "a", "running": 2})
        api.ok("ops/set_config", {"name": "FF_AUDIT_RETENTION_MS", "value": "2"})
        until(lambda: not sweep(api))
    with serve(work) as api:
        api.ok("ops/set_config", {"name": "FF_AUDIT_RETENTION_MS", "value": "0"})
        entries = api.entries()
        api.ok("ops/set_limit", {"limit": "b", "running": 1})
        assert api.lines(subject="b")
        assert api.entries() == entries
    for name in ("FF_AUDIT", "FF_AUDIT_RETENTION_MS"):
        with mock.patch.dict(os.environ, {name: "90d"}):
            assert name in ff("--url", f"sqlite:{work}/audit.db", "audit").stderr


def replacement(work: pathlib.Path) -> None:
    """Replacing a run counts as cancelling it."""
    with serve(work) as api:
        old, new = (api.ok("runs", {"task": "t", "key": "k", "on_conflict": "replace"}, WEB)["id"] for _ in range(2))
        [entry] = api.entries()
        assert (entry["action"], entry["run"], entry["actor"]) == ("cancel_execution", old, actor(WEB))
        assert entry["details"] == {"replaced_by": new}
        assert api.lines(subject=new, on_conflict="replace")


def same_commit(work: pathlib.Path) -> None:
    """If the database rejects the entry, the change does not happen."""
    postgres = Postgres(work)
    with running(postgres), serve(work, postgres.url) as api:
        run = api.ok("runs", {"task": "t"})["id"]
        table = postgres.sql("SELECT oid::regclass FROM pg_class WHERE relkind = 'r' AND relname LIKE '%audit_entry'")
        postgres.sql(f"ALTER TABLE {table} ADD CONSTRAINT broken CHECK (false) NOT VALID")
        assert api.request(f"runs/{run}/cancel", {})[0] >= 500
        assert api.ok(f"runs/{run}")["status"] == "queued"
        postgres.sql(f"ALTER TABLE {table} DROP CONSTRAINT broken")
        api.ok(f"runs/{run}/cancel", {})
        assert [entry["run"] for entry in api.entries()] == [run]


if __name__ == "__main__":
    APPROVER_CASES = [python_approvers, invalid_approvers, shell_approvers]
    run_cases([*APPROVER_CASES, lines_and_entries, denials, audit_all, retention, replacement, same_commit])
