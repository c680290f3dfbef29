"""What submitting needs from a psycopg, SQLAlchemy or Django transaction. Each library is used only if it is loaded."""

import importlib
import inspect
import re
import sys
import weakref
from collections.abc import Callable, Mapping
from typing import Any

from .._transport.client import Client
from .._transport.exchange import Effect, Exchange
from ..errors import BadValue

PARAMETER = re.compile(r"%\((\w+)\)s")
COMMITTING = "flowfabric.committing"  # the key in a SQLAlchemy connection's `info`

Callback = Callable[[], None]


class Transaction:
    """A DB-API connection such as psycopg's. The subclasses override what their libraries do differently."""

    is_async = False

    def __init__(self, handle: Any) -> None:
        self.handle = handle

    def is_postgres(self) -> bool:
        return True

    def query(self, sql: str, parameters: Mapping[str, Any]) -> Any:
        """Returns the single value of the single row. Parameters have the form %(name)s."""
        with self.handle.cursor() as cursor:
            cursor.execute(sql, parameters)
            return first_value(cursor.fetchone())

    def after_commit(self, client: Client, exchange: Exchange[None]) -> None:
        """Performs the exchange after the commit, unless the current transaction or savepoint is rolled back."""
        problem = "this connection is not to the PostgreSQL database of the store, and psycopg has no commit hook"
        raise BadValue("transaction", problem, "call submit after the commit, or pass that database's URL to App")

    def effect(self, method: Callable[..., Any], *args: Any) -> Effect:
        """Wraps a call of one of the methods above, so that an exchange can yield it."""

        def perform() -> Any:
            if self.is_async:
                raise BadValue("transaction", "this transaction is async", "use `await task.asubmit(…)`")
            return method(*args)

        async def aperform() -> Any:
            if not self.is_async:
                raise BadValue("transaction", "this transaction would block the event loop", "use submit")
            return await self._acall(method, *args)

        return Effect(perform, aperform)

    async def _acall(self, method: Callable[..., Any], *args: Any) -> Any:
        result = method(*args)
        return await result if inspect.isawaitable(result) else result


class AsyncPsycopg(Transaction):
    is_async = True

    async def query(self, sql: str, parameters: Mapping[str, Any]) -> Any:
        async with self.handle.cursor() as cursor:
            await cursor.execute(sql, parameters)
            return first_value(await cursor.fetchone())


class Django(Transaction):
    def is_postgres(self) -> bool:
        return bool(self.handle.vendor == "postgresql")

    def after_commit(self, client: Client, exchange: Exchange[None]) -> None:
        self.handle.on_commit(lambda: client.perform(exchange))


class SqlAlchemy(Transaction):
    """Sessions and connections. The methods of the async ones run in SQLAlchemy's greenlet, where they can wait."""

    def __init__(self, handle: Any) -> None:
        if hasattr(handle, "session_factory"):  # a scoped session
            handle = handle()
        super().__init__(handle)
        self.is_async = hasattr(handle, "run_sync")

    def is_postgres(self) -> bool:
        return bool(self._connection().dialect.name == "postgresql")

    def query(self, sql: str, parameters: Mapping[str, Any]) -> Any:
        statement = PARAMETER.sub(r":\1", sql.replace(":", r"\:")).replace("%%", "%")
        return self._connection().execute(sys.modules["sqlalchemy"].text(statement), parameters).scalar_one()

    def after_commit(self, client: Client, exchange: Exchange[None]) -> None:
        connection = self._connection()
        if not connection.in_transaction():
            connection.begin()
        if connection not in commit_hooks:
            commit_hooks[connection] = CommitHooks(connection)
        wait = importlib.import_module("sqlalchemy.util").await_only
        is_async = connection.dialect.is_async
        commit_hooks[connection].pending.append(
            lambda: wait(client.aperform(exchange)) if is_async else client.perform(exchange)
        )

    async def _acall(self, method: Callable[..., Any], *args: Any) -> Any:
        def call(_sync_handle: object) -> Any:
            return method(*args)

        return await self.handle.run_sync(call)

    def _connection(self) -> Any:
        handle = getattr(self.handle, "sync_session", None) or getattr(self.handle, "sync_connection", self.handle)
        return handle.connection() if hasattr(handle, "get_bind") else handle


class CommitHooks:
    """Callbacks for after the commit of one SQLAlchemy connection.

    A connection's `commit` event fires before the commit, and there is none after it. So the event passes the callbacks
    on to a wrapper around the dialect's `do_commit`.
    """

    def __init__(self, connection: Any) -> None:
        self.pending: list[Callback] = []
        self._marks: list[int] = []  # the length of `pending` at each savepoint
        listen = importlib.import_module("sqlalchemy.event").listen
        listen(connection, "savepoint", self._on_savepoint)
        listen(connection, "release_savepoint", self._on_release)
        listen(connection, "rollback_savepoint", self._on_rollback_to_savepoint)
        listen(connection, "rollback", self._on_end)
        listen(connection, "commit", self._on_commit)
        if not hasattr(connection.dialect, "_flowfabric_hooks"):
            connection.dialect._flowfabric_hooks = True
            connection.dialect.do_commit = with_callbacks(connection.dialect.do_commit)

    def _on_savepoint(self, *_: object) -> None:
        self._marks.append(len(self.pending))

    def _on_release(self, *_: object) -> None:
        del self._marks[-1:]

    def _on_rollback_to_savepoint(self, *_: object) -> None:
        del self.pending[self._marks.pop() if self._marks else 0 :]  # no mark: it is older than these hooks

    def _on_end(self, *_: object) -> None:
        self.pending, self._marks = [], []

    def _on_commit(self, connection: Any) -> None:
        if self.pending and not connection.invalidated:
            connection.info[COMMITTING] = self.pending
        self._on_end()


commit_hooks: "weakref.WeakKeyDictionary[Any, CommitHooks]" = weakref.WeakKeyDictionary()


def with_callbacks(do_commit: Callable[[Any], None]) -> Callable[[Any], None]:
    def commit(pooled: Any) -> None:
        info: dict[str, list[Callback]] = getattr(pooled, "info", {})
        callbacks = info.pop(COMMITTING, []) if type(info) is dict else []
        do_commit(pooled)
        for callback in callbacks:
            callback()

    return commit


def first_value(row: Any) -> Any:
    """psycopg's row factories also return dicts and single values."""
    if hasattr(row, "values"):
        return next(iter(row.values()))
    return row if row is None or isinstance(row, str) else row[0]


def adapt(handle: Any) -> Transaction:
    packages = {kind.__module__.partition(".")[0] for kind in type(handle).__mro__}
    if "sqlalchemy" in packages and hasattr(handle, "commit") and hasattr(handle, "execute"):
        return SqlAlchemy(handle)
    if "django" in packages and hasattr(handle, "on_commit"):
        return Django(handle)
    if packages & {"psycopg", "psycopg2"} and hasattr(handle, "cursor"):
        return AsyncPsycopg(handle) if inspect.iscoroutinefunction(handle.commit) else Transaction(handle)
    raise BadValue(
        "transaction",
        f"expected a database connection or session, got {type(handle).__name__}",
        "pass a psycopg connection, a SQLAlchemy session or connection, or django.db.connection",
    )
