"""Undone steps, the phases of a cancellation, warnings and suggested retries, through the worker protocol and ff."""

import re
import shlex

from e2e.support.http_api import run_cases, serving
from e2e.support.stores import empty_store
from e2e.workers.step_lifecycle import RECORD, ask, deliver, status, statuses
from e2e.workers.worker_protocol import HOUR_MS, Worker, problem
from servers import until

MINUTE_MS = 60_000
HOURLY = {"retries": 2, "backoff": {"type": "fixed", "delay_ms": HOUR_MS}}
ERROR = {"type": "finish", "error": {"type": "Timeout"}}
DONE, CANCELLED = {"type": "finish"}, {"type": "finish", "cancelled": "enough"}
PAID = {"type": "wait", "name": "paid", "signal": "paid"}
IMMEDIATE = {"after_failure": True, "immediate_after_failure": True}
SETTLED = {"type": "settle", "final": True}


def save(name, **fields):
    return {"type": "save_step", "name": name, **fields}


def fail(name, **fields):
    return {"type": "fail_step", "name": name, "error": {"type": "Down"}, "final": True, **fields}


def raised(name, **fields):
    return {"type": "finish", "error": {"type": "StepFailed"}, "final": True, "name": name, **fields}


def undo(*names, **fields):
    return {"type": "start_step", "name": "refund", "undoes": names, "after": 99, **fields}


def child(name, worker, **fields):
    return {"type": "start_child", "name": name, "task": worker.name, **fields}


class Shop(Worker):
    """A worker that implements compensation. `run` and `lease` are those of its latest claim."""

    def __init__(self, server, **definition):
        super().__init__(server, **definition)
        self.handler = f"{self.name}.after_failure"
        self.registration["tasks"].append({"name": self.handler})
        self.register()

    def register(self):
        self.post("register", **self.registration, features=["compensation", "of a later release"])

    def begin(self, *commands, **submission):
        self.server.submit(self.name, **submission)
        self.resume(*commands)
        return self.run

    def resume(self, *commands, **fields):
        claimed = self.claim(**fields)
        self.run, self.lease = claimed["run"], claimed["lease"]
        self.do(*commands)
        return claimed

    def handle(self, *commands):
        return self.resume(*commands, queues=[self.handler], tasks=[self.handler])

    def do(self, *commands):
        results = self.apply(self.lease, *commands)
        assert not any(map(problem, results)), results
        return results[-1] if results else None

    def is_idle(self):
        return not self.post("claim", **self.claim_fields(tasks=[self.name, self.handler]))["runs"]

    def receive_request(self):
        ask(self.server, self.run)
        deliver(self, self.lease, {"name": "paid"}, after=self.steps(self.lease).json.get("last", 0))

    def failed_steps(self):
        return self.server.request("POST", "/v1/worker/steps", {"lease": self.lease, "failed_run": True})


def get(server, run):
    return server.ok("GET", f"/v1/runs/{run}")


def retry(server, run, **options):
    return server.ok("POST", f"/v1/runs/{run}/retry", options)


def retry_as_ff_suggests(server, run):
    command = shlex.split(server.ff("retry", run).stderr.splitlines()[-1])
    retried = server.ff(*command[1:])
    assert retried.returncode == 0, retried
    return retried.stderr


def retry_as_previewed(server, run):
    """What the console does."""
    plan = retry(server, run, dry_run=True)
    retry(server, run, **{field: plan[field] for field in ("from_step", "from_key", "fresh") if field in plan})


def warnings(response):
    assert all(one["remedy"] and one.get("step", "") in one["message"] for one in response.get("warnings", []))
    return [(one["code"], one.get("step")) for one in response.get("warnings", [])]


def names(claimed):
    return [step["name"] + step.get("key", "") for step in claimed.get("history", {}).get("steps", [])]


def advance(server, duration_ms):
    server.operation("advance_clock", by_ms=duration_ms, has_wait_ms=True, wait_ms=0)


# ---- undoes ----


def every_retry_redoes_undone_steps(server):  # WP-21
    shop, prefixes = Shop(server, after_failure=True), set()
    run = shop.begin(save("charge", key="1"), save("charge", key="2", value="ch_2"), fail("ship"), raised("ship"))
    for options in {}, {"from_step": "ship"}, {"keep": True}:
        shop.handle(undo("charge", "unsaved", key="2"), save("refund", key="2"))
        assert shop.failed_steps().json["steps"][1]["value"] == "ch_2"
        shop.do(DONE)
        repeated = retry(server, run, dry_run=True, **options)["runs"][0]["repeated_steps"]
        assert repeated[0] == {"name": "charge", "key": "2", "status": "undone"}
        assert warnings(retry(server, run, **options)) == []
        claimed = shop.resume(save("charge", key="2", value="ch_2", started_after=1), fail("ship"), raised("ship"))
        assert names(claimed) == ["charge1"] + ["ship"] * ("keep" in options)
        assert [(step["name"], step["key"]) for step in claimed["redone"]] == [("charge", "2"), ("unsaved", "2")]
        prefixes |= {claimed["idempotency_prefix"], claimed["redone"][0]["idempotency_prefix"]}
    assert len(prefixes) == 4
    shop.handle(DONE)
    retry(server, run, force=True)
    again = shop.resume(raised("ship"))
    assert (again["redone"], names(again)) == (claimed["redone"], ["charge1", "charge2"])
    shop.handle(undo("charge", key="2"), ERROR)
    for flag in "--fresh", "--force":
        assert "use fresh with force" in server.ff("retry", run, flag).stderr
    assert warnings(retry(server, run, fresh=True, force=True)) == []
    assert "redone" not in shop.resume(DONE)


def an_incomplete_undo_blocks_the_retry(server):  # WP-22
    shop = Shop(server, after_failure=True)
    run = shop.begin(save("charge"), ERROR)
    shop.handle(undo("charge", name="void"), undo("charge"), save("void"), fail("refund"), raised("refund"))
    assert "handlers must complete first" in server.ff("retry", "--task", shop.name, "--yes").stderr
    handler = re.search(r"first retry the after_failure handler, run (\S+)", server.ff("retry", run).stderr)[1]
    assert server.ff("retry", handler).returncode == 0
    shop.handle(undo("charge"), save("refund"), DONE)
    retry(server, run)
    assert names(shop.resume(DONE)) == []

    retry(server, handler, fresh=True, rerun=True)
    shop.handle()
    assert problem(shop.apply(shop.lease, undo("charge"))[0]) == ("replay_not_allowed", "undoes")
    assert shop.failed_steps().problem[1] == "replay_not_allowed"


def old_workers_do_not_redo(server):
    shop = Shop(server, after_failure=True)
    run = shop.begin(save("charge"), ERROR)
    shop.handle(undo("charge"), save("refund"), DONE)
    retry(server, run)
    shop.post("register", **shop.registration)
    assert shop.is_idle()
    assert "`undoes`" in get(server, run)["why"]
    shop.register()
    advance(server, 5000)
    assert shop.resume()["run"] == run


def an_undone_child_stops_first_and_is_replaced(server):
    shop, bank = Shop(server, **IMMEDIATE), Shop(server)
    run = shop.begin(child("pay", bank))
    first = bank.resume(save("transfer"))["run"]
    shop.do(ERROR)
    until(lambda: status(server, first) == "cancelled")
    shop.handle()
    assert shop.do(undo("pay")) == {}
    bank.do(SETTLED)
    assert shop.do(undo("pay"))["started"]
    shop.do(save("refund"), DONE)
    retry(server, run)
    shop.resume(child("pay", bank))
    assert bank.resume()["run"] != first


def undone_descendants_are_not_resumed(server):
    shop, bank, card = Shop(server, after_failure=True), Shop(server), Shop(server)
    run = shop.begin(child("pay", bank))
    undone = bank.resume(child("debit", card))["run"], card.resume(ERROR)["run"]
    bank.do(raised("debit"))
    shop.do(raised("pay"))
    shop.handle(undo("pay"), save("refund"), DONE)
    for proceed in lambda: retry(server, run), lambda: shop.resume(child("pay", bank)), lambda: bank.resume(ERROR):
        for one in undone:
            assert f"{run} has undone" in server.request("POST", f"/v1/runs/{one}/retry", {}).json["detail"]
        proceed()
    retry(server, bank.run)


def a_retry_of_the_handler_keeps_its_other_undos(server):
    shop = Shop(server, after_failure=True)
    run = shop.begin(ERROR)
    shop.handle(save("log"), undo("charge"), fail("refund"), undo("book", name="free"), save("free"), raised("refund"))
    assert "use fresh" in server.ff("retry", run).stderr
    assert warnings(retry(server, shop.run, dry_run=True, from_step="refund")) == []
    retry(server, shop.run)
    assert names(shop.handle()) == ["log", "free"]


def an_undo_with_another_key_warns(server):
    for key, is_missed in ("", True), ("1", False):
        shop = Shop(server, after_failure=True)
        run = shop.begin(save("charge", key="0"), save("charge", key="1"), ERROR)
        shop.handle(undo("charge", key=key), save("refund", key=key), DONE)
        assert warnings(retry(server, run, force=is_missed)) == [("undo_key_mismatch", "charge")] * is_missed


def a_manual_retry_after_cleanup_warns(server):
    run = Shop(server).begin(save("charge"), save("refund", cleanup=True), ERROR)
    assert warnings(retry(server, run, dry_run=True)) == [("retried_after_cleanup", "refund")]


def only_undos_wait_for_a_call_that_timed_out(server):
    shop = Shop(server, after_failure=True)
    shop.begin(fail("charge"), {"type": "settle"}, raised("charge"))
    lease = shop.lease
    shop.handle(save("alert"))
    assert shop.do(undo("charge")) == {}
    shop.apply(lease, SETTLED)
    assert shop.do(undo("charge"))["started"]


def an_undo_waits_for_the_calls_of_every_lease(server):
    for order in list, reversed:
        shop = Shop(server, after_failure=True)
        shop.begin(fail("charge"), {"type": "settle"}, {"type": "release"})
        leases = [shop.lease, shop.resume({"type": "settle"}, raised("charge"))["lease"]]
        shop.handle()
        for lease in order(leases):
            assert shop.do(undo("charge")) == {}
            shop.apply(lease, SETTLED, SETTLED)
        assert shop.do(undo("charge"))["started"]


def an_undo_waits_for_the_calls_of_a_completed_child(server):
    for order in list, reversed:
        shop, bank, card = Shop(server, after_failure=True), Shop(server), Shop(server)
        shop.begin(child("pay", bank))
        bank.resume(child("debit", card), child("audit", Shop(server), detached=True))
        card.resume()
        bank.do({"type": "settle"}, DONE)
        until(lambda card=card: status(server, card.run) == "cancelled")
        shop.do(ERROR)
        shop.handle()
        for worker in order([bank, card]):
            assert shop.do(undo("pay")) == {}
            worker.do(SETTLED)
        assert shop.do(undo("pay"))["started"]


def resumed_children_get_the_result_of_a_redone_step(server):
    shop, depot, courier = Shop(server, after_failure=True), Shop(server), Shop(server)
    server.submit(shop.name)
    for charge, saved in ("ch_1", []), ("ch_2", ["pack"]), ("ch_3", ["pack"]):
        run = shop.resume(save("charge"), child("ship", depot, input=charge))["run"]
        claimed = depot.resume(save("pack"), child("send", courier, input=charge))
        assert (claimed["input"], names(claimed), courier.resume(ERROR)["input"]) == (charge, saved, charge)
        depot.do(raised("send"))
        shop.do(raised("ship"))
        shop.handle(undo("charge"), save("refund"), DONE)
        retry(server, run)


def the_handler_waits_for_running_steps(server):  # WP-23
    shop = Shop(server, after_failure=True)
    server.ok("POST", f"/v1/runs/{shop.begin()}/cancel")
    assert shop.is_idle()
    for overtaken in CANCELLED, ERROR:
        assert shop.apply(shop.lease, overtaken)[0]["error"]["code"] == "lease_lost"
    shop.do(save("charge", late=True), {**SETTLED, "running": [{"name": "mail"}]})
    assert shop.handle()["input"]["interrupted"] == ["mail"]
    assert [step["name"] for step in shop.failed_steps().json["steps"]] == ["charge", "mail"]
    assert shop.do(undo("charge", after=0)) == {}


def the_handler_waits_no_longer_than_the_lease(server):
    shop = Shop(server, after_failure=True)
    server.ok("POST", f"/v1/runs/{shop.begin()}/cancel")
    advance(server, MINUTE_MS)
    shop.do({"type": "settle"})
    advance(server, HOUR_MS - 1)
    assert shop.is_idle()
    advance(server, 1)
    shop.handle()


def invalid_fields(server):
    shop = Shop(server)
    shop.begin()
    for field, command in [
        *(("undoes", undo(*listed)) for listed in (["charge"], [""], ["n" * 129], ["n"] * 33)),
        ("inputs_digest", child("pay", shop, inputs_digest="d" * 81)),
        ("compare_input", child("pay", shop, compare_input="maybe")),
        ("unusable", {**ERROR, "unusable": {"name": "n" * 129}}),
    ]:
        assert problem(shop.apply(shop.lease, command)[0]) == ("invalid_input", field), command
    assert shop.failed_steps().problem == (400, "invalid_input", "failed_run")


# ---- phases ----


def a_retry_resumes_failed_cleanup(server):  # WP-24
    shop = Shop(server)
    run = shop.begin(save("charge"), PAID)
    shop.receive_request()
    shop.do(fail("refund"), save("release"), raised("refund"))
    for options in {}, {"from_step": "refund"}:
        assert warnings(retry(server, run, **options)) == []
        claimed = shop.resume(fail("refund"), raised("refund"))
        assert claimed["cancel_requested"] == "enough"
        assert names(claimed) == ["charge", "paid", f"{RECORD}paid//0", "release"]


def a_revoked_request_is_revoked_in_children(server):
    shop, bank = Shop(server), Shop(server)
    run = shop.begin(child("pay", bank))
    bank.resume(PAID)
    ask(server, run)
    deliver(shop, shop.lease, {"name": "pay"})
    bank.receive_request()
    bank.do(fail("refund"), raised("refund"))
    shop.do(CANCELLED)
    retry(server, run, force=True)
    assert "cancel_requested" not in shop.resume(child("pay", bank)) | bank.resume()


def a_run_that_keeps_its_request_receives_it_at_an_undone_step(server):
    shop = Shop(server, after_failure=True)
    run = shop.begin(save("charge"), PAID)
    shop.receive_request()
    shop.do(fail("unlock"), raised("unlock"))
    shop.handle(undo("charge"), save("refund"), DONE)
    assert warnings(retry(server, run)) == [("cleanup_may_be_skipped", "charge")]
    claimed = shop.resume()
    assert (claimed["cancel_requested"], names(claimed)) == ("enough", [])


def errors_do_not_drop_the_cleanup(server):  # WP-25
    shop = Shop(server, **HOURLY)
    run = shop.begin(save("charge"), PAID, {"type": "release"})
    ask(server, run)
    shop.resume(ERROR)
    advance(server, MINUTE_MS)
    shop.resume()
    shop.receive_request()
    shop.do(fail("refund", final=False, cleanup=True), ERROR)
    advance(server, MINUTE_MS)
    shop.resume(ERROR)
    assert (status(server, run), warnings(get(server, run))) == ("cancelled", [])

    run = shop.begin(save("charge"), PAID, {"type": "release"})
    ask(server, run)
    shop.resume()
    shop.receive_request()
    shop.do(save("refund", cleanup=True), {"type": "release"})
    shop.resume(ERROR | {"unused": [{"name": "charge"}, {"name": "refund"}]})
    assert status(server, run) == "retrying"  # further cleanup may follow the refund
    advance(server, MINUTE_MS)
    shop.resume(ERROR)
    assert status(server, run) == "cancelled"


def an_event_ends_a_run_with_nothing_to_undo_at_once(server):
    for earlier, expected in [("release", "cancelled"), ("continue_as_new", "queued"), ("crash", "queued")]:
        shop = Shop(server, cancel_on=["stop"], **HOURLY)
        ending = {"type": "release", "crashed": True} if earlier == "crash" else {"type": earlier}
        run = shop.begin(ending, subject=shop.name)
        shop.resume(ERROR, idle=True)
        server.ok("POST", "/v1/ops/publish_event", {"name": "stop", "subject": shop.name})
        until(lambda run=run: status(server, run) != "retrying")
        assert status(server, run) == expected, earlier


def a_timeout_does_not_overtake_the_request(server):
    shop = Shop(server)
    waits = [{**PAID, "name": name, "duration_ms": MINUTE_MS} for name in ("paid", "other")]
    run = shop.begin(*waits, {"type": "suspend"})
    ask(server, run)
    advance(server, 2 * MINUTE_MS)
    shop.resume()
    advance(server, MINUTE_MS)
    shop.receive_request()
    advance(server, MINUTE_MS)
    assert statuses(server, run) == {"paid": "withdrawn", RECORD: "failed", "other": "timed_out"}


def a_child_that_outlasts_the_wait_warns(server):
    for ending, expected in (CANCELLED, []), (PAID, [("child_outlasted_wait", None)]):
        shop, bank = Shop(server), Shop(server)
        run = shop.begin(child("pay", bank))
        bank.resume()
        ask(server, run)
        deliver(shop, shop.lease, {"name": "pay"})
        bank.do(ending)
        advance(server, MINUTE_MS)
        assert warnings(get(server, run)) == expected


def children_that_clean_up_are_spared(server):
    shop, (queued, cleaning, idle) = Shop(server), (banks := [Shop(server) for _ in range(3)])
    run = shop.begin(*(child(bank.name, bank) for bank in banks))
    queued.resume(PAID, {"type": "suspend"})
    for bank in cleaning, idle:
        bank.resume(PAID)
        bank.receive_request()
    cleaning.do(fail("refund", final=False, retries=1, cleanup=True))
    ask(server, run)
    shop.do(CANCELLED)
    advance(server, 12 * MINUTE_MS)
    cleaning.do(save("refund"))
    advance(server, 4 * MINUTE_MS)
    assert [status(server, bank.run) for bank in banks] == ["queued", "running", "cancelled"]
    advance(server, 2 * MINUTE_MS)
    assert [status(server, bank.run) for bank in banks] == ["queued", "cancelled", "cancelled"]


def signals_during_cleanup_reach_a_new_run(server):
    for cleanup in [], [save("archive")]:
        shop = Shop(server)
        run = shop.begin(PAID, key="chat", signal={"name": "message", "value": "before"})
        shop.receive_request()
        server.submit(shop.name, key="chat", signal={"name": "message", "value": "after"})
        shop.do(*cleanup, CANCELLED)
        if not cleanup:
            retry(server, run, force=True)
        shop.resume()
        read = shop.do({"type": "take_signals", "name": "read", "signal": "message"})["step"]["value"]
        assert (shop.run == run, read) == ((False, ["after"]) if cleanup else (True, ["before", "after"]))


def a_signal_with_start_does_not_overtake_the_request(server):
    shop = Shop(server)
    run = shop.begin(PAID, {"type": "suspend"}, key="chat")
    ask(server, run)
    server.submit(shop.name, key="chat", signal={"name": "paid", "value": 1})
    shop.resume()
    assert shop.do(PAID)["step"]["state"] == "waiting"
    shop.receive_request()
    shop.do(save("archive"), CANCELLED)
    shop.resume()
    assert shop.run != run and shop.do(PAID)["step"]["value"] == 1


def messages_with_start_do_not_overtake_the_request_in_receive(server):
    inbox = {"type": "wait", "name": "paid", "signals": ["add"], "requests": ["total"]}
    for survives in False, True:
        shop = Shop(server, cancellation="once")
        run = shop.begin(inbox, key="chat")
        ask(server, run)
        server.submit(shop.name, key="chat", request={"name": "total", "value": 1, "key": "a"})
        assert shop.do(inbox)["step"]["state"] == "waiting"
        deliver(shop, shop.lease, {"name": "other" if survives else "paid"})
        server.submit(shop.name, key="chat", signal={"name": "add", "value": 2})
        shop.do(*([{"type": "suspend", "after": 1, "cancel_seen": True}] if survives else [save("archive"), CANCELLED]))
        shop.resume()
        values = [shop.do(wait)["step"]["value"] for wait in (inbox, {**inbox, "key": "next"})]
        assert (shop.run == run, values) == (survives, [1, 2])


def a_wait_that_survives_the_request_gets_its_signals_in_order(server):
    for declines in False, True:
        shop = Shop(server, cancellation="once")
        run = shop.begin(PAID, key="chat")
        ask(server, run)
        server.submit(shop.name, key="chat", signal={"name": "paid", "value": 1})
        deliver(shop, shop.lease, {"name": "other"})
        server.submit(shop.name, key="chat", signal={"name": "paid", "value": 2})
        if declines:
            deliver(shop, shop.lease, {"name": "paid"}, after=1)
        else:
            shop.do({"type": "suspend", "after": 1, "cancel_seen": True})
            shop.resume()
        assert [shop.do(wait)["step"]["value"] for wait in (PAID, {**PAID, "key": "next"})] == [1, 2]


def a_later_event_cancels_the_signals_that_arrived_during_cleanup(server):
    for is_later in False, True:
        shop = Shop(server, cancel_on=["deleted"])
        event, chat = {"name": "deleted", "subject": shop.name}, {"key": "chat", "subject": shop.name}
        run = shop.begin(PAID, **chat)
        assert server.request("POST", "/v1/publish", event).status == 201
        server.submit(shop.name, **chat, signal={"name": "message"})
        if is_later:
            assert server.request("POST", "/v1/publish", event).status == 201
        shop.receive_request()
        shop.do(save("archive"), CANCELLED)
        runs = server.ok("GET", f"/v1/runs?task={shop.name}")["runs"]
        assert [one["status"] for one in runs if one["id"] != run] == ["cancelled" if is_later else "queued"]


def a_later_event_cancels_the_signals_that_a_completed_run_left_unread(server):
    for is_later in False, True:
        shop = Shop(server, cancel_on=["deleted"])
        chat = {"task": shop.name, "key": "chat", "subject": shop.name, "signal": {"name": "message"}}
        run = shop.begin(key="chat", subject=shop.name)
        calls = [("/v1/runs", chat), ("/v1/publish", {"name": "deleted", "subject": shop.name})]
        for path, body in calls if is_later else reversed(calls):
            assert server.request("POST", path, body).status < 300
        shop.do(DONE)
        runs = server.ok("GET", f"/v1/runs?task={shop.name}")["runs"]
        assert [one["status"] for one in runs if one["id"] != run] == ["cancelled" if is_later else "queued"]


def the_backoff_of_cleanup_extends_the_timeout(server):
    shop = Shop(server, timeout_ms=1000)
    run = shop.begin(fail("refund", final=False, retries=1, retry_after_ms=5000, cleanup=True))
    advance(server, 5999)
    assert status(server, run) == "running"


# ---- warnings ----


def commands_warn(server):
    release = save("release", cleanup=True)
    for expected, *commands in [
        (None, save("charge"), ERROR),
        (None, save("charge"), release, {**DONE, "unused": [{"name": "charge"}]}),
        (None, release, ERROR),
        (("cleanup_not_reached", "release"), release, {**DONE, "unused": [{"name": "release"}]}),
        (("steps_not_reached", "charge"), save("charge"), {**CANCELLED, "unused": [{"name": "charge"}]}),
        (None, release, PAID, {"type": "reject", "name": "paid"}),
        (("set_aside_after_cleanup", "release"), PAID, release, {"type": "reject", "name": "paid"}),
    ]:
        shop = Shop(server, **HOURLY)
        run = shop.begin(key="order", signal={"name": "paid"})
        assert warnings(shop.do(*commands)) == warnings(get(server, run)) == [expected] * bool(expected), commands
    assert re.search(r'warning .*"release"', server.ff("get", run).stdout)


def a_child_keeps_its_first_digest(server):
    shop = Shop(server)
    shop.begin()
    results = [shop.do(child("pay", shop, inputs_digest=digest)) for digest in (":1", ":2")]
    assert [(result["step"]["inputs_digest"], warnings(result)) for result in results] == [(":1", [])] * 2


def retries_warn(server):
    shop = Shop(server, after_failure=True)
    run = shop.begin(save("charge"), PAID, ERROR, key="order", signal={"name": "paid"})
    shop.handle(save("alert"), DONE)
    assert warnings(retry(server, run, dry_run=True, from_step="charge")) == [("consumed_wait_cleared", "paid")]
    assert warnings(retry(server, run, dry_run=True)) == [("undeclared_undo", "charge")]
    for flag in "--dry-run", "--yes":
        assert "have no `undoes`" in server.ff("retry", "--task", shop.name, flag).stderr
    assert re.search(r'warning: .*"charge".*--fresh', server.ff("retry", run, "--force").stderr)
    assert names(shop.resume()) == ["charge", "paid"]

    for refund in save("refund"), {"type": "start_step", "name": "refund"}:
        shop = Shop(server)
        run = shop.begin(save("charge"), fail("ship"), refund, raised("ship"))
        assert '"refund" ran after a failure' in retry_as_ff_suggests(server, run)
        assert names(shop.resume()) == ["charge"]


def an_undecryptable_value_names_its_wait(server):
    shop = Shop(server)
    ending = raised("paid", key="7", error={"type": "DecryptionFailed"})
    run = shop.begin({**PAID, "key": "7"}, ending, key="order", signal={"name": "paid"})
    flags = re.search(r"(--from .*)\.", get(server, run)["warnings"][0]["remedy"])[1]
    assert server.ff("retry", run, *shlex.split(flags)).returncode == 0
    assert names(shop.resume()) == []


# ---- other retry rules ----


def a_retry_keeps_handled_failures(server):
    shop = Shop(server)
    run = shop.begin(fail("call", key="1"), save("refund"), fail("call", key="2"), raised("call", key="2"))
    assert warnings(retry(server, run)) == []
    assert names(shop.resume()) == ["call1", "refund"]


def the_suggested_retry_keeps_handled_failures(server):  # of a run without a registered task
    for follow in retry_as_ff_suggests, retry_as_previewed:
        shop = Shop(server)
        shop.name += "-unregistered"
        run = shop.begin(fail("call", key="1"), save("refund"), fail("call", key="2"), raised("call", key="2"))
        plan = retry(server, run, dry_run=True)
        assert (plan["alternative_step"], plan["alternative_key"], warnings(plan)) == ("call", "1", [])
        follow(server, run)
        assert names(shop.resume()) == ["call1", "refund"]


def the_suggested_retry_resumes_all_failed_children(server):
    for follow in retry_as_ff_suggests, retry_as_previewed:
        shop, bank = Shop(server), Shop(server)
        run = shop.begin()
        for key, ending in enumerate([ERROR, DONE, ERROR]):
            shop.do(child("pay", bank, key=str(key)))
            bank.resume(ending)
        shop.do(save("alert"), raised("pay", key="0"))
        follow(server, run)
        assert names(shop.resume()) == ["pay1"]


def an_unusable_result_is_cleared(server):
    for later, kept in ([], ["load"]), ([save("tool")], ["load", "model", "tool"]):
        shop = Shop(server, retries=1)
        shop.begin(save("load"), save("model"), *later, {**ERROR, "retry_after_ms": 0, "unusable": {"name": "model"}})
        assert names(shop.resume()) == kept


def the_worker_compares_an_encrypted_input(server):
    for answer in "same", "different":
        shop, bank = Shop(server), Shop(server)
        run = shop.begin(save("load"), child("pay", bank, input=7))
        bank.resume(ERROR)
        shop.do(raised("pay"))
        retry(server, run, from_step="load")
        shop.resume()
        start = child("pay", bank, input={"$jwe": "e30...."})
        assert shop.do({**start, "compare_input": "ask"}) == {"stored_input": 7}
        assert (shop.do({**start, "compare_input": answer})["step"]["child"] == bank.run) == (answer == "same")


def a_resumed_child_keeps_its_start_time(server):  # WP-26
    shop, bank = Shop(server), Shop(server)
    run = shop.begin()
    start_at = get(server, run)["created_at"] + 24 * HOUR_MS
    start = child("pay", bank, policy={"delay_until": start_at})
    payment = shop.do(start)["step"]["child"]
    shop.do(ERROR)
    until(lambda: status(server, payment) == "cancelled")
    retry(server, run)
    shop.resume(start)
    assert (status(server, payment), get(server, payment)["resumes_at"]) == ("scheduled", start_at)
    server.ok("POST", f"/v1/runs/{payment}/cancel")
    assert retry(server, payment, force=True)["status"] == "scheduled"


def a_retry_exposes_values_again(server):
    shop, expose = Shop(server), {"type": "expose", "name": "state", "value": "shipping", "started_after": 1}
    run = shop.begin(save("charge"), expose, fail("ship"), {**expose, "value": "failed", "started_after": 2}, ERROR)
    retry(server, run)
    shop.resume(expose)
    assert server.ok("GET", f"/v1/runs/{run}/values/state")["value"] == "shipping"


def a_retry_only_lengthens_the_timeout(server):
    for own, deployed, expected in (None, 9000, 9000), (None, 1000, 3000), (2000, 9000, 2000), (3000, 9000, 9000):
        shop = Shop(server, timeout_ms=3000, definition="first")
        policy = {"timeout_policy": {"attempt_timeout_ms": own}} if own else {}
        run = shop.begin(ERROR, definition="first", policy=policy)
        shop.registration["tasks"][0].update(timeout_ms=deployed, definition="second")
        shop.register()
        retry(server, run)
        assert shop.resume(DONE)["timeout_ms"] == expected


def a_retry_restarts_the_deadline(server):
    shop = Shop(server, deadline_ms=MINUTE_MS)
    run = shop.begin(ERROR)
    advance(server, MINUTE_MS - 1)
    assert (warnings(retry(server, run)), shop.resume(ERROR)["timeout_ms"]) == ([], MINUTE_MS)
    advance(server, MINUTE_MS)
    assert (warnings(retry(server, run)), shop.resume()["timeout_ms"]) == ([], MINUTE_MS)


def force_overrides_the_limit_of_retries(server):
    shop, bank, policy = Shop(server), Shop(server), {"max_replay_count": 0}
    run = shop.begin(child("pay", bank, policy=policy), policy=policy)
    payment = bank.resume(ERROR)["run"]
    shop.do(raised("pay"))
    assert "`ff retry RUN --force`" in server.ff("retry", run).stderr
    assert [one["action"] for one in retry(server, run, dry_run=True, force=True)["runs"]] == ["resume"] * 2
    assert server.ff("retry", run, "--force").returncode == 0
    shop.resume(child("pay", bank))
    assert bank.resume()["run"] == payment


def a_handler_awaits_the_steps_of_a_cancelled_family(server):  # WP-27
    def is_awaited(worker):
        until(lambda: status(server, worker.run) == "cancelled")
        return worker.do({"type": "settle"}).get("awaited", False)

    for definition, expected in ({"after_failure": True}, True), ({}, False), (IMMEDIATE, False):
        parent, middle, leaf = Shop(server, **definition), Shop(server), Shop(server)
        parent.begin(child("middle", middle))
        middle.resume(child("leaf", leaf))
        leaf.resume()
        assert "awaited" not in parent.do({"type": "settle"})
        server.ok("POST", f"/v1/runs/{parent.run}/cancel", {})
        assert [is_awaited(worker) for worker in (parent, middle, leaf)] == [expected] * 3, definition

    parent, only_child = Shop(server, after_failure=True), Shop(server)
    parent.begin(child("child", only_child))
    only_child.resume()
    server.ok("POST", f"/v1/runs/{only_child.run}/cancel", {})
    assert is_awaited(only_child), "the parent may fail next"


def cancel_family(server):
    """Only the grandchild's step is still running."""
    shop, bank, card = Shop(server, after_failure=True), Shop(server), Shop(server)
    shop.begin(child("pay", bank))
    bank.resume(child("debit", card))
    card.resume()
    server.ok("POST", f"/v1/runs/{shop.run}/cancel", {})
    until(lambda: status(server, card.run) == "cancelled")
    shop.do(SETTLED)
    bank.do(SETTLED)
    card.do({"type": "settle"})
    assert shop.is_idle()
    assert "child runs of the failed run" in handler_of(shop)["why"]
    return shop, card


def handler_of(shop):
    [handler] = shop.server.ok("GET", f"/v1/runs?task={shop.handler}")["runs"]
    return get(shop.server, handler["id"])


def the_handler_waits_for_the_steps_of_descendants(server):  # WP-28
    shop, card = cancel_family(server)
    card.do(SETTLED)
    shop.handle(DONE)
    assert handler_of(shop)["started_at"] < handler_of(shop)["created_at"] + 30_000, "it waited for the limit"


def only_a_running_step_of_a_child_delays_the_handler_for_long(server):  # WP-28
    shop, card = cancel_family(server)
    advance(server, 31_000)
    assert not shop.post("claim", **shop.claim_fields(tasks=[shop.handler], wait_ms=500))["runs"]
    card.do(SETTLED)
    shop.handle(DONE)

    shop, bank = Shop(server, after_failure=True), Shop(server)
    shop.begin(child("pay", bank))
    bank.resume(ERROR)
    retry(server, bank.run)  # the parent's failure doesn't end this child
    shop.do(raised("pay"))
    assert shop.is_idle()
    advance(server, 30_000)
    shop.handle(DONE)


def a_hung_cleanup_delays_the_handler_for_five_minutes(server):  # WP-28
    shop, bank = Shop(server, after_failure=True), Shop(server)
    run = shop.begin(child("pay", bank))
    bank.resume(PAID)
    bank.receive_request()
    bank.do(fail("tidy", final=False, retries=1, cleanup=True))
    ask(server, run)
    shop.do(CANCELLED)
    advance(server, 4 * MINUTE_MS)
    assert not shop.post("claim", **shop.claim_fields(tasks=[shop.handler], wait_ms=500))["runs"]
    advance(server, 2 * MINUTE_MS)
    shop.handle()
    assert (shop.do(undo("pay")), status(server, bank.run)) == ({}, "running")


def an_undo_that_waits_for_a_paused_child_is_stuck(server):  # WP-29
    def stuck_causes():
        groups = server.operation("count_stuck_runs").get("groups", [])
        return [group["cause"] for group in groups if group.get("task") == shop.handler]

    shop, bank = Shop(server, after_failure=True), Shop(server)
    run = shop.begin(child("pay", bank))
    bank.resume(PAID, {"type": "suspend"})
    server.ok("POST", f"/v1/runs/{bank.run}/pause", {})
    ask(server, run)
    shop.do(CANCELLED)
    for wait_ms, delay_ms, causes in (MINUTE_MS, 6000, []), (9 * MINUTE_MS, 30_000, ["undo_blocked"]):
        advance(server, wait_ms)
        shop.handle()
        assert shop.do(undo("pay")) == {}
        shop.do({"type": "release", "delay_ms": 1000})
        advance(server, delay_ms - 2)
        assert (shop.is_idle(), stuck_causes()) == (True, causes)
    for _ in range(25):  # earlier timers must not hide the handler
        server.submit("other", delay="1ms")
    assert f"an undo is waiting for child run {bank.run} (paused)" in server.ff("why", shop.run).stdout
    assert "an undo is waiting for a paused child run" in server.ff("doctor").stdout
    server.ok("POST", f"/v1/runs/{bank.run}/cancel", {})
    assert stuck_causes() == []
    advance(server, 2)
    shop.handle()
    assert shop.do(undo("pay"))["started"]


ON_EVERY_STORE = [
    the_handler_waits_for_the_steps_of_descendants,
    a_handler_awaits_the_steps_of_a_cancelled_family,
    every_retry_redoes_undone_steps,
    an_incomplete_undo_blocks_the_retry,
    an_undone_child_stops_first_and_is_replaced,
    undone_descendants_are_not_resumed,
    an_undo_with_another_key_warns,
    only_undos_wait_for_a_call_that_timed_out,
    an_undo_waits_for_the_calls_of_every_lease,
    an_undo_waits_for_the_calls_of_a_completed_child,
    resumed_children_get_the_result_of_a_redone_step,
    the_handler_waits_for_running_steps,
    a_retry_resumes_failed_cleanup,
    signals_during_cleanup_reach_a_new_run,
    a_signal_with_start_does_not_overtake_the_request,
    messages_with_start_do_not_overtake_the_request_in_receive,
    a_wait_that_survives_the_request_gets_its_signals_in_order,
    commands_warn,
    an_unusable_result_is_cleared,
]
CASES = [
    an_undo_that_waits_for_a_paused_child_is_stuck,
    a_hung_cleanup_delays_the_handler_for_five_minutes,
    only_a_running_step_of_a_child_delays_the_handler_for_long,
    a_retry_of_the_handler_keeps_its_other_undos,
    a_manual_retry_after_cleanup_warns,
    old_workers_do_not_redo,
    the_handler_waits_no_longer_than_the_lease,
    invalid_fields,
    a_revoked_request_is_revoked_in_children,
    a_run_that_keeps_its_request_receives_it_at_an_undone_step,
    errors_do_not_drop_the_cleanup,
    an_event_ends_a_run_with_nothing_to_undo_at_once,
    a_timeout_does_not_overtake_the_request,
    children_that_clean_up_are_spared,
    the_backoff_of_cleanup_extends_the_timeout,
    a_child_keeps_its_first_digest,
    retries_warn,
    a_child_that_outlasts_the_wait_warns,
    an_undecryptable_value_names_its_wait,
    a_retry_keeps_handled_failures,
    the_suggested_retry_keeps_handled_failures,
    the_suggested_retry_resumes_all_failed_children,
    the_worker_compares_an_encrypted_input,
    a_resumed_child_keeps_its_start_time,
    a_retry_exposes_values_again,
    a_retry_only_lengthens_the_timeout,
    a_retry_restarts_the_deadline,
    force_overrides_the_limit_of_retries,
    a_later_event_cancels_the_signals_that_arrived_during_cleanup,
    a_later_event_cancels_the_signals_that_a_completed_run_left_unread,
]

if __name__ == "__main__":
    with serving("memory:", FF_TEST_CLOCK="1", FF_DEV_MODE="1") as started:
        run_cases(started, CASES)
    for url in "sqlite:test.db", "memory:?shards=3":
        with serving(url, FF_DEV_MODE="1") as started:
            run_cases(started, ON_EVERY_STORE)
    for kind in "postgres", "valkey":
        print(f"On {kind}:")
        with empty_store(kind) as (url, _), serving(url, FF_DEV_MODE="1") as started:
            run_cases(started, ON_EVERY_STORE)
