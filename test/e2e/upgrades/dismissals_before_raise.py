"""Stored dismissals wait until version 0.4.0 has stopped serving a store, but derived ones work at once."""

import json
import os
import pathlib
import subprocess
from typing import Any

from servers import FfServer, Valkey, dev_server, ff_output, run_cases, running, serving, until

TOOL = pathlib.Path(os.environ["SOURCE_DIR"], "tool/previous-release")
PREVIOUS = pathlib.Path(subprocess.check_output([TOOL, "7a71456e"], text=True).strip(), "build/release")


def post(server: FfServer, path: str, **body: Any) -> Any:
    return server.ask("POST", f"/v1/runs{path}", json.dumps(body))[1]


def check_rollout(url: str, old: FfServer, new: FfServer) -> None:
    replaced, run = (post(old, "", task="index", key="k", on_conflict="replace")["id"] for _ in range(2))
    assert post(new, f"/{replaced}/retry", skip_replaced=True, dry_run=True)["reason"] == "superseded"
    post(new, f"/{run}/cancel")
    post(old, f"/{post(new, '', task='index', key='k', debounce='1h')['id']}/cancel")
    assert post(new, f"/{run}/dismiss")["code"] == "schema_upgrade_required"
    assert post(new, f"/{run}/retry", failed_steps=True)["code"] == "schema_upgrade_required"
    assert "dismissed" not in new.ask("GET", f"/v1/runs/{run}")[1], "the older engine's retry would not clear a mark"
    for option in "--dry-run", "--yes":
        output = ff_output("--url", f"http://127.0.0.1:{old.port}", "retry", "--task", "index", option)
        assert run in output and replaced not in output, output
    post(old, f"/{run}/cancel")
    ff_output("--url", url, "schema", "upgrade", "--force")
    until(lambda: post(new, f"/{run}/dismiss").get("dismissed") == "manual")


def on_valkey(work: pathlib.Path) -> None:
    with running(Valkey(work)) as store, running(dev_server(store.url, work / "previous.log", PREVIOUS)) as old:
        ff_output("--url", store.url, "schema", "upgrade")
        with serving(store.url, work) as new:
            check_rollout(store.url, old, new)


run_cases([on_valkey])
