"""The engines, their stores and their workload sizes. A slower engine gets fewer jobs, so that rounds stay short."""

from dataclasses import dataclass, replace

from . import servers

ON_POSTGRES = servers.flowfabric_on(servers.postgres)
ON_VALKEY = servers.flowfabric_on(servers.valkey)


@dataclass(frozen=True)
class Engine:
    language: str
    adapter: str  # python/with_ADAPTER.py, node/ADAPTER.js or go/ADAPTER.go, which explains the engine's settings
    title: str
    store: str
    serve: servers.Server
    jobs: int
    workflows: int = 0
    package: str = ""  # the pinned package whose version the table shows
    history: bool = True  # the option of FlowFabric's job

    @property
    def name(self) -> str:
        return f"{self.language}/{self.adapter}/{self.store.lower()}"

    @property
    def is_ours(self) -> bool:
        return self.adapter.startswith("flowfabric")


ENGINES = [
    Engine("python", "flowfabric", "FlowFabric", "SQLite", servers.flowfabric_sqlite, 8000, 200),
    Engine("python", "pgqueuer", "PgQueuer", "PostgreSQL", servers.postgres, 8000, 0, "pgqueuer"),
    Engine("python", "flowfabric", "FlowFabric", "PostgreSQL", ON_POSTGRES, 8000, 150),
    Engine("python", "dbos", "DBOS", "PostgreSQL", servers.postgres, 400, 40, "dbos"),
    Engine("python", "flowfabric", "FlowFabric", "Valkey", ON_VALKEY, 8000, 150),
    Engine("python", "celery", "Celery", "Valkey", servers.valkey, 400, 0, "celery"),
    Engine("python", "dramatiq", "Dramatiq", "Valkey", servers.valkey, 1500, 0, "dramatiq"),
    Engine("python", "saq", "SAQ", "Valkey", servers.valkey, 1500, 0, "saq"),
    Engine("python", "temporal", "Temporal", "SQLite", servers.temporal, 100, 20, "temporalio"),
    Engine("python", "restate", "Restate", "Built-in", servers.restate, 0, 50, "restate-sdk"),
    Engine("node", "flowfabric", "FlowFabric", "SQLite", servers.flowfabric_sqlite, 4000, 300),
    Engine("node", "bullmq", "BullMQ", "Valkey", servers.valkey, 4000, 0, "bullmq"),
    Engine("node", "flowfabric", "FlowFabric", "Valkey", servers.valkey, 4000, 200),
    Engine("node", "flowfabric", "FlowFabric", "PostgreSQL", servers.postgres, 4000, 200),
    Engine("node", "bullmq", "BullMQ", "PostgreSQL", servers.postgres, 800, 0, "bullmq"),
    Engine("node", "graphile-worker", "Graphile Worker", "PostgreSQL", servers.postgres, 2500, 0, "graphile-worker"),
    Engine("node", "pg-boss", "pg-boss", "PostgreSQL", servers.postgres, 2000, 0, "pg-boss"),
    Engine("node", "dbos", "DBOS", "PostgreSQL", servers.postgres, 1000, 64, "@dbos-inc/dbos-sdk"),
    Engine("node", "openworkflow", "OpenWorkflow", "PostgreSQL", servers.postgres, 200, 32, "openworkflow"),
    Engine("node", "restate", "Restate", "Built-in", servers.restate, 1000, 100, "@restatedev/restate-sdk"),
    Engine("go", "river", "River", "PostgreSQL", servers.postgres, 10000, 0, "riverqueue/river"),
    Engine("go", "flowfabric", "FlowFabric", "PostgreSQL", servers.postgres, 10000, 1000),
    Engine("go", "dbos", "DBOS", "PostgreSQL", servers.postgres, 2000, 300, "dbos-inc/dbos-transact-golang"),
]

# Tasks that run in a pool of processes, so that a timeout can kill them. `--isolated` compares these.
ISOLATED = [
    Engine("python", "flowfabric_isolated", "FlowFabric", "Valkey", ON_VALKEY, 4000),
    Engine("python", "celery_prefork", "Celery", "Valkey", servers.valkey, 2000, 0, "celery"),
]

DISTANT_SERVERS: dict[servers.Server, servers.Server] = {
    servers.postgres: servers.distant_postgres,
    ON_POSTGRES: servers.flowfabric_on(servers.distant_postgres),
}
DISTANT = [replace(engine, serve=DISTANT_SERVERS[engine.serve]) for engine in ENGINES if engine.store == "PostgreSQL"]

NO_HISTORY = [
    replace(engine, history=False)
    for engine in ENGINES
    if engine.store == "PostgreSQL" and engine.adapter in ("flowfabric", "pgqueuer", "graphile-worker", "river")
]

# Each key is an option of the command and a section of bench/results.json.
COMPARISONS = {
    "isolated": (ISOLATED, "compare isolated tasks with Celery's prefork pool"),
    "distant": (DISTANT, "compare the engines on PostgreSQL, with the database 2 ms away"),
    "no-history": (NO_HISTORY, "compare history=False with the engines that store no results"),
}
