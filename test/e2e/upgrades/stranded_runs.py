"""`ff schema upgrade` makes runs claimable whose path in the admission tree was broken by 0.2.0."""

from servers import Postgres, ff_output, run_cases, running, serving

DAMAGE = {  # by queue
    "deleted": "DELETE FROM flowfabric.queue WHERE true",
    "idle": "UPDATE flowfabric.queue SET idle = 1, shut = 1 WHERE true",
    "outer": "DELETE FROM flowfabric.queue WHERE around NOT IN (SELECT id FROM flowfabric.queue)",
}
RUNS = {"intact": 260, "deleted": 260, "idle": 1, "outer": 1}  # a page has 256


def claim(server, queue):
    worker = {"worker_id": "w", "worker_instance_id": "w", "lease_ttl_ms": 600_000}
    return "task" in server.call("claim_task", lane_ids=[queue], **worker)


def repairs_each_kind_of_damage(work):
    with running(Postgres(work)) as database:
        with serving(database.url, work) as server:
            server.call("set_limit", limit="api", running=100)
            for queue, count in RUNS.items():
                for _ in range(count):
                    server.call("submit", lane_id=queue, execution_kind="push", limits=["api"], share="acme")
        database.sql(";".join(f"{statement} AND lane_id = '{queue}'" for queue, statement in DAMAGE.items()))
        with serving(database.url, work) as server:
            assert not any(claim(server, queue) for queue in DAMAGE)
            ff_output("--url", database.url, "schema", "upgrade")
            assert database.sql("SELECT max(version) FROM flowfabric.execution WHERE lane_id = 'intact'") == "1"
            assert [queue for queue in RUNS if not claim(server, queue)] == []


run_cases([repairs_each_kind_of_damage])
