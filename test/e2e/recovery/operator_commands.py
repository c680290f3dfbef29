"""What ff and the HTTP API tell an operator about paused, edited and undone work."""

from e2e.recovery.compensation import DONE, ERROR, PAID, Shop, advance, save, undo
from e2e.support.http_api import Server, run_cases, serving
from servers import until

DAY_MS = 86_400_000


def the_list_of_steps_shows_an_undo_until_the_retry(server: Server) -> None:
    shop = Shop(server, after_failure=True)
    run = shop.begin(save("charge"), save("mail"), ERROR)

    def undos():
        return [step.get("undo") for step in server.ok("GET", f"/v1/runs/{run}/steps")["steps"]]

    shop.handle(undo("charge"))
    assert undos() == ["started", None]
    shop.do(save("refund"), DONE)
    assert undos() == ["completed", None]
    assert "completed, undone" in server.ff("steps", run).stdout
    server.ok("POST", f"/v1/runs/{run}/retry", {})
    shop.resume(save("charge"), DONE)
    assert undos() == [None, None]


def a_signal_reports_that_its_run_stays_paused(server: Server) -> None:
    shop = Shop(server)
    paused, other = (shop.begin(PAID, {"type": "suspend", "after": 99}) for _ in range(2))
    server.ok("POST", f"/v1/runs/{paused}/pause", {})
    assert "status is paused" in server.ff("send", paused, "paid").stderr
    assert not server.ff("send", other, "paid").stderr


def an_edit_warns_if_json_becomes_something_else(server: Server) -> None:
    run = server.submit("report", input={"month": 4})
    warned = ["not valid JSON" in server.ff("edit", run, "--input", text).stderr for text in ("[5]", "{month: 5}", "x")]
    assert warned == [False, True, False]


def errors_say_which_field_to_change(server: Server) -> None:
    run, reason = server.submit("report"), "x" * 1026
    rejected = server.request("POST", f"/v1/runs/{run}/pause", {"reason": reason})
    assert rejected.json["detail"] == "reason must be at most 1024 bytes, got 1026"
    assert "reason must be at most 1024 bytes, got 1026" in server.ff("pause", run, "--reason", reason).stderr
    schedule = {"name": "payroll", "task": "report", "cron": "0 8 L * * Asia/Dubai"}
    assert "`zone`" in server.request("POST", "/v1/schedule", schedule).json["detail"]


def a_handler_is_retained_from_the_end_of_its_alarm(server: Server) -> None:
    shop = Shop(server, after_failure=True)
    shop.begin(save("charge"), ERROR)
    handler = shop.handle(undo("charge"), ERROR | {"final": True})["run"]
    advance(server, 20 * DAY_MS)
    server.ok("POST", f"/v1/runs/{handler}/dismiss", {"reason": "refunded by hand"})
    advance(server, 13 * DAY_MS)
    assert "refunded by hand" in server.ff("get", handler).stdout
    advance(server, 2 * DAY_MS)
    until(lambda: server.request("GET", f"/v1/runs/{handler}").status == 404, "the handler to be deleted")


CASES = [
    the_list_of_steps_shows_an_undo_until_the_retry,
    a_signal_reports_that_its_run_stays_paused,
    an_edit_warns_if_json_becomes_something_else,
    errors_say_which_field_to_change,
    a_handler_is_retained_from_the_end_of_its_alarm,
]

if __name__ == "__main__":
    with serving("memory:", FF_DEV_MODE="1", FF_TEST_CLOCK="1") as started:
        run_cases(started, CASES)
