"""An upgrade stalls no run that names a limit or a budget which 0.6.0 ignored because it was undefined (LI-11)."""

import os
import subprocess
import uuid
from pathlib import Path

from released.later_clock import later_clock
from servers import FfServer, Postgres, Valkey, dev_server, ff, run_cases, running, serving, until

TOOL = Path(os.environ["SOURCE_DIR"], "tool/previous-release")
OLD_BUILD = Path(subprocess.check_output([TOOL, "24dc9d22"], text=True).strip(), "build/release")
WORKER = {"worker_id": "w", "worker_instance_id": "w", "lease_ttl_ms": 600_000}
BUDGET = str(uuid.uuid4())
STORED_NAMES = ["queued", "delayed", "of_task", "by_key", "of_schedule"]
DAY_S = 86_400


def store_names_with_old_release(url, work):
    with running(dev_server(url, work / "old.log", OLD_BUILD)) as old:
        old.call("set_limit", limit="tenant:acme", running=1)
        old.call("submit", lane_id="old", limits=["queued:a"])
        old.call("submit", lane_id="later", limits=["delayed"], delay_ms=30 * DAY_S * 1000)
        task = {"name": "report", "limits": ["of_task"]}
        options = [{"limit_by": {"by_key": "/id"}}]
        old.call("register_tasks", worker_instance_id="w", liveness_ttl_ms=1000, tasks=[task], options=options)
        old.call("put_schedule", name="yearly", expression="0 0 1 1 *", policy={"limits": ["of_schedule"]})


def starts(server, **options):
    queue = uuid.uuid4().hex
    server.call("submit", lane_id=queue, **options)
    return "task" in server.call("claim_task", lane_ids=[queue], max_wait_ms=500, **WORKER)


def adopted_names(server):
    (check,) = (check for check in server.call("doctor")["checks"] if check["name"] == "limits")
    return sorted(check["detail"].partition("until you define them: ")[2].split(", "))


def check_grace_period(server):
    assert "task" in server.call("claim_task", lane_ids=["old"], max_wait_ms=30_000, **WORKER)
    assert starts(server, limits=["seen_later"])
    until(lambda: adopted_names(server) == sorted([*STORED_NAMES, "seen_later"]), "the adopted names")
    server.call("set_limit", limit="delayed", running=1)
    assert "delayed" not in adopted_names(server)


def only_new_names_wait_after_seven_days(work):
    url = f"sqlite:{work}/store.db"
    store_names_with_old_release(url, work)
    with serving(url, work) as server:
        check_grace_period(server)
        assert starts(server, policy={"budget_ids": [BUDGET]})
    environment = later_clock(work) | {"CLOCK_OFFSET": str(8 * DAY_S), "FF_DEV_MODE": "1"}
    with running(FfServer(url, work / "later.log", environment)) as server:
        for name in [*STORED_NAMES, "seen_later", "tenant:bolt"]:
            assert starts(server, limits=[name]), name
        assert starts(server, policy={"budget_ids": [BUDGET]})
        assert not starts(server, limits=["typo"])
        assert not starts(server, policy={"budget_ids": [str(uuid.uuid4())]})


def an_early_raise_keeps_the_grace_period(work):
    with running(Postgres(work)) as postgres:
        store_names_with_old_release(postgres.url, work)
        assert ff("--url", postgres.url, "schema", "upgrade").returncode == 0
        with serving(postgres.url, work) as server:
            check_grace_period(server)


def shards_report_their_names_to_home(work):
    with running(Valkey(work)) as valkey:
        url = valkey.url + ("&" if "?" in valkey.url else "?") + "shards=2"
        store_names_with_old_release(url, work)
        with serving(url, work) as server:
            check_grace_period(server)


def a_new_store_has_no_grace_period(work):
    environment = {"FF_LANES": "seeded", "FF_DEV_MODE": "1"}
    for _ in range(2):
        with running(FfServer(f"sqlite:{work}/store.db", work / "server.log", environment)) as server:
            assert not starts(server, limits=["typo"])


run_cases(
    [
        only_new_names_wait_after_seven_days,
        an_early_raise_keeps_the_grace_period,
        shards_report_their_names_to_home,
        a_new_store_has_no_grace_period,
    ]
)
