"""Version 0.4.0 would ignore a pause, so pausing and editing a run wait until it has stopped serving a store."""

import json
import os
import pathlib
import subprocess

from servers import Valkey, dev_server, ff, ff_output, run_cases, running, serving

TOOL = pathlib.Path(os.environ["SOURCE_DIR"], "tool/previous-release")
PREVIOUS = pathlib.Path(subprocess.check_output([TOOL, "7a71456e"], text=True).strip(), "build/release")


def export_paused_run(work: pathlib.Path) -> str:
    source, path = ("--url", f"sqlite:{work}/source.db"), str(work / "paused.jsonl")
    ff_output(*source, "submit", "order", "--key", "exported", "--delay", "1h")
    ff_output(*source, "pause", "exported")
    ff_output(*source, "export", "exported", path)
    return path


def on_valkey(work: pathlib.Path) -> None:
    exported = export_paused_run(work)
    with running(Valkey(work)) as store:
        target = ("--url", store.url)
        with running(dev_server(store.url, work / "previous.log", PREVIOUS)):
            ff_output(*target, "schema", "upgrade")
            with serving(store.url, work) as server:
                server.ask("POST", "/v1/runs", json.dumps({"task": "order", "key": "mine"}))
                for action, body in ("pause", "{}"), ("unpause", "{}"), ("edit", '{"input": 1}'):
                    assert server.ask("POST", f"/v1/runs/mine/{action}", body)[1]["code"] == "schema_upgrade_required"
        rejected = ff(*target, "import", exported)
        assert "schema upgrade" in rejected.stderr, rejected
        ff_output(*target, "schema", "upgrade", "--force")
        ff_output(*target, "import", exported)
        with serving(store.url, work) as server:
            server.ask("POST", "/v1/runs/mine/pause", "{}")
            paused = server.ask("GET", "/v1/runs?status=paused")[1]["runs"]
            assert sorted(run["key"] for run in paused) == ["exported", "mine"]
            # An older client would reject a history with an unknown kind of event.
            subprocess.run([PREVIOUS / "ff", "--url", f"http://127.0.0.1:{server.port}", "events", "mine"], check=True)


run_cases([on_valkey])
