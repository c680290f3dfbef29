"""PostgreSQL's indexes of ready runs accept the longest capabilities that 0.3.0 accepted."""

import json
import random
import string

from servers import Postgres, dev_server, ff_output, run_cases, running

WORKER = {"worker_id": "w", "worker_instance_id": "w", "lease_ttl_ms": 600_000}


def incompressible(length):
    return "".join(random.Random(length).choices(string.ascii_letters, k=length))


def submit_upgrade_and_claim(work):
    task = incompressible(250)
    sets = {incompressible(2600) + "\\a": {}, incompressible(2600) + "\\b": {}, incompressible(2680): {"share": "acme"}}
    with running(Postgres(work)) as postgres, running(dev_server(postgres.url, work / "server.log")) as server:

        def post(path, **body):
            status, response = server.ask("POST", path, json.dumps(body))
            assert status < 300, response
            return response

        for capability, options in sets.items():
            policy = {"routing_requirements": {"required_capabilities": [capability]}}
            post("/v1/ops/submit", lane_id="q", execution_kind=task, policy=policy, **options)
        postgres.sql("DROP INDEX flowfabric.execution_line, flowfabric.queue_by_lane")
        ff_output("--url", postgres.url, "schema", "upgrade")
        postgres.sql("SELECT 'flowfabric.execution_line'::regclass, 'flowfabric.queue_by_lane'::regclass")
        for capability in sets:
            claim = post("/v1/ops/apply_commands", max=3, lane_ids=["q"], capabilities=[capability], **WORKER)
            assert len(claim["Claimed"]["runs"]) == 1


if __name__ == "__main__":
    run_cases([submit_upgrade_and_claim])
