"""Submits runs as part of the application's database transaction, or else right after its commit."""

import contextlib
import json
import logging
import re
from collections.abc import Callable, Mapping
from typing import Any, TypeVar

from .._definition.limits import check_limit_names
from .._definition.names import check_queue
from .._transport.client import Client
from .._transport.exchange import Exchange, call_operation
from ..call import Call
from ..errors import BadValue, FlowFabricError, ServerAway
from ..run import Run, plain_id
from .transaction_adapters import Transaction, adapt

R = TypeVar("R")
Send = Callable[[list[Call[Any]]], Exchange[list[str]]]

# The limits of src/base/submit_limits.h. A run that is submitted after the commit has no other check before it.
MAX_INPUT_BYTES = 1 << 20
MAX_KEY_BYTES = 256
MAX_TAG_VALUE_BYTES = 4096
MAX_TAGS_BYTES = 16 << 10
SHARE = re.compile(rb"[^\x00-\x20\x7f]{1,128}")

# As in src/store/postgres/login.c.
DATABASE_OID = "SELECT CAST(oid AS text) FROM pg_database WHERE datname = current_database()"
DATABASE_ID = f"SELECT ({DATABASE_OID}) || '@' || system_identifier FROM pg_control_system()"
HAS_SCHEMA = f"{DATABASE_OID} AND EXISTS (SELECT 1 FROM pg_namespace WHERE nspname = CAST(%(schema)s AS text))"
SUBMIT = """SELECT {schema}.submit(
    CAST(%(task)s AS text), CAST(%(input)s AS text), lane => CAST(%(queue)s AS text),
    delay => CAST(%(delay_ms)s AS int8) * interval '1 millisecond', priority => CAST(%(priority)s AS int4),
    key => CAST(%(key)s AS text), tags => CAST(CAST(%(tags)s AS text) AS jsonb),
    policy => CAST(CAST(%(policy)s AS text) AS jsonb))"""

log = logging.getLogger("flowfabric")


def submit_in_transaction[R](client: Client, calls: list[Call[R]], handle: Any, send: Send) -> Exchange[list[Run[R]]]:
    transaction = adapt(handle)
    arguments = [sql_arguments(call) for call in calls]
    schema = yield from find_store_schema(client, transaction)
    if schema is None:
        deferred = [DeferredRun[R](client, call) for call in calls]
        yield transaction.effect(transaction.after_commit, client, send_deferred(deferred, send))
        return list(deferred)
    statement = SUBMIT.format(schema='"' + schema.replace('"', '""').replace("%", "%%") + '"')
    runs: list[Run[R]] = []
    for call, parameters in zip(calls, arguments, strict=True):
        reply = read_reply((yield transaction.effect(transaction.query, statement, parameters)))
        uncommitted = (call.task, call.options.key, reply.get("previous"))
        runs.append(Run(client, reply["id"], call.returns, uncommitted=uncommitted))
    return runs


def read_reply(text: str) -> dict[str, str]:
    """The SQL function returns its errors, because raising them would abort the transaction."""
    reply: dict[str, str] = json.loads(text) if text.startswith('{"') else {"id": text}
    if "error" in reply:
        field, _, problem = reply["error"].removeprefix("submit_options.").partition(": ")
        raise BadValue(field, problem, "correct it and submit again")
    return reply


def find_store_schema(client: Client, transaction: Transaction) -> Exchange[str | None]:
    """The store's schema, if the transaction is on the store's database.

    URLs cannot be compared, because one of them may name a pooler or an ff-server. So the database identifies itself.
    """
    if not (yield transaction.effect(transaction.is_postgres)):
        return None
    was_cached = client.capabilities is not None
    if client.capabilities is None:
        client.capabilities = (yield from call_operation("capabilities")).body
    store = client.capabilities
    if store.get("family") != "postgres":
        return None
    schema: str = store["sql_schema"]
    oid, _, system = store["database_id"].partition("@")
    found = yield transaction.effect(transaction.query, f"SELECT ({HAS_SCHEMA})", {"schema": schema})
    if found == oid and system:
        found = yield transaction.effect(transaction.query, DATABASE_ID, {})
    if found == store["database_id"]:
        return schema
    if found is None or not was_cached:
        return None
    with contextlib.suppress(ServerAway):  # the store may have been restored into another cluster
        client.capabilities = (yield from call_operation("capabilities")).body
    return None if client.capabilities == store else (yield from find_store_schema(client, transaction))


def check_tags(tags: Mapping[str, str]) -> None:
    keys, values = ([len(str(text).encode()) for text in texts] for texts in (tags, tags.values()))
    for subject, size, limit in (
        ("a key", max(keys, default=0), MAX_KEY_BYTES),
        ("a value", max(values, default=0), MAX_TAG_VALUE_BYTES),
        ("the total", sum(keys + values), MAX_TAGS_BYTES),
    ):
        if size > limit:
            raise BadValue("tags", f"{subject} is {size} bytes, and the limit is {limit}", "shorten the tags")


def check_call(call: Call[Any]) -> None:
    options = call.options
    if (size := len(call.task.encode())) > MAX_KEY_BYTES:
        raise BadValue("task", f"the name is {size} bytes long, and the limit is {MAX_KEY_BYTES}", "shorten it")
    if (size := len(call.input.encode())) > MAX_INPUT_BYTES:
        problem = f"the arguments are {size} bytes of JSON, and the limit in a transaction is {MAX_INPUT_BYTES}"
        raise BadValue(call.task, problem, "store the data in your own table and pass its id")
    if (size := len((options.key or "").encode(errors="replace"))) > MAX_KEY_BYTES:
        raise BadValue("key", f"the key is {size} bytes long, and the limit is {MAX_KEY_BYTES}", "use a shorter key")
    if options.lane:
        check_queue(options.lane, "queue")
    texts = {
        "key": [options.key or ""],
        "tags": [*options.tags, *options.tags.values()],
        "limits": [*(options.limits or ()), *options.extra_limits],
        "share": [options.share or ""],
    }
    for field, values in texts.items():
        for value in map(str, values):
            if "\0" in value or value.encode(errors="replace").decode() != value:
                raise BadValue(field, f"{value!r} contains a NUL character or an unpaired surrogate", "remove it")
    check_tags(options.tags)
    check_limit_names(texts["limits"])
    share: object = options.share
    if share is not None and not (isinstance(share, str) and SHARE.fullmatch(share.encode())):
        raise BadValue("share", f"{share!r} is not a valid share", 'use up to 128 bytes without spaces, such as "acme"')


def sql_arguments(call: Call[Any]) -> dict[str, Any]:
    check_call(call)
    options, fields = call.options, call.fields()
    extras: dict[str, Any] = {name: fields[name] for name in ("definition", "trace", "extra_limits") if name in fields}
    policy = {**fields.get("policy", {}), "submit_options": extras, "reply": "json"}
    if until := options.unique_until:
        extras.update({"unique_ms": int(until[:-2])} if until.endswith("ms") else {"unique_until": until})
    return {
        "task": call.task,
        "input": call.input,
        "queue": options.lane or "default",
        "delay_ms": options.delay_ms or None,
        "priority": fields.get("priority", 0),
        "key": options.key,
        "tags": json.dumps(fields.get("tags", {})),
        "policy": json.dumps(policy),
    }


class DeferredRun(Run[R]):
    """A run that is submitted after the commit. Until then it has no ID."""

    def __init__(self, client: Client, call: Call[R]) -> None:
        super().__init__(client, "", call.returns)
        del self.id
        self.call = call
        self.problem: FlowFabricError | None = None

    def __repr__(self) -> str:
        return super().__repr__() if "id" in vars(self) else f"<run of {self.call.task}, not submitted>"

    def __getattr__(self, name: str) -> Any:
        if name != "id":
            raise AttributeError(name)
        raise self.problem or FlowFabricError(
            f"this run of {self.call.task} has not been submitted, because its transaction has not been committed",
            code="not_committed",
            field="transaction",
            advice="use the run after the commit, or give it a key and store the key",
        )


def send_deferred[R](runs: list[DeferredRun[R]], send: Send) -> Exchange[None]:
    """An error must not reach the code that commits, which would conclude that the commit has failed."""
    try:
        run_ids = yield from send([run.call for run in runs])
    except FlowFabricError as problem:
        for run in runs:
            key = run.call.options.key
            log.error(
                "the transaction was committed, but submitting %s failed, so %s may be lost. Submit it again (%s)",
                run.call.task,
                "a run without a key" if key is None else f"the run with the key {key!r}",
                problem,
            )
            run.problem = problem
        return
    for run, run_id in zip(runs, run_ids, strict=True):
        run.id = plain_id(run_id)
