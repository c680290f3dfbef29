"""A job takes as many PostgreSQL statements with 300 tasks as with 3, and a claim locks only the runs that it takes."""

import uuid

from distance.client import LEASE_MS, Client
from servers import Postgres, run_cases, running
from servers.counting import LOG_STATEMENTS, StatementLog, serving_without_scanners

JOBS = 12


class App(Client):
    def __init__(self, port, task_count):
        super().__init__(port)
        self.name = uuid.uuid4().hex
        self.tasks = [f"{self.name}-{number}" for number in range(task_count)]
        self.call("register", protocol=1, lease_ms=LEASE_MS, tasks=[{"name": task} for task in self.tasks])

    def call(self, route, **fields):
        return self.request(f"/v1/worker/{route}", {"worker": self.name, **fields})

    def claim(self, count):
        fields = {"request_id": uuid.uuid4().hex, "max": count, "lease_ms": LEASE_MS}
        return self.call("claim", queues=self.tasks, tasks=self.tasks, **fields)["runs"]

    def submit(self, task, names_queue):
        self.request("/v1/runs", {"task": task, "queue": task} if names_queue else {"task": task})


def statements_of_a_job(app, log, names_queue):
    """The minimum leaves out cold caches."""
    counts = []
    for _ in range(JOBS):
        app.submit(app.tasks[-1], names_queue)
        (run,) = app.claim(5)
        app.call("commands", commands=[{"type": "finish", "lease": run["lease"]}])
        counts.append(len(log.read_new()))
    return min(counts)


def cost_follows_the_work(work):
    database = Postgres(work, *LOG_STATEMENTS)
    log = StatementLog(database)
    with running(database), serving_without_scanners(database.url, work) as server:
        small, large = App(server.port, 3), App(server.port, 300)
        for names_queue in True, False:
            few, many = (statements_of_a_job(app, log, names_queue) for app in (small, large))
            assert 0 < few == many, (names_queue, few, many)

        # Claims stop loading the admission tree after the only run that used it has finished.
        before = statements_of_a_job(small, log, names_queue=False)
        small.submit(small.tasks[-1], names_queue=False)
        for command in ["continue_as_new"] * 8 + ["finish"]:
            (run,) = small.claim(5)
            small.call("commands", commands=[{"type": command, "lease": run["lease"]}])
        assert any(statements_of_a_job(small, log, names_queue=False) <= before for _ in range(5))

        busy = App(server.port, 8)
        for task in busy.tasks * 2:
            busy.submit(task, names_queue=True)
        assert len(busy.claim(2)) == 2
        locked = "SELECT count(*) FROM flowfabric.execution WHERE started_at IS NULL AND xmax::text <> '0'"
        assert database.sql(locked) == "0"


if __name__ == "__main__":
    run_cases([cost_follows_the_work])
