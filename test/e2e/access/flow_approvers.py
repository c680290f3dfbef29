"""A step of a flow file with `approvals: 2` needs two actors (A-7)."""

import os
import pathlib
import subprocess
import tempfile
import urllib.parse

from e2e.support.access_world import entry, environment_of, ff_as, serving_with
from e2e.support.http_api import PATIENCE_S
from servers import until


def main() -> None:
    policy = {"tokens": [entry("runner"), entry("ann"), entry("bob")]}
    with serving_with(policy) as server, tempfile.TemporaryDirectory() as folder:
        pathlib.Path(folder, "flow.yaml").write_text("steps: {ok: {approve: Ship it, approvals: 2}}")
        command = [os.environ["FF"], "flow", "run", "flow.yaml"]
        runner = subprocess.Popen(command, cwd=folder, env=environment_of(server, "runner"))
        try:
            (waiting,) = until(lambda: server.operation("query_executions", public_state="suspended").get("executions"))
            run, waitpoint = waiting["execution_id"], waiting["current_waitpoint_id"]
            token = server.operation("read_waitpoint_token", execution_id=run, waitpoint_id=waitpoint)["token"]
            signal = {"waitpoint_id": waitpoint, "signal_name": "approved", "waitpoint_token": token}
            anonymous = server.request("POST", "/v1/ops/deliver_signal", {"execution_id": run, **signal}, token=None)
            assert "identifies none" in anonymous.text, anonymous.text

            for path, body in (f"runs/{run}/approve", {}), ("ops/answer_approval", {"execution_id": run}):
                denied = server.request("POST", "/v1/" + urllib.parse.quote(path), body, token="submit")
                assert (denied.status, "scope operate" in denied.text) == (403, True), denied.text

            assert ff_as(server, "ann", "approve", run, "--by", "Ann").returncode == 0
            second = ff_as(server, "ann", "approve", run, "--by", "Bob")
            assert second.returncode != 0
            assert 'token:ann has already approved this step as "Ann"' in second.stderr, second.stderr
            assert ff_as(server, "bob", "approve", run, "--by", "Bob").returncode == 0
            assert runner.wait(PATIENCE_S) == 0
            assert ff_as(server, "ann", "result", run).stdout == "Ann\nBob\n"
        finally:
            runner.kill()
            runner.wait()


if __name__ == "__main__":
    main()
