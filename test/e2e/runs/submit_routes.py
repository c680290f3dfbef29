"""Every route accepts and rejects the same submissions."""

from __future__ import annotations

import functools
import itertools
import json
import os
import pathlib
import re
import sys
import uuid
from typing import Any

sys.path.insert(0, os.path.join(os.environ["SOURCE_DIR"], "sdk", "python"))

from flowfabric import App, FlowFabricError
from flowfabric._client.transactions import check_call
from servers import FfServer, Postgres, ff, run_cases, running, serving, until

Fields = dict[str, Any]
FULL_TAGS = dict.fromkeys("abcd", "v" * 4095)

# A field, its values that are just valid, and those that are just invalid.
BOUNDARIES: list[tuple[str, list[Any], list[Any]]] = [
    ("task", ["é" * 128], ["é" * 128 + "x"]),
    ("queue", ["q" * 64, "a b"], ["q" * 65, "é"]),
    ("share", ["é" * 64, "a\u00a0:/*"], ["é" * 64 + "x", "Acme Inc", "a\x7f", "a\n"]),
    ("limits", [["n" * 64 + ":" + "é" * 64], ["a:*b:c"], list("abcd")], [["n" * 65], ["n:" + "é" * 64 + "x"]]),
    ("limits", [], [["a:*"], ["a:"], ["é"], ["a:b c"], list("abcde")]),
    ("tags", [{"é" * 128: "é" * 2048}], [{"é" * 128 + "x": "v"}, {"k": "é" * 2048 + "x"}]),
    ("tags", [{"ff.subject": "x" * 257}, {"ff.subject": "a\nb"}], []),
    ("tags", [FULL_TAGS], [{**FULL_TAGS, "a": "v" * 4096}]),
]


def policy_of(fields: Fields) -> Fields:
    return {name: fields[name] for name in ("limits", "share") if name in fields}


def sql_call(task: str, policy: Fields, queue: str = "q", tags: Fields | None = None) -> str:
    options = f"lane => '{queue}', tags => '{json.dumps(tags or {})}', policy => '{json.dumps(policy)}'"
    return f"SELECT pg_temp.accepts($call$ SELECT flowfabric.submit('{task}', {options}) $call$);"


def sql_accepts(postgres: Postgres, calls: list[str]) -> list[bool]:
    helper = """CREATE FUNCTION pg_temp.accepts(call text) RETURNS bool LANGUAGE plpgsql AS $$ BEGIN
        EXECUTE call; RETURN true; EXCEPTION WHEN invalid_parameter_value THEN RETURN false; END $$;"""
    return [line == "t" for line in postgres.sql("\n".join([helper, "BEGIN;", *calls, "COMMIT;"])).split()]


class Routes:
    """Each method whose name starts with `by_` submits a run, and returns whether it was accepted."""

    def __init__(self, server: FfServer, postgres: Postgres) -> None:
        self.server, self.postgres = server, postgres
        self.url = f"http://127.0.0.1:{server.port}"
        self.app = App(self.url)
        server.call("submit", lane_id="parents")
        worker = {"worker_id": "w", "worker_instance_id": "w", "lease_ttl_ms": 3_600_000}
        self.parent = server.call("claim_task", lane_ids=["parents"], **worker)["task"]["handle"]

    def post(self, path: str, body: Fields) -> bool:
        status, reply = self.server.ask("POST", path, json.dumps(body))
        assert status in (200, 400, 422), reply
        return status == 200

    def call(self, operation: str, fields: Fields, **more: object) -> bool:
        names = {"execution_kind": fields["task"], "lane_id": fields["queue"], "tags": fields["tags"]}
        return self.post(f"/v1/ops/{operation}", {**names, "policy": json.dumps(policy_of(fields)), **more})

    def by_operation(self, fields: Fields) -> bool:
        return self.call("submit", fields)

    def by_parent(self, fields: Fields) -> bool:
        return self.call("start_child", fields, handle=self.parent, name=uuid.uuid4().hex)

    def by_schedule(self, fields: Fields) -> bool:
        is_accepted = self.call("put_schedule", fields, name="s", expression="@yearly")
        if is_accepted:
            self.server.call("run_schedule", name="s")
        return is_accepted

    def by_http(self, fields: Fields) -> bool:
        return self.post("/v1/runs", fields)

    def by_batch(self, fields: Fields) -> bool:
        return "id" in self.server.ask("POST", "/v1/runs/batch", json.dumps({"runs": [fields]}))[1]["runs"][0]

    def by_signal_with_start(self, fields: Fields) -> bool:
        return self.by_http({**fields, "key": "session", "signal": {"name": "message"}})

    def by_debounce(self, fields: Fields) -> bool:
        return self.by_http({**fields, "key": "page", "debounce": "1h"})

    def by_sql(self, fields: Fields) -> bool:
        call = sql_call(fields["task"], policy_of(fields), fields["queue"], fields["tags"])
        return sql_accepts(self.postgres, [call])[0]

    def by_command_line(self, fields: Fields) -> bool:
        options = [f"--{name}={fields[name]}" for name in ("queue", "share") if name in fields]
        options += [f"--limit={name}" for name in fields.get("limits", [])]
        options += [f"--tag={key}={value}" for key, value in fields["tags"].items()]
        return ff("--url", self.url, "submit", fields["task"], *options).returncode == 0

    def by_python(self, fields: Fields, *, only_check: bool = False) -> bool:
        try:
            task = self.app.remote(fields["task"]).options(**{k: v for k, v in fields.items() if k != "task"})
            check_call(task.call()) if only_check else task.submit()
        except FlowFabricError:
            return False
        return True

    def by_python_after_commit(self, fields: Fields) -> bool:
        return self.by_python(fields, only_check=True)


def check_boundaries(routes: Routes) -> None:
    names = [name for name in dir(routes) if name.startswith("by_")]
    wrong = [
        (route, field, str(value)[:40], value in valid)
        for field, valid, invalid in BOUNDARIES
        for value, route in itertools.product(valid + invalid, names)
        if getattr(routes, route)({"task": "t", "queue": "q", "tags": {}, field: value}) != (value in valid)
    ]
    assert not wrong, wrong


def list_policies() -> list[Fields]:
    """Every field of a policy and every object around it, with values of every type."""
    table = pathlib.Path(os.environ["SOURCE_DIR"], "src", "base", "policy_fields.def").read_text()
    paths = set(re.findall(r'^(?:FIELD|LIST)\("(.+)"', table, re.MULTILINE))
    paths |= {path.rsplit(".", depth)[0] for path in paths for depth in (1, 2)}
    ids = [str(uuid.UUID(int=n + 1)) for n in range(65)]
    values = [None, True, -1, 0, 1.5, 2**31, 2**32, 2**63, 2**64, "", "7", "off", "fixed", ids[0], {}, []]
    values += [[None], [1], ["a,b"], [{}], ids[:64], ids]

    def nest(path: str, value: object) -> Any:
        def wrap(inner: object, name: str) -> object:
            return {name: [inner] if name == "tiers" and inner is not value else inner}

        return functools.reduce(wrap, reversed(path.split(".")), value)

    policies = [nest(path, value) for path in sorted(paths) for value in values]
    for kind, name in re.findall(r'^BACKOFF\("(.+)", "(.+)"', table, re.MULTILINE):
        backoffs = [{"type": kind, name: value} for value in [*values, [1] * 100, [1] * 101]]
        backoffs.append({"type": "fixed", "delay_ms": 1, name: "unused"})
        policies += [nest("retry_policy.backoff", backoff) for backoff in backoffs]
    for names in (["c" * 4096], ["c" * 4097], list(map(str, range(256))), list(map(str, range(257)))):
        policies += [nest("routing_requirements.required_capabilities", names)]
    return policies


def check_policies(routes: Routes) -> None:
    routes.server.call(
        "register_tasks",
        worker_instance_id="w",
        liveness_ttl_ms=3_600_000,
        tasks=[{"name": "limited", "limits": ["a", "b:1"], "share": "s"}],
    )
    options: list[Fields] = [{"extra_limits": list(names)} for names in ("acd", "cde", " ")]
    options += [{name: "x" * (size + more)} for name, size in (("definition", 64), ("trace", 256)) for more in (0, 1)]
    cases = [("t", policy, {}) for policy in list_policies()]
    cases += [("limited", policy, extra) for policy in ({}, {"limits": []}) for extra in options]
    calls = [sql_call(task, {**policy, "submit_options": extra}) for task, policy, extra in cases]
    by_sql = sql_accepts(routes.postgres, calls)
    assert by_sql.count(True) > 100 < by_sql.count(False)
    for (task, policy, extra), is_accepted in zip(cases, by_sql, strict=True):
        body = {"execution_kind": task, "policy": json.dumps(policy), **extra}
        assert routes.post("/v1/ops/submit", body) == is_accepted, (is_accepted, body)


def check_debounced_priority(routes: Routes) -> None:
    """The engine reads a priority of 0 as omitted, but an explicit 0 must replace the run's."""
    for options, expected in (["--priority=5"], 5), ([], 5), (["--priority=0"], 0):
        assert ff("--url", routes.url, "submit", "t", "--key=ranked", "--debounce=1h", *options).returncode == 0
        assert routes.server.ask("GET", "/v1/runs/ranked?task=t")[1].get("priority", 0) == expected
    assert not routes.by_debounce({"task": "t", "task_defaults": ["priority"]})


def same_rules(work: pathlib.Path) -> None:
    postgres = Postgres(work)
    with running(postgres), serving(postgres.url, work) as server:
        routes = Routes(server, postgres)
        check_boundaries(routes)
        check_policies(routes)
        check_debounced_priority(routes)
        until(lambda: postgres.sql("SELECT count(*) FROM flowfabric.submission WHERE problem IS NULL") == "0")
        assert postgres.sql("SELECT problem FROM flowfabric.submission") == ""


run_cases([same_rules])
