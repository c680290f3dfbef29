"""For each origin of a run: the queue that it is seen in, what it inherits, and the effect of a pause or a drain."""

import contextlib
import hashlib
import http.client
import json
import os
import uuid
from collections.abc import Callable
from typing import NamedTuple

from servers import Postgres, dev_server, ff_output, members, run_cases, running, until

HOUR_MS = 3_600_000
STATES = ("active", "paused", "draining", "disabled")
# The settings of the run, event or schedule that causes the new run.
SOURCE = {"namespace": "shop", "creator_identity": "ann", "priority": 7, "trace": "t1", "share": "acme"}
TAGS = {"customer": "17"}


class Rejected(Exception):
    """The queue doesn't accept the run."""


def sha256(text):
    return hashlib.sha256(text.encode()).hexdigest()


class Case:
    """A task and a queue of its own, for one origin and one state of the queue."""

    def __init__(self, server, database, origin, state):
        self.server, self.database, self.origin, self.state = server, database, origin, state
        self.name = f"{origin.create.__name__}-{state}"
        self.task = f"{self.name}.after_failure"  # so that the run can also be a failure handler
        self.queue = f"queue-{self.name}"
        self.run_id = None

    def ask(self, method, path, body=None, token="admin"):
        headers = {"Content-Type": "application/json", "Authorization": f"Bearer {sha256(token)}"}
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.server.port, timeout=120)) as connection:
            connection.request(method, path, body and json.dumps(body), headers)
            response = connection.getresponse()
            text = response.read().decode()
        if response.status >= 400 and "lane_not_accepting" in text:
            raise Rejected
        return response.status, text

    def call(self, operation, **args):
        status, text = self.ask("POST", f"/v1/ops/{operation}", args)
        assert status == 200, (self.name, operation, text)
        return members(json.loads(text))

    def register(self, queue, limits=("api",)):
        tasks = [{"name": self.name, "lane_id": queue}, {"name": self.task, "lane_id": queue, "limits": limits}]
        options = [{"after_failure": True}, {"on": [self.name]}]
        self.call("set_limit", limit="api", running=1000)
        self.call("register_tasks", worker_instance_id=self.name, liveness_ttl_ms=HOUR_MS, tasks=tasks, options=options)

    def submit_source(self, **args):
        return self.call("submit", **{"execution_kind": self.name, "tags": TAGS, **SOURCE, **args})["execution_id"]

    def claim(self, task):
        worker = {"worker_id": "w", "worker_instance_id": self.name, "lease_ttl_ms": HOUR_MS}
        result = self.call("claim_task", lane_ids=[self.queue], kinds=[task], **worker)
        return result.get("task") if isinstance(result, dict) else None

    def set_state(self, state=None):
        self.call("set_lane_state", lane_id=self.queue, state=state or self.state)

    def waiting_runs(self, token="admin"):
        path = f"/v1/runs?task={self.task}&queue={self.queue}&status=queued,paused"
        status, text = self.ask("GET", path, token=token)
        assert status == 200, text
        return json.loads(text)["runs"]


# Each origin prepares its source while the queue is active, sets the queue's state, and creates the run.


def submit(case):
    case.set_state()
    case.ask("POST", "/v1/runs", {"task": case.task})


def named_queue(case):
    case.call("register_lane", lane_id=case.queue)
    case.set_state()
    case.ask("POST", "/v1/runs", {"task": case.task, "queue": case.queue})


def create_execution(case):
    case.set_state()
    case.call("create_execution", execution_id=f"{{fp:1}}:{uuid.uuid4()}", execution_kind=case.task)


def flow_member(case):
    case.set_state()
    member = {"name": "a", "execution_kind": case.task}
    case.call("create_flow_graph", flow_id=str(uuid.uuid4()), flow_kind="order", namespace="other", members=[member])


def sql(case):
    case.set_state()
    run_id = case.database.sql(f"SELECT flowfabric.submit('{case.task}')")
    problem = f"SELECT problem FROM flowfabric.submission WHERE execution_id = '{run_id[-36:]}'"
    until(lambda: case.waiting_runs() or case.state in case.database.sql(problem))
    if not case.waiting_runs():
        raise Rejected


def schedule(case):
    name = {"name": case.name, "namespace": SOURCE["namespace"]}
    options = {field: SOURCE[field] for field in ("creator_identity", "priority")}
    case.call("put_schedule", expression="every 1000h", execution_kind=case.task, tags=TAGS, **name, **options)
    case.set_state()
    case.call("run_schedule", **name)


def child(case, inherit=True):
    case.submit_source()
    parent = until(lambda: case.claim(case.name))
    case.set_state()
    case.call("start_child", handle=parent["handle"], name="child", execution_kind=case.task, inherit=inherit)


def low_level_child(case):
    child(case, inherit=False)


def event(case):
    case.set_state()
    case.call("publish_event", name=case.name, trace=SOURCE["trace"])


def handler(case):
    failed = case.submit_source()
    case.set_state()
    case.call("cancel_execution", execution_id=failed)


def successor(case):
    key = {"execution_kind": case.task, "idempotency_key": "k", "key_by_kind": True}
    case.call("submit", namespace=SOURCE["namespace"], **key)
    first = until(lambda: case.claim(case.task))
    case.submit_source(signal_name="message", **key)
    case.set_state()
    case.call("complete", handle=first["handle"])


class Origin(NamedTuple):
    create: Callable[[Case], None]
    during_drain: str
    inherits: str = ""


ORIGINS = [
    Origin(submit, "rejected"),
    Origin(named_queue, "rejected"),
    Origin(create_execution, "rejected"),
    Origin(flow_member, "rejected"),
    Origin(sql, "rejected"),
    Origin(schedule, "rejected", "namespace creator_identity priority tags"),
    Origin(child, "queued", "namespace creator_identity trace share"),
    Origin(low_level_child, "rejected", "namespace creator_identity"),
    Origin(event, "paused", "trace"),
    Origin(handler, "queued", "namespace creator_identity priority trace"),
    Origin(successor, "queued", "namespace creator_identity priority trace share tags"),
]


def expected_status(case):
    during_drain = case.origin.during_drain
    disabled = "rejected" if during_drain == "rejected" else "paused"
    return {"active": "queued", "paused": "paused", "draining": during_drain, "disabled": disabled}[case.state]


def check_creation(case):
    case.register("elsewhere" if case.origin.create is named_queue else case.queue)
    try:
        case.origin.create(case)
    except Rejected:
        assert (expected_status(case), case.waiting_runs()) == ("rejected", []), case.name
        return
    [run] = until(case.waiting_runs, case.name)
    assert (run["status"], run["queue"]) == (expected_status(case), case.queue), (case.name, run)
    case.run_id = run["id"]
    described = case.call("describe_run", execution_id=run["id"])
    fields = described["execution"] | described["details"]
    inherited = {name for name, value in SOURCE.items() if fields.get(name) == value}
    inherited |= {"tags"} if "customer" in run.get("tags", {}) else set()
    assert (inherited, fields["limits"]) == (set(case.origin.inherits.split()), ["api"]), (case.name, fields)


def check_views(case):
    listed = ff_output("--url", case.server.origin, "-q", "list", "--queue", case.queue, "--include-task-queue")
    assert case.run_id[-36:] in listed, case.name
    series = f'ff_queue_runs{{queue="{case.queue}",state="waiting"}} 1'
    until(lambda: series in case.ask("GET", "/metrics")[1], series)
    assert len(case.waiting_runs(token="own")) == 1, case.name
    statuses = [case.ask("GET", f"/v1/runs/{case.run_id}", token=token)[0] for token in ("own", "other")]
    assert statuses == [200, 404], (case.name, statuses)


def check_routed_handler(case: Case) -> None:
    """The failed run has overridden its task's queue `elsewhere`."""

    def claim(queue: str, token: str = "admin") -> list[str]:
        fields = {"worker": f"{case.name}-{token}", "request_id": uuid.uuid4().hex, "lease_ms": HOUR_MS}
        fields |= {"queues": [queue], "tasks": [case.task] if queue == "elsewhere" else []}
        status, text = case.ask("POST", "/v1/worker/claim", fields, token)
        assert status == 200, text
        return [run["lease"] for run in json.loads(text)["runs"]]

    case.register("elsewhere", limits=())
    failed = case.submit_source(lane_id=case.queue)
    case.set_state()
    case.call("cancel_execution", execution_id=failed)
    for queue in "elsewhere", case.queue if case.state == "active" else "elsewhere":
        [run] = case.waiting_runs(token="own")
        assert case.ask("GET", f"/v1/runs/{run['id']}", token="other")[0] == 404, case.name
        assert (claim("elsewhere", token="other"), claim("unrelated")) == ([], []), case.name
        [lease] = until(lambda queue=queue: claim(queue), case.name)
        commands = [{"type": "continue_as_new", "lease": lease}]
        case.ask("POST", "/v1/worker/commands", {"worker": f"{case.name}-admin", "commands": commands})


def check_origins(work, url, database=None):
    def token(name, **limits):
        return {"name": name, "hashes": [sha256(sha256(name))], "scopes": "read+work", **limits}

    server = dev_server(url, work / "server.log")
    origins = [origin for origin in ORIGINS if database or origin.create is not sql]
    cases = [Case(server, database, origin, state) for origin in origins for state in STATES]
    limited = [token("own", queues=["queue-*"]), token("other", queues=["default", "elsewhere"])]
    (work / "access.json").write_text(json.dumps({"tokens": limited}))
    server.environment["FF_ACCESS_FILE"] = str(work / "access.json")
    os.environ["FF_API_TOKEN"] = sha256("admin")
    with running(server):
        for case in cases:
            check_creation(case)
        created = [case for case in cases if case.run_id]
        for case in created:
            if case.state == "active":
                check_views(case)
            elif expected_status(case) == "paused":
                assert not case.claim(case.task), case.name
                case.set_state("active")
        for case in created:
            claimed = until(lambda case=case: case.claim(case.task), case.name)
            assert claimed["execution_id"][-36:] == case.run_id[-36:], case.name
        for state in STATES:
            check_routed_handler(Case(server, database, Origin(check_routed_handler, "queued"), state))


def on_postgres(work):
    with running(Postgres(work)) as database:
        check_origins(work, database.url, database)


def on_shards(work):
    check_origins(work, "memory:origins?shards=3")


run_cases([on_shards, on_postgres])
