"""Puts a run into each kind of wait, advances the test clock, and checks which runs raise an alarm.

usage: alarms.py [CASE...]
"""

import contextlib
import http.client
import json
import re
import uuid
from pathlib import Path

from servers import FfServer, ff_output, run_cases, running, until

SOURCE = Path(__file__).resolve().parents[3]
HOUR_MS = 3_600_000
START_MS = 1_700_000_000_000
WAIT_MS = 420_000
FINISH = {"type": "finish"}


class Scene:
    """A task with its own queue and worker. `run` is the run that was submitted last."""

    def __init__(self, server, name):
        self.call, self.name = server.call, name
        self.worker = {"worker_id": name, "worker_instance_id": name}
        self.run = self.handle = ""
        self.after_wait = lambda: None

    def register(self, **task):
        tasks = [{"name": self.name, "definition": "v1", **task}]
        self.call("register_tasks", **self.worker, liveness_ttl_ms=HOUR_MS, slots=1, tasks=tasks)
        return self

    def submit(self, **options):
        self.run = self.call("submit", execution_kind=self.name, lane_id=self.name, **options)["execution_id"]
        return self

    def claim(self):
        claimed = self.call("apply_commands", **self.worker, lane_ids=[self.name], max=1, lease_ttl_ms=HOUR_MS)
        if isinstance(claimed, dict) and claimed.get("runs"):
            self.handle = claimed["runs"][0]["task"]["handle"]
        return self

    def start(self, **options):
        return self.register().submit(**options).claim()

    def send(self, *commands, **args):
        results = self.call("apply_commands", commands=[{**c, "handle": self.handle} for c in commands], **args)
        assert '"code"' not in json.dumps(results), results
        return self

    def change(self, operation, **args):
        self.call(operation, execution_id=self.run, **args)
        return self


def take_turns(scene, *, between_runs=False):
    def make_progress():
        scene.send(FINISH)
        if between_runs:
            until(lambda: '"completed": 1' in json.dumps(scene.call("read_stats", task=scene.name)))
        else:
            scene.claim()

    scene.start().submit(priority=2).submit(priority=1).submit()
    scene.after_wait = make_progress


def undo_and_rerun(scene):
    tasks = [{"name": scene.name + suffix, "lane_id": scene.name} for suffix in ("", ".after_failure")]
    handler = {"features": ["compensation"], "options": [{"after_failure": True}, {}]}
    scene.call("register_tasks", **scene.worker, **handler, liveness_ttl_ms=HOUR_MS, tasks=tasks)
    scene.submit().claim().send({"type": "finish", "error": {"type": "Down"}}).claim()
    scene.send({"type": "start_step", "name": "refund"}, extras=[{"undoes": ["charge"]}])
    scene.send({"type": "save_step", "name": "refund"}, FINISH).change("replay_execution")
    scene.register().claim()  # a rollback to an SDK without the feature


def exhaust_budget(scene, **options):
    budget = str(uuid.uuid4())
    scene.call("create_budget", budget_id=budget, limits=[{"dimension": "usd", "hard_limit": 1}], **options)
    scene.call("report_usage_admin", budget_id=budget, deltas=[{"dimension": "usd", "amount": 1}])
    scene.start(policy={"budget_ids": [budget]})


def fill_quota(scene):
    policy = {"quota_policy_id": str(uuid.uuid4())}
    scene.call("create_quota_policy", **policy, max_concurrent=1)
    scene.start(policy=policy).start(policy=policy)


def fill_limit(scene):
    scene.call("set_limit", limit=scene.name, running=1)
    scene.start(limits=[scene.name]).start(limits=[scene.name])


def wait_for_undefined_step_limit(scene):
    step = {"name": "ask", "limits": ["misspelled"]}
    scene.start().send({"type": "acquire", **step}).send({"type": "suspend"})


def suspend(scene):
    scene.call(
        "suspend",
        handle=scene.start().handle,
        suspension_id=str(uuid.uuid4()),
        reason_code="waiting_for_approval",
        waitpoints=[{"waitpoint_id": str(uuid.uuid4()), "waitpoint_key": "ok"}],
        resume_condition={"Single": {"waitpoint_key": "ok", "matcher": {"ByName": "yes"}}},
    )


def depend(scene):
    members = [{"name": name, "lane_id": scene.name, "execution_kind": scene.name} for name in "ab"]
    flow = {"flow_id": str(uuid.uuid4()), "flow_kind": "dag", "namespace": "n"}
    scene.call("create_flow_graph", **flow, members=members, edges=[{"upstream": "a", "downstream": "b"}])
    found = scene.claim().call("query_executions", lane_id=scene.name, public_state="waiting_children")
    scene.run = found["executions"][0]["execution_id"]


def grant(scene):
    scene.submit()
    scene.after_wait = lambda: scene.change("issue_claim_grant", **scene.worker, lane_id=scene.name, grant_ttl_ms=5000)


def require_gpu(scene):
    return scene.register().submit(policy={"routing_requirements": {"required_capabilities": ["gpu"]}})


def block_route(scene):
    require_gpu(scene).change("block_route", lane_id=scene.name, reason_code="waiting_for_capable_worker")


def lose_worker(scene, **policy):
    return scene.start(policy=policy).change("revoke_lease", reason="operator_revoke")


def back_off(scene):
    scene.start(policy={"retry_policy": {"max_retries": 1, "backoff": {"type": "fixed", "delay_ms": HOUR_MS}}})
    scene.call("fail", handle=scene.handle, reason="no disk")


def lack_key(scene):
    return scene.start().send({"type": "reject", "id": "k1", "text": "no key"}).claim()


def pause(scene):
    scene.call("set_task_state", name=scene.name, state="paused")


EXPECTED = None
# The reason of `ff why`, the cause of the alarm, and how a run gets there.
WAITS = [
    ("ended", EXPECTED, lambda s: s.start().send(FINISH)),
    ("running", EXPECTED, Scene.start),
    ("running", "blocked", lambda s: s.start().send({"type": "progress", "took_ms": 30_000})),
    ("lease_lost", EXPECTED, lambda s: lose_worker(s, auto_reclaim_delay_ms=HOUR_MS)),
    ("lease_lost", "worker_lost", lambda s: lose_worker(s, auto_reclaim_delay_ms="off")),
    ("granted", EXPECTED, grant),
    ("claimable", "no_worker", Scene.submit),
    ("claimable", "no_capability", require_gpu),
    ("claimable", "no_slot", lambda s: s.start().submit()),  # the only slot is hung
    ("claimable", "no_slot", lambda s: s.register().submit()),  # abandoned calls fill the slots, and hold no lease
    ("behind_others", "no_slot", lambda s: s.start().submit(priority=1).submit()),
    ("behind_others", EXPECTED, take_turns),
    ("behind_others", EXPECTED, lambda s: take_turns(s, between_runs=True)),
    ("lane_closed", EXPECTED, lambda s: s.submit().call("set_lane_state", lane_id=s.name, state="paused")),
    ("task_paused", EXPECTED, lambda s: pause(lack_key(s))),
    ("held", EXPECTED, lambda s: s.submit().change("place_hold")),
    ("delayed", EXPECTED, lambda s: s.submit(delay_until=START_MS + HOUR_MS)),  # script/stuck_runs has a late timer
    ("retry_backoff", EXPECTED, back_off),
    ("suspended", EXPECTED, suspend),
    ("dependencies", EXPECTED, depend),
    ("budget", EXPECTED, lambda s: exhaust_budget(s, reset_interval_ms=HOUR_MS)),
    ("budget", "over_budget", exhaust_budget),
    ("quota", EXPECTED, fill_quota),
    ("limit", EXPECTED, fill_limit),
    ("limit", "undefined_limit", lambda s: s.start(limits=["typo"])),
    ("limit", "undefined_limit", wait_for_undefined_step_limit),
    ("budget", "undefined_budget", lambda s: s.start(policy={"budget_ids": [str(uuid.uuid4())]})),
    ("quota", "undefined_budget", lambda s: s.start(policy={"quota_policy_id": str(uuid.uuid4())})),
    ("batch", EXPECTED, lambda s: s.register(batch_size=2, batch_wait_ms=HOUR_MS).submit()),
    ("capability", "no_capability", block_route),
    ("definition", "no_key", lack_key),
    ("definition", "no_definition", lambda s: s.start(definition="v2").send({"type": "reject", "text": "?"}).claim()),
    ("definition", "no_undoes", undo_and_rerun),
]


def words_of(enumeration):
    header = (SOURCE / "include/flowfabric/words.h").read_text().replace("\\\n", "")
    (line,) = re.findall(rf"#define FF_WORDS_{enumeration}\(X\)(.*)", header)
    return set(re.findall(r"X\((\w+)\)", line)) - {"none"}


def serve(work):
    return running(FfServer("memory:", work / "server.log", {"FF_TEST_CLOCK": str(START_MS), "FF_DEV_MODE": "1"}))


def read_metrics(server):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", server.port)) as connection:
        connection.request("GET", "/metrics")
        return connection.getresponse().read().decode()


def every_wait_is_expected_or_raises_an_alarm(work):
    assert {reason for reason, _, _ in WAITS} == words_of("why_reason")
    with serve(work) as server:
        rows = [(reason, cause, Scene(server, f"{reason}-{i}")) for i, (reason, cause, _) in enumerate(WAITS)]
        for i, (_, _, scene) in enumerate(rows):
            WAITS[i][2](scene)
        assert not server.call("count_stuck_runs").get("groups")
        server.call("advance_clock", by_ms=WAIT_MS, wait_ms=0)
        for reason, _, scene in rows:
            scene.after_wait()
            why = server.call("why", execution_id=scene.run)
            assert why["reason"] == reason, (scene.name, why)
        alarms = {(cause, scene.name) for _, cause, scene in rows if cause}

        incidents = server.ask("GET", "/v1/overview")[1]["incidents"]
        shown = {(i["cause"], i["task"]): i["message"] for i in incidents if "run" in i}
        assert set(shown) == alarms, set(shown) ^ alarms

        checks = json.loads(ff_output("--url", server.origin, "-o", "json", "doctor"))  # it still exits with 0
        (stuck,) = (check for check in checks if check["name"] == "stuck")
        assert stuck["status"] == "warn"
        explained = {cause for (cause, _), message in shown.items() if message in stuck["detail"]}
        assert explained == {cause for cause, _ in alarms}, stuck
        assert 'encryption key "k1"' in stuck["detail"]

        metrics = read_metrics(server)
        assert set(re.findall(r'ff_stuck_runs\{cause="(\w+)",task="(.*?)".* [1-9]', metrics)) == alarms
        queue = dict(alarms)["no_key"]
        assert f'queue="{queue}",needs="k1"}} 1' in metrics
        assert f'ff_oldest_waiting_seconds{{lane="{queue}"}} {WAIT_MS // 1000}.000' in metrics


def the_doctor_counts_a_backlog_or_marks_a_lower_bound(work):
    with serve(work) as server:

        def stuck_detail():
            return next(check["detail"] for check in server.call("doctor")["checks"] if check["name"] == "stuck")

        server.call("create_executions", items=[{"lane_id": "unserved", "execution_kind": "ghost"}] * 400)
        server.call("advance_clock", by_ms=WAIT_MS, wait_ms=0)
        assert re.match(r"at least \d+ runs of task ghost", stuck_detail()), stuck_detail()
        until(lambda: server.call("count_stuck_runs") and "400 runs of task ghost" in stuck_detail())


def tables_have_words_and_json_has_codes(work):
    codes = set(re.findall(r'REASON\("(.*?)"', (SOURCE / "src/cli/output/reasons.def").read_text()))
    for enumeration in ("blocking_reason", "ownership_state", "sibling_cancel_reason", "signal_effect", "lease_event"):
        assert {word for word in words_of(enumeration) if "_" in word} <= codes, enumeration
    with serve(work) as server:
        killed = lose_worker(Scene(server, "killed"))
        crashed = lose_worker(Scene(server, "crashed"), max_reclaim_count=0)
        late = Scene(server, "late").start(deadline_ms=1000)
        held = Scene(server, "held").submit().change("place_hold")
        suspend(asking := Scene(server, "asking"))
        server.call("advance_clock", by_ms=10_000, wait_ms=0)
        killed.change("cancel_execution", reason="enough")
        commands = [["list"], ["suspended"]]
        for scene in (killed, crashed, late, held, asking):
            commands += [[command, scene.run] for command in ("get", "why", "attempts", "events")]
        for command in commands:
            text = ff_output("--url", server.origin, "-o", "wide", *command)
            statuses = words_of("run_status")
            assert set(re.findall(r"\b[a-z]+_[a-z_]+\b", text)) <= statuses, (command, text)
        assert "operator_override" in ff_output("--url", server.origin, "get", killed.run, "--json")
        assert "lease_revoked" in ff_output("--url", server.origin, "attempts", killed.run, "--json")


run_cases(
    [
        every_wait_is_expected_or_raises_an_alarm,
        the_doctor_counts_a_backlog_or_marks_a_lower_bound,
        tables_have_words_and_json_has_codes,
    ]
)
