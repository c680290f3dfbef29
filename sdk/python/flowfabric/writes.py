"""Commits a database write exactly once, by saving its result in the same transaction."""

import contextlib
import inspect
import weakref
from collections.abc import Awaitable, Callable, Iterator
from typing import Any, cast

from ._client.transaction_adapters import adapt
from ._codec.deep_json import parse_json
from ._codec.lazy_values import consume_lazy
from ._codec.omissions import MARKER
from ._codec.signature import return_type
from ._codec.unsaved import dump_result, load_partly
from ._codec.values import load_step
from ._transport.exchange import Effect
from .context import StepInfo, running_step, running_task
from .errors import BadValue
from .failure_annotations import annotate_failure
from .runtime.execution.session import Session

# sdk/conformance/exactly_once.sql explains these statements.
CREATE_TABLE = (
    "CREATE TABLE flowfabric_writes (key text PRIMARY KEY, result text NOT NULL, "
    "created_at timestamptz NOT NULL DEFAULT now())"
)
LOCK = """SELECT CASE WHEN to_regclass('flowfabric_writes') IS NULL THEN '' ELSE txid_current()::text END AS value
    FROM pg_advisory_xact_lock(hashtextextended(CAST(%(key)s AS text), 0))"""
READ = """SELECT txid_current()::text || ' ' ||
    coalesce((SELECT result FROM flowfabric_writes WHERE key = CAST(%(key)s AS text)), '') AS value"""
SAVE = """WITH saved AS (INSERT INTO flowfabric_writes (key, result)
    SELECT CAST(%(key)s AS text), CAST(%(result)s AS text)
    WHERE txid_current()::text = CAST(%(txid)s AS text)) SELECT txid_current()::text AS value"""

callers: weakref.WeakSet[StepInfo | Session] = weakref.WeakSet()  # attempts and invocations that have made a call


def exactly_once[**P, R](transaction: Any, function: Callable[P, R], /, *args: P.args, **kwargs: P.kwargs) -> R:
    """Call a function that writes to PostgreSQL, unless an earlier attempt of this step has committed that write.

    The function's result is saved in the table `flowfabric_writes`, in your transaction. If the step runs again, the
    call returns that result. Open and commit the transaction inside the step. Each step can make one such write, and
    so can a task function outside its steps.

    Args:
        transaction: A psycopg connection, a SQLAlchemy session or connection, or a Django connection.
        function: Makes the write in that transaction, and must not commit. Its result is stored like a step's.

    Raises:
        BadValue: No PostgreSQL transaction is open, the table is missing, the step has already made its write, or the
            call is in a batch task or outside a task. The step is not retried.
    """
    with failing_permanently():
        write = Write(transaction, function, is_async=False)
        check_database(write.is_postgres().perform())
        write.note_lock(write.query(LOCK).perform())
        stored = write.find_result(write.query(READ).perform())
    if not stored:
        stored = write.encode(function(*args, **kwargs))
        write.check_saved(write.query(SAVE).perform())
    return cast(R, write.decode(stored))


async def aexactly_once[**P, R](
    transaction: Any, function: Callable[P, Awaitable[R]], /, *args: P.args, **kwargs: P.kwargs
) -> R:
    """The async form of `exactly_once`, for an async connection or session."""
    with failing_permanently():
        write = Write(transaction, function, is_async=True)
        check_database(await write.is_postgres().aperform())
        write.note_lock(await write.query(LOCK).aperform())
        stored = write.find_result(await write.query(READ).aperform())
    if not stored:
        returned: object = function(*args, **kwargs)  # a session's `add` is not async
        stored = write.encode(await returned if inspect.isawaitable(returned) else returned)
        write.check_saved(await write.query(SAVE).aperform())
    return cast(R, write.decode(stored))


@contextlib.contextmanager
def failing_permanently() -> Iterator[None]:
    try:
        yield
    except BadValue as problem:
        annotate_failure(problem, retryable=False)
        raise


def check_database(is_postgres: bool) -> None:
    if not is_postgres:
        raise BadValue("transaction", "exactly_once needs PostgreSQL", "on other databases, use a unique constraint")


class Write:
    """The parts of one call that its sync and async forms share."""

    def __init__(self, handle: Any, function: Callable[..., Any], *, is_async: bool) -> None:
        session, step = running_task.get(), running_step.get()
        if not isinstance(session, Session):
            raise BadValue("exactly_once", "it was called outside a task", "call it from a task or one of its steps")
        if session.definition.batch_size:
            raise BadValue("exactly_once", "it is not available in a batch task", "use a unique constraint")
        if not callable(function):
            raise BadValue("function", f"expected a function, got {function!r}", "pass it without calling it")
        self._transaction = adapt(handle)
        if self._transaction.is_async != is_async:
            kind, call = ("sync", "exactly_once in a sync step") if is_async else ("async", "`await aexactly_once(…)`")
            raise BadValue("transaction", f"this transaction is {kind}", f"use {call}")
        self._caller = step or session
        self._where = f"exactly_once in {f'step {step.name}' if step else session.definition.name}"
        self._keys = session.invocation.keys
        self._returns = return_type(function)
        keyed = step or StepInfo("", "", 0, session.invocation.idempotency_prefix(("", "")))
        self._parameters = {"key": keyed.idempotency_key}

    def is_postgres(self) -> Effect:
        return self._transaction.effect(self._transaction.is_postgres)

    def query(self, sql: str) -> Effect:
        return self._transaction.effect(self._transaction.query, sql, self._parameters)

    def note_lock(self, txid: str) -> None:
        if not txid:
            advice = f"add this statement to a migration: {CREATE_TABLE}"
            raise BadValue("transaction", "the table flowfabric_writes does not exist", advice)
        self._parameters["txid"] = txid

    def find_result(self, reply: str) -> str:
        """Returns an empty string if the write is still to be made."""
        txid, _, stored = reply.partition(" ")
        if txid != self._parameters["txid"]:
            raise BadValue("transaction", "the connection is in autocommit mode", "open a transaction first")
        if stored and self._caller in callers:
            raise BadValue(self._where, "it was called twice", "give each write its own step")
        callers.add(self._caller)
        return stored

    def encode(self, result: object) -> str:
        result = consume_lazy(result)  # its writes belong in the transaction
        with failing_permanently():
            stored = self._parameters["result"] = self._keys.encrypt(dump_result(result, self._where, self._returns))
        return stored

    def check_saved(self, txid: str) -> None:
        if txid != self._parameters["txid"]:
            problem = BadValue("transaction", "the function ended the transaction", "commit after exactly_once returns")
            raise annotate_failure(problem, retryable=False)

    def decode(self, stored: str) -> Any:
        text = self._keys.decrypt_text(stored, self._where)
        with failing_permanently():
            if MARKER in text:
                return load_partly(parse_json(text), self._returns, self._where)
            return load_step(text, self._returns, self._where)
