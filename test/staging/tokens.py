"""Rotates a team's limited token on two extra servers, while the team's runs are in progress."""

import contextlib
import copy
import hashlib
import json
import secrets
import signal

from distance.client import Client, RequestFailed, Worker

from .deployment import Server

RUNS = 10


def is_accepted(server, token):
    with contextlib.closing(Client(server.port, token=token)) as client:
        try:
            return client.request("/v1/whoami")["limited"]
        except RequestFailed as error:
            if error.status != 401:
                raise
            return False


def write_access_file(path, tokens):
    hashes = [hashlib.sha256(token.encode()).hexdigest() for token in tokens]
    entry = {"name": "billing", "hashes": hashes, "scopes": "read+submit+work", "tasks": ["billing.*"]}
    path.with_suffix(".new").write_text(json.dumps({"tokens": [entry]}))
    path.with_suffix(".new").replace(path)


def rotate_token(workload):
    """No request is retried, so the rotation must not fail a single one."""
    machine, deployment = workload.machine, workload.deployment
    path, old, new = machine.folder / "access.json", secrets.token_hex(32), secrets.token_hex(32)
    write_access_file(path, [old])
    release = copy.copy(deployment.release)
    release.environment = release.environment | {"FF_ACCESS_FILE": str(path)}
    servers = [Server(f"billing-server-{number}", deployment.database) for number in (1, 2)]
    for server in servers:
        server.start(release)
    worker, leases = Worker(servers[0].port, f"billing.{secrets.token_hex(4)}", token=old), []
    runs = worker.submit_many(RUNS)
    machine.wait_until(lambda: leases.extend(worker.claim(RUNS)) or len(leases) == RUNS, "the runs of the team")

    def work_until(token, accepted):
        def save_steps_and_check():
            worker.send("save_step", leases, name=secrets.token_hex(8), value=1)
            return all(is_accepted(server, token) == accepted for server in servers)

        machine.wait_until(save_steps_and_check, "the servers to reload the access file")

    workload.start_wave()
    write_access_file(path, [old, new])
    work_until(new, accepted=True)
    worker.token = new
    write_access_file(path, [new])
    work_until(old, accepted=False)
    worker.send("finish", leases)
    with contextlib.closing(worker), contextlib.closing(Client(servers[1].port, token=new)) as client:
        visible = client.request("/v1/runs")["runs"]
    assert all(run["task"].startswith("billing.") for run in visible), "a limited token listed the shop's runs"
    assert set(runs) <= {run["id"] for run in visible if run["status"] == "completed"}, "the rotation lost a run"
    for server in servers:
        server.container.stop(signal.SIGTERM)
