"""What submitting needs from a psycopg, SQLAlchemy or Django transaction. Each library is used only if it is loaded."""

import functools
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
        with self._cursor() as cursor:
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

    def _cursor(self) -> Any:
        """psycopg's raw cursors take no named parameters, and the connection's row factory may not fit our rows."""
        psycopg, prefix = sys.modules.get("psycopg"), "Async" if self.is_async else ""
        cursor = self.handle.cursor()
        is_raw = isinstance(cursor, getattr(psycopg, f"{prefix}RawCursor", ()))
        own_class = getattr(psycopg, f"{prefix}Cursor", None)
        if own_class and is_raw:
            cursor = own_class(self.handle)
        if own_class and isinstance(cursor, own_class):
            cursor.row_factory = sys.modules["psycopg.rows"].tuple_row
        return cursor


class AsyncPsycopg(Transaction):
    is_async = True

    async def query(self, sql: str, parameters: Mapping[str, Any]) -> Any:
        async with self._cursor() as cursor:
            await cursor.execute(sql, parameters)
            return first_value(await cursor.fetchone())


class Django(Transaction):
    def is_postgres(self) -> bool:
        return bool(self.handle.vendor == "postgresql")

    def after_commit(self, client: Client, exchange: Exchange[None]) -> None:
        connection = self.handle.on_commit.__self__  # django.db.connection is a proxy
        if not isinstance(connection.run_and_clear_commit_hooks, DjangoHookRunner):
            connection.run_and_clear_commit_hooks = DjangoHookRunner(connection)
        connection.on_commit(DjangoSubmission(client.perform, exchange))


class DjangoSubmission(functools.partial[None]):
    """An `on_commit` callback. A second call does nothing, because its exchange has finished."""


class DjangoHookRunner:
    """Django skips the callbacks after one that raises. The data is committed by then, so submissions must still run.

    They are not moved to the front instead, because `captureOnCommitCallbacks` relies on the order of the list.
    """

    def __init__(self, connection: Any) -> None:
        self._connection: Any = weakref.proxy(connection)  # a cycle would keep a finished thread's connection open

    def __call__(self) -> None:
        connection = self._connection
        submissions = [hook[1] for hook in connection.run_on_commit if isinstance(hook[1], DjangoSubmission)]
        try:
            connection.__class__.run_and_clear_commit_hooks(connection)
        except BaseException:
            for submit in submissions:
                submit()
            raise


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
        wait = importlib.import_module("sqlalchemy.util").await_only
        is_async = connection.dialect.is_async

        def submit() -> None:
            if is_async:
                wait(client.aperform(exchange))
            else:
                Client.perform(client, exchange)  # an inline test must not run tasks while the session is committing

        if commits_each_statement(connection):
            if flush := getattr(self._sync_handle(), "flush", None):  # the run may read a session's new objects
                flush()
            submit()
            return
        if connection not in commit_hooks:
            commit_hooks[connection] = CommitHooks(connection)
        commit_hooks[connection].pending[submit] = open_savepoints(connection)

    async def _acall(self, method: Callable[..., Any], *args: Any) -> Any:
        def call(_sync_handle: object) -> Any:
            return method(*args)

        return await self.handle.run_sync(call)

    def _sync_handle(self) -> Any:
        return getattr(self.handle, "sync_session", None) or getattr(self.handle, "sync_connection", self.handle)

    def _connection(self) -> Any:
        handle = self._sync_handle()
        if not hasattr(handle, "get_bind"):
            return handle
        try:
            return handle.connection()
        except sys.modules["sqlalchemy"].exc.UnboundExecutionError:
            return handle.connection(bind_arguments={"bind": only_bind(handle)})


def only_bind(session: Any) -> Any:
    binds = getattr(session, "binds", None) or getattr(session, "_Session__binds", {})  # public since SQLAlchemy 2.1
    engines = set(binds.values())
    if len(engines) != 1:
        problem = f"this session has no default bind and uses {len(engines)} engines, so its transaction is ambiguous"
        raise BadValue("transaction", problem, 'pass session.connection(bind_arguments={"mapper": YourModel})')
    return engines.pop()


def commits_each_statement(connection: Any) -> bool:
    """Whether a SQLAlchemy connection is in autocommit mode, and the application has not sent its own BEGIN."""
    adapted, driver = connection.connection.dbapi_connection, connection.connection.driver_connection
    if connection.dialect.name == "sqlite":
        is_autocommit = getattr(adapted, "autocommit", None) is True or getattr(adapted, "isolation_level", "") is None
        return is_autocommit and not driver.in_transaction
    if hasattr(driver, "is_in_transaction"):  # asyncpg
        has_begun = driver.is_in_transaction()
    else:
        has_begun = getattr(getattr(driver, "info", None), "transaction_status", 0)  # psycopg
    is_autocommit = getattr(adapted, "autocommit", None) is True or connection._is_autocommit_isolation()
    return bool(is_autocommit and not has_begun)


def open_savepoints(connection: Any) -> set[str]:
    names: set[str] = set()
    nested = connection.get_nested_transaction()
    while nested is not None:
        names.add(nested._savepoint)
        nested = nested._previous_nested
    return names


class CommitHooks:
    """Callbacks for after the commit of one SQLAlchemy connection.

    A connection's `commit` event fires before the commit, and there is none after it. So the event passes the callbacks
    on to a wrapper around the dialect's `do_commit`.
    """

    def __init__(self, connection: Any) -> None:
        self.pending: dict[Callback, set[str]] = {}  # with the savepoints around each submission
        listen, dialect = importlib.import_module("sqlalchemy.event").listen, connection.dialect
        listen(connection, "rollback_savepoint", self._on_rollback_to_savepoint)
        for suffix in "", "_twophase":
            listen(connection, f"rollback{suffix}", self._on_end)
            listen(connection, f"commit{suffix}", self._on_commit)
        if not hasattr(dialect, "_flowfabric_hooks"):
            dialect._flowfabric_hooks = True
            dialect.do_commit = with_callbacks(dialect.do_commit)
            dialect.do_commit_twophase = with_callbacks(dialect.do_commit_twophase)

    def _on_rollback_to_savepoint(self, _connection: object, name: str, _context: object) -> None:
        self.pending = {submit: names for submit, names in self.pending.items() if name not in names}

    def _on_end(self, *_: object) -> None:
        self.pending = {}

    def _on_commit(self, connection: Any, *_: object) -> None:
        if self.pending and not connection.invalidated:
            connection.info[COMMITTING] = list(self.pending)
        self._on_end()


commit_hooks: weakref.WeakKeyDictionary[Any, CommitHooks] = weakref.WeakKeyDictionary()


def with_callbacks(do_commit: Callable[..., None]) -> Callable[..., None]:
    def commit(pooled: Any, *args: Any, **options: Any) -> None:
        info: dict[str, list[Callback]] = getattr(pooled, "info", {})
        callbacks = info.pop(COMMITTING, []) if type(info) is dict else []
        do_commit(pooled, *args, **options)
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
