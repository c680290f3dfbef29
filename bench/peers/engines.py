"""The engines, their stores and their workload sizes.

A slower engine gets fewer jobs. On two cores, draining the jobs and running the workflows each take 1 to 3 seconds.
"""

from dataclasses import dataclass, replace

from . import servers
from .servers import postgres, valkey

ON_POSTGRES = servers.flowfabric_on(postgres)
ON_VALKEY = servers.flowfabric_on(valkey)


def compared_store(store: str) -> str:
    """An engine with a store of its own is compared with FlowFabric on SQLite."""
    return "SQLite" if store == "Built-in" else store


@dataclass(frozen=True)
class Engine:
    language: str
    adapter: str  # python/with_ADAPTER.py, node/ADAPTER.js or go/ADAPTER.go, which explains the engine's settings
    title: str
    store: str
    serve: servers.Server
    single: int  # jobs that are submitted one per call, or called directly
    bulk: int  # jobs that are submitted in bulk
    workflows: int = 0
    package: str = ""  # the pinned package whose version the table shows
    history: bool = True  # the option of FlowFabric's job
    variant: str = ""  # a key of CELERY_VARIANTS, DISTANCES or SITUATIONS

    @property
    def name(self) -> str:
        return f"{self.language}/{self.adapter}/{self.store.lower()}/{self.variant}".rstrip("/")

    @property
    def group(self) -> tuple[str, str]:
        """The engines of a group are compared with each other."""
        return self.variant if self.variant in SITUATIONS else self.language, compared_store(self.store)

    @property
    def is_ours(self) -> bool:
        return self.adapter.startswith("flowfabric")


# PostgreSQL has the closest comparisons, so its engines come first and are measured for the longest.
ENGINES = [
    Engine("python", "pgqueuer", "PgQueuer", "PostgreSQL", postgres, 2000, 10000, 0, "pgqueuer"),
    Engine("python", "flowfabric", "FlowFabric", "PostgreSQL", ON_POSTGRES, 2000, 10000, 250),
    Engine("python", "dbos", "DBOS", "PostgreSQL", postgres, 300, 400, 50, "dbos"),
    Engine("go", "river", "River", "PostgreSQL", postgres, 3000, 20000, 0, "riverqueue/river"),
    Engine("go", "flowfabric", "FlowFabric", "PostgreSQL", postgres, 10000, 13000, 700),
    Engine("go", "dbos", "DBOS", "PostgreSQL", postgres, 1200, 0, 150, "dbos-inc/dbos-transact-golang"),
    Engine("node", "bullmq", "BullMQ", "PostgreSQL", postgres, 600, 1000, 0, "bullmq"),
    Engine("node", "graphile-worker", "Graphile Worker", "PostgreSQL", postgres, 1000, 30000, 0, "graphile-worker"),
    Engine("node", "flowfabric", "FlowFabric", "PostgreSQL", postgres, 8000, 12000, 450),
    Engine("node", "pg-boss", "pg-boss", "PostgreSQL", postgres, 1500, 18000, 0, "pg-boss"),
    Engine("node", "dbos", "DBOS", "PostgreSQL", postgres, 600, 0, 64, "@dbos-inc/dbos-sdk"),
    Engine("node", "openworkflow", "OpenWorkflow", "PostgreSQL", postgres, 600, 0, 64, "openworkflow"),
    Engine("python", "celery", "Celery", "Valkey", valkey, 200, 200, 0, "celery"),
    Engine("python", "flowfabric", "FlowFabric", "Valkey", ON_VALKEY, 1300, 7000, 300),
    Engine("python", "dramatiq", "Dramatiq", "Valkey", valkey, 800, 1000, 0, "dramatiq"),
    Engine("python", "saq", "SAQ", "Valkey", valkey, 500, 800, 0, "saq"),
    Engine("node", "bullmq", "BullMQ", "Valkey", valkey, 5000, 5000, 0, "bullmq"),
    Engine("node", "flowfabric", "FlowFabric", "Valkey", valkey, 6000, 8000, 400),
    Engine("python", "temporal", "Temporal", "SQLite", servers.temporal, 50, 60, 20, "temporalio"),
    Engine("python", "flowfabric", "FlowFabric", "SQLite", servers.flowfabric_sqlite, 2000, 7000, 350),
    Engine("python", "restate", "Restate", "Built-in", servers.restate, 0, 0, 100, "restate-sdk"),
    Engine("node", "flowfabric", "FlowFabric", "SQLite", servers.flowfabric_sqlite, 8000, 10000, 500),
    Engine("node", "restate", "Restate", "Built-in", servers.restate, 600, 0, 150, "@restatedev/restate-sdk"),
]

# Tasks that run in a pool of processes, so that a timeout can kill them. `--isolated` compares these.
ISOLATED = [
    Engine("python", "flowfabric_isolated", "FlowFabric", "Valkey", ON_VALKEY, 1000, 3500),
    Engine("python", "celery", "Celery", "Valkey", valkey, 400, 400, 0, "celery", variant="prefork"),
]

# One Celery application, on Valkey directly and through FlowFabric's adapter. `--celery` compares these.
CELERY_VARIANTS = {"solo": "Solo, `acks_late`", "prefork": "Prefork, `acks_late`", "prefork-early-ack": "Prefork"}
CELERY = [
    replace(engine, variant=variant)
    for variant in CELERY_VARIANTS
    for engine in (
        Engine("python", "flowfabric_celery", "FlowFabric", "Valkey", ON_VALKEY, 400, 400, 0, "celery"),
        Engine("python", "celery", "Celery", "Valkey", valkey, 400, 400, 0, "celery"),
    )
]

DISTANT_SERVERS: dict[servers.Server, servers.Server] = {
    postgres: servers.distant_postgres,
    ON_POSTGRES: servers.flowfabric_on(servers.distant_postgres),
}
DISTANT = [replace(engine, serve=DISTANT_SERVERS[engine.serve]) for engine in ENGINES if engine.store == "PostgreSQL"]

# A workflow that waits for a signal and then awaits a child. `--waits` compares these with python/waits_driver.py.
DISTANCES = {"local": "Local", "distant": "2 ms away"}
LOCAL_WAITS = [
    Engine("python", "flowfabric_waits", "FlowFabric", "PostgreSQL", ON_POSTGRES, 0, 0, 200, variant="local"),
    Engine("python", "dbos_waits", "DBOS", "PostgreSQL", postgres, 0, 0, 200, "dbos", variant="local"),
]
WAITS = LOCAL_WAITS + [replace(each, serve=DISTANT_SERVERS[each.serve], variant="distant") for each in LOCAL_WAITS]

NO_HISTORY = [
    replace(engine, history=False)
    for engine in ENGINES
    if engine.store == "PostgreSQL" and engine.adapter in ("flowfabric", "pgqueuer", "graphile-worker", "river")
]

# The job queues on PostgreSQL, in each situation of in_use.py. That comparison of the database's work spans languages.
SITUATIONS = {"new": "New store", "expiring": "While old jobs are deleted", "snapshot": "Under a snapshot"}
IN_USE = [
    replace(engine, variant=situation)
    for situation in SITUATIONS
    for engine in ENGINES
    if engine.serve is postgres and engine.adapter not in ("dbos", "openworkflow")
]

# Each key is an option of the command and a section of bench/results.json.
COMPARISONS = {
    "celery": (CELERY, "compare the Celery adapter with Celery itself"),
    "isolated": (ISOLATED, "compare isolated tasks with Celery's prefork pool"),
    "distant": (DISTANT, "compare the engines on PostgreSQL, with the database 2 ms away"),
    "in-use": (IN_USE, "compare the queues on PostgreSQL while they delete old jobs, and under a held snapshot"),
    "no-history": (NO_HISTORY, "compare history=False with the engines that store no results"),
    "waits": (WAITS, "compare a workflow that waits for a signal and a child with DBOS, locally and 2 ms away"),
}
