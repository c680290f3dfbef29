"""Private servers on 127.0.0.1 for tests and benchmarks. C tests use test/lib/servers.c, and others run ./serve.

    with temporary_folder() as work, running(Postgres(work)) as postgres, serving(postgres.url, work) as server:
        server.call("submit", execution_kind="mail")

The conformance suite also imports this package on Windows, where it starts only ff-server.
"""

from .cases import ff, ff_output, isolate_home, run_cases, store_finding
from .cluster import ClusterNode, form_cluster, is_healthy, join_cluster, migrate_slot, shared_cluster
from .daemon import Daemon, paused, running
from .ff_server import CallFailed, FfServer, dev_server, members, serving
from .host import find_program, free_port, is_listening, program, temporary_folder
from .polling import until
from .postgres import PgBouncer, Postgres, give_to_postgres, run_sql
from .valkey import Valkey

__all__ = [
    "CallFailed",
    "ClusterNode",
    "Daemon",
    "FfServer",
    "PgBouncer",
    "Postgres",
    "Valkey",
    "dev_server",
    "ff",
    "ff_output",
    "find_program",
    "form_cluster",
    "free_port",
    "give_to_postgres",
    "is_healthy",
    "is_listening",
    "isolate_home",
    "join_cluster",
    "members",
    "migrate_slot",
    "paused",
    "program",
    "run_cases",
    "run_sql",
    "running",
    "serving",
    "shared_cluster",
    "store_finding",
    "temporary_folder",
    "until",
]
