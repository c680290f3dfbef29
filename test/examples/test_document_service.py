"""examples/document-service with real processes, through a killed worker and a deploy."""

import collections
import contextlib
import json
import os
import shutil
import socket
import sys
from pathlib import Path

import httpx2
import pytest
from flowfabric import App
from processes import DEADLINE_S, running
from servers import Postgres, temporary_folder, until

HERE = Path(__file__).resolve().parent
EXAMPLE = HERE.parents[1] / "examples/document-service"

TENANTS = ["acme"] * 4 + ["globex"] * 3
PAGES = [f"Page {number}." for number in range(4)]
STEPS_PER_DOCUMENT = len(PAGES) + 3


@pytest.fixture(params=["file", "postgres"])
def database_url(request, tmp_path):
    if request.param == "file":
        yield f"sqlite:///{tmp_path}/documents.db"
        return
    with temporary_folder() as folder:
        server = Postgres(folder)
        server.start()
        try:
            yield "postgresql+psycopg://" + server.url.partition("://")[2]
        finally:
            server.stop()


def write_next_version(folder: Path) -> Path:
    """Add a step ahead of the saved steps."""
    shutil.copytree(EXAMPLE / "documents", folder / "documents")
    tasks = folder / "documents/tasks.py"
    first_step = '    page_count = task.step("start"'
    source = tasks.read_text()
    assert source.count(first_step) == 1
    tasks.write_text(source.replace(first_step, f'    task.step("scan", len, document_id)\n{first_step}'))
    return folder


def test_every_document_finishes_and_no_saved_step_repeats(database_url, tmp_path):
    (tmp_path / "hold").touch()
    (tmp_path / "calls").touch()

    def start(code: Path, *arguments: str, **options):
        path = os.pathsep.join([str(code), str(HERE), os.environ["PYTHONPATH"]])
        env = {**os.environ, "PYTHONPATH": path, "DATABASE_URL": database_url, "TEST_FOLDER": str(tmp_path)}
        return stack.enter_context(running([sys.executable, "-m", *arguments], tmp_path, env, **options))

    def start_worker(code: Path):
        options = ["--threads", "3", "--lease", "2m", "--grace", "4m", "--no-reload"]
        return start(code, "flowfabric", "work", "observed_documents:app", *options)

    def read_calls(event: str) -> list[dict]:
        calls = map(json.loads, (tmp_path / "calls").read_text().split("\n")[:-1])
        return [call for call in calls if call["event"] == event]

    def list_statuses() -> list[str]:
        return [run["status"] for headers in users.values() for run in api.get("/me/runs", headers=headers).json()]

    with contextlib.ExitStack() as stack:
        listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        options = ["--fd", str(listener.fileno()), "--log-level", "warning", "--timeout-keep-alive", "600"]
        start(EXAMPLE, "uvicorn", "documents.api:api", *options, pass_fds=[listener.fileno()])
        url = f"http://127.0.0.1:{listener.getsockname()[1]}"
        api = stack.enter_context(httpx2.Client(base_url=url, timeout=DEADLINE_S, trust_env=False))
        users = {tenant: {"X-Tenant": tenant, "X-User": "ann"} for tenant in TENANTS}
        killed, replaced = start_worker(EXAMPLE), start_worker(EXAMPLE)

        documents = {}
        for tenant in TENANTS:
            response = api.post("/documents", json={"title": "Report", "text": "\f".join(PAGES)}, headers=users[tenant])
            documents[response.raise_for_status().json()["id"]] = users[tenant]

        # The workers have six threads, but each tenant gets only two. So both workers are now inside a step.
        until(lambda: len(read_calls("held")) >= 4)
        held = read_calls("held")
        assert sorted(call["tenant"] for call in held) == ["acme", "acme", "globex", "globex"]
        assert {call["pid"] for call in held} == {killed.pid, replaced.pid}

        killed.kill()
        killed.wait()
        replaced.terminate()
        next_version = write_next_version(tmp_path / "next")
        for _ in range(2):
            start_worker(next_version)
        (tmp_path / "hold").unlink()
        assert replaced.wait(DEADLINE_S) == 0

        until(lambda: list_statuses() == ["awaiting_approval"] * len(TENANTS))
        for document, headers in documents.items():
            api.post(f"/documents/{document}/review", json={"approved": True}, headers=headers).raise_for_status()
        until(lambda: list_statuses() == ["completed"] * len(TENANTS))

        app = App(database_url if database_url.startswith("postgres") else tmp_path / "runs.db")
        for document, headers in documents.items():
            stored = api.get(f"/documents/{document}", headers=headers).json()
            assert (stored["status"], stored["summary"]) == ("published", " ".join(PAGES))
            assert "scan" in [step.name for step in app.find(document).steps()]

    # The killed worker was inside its steps and had no unsaved result, so every step has returned exactly once.
    returned = collections.Counter(tuple(call["step"]) for call in read_calls("returned"))
    assert list(returned.values()) == [1] * len(TENANTS) * STEPS_PER_DOCUMENT
    finished = set()
    for call in map(json.loads, (tmp_path / "calls").read_text().splitlines()):
        assert tuple(call["step"]) not in finished
        if call["event"] == "returned":
            finished.add(tuple(call["step"]))
