"""A worker without definitions fails at startup against a server of 0.6.0, which would label its results as JSON."""

import os
import pathlib
import subprocess

from servers import FfServer, run_cases, running

TOOL = pathlib.Path(__file__).resolve().parents[2] / "tool/previous-release"
OLD = pathlib.Path(subprocess.check_output([TOOL, "24dc9d22"], text=True).strip(), "build/release/ff-server")


def workers_claim_nothing(work: pathlib.Path) -> None:
    (work / "jobs.txt").write_text("touch ran\n")
    with running(FfServer("memory:", work / "server.log", program=OLD)) as server:
        server.call("submit", lane_id="jobs")
        for arguments in (["work", "jobs", "--exit-when-idle", "1s", "--", "touch", "ran"], ["run", "jobs.txt"]):
            command = [os.environ["FF"], "--url", server.origin, *arguments]
            worker = subprocess.run(command, cwd=work, capture_output=True, text=True, check=False)
            assert worker.returncode != 0, worker
            assert "version 0.6.0, but this worker needs 0.7.0 or later; upgrade the server" in worker.stderr, worker
        runs = server.call("query_executions", limit=10)["executions"]
        assert {run["public_state"] for run in runs} == {"waiting"}, runs
        assert not (work / "ran").exists()


run_cases([workers_claim_nothing])
