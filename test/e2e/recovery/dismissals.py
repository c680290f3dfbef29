"""Dismissed runs and the plan of a retry, through the HTTP API and ff (RN-19).

Every retry here goes through `attempt`, which checks that the retry does what its preview said.
"""

import json
from typing import Any

from e2e.recovery.compensation import CANCELLED, DONE, ERROR, HOURLY, PAID, Shop, child, fail, get, raised, save, undo
from e2e.support.http_api import Server, run_cases, serving
from e2e.support.stores import empty_store
from e2e.workers.step_lifecycle import ask
from servers import until


def steps(server: Server, run: str) -> set[str]:
    return {step["name"] + step.get("key", "") for step in server.ok("GET", f"/v1/runs/{run}/steps")["steps"]}


def codes(response: Any, run: str) -> list[str]:
    return [warning["code"] for warning in response.get("warnings", []) if warning["run"] == run]


def attempt(server: Server, run: str, **options: Any) -> str:
    """Previews a retry and performs it. Returns the outcome, followed by its reason or its warnings."""
    before, saved = get(server, run), server.ok("GET", f"/v1/runs/{run}/steps")["steps"]
    plan = server.ok("POST", f"/v1/runs/{run}/retry", {"dry_run": True, **options})
    response = server.request("POST", f"/v1/runs/{run}/retry", options)
    if plan["outcome"] != "retry":
        assert response.status == (400 if plan["reason"] == "needs_option" else 409), response
        assert response.json["detail"] == plan["message"]
        assert get(server, run) == before
        return f"{plan['outcome']} {plan['reason']}"
    assert response.status == 200 and "dismissed" not in response.json, response
    repeated = {step["name"] + step.get("key", "") for step in plan["runs"][0]["repeated_steps"]}
    children = {planned["id"] for planned in plan["runs"]}
    others = {step["name"] + step.get("key", "") for step in saved if step.get("child") not in children}
    assert steps(server, run) == others - repeated, plan
    assert codes(response.json, run) == codes(plan, run)
    return " ".join(["retry", *codes(plan, run)])


def bulk(server: Server, run: str, **options: Any) -> str:
    return attempt(server, run, **{"skip_replaced": True, **options})


def dismissed(server: Server, run: str) -> Any:
    return get(server, run).get("dismissed")


def cancel(server: Server, run: str) -> Any:
    return server.request("POST", f"/v1/runs/{run}/cancel", {})


def check_hazard(server: Server, run: str, reason: str, warning: str = "dismissed_run") -> None:
    assert dismissed(server, run) == (reason if warning == "dismissed_run" else None)
    assert bulk(server, run) == bulk(server, run, force=True) == f"skip {reason}"
    assert attempt(server, run) == f"reject {reason}"
    assert attempt(server, run, force=True) == f"retry {warning}"


def a_caller_dismisses_a_run(server: Server) -> None:
    shop = Shop(server)
    wanted, run = shop.begin(ERROR), shop.begin(save("charge"), ERROR)
    for ineligible in shop.begin(DONE), shop.begin():
        response = server.request("POST", f"/v1/runs/{ineligible}/dismiss", {})
        assert response.problem[:2] == (409, "execution_not_eligible")
    path = f"/v1/runs/{run}/dismiss"
    assert server.request("POST", path, {}, "read").status == 403
    assert server.request("POST", path, {"reason": "x" * 1025}).problem == (400, "invalid_input", "reason")
    for reason in "x" * 1024, "again":
        assert server.request("POST", path, {"reason": reason}, "submit").json["status"] == "failed"
    assert get(server, run)["dismiss_reason"] == "x" * 1024
    for query, expected in ("dismissed=true", run), ("dismissed=false&status=failed", wanted):
        assert [one["id"] for one in server.ok("GET", f"/v1/runs?task={shop.name}&{query}")["runs"]] == [expected]
    assert server.ok("GET", f"/v1/counts?task={shop.name}&dismissed=no")["counts"]["failed"] == 1
    assert server.request("GET", "/v1/runs?dismissed=maybe").problem == (400, "invalid_input", "dismissed")
    overview = server.ok("GET", "/v1/overview")  # the first case, so no earlier overview is cached
    assert [one["count"] for one in overview["incidents"] if one["cause"] == "failed"] == [1]
    assert [one["count"] for one in overview["attention"]["failed"]] == [1]
    check_hazard(server, run, "manual")
    shop.resume(ERROR)
    assert bulk(server, run) == "retry"


def an_event_dismisses_a_failed_run(server: Server) -> None:
    shop = Shop(server, cancel_on=["withdrawn"])
    other, run = shop.begin(ERROR, subject="other"), shop.begin(ERROR, subject=shop.name)
    queued = server.submit(shop.name, subject=shop.name)
    server.operation("publish_event", name="withdrawn", subject=shop.name)
    until(lambda: dismissed(server, run) and get(server, queued)["status"] == "cancelled")
    check_hazard(server, run, "cancelled")
    assert bulk(server, other) == "retry"
    assert bulk(server, queued) == "skip cancelled"


def an_unfulfilled_request_dismisses_a_failed_run(server: Server) -> None:
    shop = Shop(server)
    run = shop.begin()
    ask(server, run)
    shop.do(fail("label"), raised("label"))
    check_hazard(server, run, "cancelled")
    shop.resume(PAID)
    shop.receive_request()
    shop.do(fail("refund", cleanup=True, started_after=3), raised("refund"))
    assert bulk(server, run) == "retry", "the cleanup is still wanted"
    shop.resume(CANCELLED)
    assert dismissed(server, run) == "cancelled"


def a_cancel_dismisses_a_run(server: Server) -> None:
    shop = Shop(server)
    failed, running, asked = shop.begin(ERROR), shop.begin(), shop.begin()
    ask(server, asked)
    assert not dismissed(server, asked)
    shop.do(CANCELLED)
    assert [cancel(server, run).json["status"] for run in (failed, running)] == ["failed", "cancelled"]
    assert "force" in server.request("POST", f"/v1/runs/{failed}/retry", {}).json["detail"]
    for run in failed, running, asked:
        check_hazard(server, run, "cancelled")


def a_later_submission_supersedes_a_run(server: Server) -> None:
    lock, large = {"unique_until": "finished"}, "a" * 1000
    for later, expected in [
        ({"debounce": "1h"}, "skip superseded"),
        ({"on_conflict": "replace"}, "skip superseded"),
        ({"input": large, **lock}, "skip superseded"),
        ({"input": "b", **lock}, "retry"),
        ({"input": large, "signal": {"name": "paid"}, **lock}, "retry"),
    ]:
        shop = Shop(server)
        run = shop.begin(ERROR, key=shop.name, input=large, **lock)
        newer = server.submit(shop.name, key=shop.name, **later)
        assert bulk(server, run) == (expected if "skip" in expected else "skip key_taken")
        cancel(server, newer)
        assert bulk(server, run) == expected, later


def a_superseded_job_is_not_retried(server: Server) -> None:
    for before, after, status in ([], [DONE], "completed"), ([], [ERROR], "failed"), ([ERROR], [], "cancelled"):
        shop = Shop(server, **HOURLY)
        run = shop.begin(*before, key=shop.name, debounce="1ms")
        server.submit(shop.name, key=shop.name, debounce="1h")
        for ending in after:
            shop.do(ending)
        assert get(server, run)["status"] == status
    shop = Shop(server, **HOURLY)
    run = shop.begin(save("reserve"), key=shop.name, debounce="1ms")
    server.submit(shop.name, key=shop.name, debounce="1h")
    shop.do(ERROR)
    assert (get(server, run)["status"], codes(get(server, run), run)) == ("retrying", ["dismissed_run"])


def a_cancelled_parent_dismisses_its_children(server: Server) -> None:
    shop, depot = Shop(server, after_failure=True), Shop(server)
    run = shop.begin(child("a", depot), child("b", depot))
    first, second = (depot.resume(ERROR)["run"] for _ in "ab")
    shop.do(child("mail", depot, detached=True))
    detached = depot.resume(ERROR)["run"]
    cancel(server, run)
    shop.do({"type": "settle", "final": True})
    assert bulk(server, detached) == bulk(server, shop.handle(ERROR)["run"]) == "retry"
    check_hazard(server, first, "parent")
    assert bulk(server, second, skip_abandoned=False) == "skip parent"


def a_parent_does_not_resume_a_dismissed_child(server: Server) -> None:
    shop, depot = Shop(server), Shop(server)
    run = shop.begin(child("ship", depot))
    depot.resume(ERROR)
    shop.do(raised("ship"))
    server.ok("POST", f"/v1/runs/{depot.run}/dismiss", {})
    assert server.ok("POST", f"/v1/runs/{run}/retry", {"dry_run": True})["runs"][1]["action"] == "blocked"
    assert attempt(server, run, force=True) == "retry"
    shop.resume(child("ship", depot))
    assert dismissed(server, depot.run) == "manual"


def no_retry_resumes_a_child_that_an_event_dismissed(server: Server) -> None:
    for retry in attempt, bulk:
        shop, depot = Shop(server), Shop(server, cancel_on=["withdrawn"])
        ship = child("ship", depot, tags={"ff.subject": depot.name})
        run = shop.begin(ship)
        depot.resume(ERROR)
        shop.do(raised("ship"))
        server.operation("publish_event", name="withdrawn", subject=depot.name)
        until(lambda: dismissed(server, depot.run))  # noqa: B023
        assert retry(server, run) == "retry"
        shop.resume(ship)
        assert dismissed(server, depot.run) == "cancelled"


def a_blocked_child_prevents_a_second_charge(server: Server) -> None:
    shop, depot = Shop(server, after_failure=True), Shop(server, after_failure=True)
    run = shop.begin(save("charge"), child("ship", depot, started_after=1))
    depot.resume(save("reserve"), ERROR)
    depot.handle(undo("reserve"), fail("refund"), raised("refund"))
    shop.do(raised("ship"))
    assert bulk(server, run) == "skip handler"
    shop.handle(undo("charge"), save("refund"), DONE)
    check_hazard(server, run, "blocked_child", warning="blocked_child")


def a_retry_needs_declared_undos(server: Server) -> None:
    for code, handler in [
        ("undeclared_undo", []),
        ("undo_key_mismatch", [undo("charge")]),
        ("unknown_undo", [undo("pay")]),
        ("unknown_undo", [undo("reserve", "chrage")]),
    ]:
        shop = Shop(server, after_failure=True)
        run = shop.begin(save("reserve"), save("charge", key="1"), ERROR)
        shop.handle(*handler, save("refund"), DONE)
        check_hazard(server, run, code, warning=code)
    shop = Shop(server, after_failure=True)
    run = shop.begin(save("validate"), save("reserve"), ERROR)
    shop.handle(undo("reserve", "charge"), save("refund"), DONE)
    assert bulk(server, run) == "retry", "an undo may name a step that the run has not reached"


def a_compensation_ends_the_retries(server: Server) -> None:
    refund, listed = save("refund", started_after=1), {**ERROR, "compensations": [{"name": "refund"}]}
    for commands in [{**refund, "cleanup": True}, ERROR], [refund, listed]:
        run = Shop(server, **HOURLY).begin(save("charge"), *commands)
        assert get(server, run)["status"] == "failed"
        check_hazard(server, run, "retried_after_cleanup", warning="retried_after_cleanup")
    unlock = save("unlock", cleanup=True, started_after=1)
    for commands in [
        [save("refund"), listed],
        [save("charge"), refund, ERROR],
        [save("lock"), unlock, save("ship", started_after=2), ERROR],
        [save("add"), save("reply add", cleanup=True, started_after=1), ERROR],
    ]:
        assert get(server, Shop(server, **HOURLY).begin(*commands))["status"] == "retrying", commands


HANDLED = [fail("card"), save("invoice", started_after=1), fail("mail", started_after=2), raised("mail")]
LOOP = [fail("bill", key="1"), save("bill", key="2", started_after=1), save("mail", key="2", started_after=2), ERROR]


def a_handled_failure_stays_saved(server: Server) -> None:
    run, by_id = Shop(server).begin(*HANDLED), Shop(server).begin(*HANDLED)
    assert bulk(server, run) == attempt(server, by_id) == "retry"
    assert steps(server, run) == steps(server, by_id) == {"card", "invoice"}
    refunded = Shop(server).begin(fail("ship"), save("refund", started_after=1), raised("ship"))
    assert bulk(server, refunded) == "reject needs_option"
    assert "failed_steps" not in server.ok("POST", f"/v1/runs/{refunded}/retry", {"dry_run": True})


def children_are_retried_like_their_parent(server: Server) -> None:
    rows = ("skip_replaced", HANDLED, {"card", "invoice"}), ("failed_steps", LOOP, {"bill2", "mail2"})
    for option, history, kept in rows:
        shop, depot = Shop(server), Shop(server)
        run = shop.begin(child("ship", depot))
        depot.resume(*history)
        shop.do(raised("ship"))
        planned = server.ok("POST", f"/v1/runs/{run}/retry", {"dry_run": True, option: True})["runs"][1]
        assert (planned["action"], planned["kept"], planned["repeated"]) == ("resume", 2, 1)
        assert attempt(server, run, **{option: True}) == "retry"
        shop.resume(child("ship", depot))
        assert steps(server, depot.run) == kept


def a_run_in_the_middle_of_a_deep_family_is_retried(server: Server) -> None:
    shop = Shop(server)
    server.submit(shop.name)
    claims = [shop.resume(child("next", shop)) for _ in range(44)]
    shop.resume(ERROR)
    for claim in reversed(claims):
        shop.apply(claim["lease"], raised("next"))
    assert bulk(server, claims[26]["run"]) == "retry child_discarded"


def ff_suggests_failed_steps(server: Server) -> None:
    run = Shop(server).begin(*LOOP)
    path = f"/v1/runs/{run}/retry"
    assert server.ok("POST", path, {"dry_run": True})["failed_steps"]
    assert server.request("POST", path, {"failed_steps": True, "keep": True}).problem[2] == "failed_steps"
    advice = server.ff("retry", run).stderr.splitlines()[-4:]
    assert "only 1 failed" in advice[0] and "3 steps" in advice[2] and "--from bill" in advice[3], advice
    assert server.ff(*advice[1].split()[1:]).returncode == 0
    assert steps(server, run) == {"bill2", "mail2"}


def ff_counts_by_status_and_reason(server: Server) -> None:
    shop = Shop(server)
    shop.begin(*HANDLED)
    cancel(server, shop.begin())
    run, task = shop.begin(ERROR), f"--task={shop.name}"
    assert server.ff("dismiss", run, "--reason", "by hand").returncode == 0
    assert "by hand" in server.ff("get", run).stdout
    lines = server.ff("list", task, "--dismissed=yes", "-o", "jsonl").stdout.splitlines()
    assert {json.loads(line)["dismissed"] for line in lines} == {"manual", "cancelled"}
    assert len(server.ff("list", task, "--dismissed=no", "-o", "jsonl").stdout.splitlines()) == 1
    assert "--force" in server.ff("retry", run).stderr and "--force" in server.ff("retry", run, "--dry-run").stdout
    question = server.ff("retry", task).stderr
    assert "skipped as dismissed: 1 manual, 1 cancelled" in question, question
    for option, total in ("--dry-run", "1 would be retried"), ("--yes", "1 of 3 retried"):
        result = server.ff("retry", task, option)
        notes = total, "1 skipped: a cancellation has dismissed them", "1 skipped: they were dismissed"
        assert result.returncode == 0 and all(note in result.stderr for note in notes), result


def ff_does_not_restart_cancelled_children(server: Server) -> None:
    shop, depot = Shop(server), Shop(server)
    parent = shop.begin(child("ship", depot))
    shipment = depot.resume({"type": "release"})["run"]
    cancel(server, parent)
    until(lambda: get(server, shipment)["status"] == "cancelled")
    for options in [], ["--status=cancelled"], [f"--parent={parent}"]:
        assert server.ff("retry", f"--task={depot.name}", "--yes", *options).returncode == 0
        assert get(server, shipment)["status"] == "cancelled"


def ff_cancel_reports_the_failed_runs_of_a_tag(server: Server) -> None:
    run, selection = Shop(server).begin(ERROR, tags={"customer": "ann"}), ("--tag=customer=ann", "--yes")
    assert "ff dismiss" in server.ff("cancel", *selection).stderr
    assert server.ff("dismiss", *selection).returncode == 0
    assert "ff dismiss" not in server.ff("cancel", *selection).stderr
    assert "dismissed (manual)" in server.ff("why", run).stdout


CASES = [
    a_caller_dismisses_a_run,
    an_event_dismisses_a_failed_run,
    an_unfulfilled_request_dismisses_a_failed_run,
    a_cancel_dismisses_a_run,
    a_later_submission_supersedes_a_run,
    a_superseded_job_is_not_retried,
    a_cancelled_parent_dismisses_its_children,
    a_parent_does_not_resume_a_dismissed_child,
    no_retry_resumes_a_child_that_an_event_dismissed,
    a_blocked_child_prevents_a_second_charge,
    a_retry_needs_declared_undos,
    a_compensation_ends_the_retries,
    a_handled_failure_stays_saved,
    children_are_retried_like_their_parent,
    a_run_in_the_middle_of_a_deep_family_is_retried,
]

if __name__ == "__main__":
    with serving() as started:
        run_cases(started, [*CASES, ff_suggests_failed_steps, ff_counts_by_status_and_reason])
        run_cases(started, [ff_cancel_reports_the_failed_runs_of_a_tag, ff_does_not_restart_cancelled_children])
    with serving("memory:?shards=3", FF_DEV_MODE="1") as started:
        run_cases(started, CASES)
    for kind in "postgres", "valkey":
        print(f"On {kind}:")
        with empty_store(kind) as (url, _), serving(url, FF_DEV_MODE="1") as started:
            run_cases(started, CASES)
