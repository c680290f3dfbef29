"""Encryption as the three SDKs and the three stores show it. run.sh builds the programs."""

import base64
import contextlib
import hashlib
import json
import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from e2e.support.http_api import ALL_SCOPES, Server, serving
from e2e.support.store_dumps import Dump, dump_postgres, dump_valkey
from flowfabric import App, FlowFabricError, Run, RunFailed
from servers import Postgres, Valkey, running, until

TYPESCRIPT = Path(os.environ["TYPESCRIPT_SDK"])
PROGRAMS = {
    "python": [sys.executable, str(Path(__file__).with_name("driver.py"))],
    "typescript": ["node", str(TYPESCRIPT / "out/test/drivers/encryption.js")],
    "go": [os.environ["GO_DRIVER"]],
}
SDKS = list(PROGRAMS)
KEYS = {"k1": "1a" * 32, "k2": "2b" * 32, "none": ""}
TIMEOUT_S = 240
KINDS = [
    *("input", "continued", "debounced", "schedule", "childinput", "result", "childresult", "step", "exposed"),
    *("steperror", "error", "details", "log", "stream", "stepstream", "signal", "startsignal", "event", "trigger"),
    *("request", "reply", "rejection"),
]
MARKERS = {f"secret{sdk}{kind}x" for sdk in SDKS for kind in KINDS}
MARKERS |= {"secretpythonstepinputx", "secrettypescriptstepinputx", "secrettypescripttypesx"}


def environment_of(server: Server, keys: str, **more: str) -> dict[str, str]:
    access = {"FF_URL": f"http://127.0.0.1:{server.port}", "FF_API_TOKEN": ALL_SCOPES}
    return {**os.environ, **access, "FF_ENCRYPTION_KEYS": ",".join(f"{k}:{KEYS[k]}" for k in keys.split()), **more}


def connect(server: Server, keys: str) -> App:
    return App(f"http://127.0.0.1:{server.port}", token=ALL_SCOPES, encryption_keys={k: KEYS[k] for k in keys.split()})


def output_of(server: Server, keys: str, command: list[str], stdin: str = "") -> str:
    return subprocess.check_output(command, input=stdin, env=environment_of(server, keys), text=True, timeout=TIMEOUT_S)


@contextlib.contextmanager
def working(server: Server, sdk: str, keys: str, **more: str) -> Iterator[None]:
    pipe, environment = subprocess.PIPE, environment_of(server, keys, **more)
    with subprocess.Popen([*PROGRAMS[sdk], "work"], stdin=pipe, stdout=pipe, env=environment, text=True) as worker:
        try:
            assert worker.stdout.readline() == "ready\n"
            yield
            worker.communicate(timeout=TIMEOUT_S)
            assert worker.returncode == 0
        finally:
            worker.kill()


@pytest.fixture
def server() -> Iterator[Server]:
    with serving() as started:
        yield started


def failure_of(run: Run[Any]) -> RunFailed:
    with pytest.raises(RunFailed) as raised:
        run.result(TIMEOUT_S)
    return raised.value


def handler_report(app: App, run: Run[Any]) -> list[Any]:
    [handler] = [one for one in app.runs(task="refund.after_failure") if one.input()["run_id"] == run.id]
    handler.result(TIMEOUT_S)
    return handler.value("failure")


# ---- every kind of value ----


def exercise(server: Server, keys: str, worker: str, caller: str) -> None:
    """The expectations are the same with and without keys."""
    key, *seen, details, listed = json.loads(output_of(server, keys, [*PROGRAMS[caller], "call"]))
    of_worker, of_caller = f"secret{worker}{{}}x".format, f"secret{caller}{{}}x".format
    error = ["NonRetryable", of_worker("error")]
    assert seen == [
        *map(of_worker, ["reply", "rejection"]),
        f"{of_caller('input')} {of_worker('continued')}",
        *map(of_worker, ["step", "childinput", "childresult"]),
        *error,
        *map(of_caller, ["request", "startsignal", "signal", "event"]),
        *map(of_worker, ["result", "exposed", "stepstream", "stream", "step"]),
        *error,
    ]
    assert of_worker("details") in details
    assert listed == of_worker("error")
    app = connect(server, "k1")
    assert handler_report(app, app.remote("refund").find(key)) == [{"text": of_caller("debounced")}, *error]
    until(lambda: [run.result(TIMEOUT_S) for run in app.runs(task="welcome", limit=1)] == [of_caller("trigger")])
    order = app.remote("order").find(key)
    [child] = app.runs(task="ship", parent=order)
    limits = [server.ok("GET", f"/v1/runs/{run.id}/history")["limits"] for run in (order, child)]
    assert limits == [["tenant:second"], [f"tenant:sha256-{hashlib.sha256(b'Acme Ltd').hexdigest()[:32]}"]]
    assert server.ff("logs", order.id).stdout.count("\n") == 1, "replays must not repeat the line"


def forms_of(marker: str) -> list[bytes]:
    """The marker as text, in hex, in UTF-16, in base64 at each alignment, and as the hash of a log line."""
    data = marker.encode()
    forms = [data, data.hex().encode(), data.hex().upper().encode(), marker.encode("utf-16-le")]
    for shift in range(3):
        whole_groups = data[shift:][: (len(data) - shift) // 3 * 3]
        forms += [base64.b64encode(whole_groups), base64.urlsafe_b64encode(whole_groups)]
    return [*forms, hashlib.sha256(data + b"\n").hexdigest().encode()]


def find_in(dump: Dump, secrets: set[str]) -> dict[str, str]:
    """Returns a place for each secret that occurs. Dropping the zeros of preallocated files saves time."""
    places = {place: data.replace(bytes(64), b"") for place, data in dump.items()}
    everything = b"\n".join(places.values())
    found = {secret: next((form for form in {*forms_of(secret)} if form in everything), None) for secret in secrets}
    return {secret: next(p for p, data in places.items() if form in data) for secret, form in found.items() if form}


def read_files(folder: Path) -> Dump:
    """PostgreSQL's catalogs and template databases have numbers below 16384."""
    files: Dump = {}
    for file in folder.rglob("*"):
        if file.is_file() and not (file.name.isdigit() and int(file.name) < 16384):
            with contextlib.suppress(FileNotFoundError):
                files[str(file)] = file.read_bytes()
    return files


@contextlib.contextmanager
def open_store(store: str) -> Iterator[tuple[str, Path, Callable[[], Dump]]]:
    """Yields the URL, the folder of the files, and a function that reads everything with queries."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        folder.chmod(0o755)
        if store == "sqlite":
            yield f"sqlite:{folder}/test.db", folder, dict
            return
        database, dump = (Postgres(folder), dump_postgres) if store == "postgres" else (Valkey(folder), dump_valkey)
        with running(database):
            yield database.url, folder, lambda: dump(database)


@pytest.mark.parametrize(("store", "shift"), [("sqlite", 0), ("postgres", 1), ("valkey", 2)])
def test_no_value_is_stored_or_logged_in_the_clear(store: str, shift: int) -> None:
    """Over the three stores, each SDK calls the worker of each SDK."""
    with open_store(store) as (url, folder, query), serving(url, FF_LOG="debug", FF_AUDIT="all") as server:

        def run_workload(keys: str) -> Dump:
            for index, worker in enumerate(SDKS):
                with working(server, worker, keys, ISOLATE="yes" if keys and store == "sqlite" else ""):
                    exercise(server, keys, worker, SDKS[(index + shift) % len(SDKS)])
            return query() | read_files(folder) | read_files(server.folder)

        assert find_in(run_workload("k1"), {*MARKERS, KEYS["k1"]}) == {}
        if rows := b"\n".join(query().values()):
            envelopes = b"\n".join({*re.findall(rb"eyJhbGci[\w-]+\.\.[\w-]{16}\.[\w-]*\.[\w-]{22}", rows)}).decode()
            plaintexts = output_of(server, "", [*PROGRAMS["typescript"], "jose", KEYS["k1"]], envelopes)
            assert {marker for marker in MARKERS if marker in plaintexts} == MARKERS
        assert find_in(run_workload(""), MARKERS).keys() == MARKERS, "the search must find every marker without keys"


def test_the_decrypt_commands_show_logs_and_json(server: Server) -> None:
    with working(server, "go", "k1"):
        key = json.loads(output_of(server, "k1", [*PROGRAMS["go"], "call"]))[0]
    order, refund = (server.ok("GET", f"/v1/runs/{key}?task={task}") for task in ("order", "refund"))
    stored = server.ff("logs", order["id"]).stdout + json.dumps(refund, indent=2)
    assert server.operation("why", execution_id=refund["id"])["sentence"] == "the run failed: (encrypted)"
    for program in [sys.executable, "-m", "flowfabric"], ["node", str(TYPESCRIPT / "dist/cjs/cli/main.js")]:
        shown = output_of(server, "k1", [*program, "decrypt"], stored)
        assert shown.startswith("secretgologx\n{")
        assert '"input": {"text":"secretgodebouncedx"}' in shown
        assert "$jwe" not in shown
        with pytest.raises(subprocess.CalledProcessError) as raised:
            output_of(server, "k2", [*program, "decrypt"], stored)
        assert raised.value.output == stored


# ---- keys that are missing or rotated, and damaged values ----


def envelope(server: Server, key_id: str, value: object) -> dict[str, str]:
    run = connect(server, key_id).remote("unserved").submit(value)
    return server.ok("GET", f"/v1/runs/{run.id}")["input"]


def submit_with_step(server: Server, stored: object) -> str:
    """Returns a queued run of `resume` whose step `charge` has this stored value."""
    run = server.submit("resume")
    claim = {"worker": "w", "request_id": run, "lease_ms": 600_000, "queues": ["resume"], "tasks": ["resume"]}
    [claimed] = server.ok("POST", "/v1/worker/claim", claim)["runs"]
    commands = [{"type": "save_step", "name": "charge", "value": stored}, {"type": "release"}]
    commands = [{**command, "lease": claimed["lease"]} for command in commands]
    server.ok("POST", "/v1/worker/commands", {"worker": "w", "commands": commands})
    return run


def waits_for_key(run: Run[Any], key_id: str) -> None:
    until(lambda: f'has the encryption key "{key_id}"' in (run.describe().why or ""))


@pytest.mark.parametrize("sdk", SDKS)
def test_a_worker_without_the_key_leaves_the_run(server: Server, sdk: str, tmp_path: Path) -> None:
    old, new = connect(server, "k1"), connect(server, "k2 k1")
    by_step = new.find(submit_with_step(server, envelope(server, "k2", "receipt")))
    by_input = new.remote("ship").options(extra_limits=["tenant:a"]).submit(text="new", tenant="a")
    item = new.remote("welcome").submit("new")
    with working(server, sdk, ""):
        waits_for_key(by_input, "k2")
    with working(server, sdk, "k1"):
        assert old.remote("welcome").run("old") == "old"
        by_signal = new.find(old.remote("parallel").submit(folder=str(tmp_path)).id)
        until(lambda: any(tmp_path.iterdir()))
        by_signal.signal("go", "now")
        until(lambda: {"completed", "running"} == {step.status for step in by_signal.steps()})
        (tmp_path / "finish").touch()
        runs = [by_input, by_step, by_signal, item]
        for run in runs:
            waits_for_key(run, "k2")
        for keys, verdict in ("k1", "undecodable"), ("k1 k2", "ok"):
            assert json.loads(output_of(server, keys, [*PROGRAMS[sdk], "check", by_step.id])) == [verdict]
        with working(server, sdk, "k1 k2"):
            results = by_input.result(TIMEOUT_S)[0], by_signal.result(TIMEOUT_S), item.result(TIMEOUT_S)
            assert results == ("new", "now", "new")
            assert failure_of(by_step).error_type == "NonRetryable"
    assert by_step.steps()[0].result == "receipt"
    assert [run.describe().attempt for run in runs] == [0] * len(runs)
    assert len(list(tmp_path.iterdir())) == 2, "the step that was running must not be repeated"


@pytest.mark.parametrize("sdk", SDKS)
def test_a_damaged_value_fails_the_run(server: Server, sdk: str) -> None:
    app = connect(server, "k1")
    header, _, iv, data, tag = envelope(server, "k1", {"text": "hello"})["$jwe"].split(".")
    damaged = [f"{header}..{iv}.{data[::-1]}.{tag}", f"{header}..{iv}.{data}.{tag[:16]}"]
    damaged += [f"x{header}..{iv}.{data}.{tag}", f"{header}.."]
    by_step = submit_with_step(server, {"$jwe": damaged[0]})
    with working(server, sdk, "k1"):
        assert failure_of(app.find(by_step)).error_type == "DecryptionFailed"
        steps = server.ok("GET", f"/v1/runs/{by_step}/steps")["steps"]
        assert [step["result"] for step in steps] == [{"$jwe": damaged[0]}]
        for compact in damaged:
            run = app.find(server.submit("refund", input={"$jwe": compact}))
            assert "cannot decrypt the input" in failure_of(run).message
            assert handler_report(app, run)[:2] == [None, "DecryptionFailed"]


def test_a_retry_recognizes_equal_values_across_sdks_and_keys(server: Server) -> None:
    run = connect(server, "none k1 k2").remote("resume").submit()
    states = []
    for sdk, keys in ("python", "k1"), ("typescript", "k2 k1"), ("go", "k2 k1"), ("python", "k2 k1"):
        with working(server, sdk, keys):
            if states:
                run.retry(from_step="refund")
            assert failure_of(run).message == f"secret{sdk}errorx"
            charge, refund = run.steps()
            for handler in connect(server, "k1 k2").runs(task="refund.after_failure"):
                handler.result(TIMEOUT_S)  # until then, the child cannot be retried
        states.append((charge.result, refund.child, server.ok("GET", f"/v1/runs/{run.id}/values/state")["value"]))
        assert [event.value for event in run.stream()] == ["started"]
    assert states == states[:1] * 4


@pytest.mark.parametrize("sdk", SDKS)
def test_a_hidden_limit_key_is_never_ignored(server: Server, sdk: str, capfd: pytest.CaptureFixture[str]) -> None:
    app = connect(server, "k1")
    ship, call = app.remote("ship"), app.remote("ship").call(text="hello", tenant="acme")
    [early] = ship.submit_many([call])  # the server doesn't know the task yet
    with working(server, sdk, "none k1"):
        for submit in lambda: ship.submit_many([call]), lambda: app.schedule("daily", "@daily", call):
            with pytest.raises(FlowFabricError, match='add "tenant:KEY"'):
                submit()
        named = ship.options(extra_limits=["tenant:acme"]).submit(text="hello", tenant="acme")
        for run, limit in (early, "tenant:$encrypted"), (named, "tenant:acme"):
            assert run.result(TIMEOUT_S) == server.ok("GET", f"/v1/runs/{run.id}")["result"], "none only decrypts"
            assert server.ok("GET", f"/v1/runs/{run.id}/history")["limits"] == [limit]
    assert "tenant:$encrypted" in capfd.readouterr().err
