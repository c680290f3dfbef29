"""The same requests through each public route. `submit` returns run IDs, and every error is raised as Rejected."""

import contextlib
import datetime
import json
import re
from collections.abc import Iterator
from typing import Any, Literal

from application import Application
from deployment import Deployment, Rejected
from flowfabric import FlowFabricError
from history import INVALID_OPTIONS
from model import HOUR, Request

Command = Literal["cancel", "dismiss", "pause", "unpause"]


def plain_ids(text: str) -> str:
    return re.sub(r"\{fp:(\d+)\}:", r"\1.", text)


def input_of(request: Request) -> dict[str, Any]:
    return {"label": request.label, "program": list(request.program)}


@contextlib.contextmanager
def rejecting(error_class: type[Exception]) -> Iterator[None]:
    try:
        yield
    except error_class as error:
        raise Rejected(f"{getattr(error, 'code', '')} {getattr(error, 'run_id', '')} {error}") from error


class Route:
    def __init__(self, deployment: Deployment, application: Application) -> None:
        self.deployment, self.application, self.prefix = deployment, application, application.prefix

    def time(self, epoch_ms: int) -> Any:
        return epoch_ms

    def options(self, request: Request) -> dict[str, Any]:
        """With the names of the HTTP API."""
        action = request.action
        options = {"key": request.key, "tags": None if request.is_plain else {"app.label": str(request.label)}}
        if action.subject:
            options["tags"]["ff.subject"] = action.subject
        options["queue"] = action.queue and self.prefix + action.queue
        options["limits"] = action.limited and [self.prefix + "limit"]
        for name in ("on_conflict", "unique_until", "debounce", "max_wait", "delay", "expires"):
            value = getattr(action, name)
            options[name] = f"{value}h" if isinstance(value, int) else value
        if action.start_at and options.pop("delay"):
            options["start_at"] = self.time(self.deployment.now + action.delay * HOUR)
        if action.invalid:
            options[action.invalid] = INVALID_OPTIONS[action.invalid]
        return {name: value for name, value in options.items() if value}


class Http(Route):
    def submit(self, task: str, requests: list[Request]) -> list[str]:
        bodies = [{"task": task, "input": input_of(one), **self.options(one)} for one in requests]
        if requests[0].action.signal:
            bodies[0]["signal"] = {"name": "message", "value": requests[0].label, "key": requests[0].action.signal_key}
        if len(bodies) == 1:
            return [self.deployment.request("/v1/runs", bodies[0])["id"]]
        runs = self.deployment.request("/v1/runs/batch", {"runs": bodies})["runs"]
        if any("id" not in run for run in runs):
            raise Rejected(json.dumps(runs))
        return [run["id"] for run in runs]

    def signal(self, run_id: str, value: int) -> None:
        self.deployment.request(f"/v1/runs/{run_id}/signals/message", value)

    def control(self, run_id: str, command: Command) -> None:
        self.deployment.request(f"/v1/runs/{run_id}/{command}", {})

    def edit(self, run_id: str, changes: dict[str, Any]) -> None:
        self.deployment.request(f"/v1/runs/{run_id}/edit", changes)

    def retry(self, run_id: str, fresh: bool, force: bool, rerun: bool) -> None:
        self.deployment.request(f"/v1/runs/{run_id}/retry", {"fresh": fresh, "force": force, "rerun": rerun})

    def schedule(self, name: str, cron: str, task: str, request: Request) -> None:
        fields = {"name": name, "cron": cron, "task": task, "input": input_of(request), "overlap": "allow"}
        self.deployment.request("/v1/schedule", fields | self.options(request))

    def unschedule(self, name: str) -> None:
        assert self.deployment.request("/v1/unschedule", {"name": name})["deleted"]

    def publish(self, name: str, value: object, options: dict[str, str]) -> str:
        return self.deployment.request("/v1/publish", {"name": name, "value": value, **options})["id"]


class CommandLine(Route):
    def time(self, epoch_ms: int) -> Any:
        return f"@{epoch_ms}"

    def submit(self, task: str, requests: list[Request]) -> list[str]:
        [request] = requests
        options = self.options(request)
        flags = [f"--tag={name}={value}" for name, value in options.pop("tags", {}).items()]
        flags += [f"--limit={name}" for name in options.pop("limits", ())]
        if options.pop("delay", None):  # ff would count a duration from the real time
            flags.append(f"--delay=@{self.deployment.now + request.action.delay * 3_600_000}")
        flags += [f"--{name.replace('_', '-')}={value}" for name, value in options.items()]
        return [self.deployment.ff("submit", task, json.dumps(input_of(request)), *flags)]

    def signal(self, run_id: str, value: int) -> None:
        self.deployment.ff("send", run_id, "message", str(value))

    def control(self, run_id: str, command: Command) -> None:
        self.deployment.ff(command, run_id)

    def edit(self, run_id: str, changes: dict[str, Any]) -> None:
        flags = [f"--input={json.dumps(changes['input'])}"] if "input" in changes else []
        if delay := changes.get("delay"):
            flags.append("--now" if delay == "0h" else f"--start-at={delay}")
        self.deployment.ff("edit", run_id, *flags)

    def retry(self, run_id: str, fresh: bool, force: bool, rerun: bool) -> None:
        self.deployment.ff("rerun" if rerun else "retry", run_id, *["--fresh"] * fresh, *["--force"] * force)

    def schedule(self, name: str, cron: str, task: str, request: Request) -> None:
        flags = [f"--payload={json.dumps(input_of(request))}", f"--tag=app.label={request.label}"]
        flags += ["--dynamic"] if request.label % 2 else []
        self.deployment.ff("schedule", "put", name, cron, task, "--overlap=allow", *flags)

    def unschedule(self, name: str) -> None:
        self.deployment.ff("schedule", "delete", name)

    def publish(self, name: str, value: object, options: dict[str, str]) -> str:
        flags = [f"--{option}={text}" for option, text in options.items()]
        return self.deployment.ff("publish", name, json.dumps(value), *flags)


class Python(Route):
    def time(self, epoch_ms: int) -> Any:
        return datetime.datetime.fromtimestamp(epoch_ms / 1000, datetime.UTC)

    @rejecting(FlowFabricError)
    def submit(self, _task: str, requests: list[Request], transaction: object = None) -> list[str]:
        first, action = requests[0], requests[0].action
        task = self.application.tasks[action.version][action.task]

        def arguments(request: Request) -> list[Any]:
            return [input_of(request)] if action.task == "batch" else list(input_of(request).values())

        if len(requests) > 1:
            calls = [task.options(**self.options(one)).call(*arguments(one)) for one in requests]
            return [run.id for run in task.options(transaction=transaction).submit_many(calls)]
        task = task.options(transaction=transaction, **self.options(first))
        if action.signal:
            call = task.call(*arguments(first))
            return [task.signal_with_start("message", first.label, call=call, signal_key=action.signal_key).id]
        return [task.submit(*arguments(first)).id]

    @rejecting(FlowFabricError)
    def signal(self, run_id: str, value: int) -> None:
        self.application.apps[1].find(run_id).signal("message", value)

    @rejecting(FlowFabricError)
    def control(self, run_id: str, command: Command) -> None:
        getattr(self.application.apps[1].find(run_id), command)()

    @rejecting(FlowFabricError)
    def edit(self, run_id: str, changes: dict[str, Any]) -> None:
        call = self.application.tasks[1]["job"].call(**changes["input"]) if "input" in changes else None
        self.application.apps[1].find(run_id).edit(call=call, delay=changes.get("delay"))

    @rejecting(FlowFabricError)
    def retry(self, run_id: str, fresh: bool, force: bool, rerun: bool) -> None:
        self.application.apps[1].find(run_id).retry(fresh=fresh, force=force, rerun=rerun)

    def schedule(self, name: str, cron: str, task: str, request: Request) -> None:
        app = self.application.apps[1]
        call = app.tasks[task].options(**self.options(request)).call(**input_of(request))
        app.schedule(name, cron, call, overlap="allow")

    def unschedule(self, name: str) -> None:
        assert self.application.apps[1].unschedule(name)

    def publish(self, name: str, value: object, options: dict[str, str]) -> str:
        return self.application.apps[1].publish(name, value, **options)


class TypeScript(Route):
    def call(self, *request: Any) -> list[str]:
        print(json.dumps(request), file=self.deployment.node.stdin, flush=True)
        response = json.loads(self.deployment.node.stdout.readline())
        if "error" in response:
            raise Rejected(response["error"])
        return response["ids"]

    def options(self, request: Request) -> dict[str, Any]:
        options = super().options(request)
        if request.action.signal and request.action.signal_key:
            options["signal_key"] = request.action.signal_key
        return {re.sub("_(.)", lambda match: match[1].upper(), name): value for name, value in options.items()}

    def submit(self, task: str, requests: list[Request]) -> list[str]:
        runs = [{"input": input_of(one), "options": self.options(one)} for one in requests]
        return self.call("signalWithStart" if requests[0].action.signal else "submit", task, runs)

    def signal(self, run_id: str, value: int) -> None:
        self.call("signal", run_id, value)

    def control(self, run_id: str, command: Command) -> None:
        self.call("control", run_id, command)

    def edit(self, run_id: str, changes: dict[str, Any]) -> None:
        self.call("edit", run_id, changes)

    def retry(self, run_id: str, fresh: bool, force: bool, rerun: bool) -> None:
        self.call("retry", run_id, fresh, force, rerun)

    def schedule(self, name: str, cron: str, task: str, request: Request) -> None:
        self.call("schedule", name, cron, task, input_of(request), {"overlap": "allow", **self.options(request)})

    def unschedule(self, name: str) -> None:
        self.call("unschedule", name)

    def publish(self, name: str, value: object, options: dict[str, str]) -> str:
        return self.call("publish", name, value, options)[0]


class Transaction(Route):
    """The Python SDK, in a transaction on the store's database."""

    def submit(self, task: str, requests: list[Request]) -> list[str]:
        database = self.deployment.database
        with database.transaction(force_rollback=requests[0].action.rollback):
            database.execute(f"SET LOCAL model.now = {self.deployment.now}")
            return self.insert(task, requests)

    def insert(self, task: str, requests: list[Request]) -> list[str]:
        return Python(self.deployment, self.application).submit(task, requests, self.deployment.database)


class Sql(Transaction):
    STATEMENT = """SELECT flowfabric.submit(%(task)s, %(input)s, lane => %(queue)s, delay => %(delay)s::interval,
        key => %(key)s, tags => %(tags)s::jsonb, policy => %(policy)s::jsonb)"""

    def insert(self, task: str, requests: list[Request]) -> list[str]:
        database, run_ids = self.deployment.database, []
        for request in requests:
            options = {"task": task, "queue": "default", "delay": None, "key": None} | self.options(request)
            policy = {name: options[name] for name in ("limits", "share") if name in options}
            policy |= {"delay_until": options.get("start_at"), "start_within_ms": (request.action.expires or 0) * HOUR}
            for name, value in {"input": input_of(request), "tags": options.get("tags", {}), "policy": policy}.items():
                options[name] = json.dumps(value)
            with rejecting(database.DataError):
                run_ids += database.execute(self.STATEMENT, options).fetchone()
        return run_ids


ROUTES = {
    "python": Python,
    "typescript": TypeScript,
    "http": Http,
    "ff": CommandLine,
    "transaction": Transaction,
    "sql": Sql,
}
