"""Undos of every key, incomplete undos, and when and where a failure handler starts."""

import tempfile

from e2e.recovery.compensation import (
    DONE,
    SETTLED,
    Shop,
    advance,
    child,
    fail,
    get,
    names,
    raised,
    retry,
    save,
    undo,
    warnings,
)
from e2e.support.http_api import run_cases, serving
from e2e.support.stores import empty_store
from e2e.workers.worker_protocol import HOUR_MS
from servers import until

DAY_MS = 24 * HOUR_MS
FAILS = fail("ship"), raised("ship")
POLLING = {"type": "settle", "running": [{"name": "poll"}]}


class NewShop(Shop):
    def __init__(self, server, **definition):
        super().__init__(server, after_failure=True, **definition)

    def register(self):
        self.post("register", **self.registration, features=["compensation", "undoes_all"])


def undo_all(*steps, **fields):
    return undo(undoes_all=steps, **fields)


def prefixes(claimed):
    return {"*" if "all_keys" in one else one["key"]: one["idempotency_prefix"] for one in claimed["redone"]}


def has_alarm(shop):
    groups = shop.server.operation("count_stuck_runs").get("groups", [])
    return ("undo_incomplete", shop.handler) in [(group["cause"], group.get("task")) for group in groups]


def exists(server, run):
    return server.request("GET", f"/v1/runs/{run}").status == 200


def the_latest_undo_of_a_key_decides_its_prefix(server):
    shop, rows = NewShop(server), [save("row", key=key) for key in "12"]
    run = shop.begin(save("open"), *rows, *FAILS)
    seen, every_key = [], undo_all("row", key="2")
    for declared, kept in (every_key, []), (undo("row", key="2"), ["row1"]), (every_key, []):
        shop.handle(declared, save("refund", key="2"), DONE)
        assert warnings(retry(server, run)) == []
        claimed = shop.resume(*rows, *FAILS)
        assert names(claimed) == ["open", *kept]
        seen.append(prefixes(claimed))
    first, second, third = seen
    assert [list(one) for one in seen] == [["*"], ["*", "2"], ["*"]]
    assert first["*"] == second["*"]
    assert len({claimed["idempotency_prefix"], first["*"], second["2"], third["*"]}) == 4


def every_child_stops_first_and_is_replaced(server):
    shop, parts = NewShop(server, immediate_after_failure=True), Shop(server)
    group = [child("chunk", parts, key=key) for key in "12"]
    run = shop.begin(*group)
    earlier = [parts.resume(DONE)["run"], parts.resume()["run"]]
    shop.do(*FAILS)
    until(lambda: get(server, parts.run)["status"] == "cancelled")  # only a lost lease can be settled
    shop.handle()
    assert not shop.do(undo_all("chunk")).get("started")
    parts.do(SETTLED)
    assert shop.do(undo_all("chunk"))["started"]
    shop.do(save("refund"), DONE)
    assert "has undone this child" in server.ff("retry", earlier[1]).stderr
    retry(server, run)
    Shop.register(shop)  # an SDK without the feature would reuse the idempotency keys
    newer = {**shop.registration, "worker": "newer", "features": ["compensation", "undoes_all"]}
    server.ok("POST", "/v1/worker/register", newer)
    assert shop.is_idle()
    shop.register()
    shop.resume(*group)
    assert not {parts.resume(DONE)["run"] for _ in group} & set(earlier)


def a_child_may_depend_on_any_undone_key(server):
    shop, parts = NewShop(server), Shop(server)
    shop.begin(save("charge", key="7"), child("pack", parts, started_after=1))
    parts.resume(*FAILS)
    shop.do(raised("pack"))
    shop.handle(undo_all("charge"), save("refund"), DONE)
    assert 'undone step "charge"' in server.ff("retry", parts.run).stderr


def a_bulk_retry_waits_for_the_handlers_of_children(server):
    cycle, invoice = Shop(server, strict=1), NewShop(server)
    cycle.begin(child("invoice", invoice))
    failed_child = invoice.resume(save("charge"), *FAILS)["run"]
    cycle.do(raised("invoice"))
    invoice.handle(undo_all("charge"))
    command = "retry", "--task", cycle.name, "--yes"
    assert "handlers must complete first" in server.ff(*command).stderr
    invoice.do(save("refund"), DONE)
    assert server.ff(*command).returncode == 0
    cycle.resume(child("invoice", invoice))
    assert invoice.resume(DONE)["run"] == failed_child


def an_undone_child_is_replaced_only_after_its_own_handler(server):
    shop, parts = NewShop(server), NewShop(server)
    run = shop.begin(child("parcel", parts))
    failed_child = parts.resume(save("label"), *FAILS)["run"]
    shop.do(raised("parcel"))
    shop.handle(undo_all("parcel"), save("refund"), DONE)
    parts.handle(undo_all("label"))
    assert "handlers must complete first" in server.ff("retry", "--task", shop.name, "--yes").stderr
    for flags in (), ("--force",), ("--fresh",):
        assert "must complete first; wait for run" in server.ff("retry", run, *flags).stderr
    parts.do(fail("refund"), raised("refund"))
    assert "must complete first; retry run" in server.ff("retry", run).stderr
    assert retry(server, run, force=True, dry_run=True)["outcome"] == "retry"
    retry(server, parts.run)
    parts.handle(undo_all("label"), save("refund"), DONE)
    retry(server, run)
    shop.resume(child("parcel", parts))
    assert parts.resume(DONE)["run"] != failed_child


def a_bulk_cancel_skips_handlers_unless_it_names_their_task(server):
    shop = NewShop(server)
    shop.registration["tasks"][-1]["queue"] = shop.name
    shop.register()
    for _ in range(2):
        shop.begin(save("charge"), *FAILS)
    first, second = (run["id"] for run in server.ok("GET", f"/v1/runs?task={shop.handler}")["runs"])
    server.submit(shop.name)
    for flag, cancelled, skipped in ("--dry-run", 1, 2), ("--yes", 1, 2), ("--yes", 0, 3):
        done = server.ff("cancel", "--queue", shop.name, flag)
        assert (done.returncode, len(done.stdout.splitlines())) == (0, cancelled), done
        assert f"{skipped} skipped because they are failure handlers" in done.stderr, done
    for handler, selector in (first, [first]), (second, ["--task", shop.handler, "--yes"]):
        assert get(server, handler)["status"] == "queued"
        server.ff("cancel", *selector)
        assert get(server, handler)["status"] == "cancelled"


def a_bulk_cancel_skips_the_descendants_of_handlers(server):
    shop, payments, bank = NewShop(server), NewShop(server), NewShop(server)
    shop.begin(save("charge"), *FAILS)
    shop.handle(child("refund", payments))
    payments.resume(child("transfer", bank))
    (transfer,) = (run["id"] for run in server.ok("GET", f"/v1/runs?task={bank.name}")["runs"])
    shop.begin(child("payout", bank))
    for worker, cancelled in (payments, 0), (bank, 1):
        done = server.ff("cancel", "--task", worker.name, "--yes")
        assert (done.returncode, len(done.stdout.splitlines())) == (0, cancelled), done
        assert "1 skipped because they are failure handlers or their descendants" in done.stderr, done
    assert get(server, transfer)["status"] == "queued"
    server.ff("cancel", transfer)
    assert get(server, transfer)["status"] == "cancelled"


def invalid_names_are_rejected(server):
    shop, many = NewShop(server), [f"step {i}" for i in range(31)]
    shop.begin(*FAILS)
    shop.handle()
    for invalid in [""], ["a\nb"], ["x" * 129], ["a", "b"]:
        assert shop.apply(shop.lease, undo(*many, undoes_all=invalid))[0]["error"]["code"] == "invalid_input"
    assert shop.do(undo(*many, undoes_all=["x" * 128]))["started"]


def an_empty_declaration_covers_one_failure(server):
    shop = NewShop(server)
    run = shop.begin(save("charge"), *FAILS)
    shop.handle(undo_all(), fail("refund"), DONE)
    assert not has_alarm(shop)
    assert warnings(retry(server, run)) == []
    shop.resume(*FAILS)
    shop.handle(DONE)
    assert warnings(retry(server, run, force=True)) == [("undeclared_undo", "charge")]
    retry(server, shop.run, fresh=True, rerun=True)
    shop.handle(undo_all())  # the run has been retried, but there is nothing to undo


def a_forced_retry_warns_of_a_name_that_no_step_has(server):
    shop = NewShop(server)
    run = shop.begin(save("charge"), *FAILS)
    shop.handle(undo("chrage"), save("refund"), DONE)
    assert warnings(retry(server, run, force=True)) == warnings(get(server, run)) == [("unknown_undo", "chrage")]


def fail_refund(server, ending, **definition):
    shop = NewShop(server, **definition)
    run = shop.begin(save("charge"), *FAILS)
    shop.handle(undo_all("charge"), undo_all("charge", key="other"), save("refund", key="other"), fail("refund"))
    assert not has_alarm(shop)
    shop.do(ending)
    assert has_alarm(shop)
    return shop, run


def messages_name_the_key_of_a_step(server):
    shop = NewShop(server)
    run = shop.begin(fail("book", key="a"), save("book", key="b", started_after=1), raised("book", key="a"))
    shop.handle(undo("book", key="b"), fail("refund", key="b"), raised("refund", key="b"))
    for command in "retry", "why":
        output = server.ff(command, run, "-o", "table")
        assert 'the undo of step "book" with the key "b" did not' in output.stdout + output.stderr
    run = Shop(server).begin(fail("book", key="a"), save("book", key="b", started_after=1), raised("book", key="a"))
    assert '"book" with the key "b" started after step "book" with the key "a"' in server.ff("retry", run).stderr


def an_incomplete_undo_is_stuck_until_it_is_resolved(server):
    shop, run = fail_refund(server, raised("refund"))
    for command in "get", "why":
        assert 'failed; the undo of step "charge"' in server.ff(command, run, "-o", "table").stdout
    retry(server, shop.run)
    shop.handle(undo_all("charge"), save("refund"), DONE)
    assert not has_alarm(shop)

    shop, run = fail_refund(server, DONE)
    for _ in range(2):
        server.operation("dismiss_run", execution_id=shop.run)
    assert not has_alarm(shop)
    assert "did not complete" in server.ff("retry", run).stderr

    shop, run = fail_refund(server, DONE)
    retry(server, run, fresh=True, force=True)
    assert not has_alarm(shop)


def check_export_keeps_the_alarm(server, url, folder):
    shop, _ = fail_refund(server, DONE)
    file, other = f"{folder}/handler.jsonl", f"sqlite:{folder}/other.db"
    assert server.ff("export", "--url", url, shop.run, file).returncode == 0
    assert server.ff("import", "--url", other, file).returncode == 0
    assert "undo_incomplete" in server.ff("--url", other, "call", "count_stuck_runs").stdout


def an_incomplete_undo_is_retained(server):
    shop, parts = NewShop(server), Shop(server)
    run = shop.begin(child("charge", parts))
    parts.resume(DONE)
    shop.do(*FAILS)
    shop.handle(undo("charge"), fail("refund"), DONE)
    advance(server, 30 * DAY_MS)
    assert "an undo did not complete" in server.ff("doctor").stdout
    assert "undo_incomplete" in [one["cause"] for one in server.ok("GET", "/v1/overview")["incidents"]]
    assert 'ff_stuck_runs{cause="undo_incomplete"' in server.request("GET", "/metrics").text
    assert all(exists(server, one) for one in (run, parts.run, shop.run))
    assert "retained_until" not in get(server, run)
    server.operation("dismiss_run", execution_id=shop.run)
    advance(server, 13 * DAY_MS)
    assert exists(server, shop.run)  # its retention starts with the dismissal
    advance(server, 4 * DAY_MS)
    assert not any(exists(server, one) for one in (run, parts.run, shop.run))


def a_handler_is_left_to_a_worker_that_is_new_enough(server):
    shop = NewShop(server, definition="v1")
    before = shop.begin({"type": "release", "delay_ms": HOUR_MS})
    task, handler = shop.registration["tasks"]
    newer = {**shop.registration, "worker": f"{shop.name}-v2", "tasks": [{**task, "definition": "v2"}, handler]}
    server.ok("POST", "/v1/worker/register", newer)
    server.operation("cancel_execution", execution_id=before)
    shop.handle(DONE)
    for _ in range(2):
        shop.begin(*FAILS)
    assert shop.is_idle()
    claim = {"worker": newer["worker"], "lease_ms": HOUR_MS, "queues": [shop.handler], "wait_ms": 30_000}
    assert server.ok("POST", "/v1/worker/claim", claim)["runs"]
    server.ok("POST", "/v1/worker/register", {**newer, "queues": ["another"]})
    shop.handle(DONE)
    server.ok("POST", "/v1/worker/register", newer)
    shop.begin(*FAILS)
    server.ok("POST", "/v1/worker/leave", {"worker": newer["worker"]})
    shop.handle(DONE)


def only_the_undos_of_an_immediate_handler_wait(server):
    shop = NewShop(server, immediate_after_failure=True)
    server.ok("POST", f"/v1/runs/{shop.begin()}/cancel", {})
    shop.do(POLLING)
    lost = shop.lease
    shop.handle()
    assert shop.do(undo_all(name="page"))["started"]
    assert not shop.do(undo("poll")).get("started")
    shop.apply(lost, SETTLED)
    assert shop.do(undo("poll"))["started"]


def a_delayed_handler_names_the_step(server):
    shop = NewShop(server)
    server.ok("POST", f"/v1/runs/{shop.begin()}/cancel", {})
    for elapsed_ms, expected in (4999, []), (1, [("handler_delayed", "poll")]), (10_000, []):
        advance(server, elapsed_ms)
        assert warnings(shop.do(POLLING)) == expected
    [handler] = server.operation("why", execution_id=shop.run)["blockers"]
    why = get(server, handler["id"])["why"]
    assert 'step "poll"' in why
    assert "`immediate`" in why


def ff_erases_the_children_of_a_deleted_run(server):
    shop, parts = Shop(server), Shop(server)
    run = shop.begin(child("mail", parts), tags={"customer": "ann"})
    parts.resume(*FAILS)
    shop.do(DONE)
    advance(server, 3 * DAY_MS)
    assert not exists(server, run)
    for options, remains in (["--namespace", "other"], True), (["--dry-run"], True), ([], False):
        assert server.ff("erase", "--tag", "customer=ann", "--yes", *options).returncode == 0
        assert exists(server, parts.run) == remains


ON_EVERY_STORE = [
    the_latest_undo_of_a_key_decides_its_prefix,
    every_child_stops_first_and_is_replaced,
    an_empty_declaration_covers_one_failure,
    a_forced_retry_warns_of_a_name_that_no_step_has,
    an_incomplete_undo_is_stuck_until_it_is_resolved,
    a_handler_is_left_to_a_worker_that_is_new_enough,
    only_the_undos_of_an_immediate_handler_wait,
]
WITH_TEST_CLOCK = [
    a_child_may_depend_on_any_undone_key,
    a_bulk_retry_waits_for_the_handlers_of_children,
    an_undone_child_is_replaced_only_after_its_own_handler,
    a_bulk_cancel_skips_handlers_unless_it_names_their_task,
    a_bulk_cancel_skips_the_descendants_of_handlers,
    invalid_names_are_rejected,
    messages_name_the_key_of_a_step,
    a_delayed_handler_names_the_step,
    an_incomplete_undo_is_retained,
    ff_erases_the_children_of_a_deleted_run,
]

if __name__ == "__main__":
    with serving("memory:", FF_TEST_CLOCK="1", FF_DEV_MODE="1") as started:
        run_cases(started, WITH_TEST_CLOCK)
    with serving("memory:?shards=3", FF_DEV_MODE="1") as started:
        run_cases(started, ON_EVERY_STORE)
    with tempfile.TemporaryDirectory() as work, serving(store := f"sqlite:{work}/test.db", FF_DEV_MODE="1") as started:
        run_cases(started, ON_EVERY_STORE)
        check_export_keeps_the_alarm(started, store, work)
    for kind in "postgres", "valkey":
        print(f"On {kind}:")
        with empty_store(kind) as (store, _), serving(store, FF_DEV_MODE="1") as started:
            run_cases(started, ON_EVERY_STORE)
