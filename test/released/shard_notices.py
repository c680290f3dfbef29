"""Notices that are pending in a sharded store of 0.3.0 are delivered after its migration.

usage: shard_notices.py [CASE...]
"""

import contextlib
import os
import pathlib
import subprocess
import uuid

from servers import Valkey, dev_server, ff_output, run_cases, running, until

TOOL = pathlib.Path(__file__).resolve().parents[2] / "tool/previous-release"
OLD = pathlib.Path(subprocess.check_output([TOOL, "de5a5557"], text=True).strip(), "build/release")
PREVIOUS = pathlib.Path(subprocess.check_output([TOOL, "24dc9d22"], text=True).strip(), "build/release")
BUDGET, FLOW = str(uuid.UUID(int=1, version=4)), str(uuid.UUID(int=2, version=4))
SHARDS = 2


class Store:
    def __init__(self, database, work):
        self.database, self.work = database, work
        self.url = f"{database.url}?shards={SHARDS}"

    def serving(self, build=None):
        return running(dev_server(self.url, self.work / "server.log", build))

    def count_notices(self):
        """Returns the number of rows in the old form, and in the new form."""
        limits = self.database.call("KEYS", f"*named_limit*{BUDGET}*")
        return len(limits), len(self.database.call("KEYS", f"*shard_notice*{BUDGET}*"))

    def expect_delivery(self, server):
        until(lambda: server.call("describe_flow", flow_id=FLOW)["public_flow_state"] == "cancelled")
        until(lambda: self.count_notices() == (0, SHARDS + 1), "each member to keep only the exhausted budget's notice")
        claim = {"lane_id": "blocked", "worker_id": "w", "worker_instance_id": "w", "lease_ttl_ms": 3_600_000}
        server.call("reset_budget", budget_id=BUDGET)
        until(lambda: "handle" in server.call("claim", **claim))
        until(lambda: self.count_notices() == (0, 0), "all notices to be deleted")


@contextlib.contextmanager
def pending_notices(work, sender):
    """`sender` records a breach while it can reach only home."""
    with running(Valkey(work)) as database:
        store, policy = Store(database, work), {"budget_ids": [BUDGET]}
        with store.serving(OLD) as server:
            limits = [{"dimension": "tokens", "hard_limit": 1}]
            server.call("create_budget", budget_id=BUDGET, on_hard_limit="cancel_flow", limits=limits)
            server.call("create_flow", flow_id=FLOW, flow_kind="dag", namespace="default")
            server.call("submit", lane_id="blocked", policy=policy)
            run = server.call("submit", lane_id="flow", flow_id=FLOW, join=True, policy=policy)["execution_id"]
        with store.serving(sender) as server:
            database.call("ACL", "SETUSER", "default", "resetkeys", "~{ff}*")
            deltas = [{"dimension": "tokens", "amount": 2}]
            server.call("record_spend", budget_id=BUDGET, execution_id=run, deltas=deltas)
        database.call("ACL", "SETUSER", "default", "allkeys")
        assert store.count_notices() == (2, 0), store.count_notices()
        yield store


def across_an_upgrade(work):
    with pending_notices(work, OLD) as store:
        ff_output("--url", store.url, "schema", "upgrade")
        with store.serving() as server:
            store.expect_delivery(server)


def from_old_to_new(work):
    with pending_notices(work, OLD) as store, store.serving() as server:
        store.expect_delivery(server)


def after_a_rollback(work):
    """The last release wrote the notices in the old form, and reads the converted ones."""
    with pending_notices(work, PREVIOUS) as store:
        ff_output("--url", store.url, "schema")
        with store.serving(PREVIOUS) as server:
            store.expect_delivery(server)


def raised_by_the_last_release(work):
    """Its `ff schema upgrade` leaves the notices in the old form."""
    with pending_notices(work, OLD) as store:
        upgrade = [PREVIOUS / "ff", "--url", store.url, "schema", "upgrade"]
        subprocess.run(upgrade, env=os.environ | {"FF_MODULE_DIR": str(PREVIOUS)}, check=True)
        assert store.count_notices()[0] > 0
        with store.serving() as server:
            store.expect_delivery(server)


run_cases([across_an_upgrade, from_old_to_new, after_a_rollback, raised_by_the_last_release])
