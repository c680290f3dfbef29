"""A task's definition: its checked options, as the worker registers them with the server."""

import contextlib
import dataclasses
import inspect
import json
from collections.abc import Collection, Mapping
from typing import Any

from .._codec.batch_signature import BatchSignature
from .._codec.decode import is_record
from .._codec.schema import parameters_schema, schema_of
from .._codec.signature import Signature
from ..call import is_list_of_strings
from ..duration import Duration, milliseconds
from ..errors import BadValue
from ..retries import RetryOptions

MAX_SCHEDULES = 16
MAX_INHERITED_TAGS = 16
MAX_BATCH = 1000
MAX_BATCH_WAIT_MS = 86_400_000
MAX_SCHEMA_BYTES = 256 << 10
MAX_SHARE_BYTES = 128


@dataclasses.dataclass
class Definition:
    name: str
    queue: str
    signature: Signature
    retry: RetryOptions = dataclasses.field(default_factory=RetryOptions)
    timeout_ms: int = 0
    deadline_ms: int = 0
    retention_ms: int = 0
    failure_retention_ms: int = 0
    expires_ms: int = 0
    inherit_tags: tuple[str, ...] = ()
    history: bool = True
    limits: tuple[str, ...] = ()
    share: str | None = None
    budget: Mapping[str, int] = dataclasses.field(default_factory=dict)
    batch_size: int = 0
    batch_wait_ms: int = 0
    cancellation: str = "all"
    limit_by: Mapping[str, str] = dataclasses.field(default_factory=dict)
    on: tuple[str, ...] = ()
    cancel_on: tuple[str, ...] = ()
    version: str = ""  # only changes the hash
    key_ids: tuple[str, ...] = ()  # part of the hash, so that the server can tell which workers lack a key
    record_inputs: bool = False  # only the worker needs it, so it is not part of the hash
    capture_logs: bool = False  # likewise
    is_isolated: bool = False  # likewise

    def __post_init__(self) -> None:
        function = self.signature.function
        self.is_async = any(map(inspect.iscoroutinefunction, (function, inspect.unwrap(function))))  # or decorated
        self.schedules: list[dict[str, str]] = []
        self.failure_handler: Definition | None = None
        self._is_handler_immediate = False
        self._fields: dict[str, Any] | None = None

    def add_failure_handler(self, signature: Signature, immediate: bool) -> Definition:
        """The handler must run however the task's run ended, so it has no timeout, deadline or limits."""
        handler = Definition(signature.name, self.queue, signature, self.retry, retention_ms=self.retention_ms)
        handler.record_inputs, handler.capture_logs = self.record_inputs, self.capture_logs
        handler.key_ids = self.key_ids
        handler.failure_retention_ms, handler.inherit_tags = self.failure_retention_ms, self.inherit_tags
        handler.version = self.version
        self.failure_handler, self._fields = handler, None
        self._is_handler_immediate = immediate
        return handler

    def add_schedule(self, expression: str, zone: str) -> None:
        try:
            self.signature.inner.bind()
        except TypeError as problem:
            cause = f"a cron schedule passes no arguments ({problem})"
            raise BadValue(self.name, cause, "give every parameter a default value") from None
        if self.batch_size:
            raise BadValue("batch", f"the batch task {self.name} cannot have a schedule", "remove @app.cron or batch=")
        schedule = {"cron": expression, "zone": zone}
        if schedule in self.schedules:
            return
        if len(self.schedules) == MAX_SCHEDULES:
            advice = 'combine times in one expression, as in "0 9,17 * * *"'
            raise BadValue("expression", f"a task can have at most {MAX_SCHEDULES} schedules", advice)
        self.schedules.append(schedule)
        self._fields = None

    def set_limits(self, limits: tuple[str, ...]) -> None:
        self.limits, self._fields = limits, None

    def uses_async_slot(self) -> bool:
        """There are too many async slots for each to have a process."""
        return self.is_async and not self.is_isolated

    def policy(self) -> dict[str, Any]:
        """Travels with each run, so that the options apply before any worker has registered the task."""
        retry = {"max_retries": self.retry.retries or 0, "backoff": self.retry.backoff}
        # No delay after a lost lease, because the lease's expiry or the worker's death has already been waited for.
        policy = {"retry_policy": {k: v for k, v in retry.items() if v is not None}, "auto_reclaim_delay_ms": 0}
        bounds = {"attempt_timeout_ms": self.timeout_ms, "execution_deadline_ms": self.deadline_ms}
        if any(bounds.values()):
            policy["timeout_policy"] = {name: value for name, value in bounds.items() if value}
        return policy

    def hash(self) -> str:
        return str(self.fields()["definition"])

    def fields(self) -> dict[str, Any]:
        """Computed on first use, because annotations may name classes that are defined after the task."""
        if self._fields is None:
            import hashlib  # slow to import

            fields = {
                "name": self.name,
                "queue": self.queue,
                **self.retry.fields(),
                "timeout_ms": self.timeout_ms,
                "deadline_ms": self.deadline_ms,
                "retention_ms": self.retention_ms,
                "failure_retention_ms": self.failure_retention_ms,
                "expires_ms": self.expires_ms,
                "inherit_tags": list(self.inherit_tags),
                "no_history": not self.history,
                "limits": sorted(self.limits),
                "share": self.share,
                "budget": dict(self.budget),
                "schedules": list(self.schedules),
                "batch": self.batch_size and {"size": self.batch_size, "wait_ms": self.batch_wait_ms},
                "cancellation": self.cancellation,
                "limit_by": dict(sorted(self.limit_by.items())),
                "after_failure": self.failure_handler is not None,
                "immediate_after_failure": self._is_handler_immediate,
                "on": list(self.on),
                "cancel_on": list(self.cancel_on),
                "input_schema": self._input_schema(),
            }
            fields = {name: value for name, value in fields.items() if value}
            hashed = {**fields, "version": self.version} if self.version else fields
            digest = hashlib.sha256(json.dumps([hashed, self._named_classes(), *self.key_ids]).encode())
            self._fields = {**fields, "definition": digest.hexdigest()[:24]}
        return self._fields

    def _input_schema(self) -> dict[str, Any]:
        signature, schema = self.signature, {}
        with contextlib.suppress(Exception):  # an annotation that cannot be resolved is reported when it is used
            if isinstance(signature, BatchSignature):
                schema = schema_of(signature.item_type)
            else:
                schema = parameters_schema(signature.inner, signature.hints)
        return schema if len(json.dumps(schema)) <= MAX_SCHEMA_BYTES else {}

    def _named_classes(self) -> list[dict[str, Any]]:
        """The dataclasses and models that the function names. A deploy that changes a signal's type changes these."""
        function = inspect.unwrap(self.signature.function)
        if not inspect.isfunction(function):
            return []
        values = [function.__globals__.get(name) for name in function.__code__.co_names]
        for cell in function.__closure__ or ():
            with contextlib.suppress(ValueError):  # the variable has no value yet
                values.append(cell.cell_contents)
        return [schema_of(value) for value in values if isinstance(value, type) and is_record(value)]


def positive_ms(value: Duration | None, field: str) -> int:
    """Returns 0 for None."""
    return 0 if value is None else max(1, milliseconds(value, field))


def check_inherit_tags(names: Collection[str]) -> tuple[str, ...]:
    if not is_list_of_strings(names) or not all(names) or len(names) > MAX_INHERITED_TAGS:
        problem = f"expected a list of up to {MAX_INHERITED_TAGS} tag names, got {names!r}"
        raise BadValue("inherit_tags", problem, 'use a value such as ["tenant"]')
    return tuple(sorted(names))


def nonzero_ms(value: Duration | None, field: str) -> int:
    """Returns 0 for None. A duration of 0 is rejected, because it could mean either "at once" or "never"."""
    duration_ms = 0 if value is None else milliseconds(value, field)
    if value is not None and not duration_ms:
        raise BadValue(field, f"{value!r} is shorter than 1 ms", 'use a duration such as "10m", or None')
    return duration_ms


def check_flag(value: object, field: str) -> bool:
    if not isinstance(value, bool):
        raise BadValue(field, f"{value!r} is not a boolean", "use True or False")
    return value


def check_cancellation(rule: str | None) -> str:
    if rule not in (None, "all", "once"):
        raise BadValue("cancellation", f"{rule!r} is not valid", 'use "once" or "all"')
    return rule or "all"


def check_version(version: object) -> str:
    if isinstance(version, bool) or not isinstance(version, str | int | None):
        raise BadValue("version", f"expected a string or an integer, got {version!r}", 'use a value such as "2"')
    return "" if version is None else str(version)


def check_budget(budget: Mapping[str, int]) -> Mapping[str, int]:
    if not isinstance(budget, Mapping) or not all(isinstance(unit, str) and unit for unit in budget):
        raise BadValue(
            "budget", f"expected a dict of units and limits, got {budget!r}", 'use a value such as {"tokens": 1000}'
        )
    for unit, limit in budget.items():
        if isinstance(limit, bool) or not isinstance(limit, int) or limit < 0:
            raise BadValue(f"budget[{unit!r}]", f"{limit!r} is not a valid limit", "use an integer of 0 or more")
    return budget


def check_share(share: str | None) -> str | None:
    if share is None:
        return None
    is_text = isinstance(share, str) and share.isprintable() and " " not in share
    if not is_text or not 0 < len(share.encode()) <= MAX_SHARE_BYTES:
        advice = f'use up to {MAX_SHARE_BYTES} bytes without spaces, such as "acme"'
        raise BadValue("share", f"{share!r} is not a valid share", advice)
    return share


def check_batch_wait(batch: int | None, batch_wait: Duration | None) -> int:
    if batch is None and batch_wait is not None:
        raise BadValue("batch_wait", "this option needs batch=", 'use values such as batch=100, batch_wait="5s"')
    wait_ms = milliseconds("1s" if batch_wait is None else batch_wait, "batch_wait")
    if wait_ms > MAX_BATCH_WAIT_MS:
        raise BadValue("batch_wait", f"{batch_wait!r} is longer than a day", 'use a value such as "5s"')
    return 0 if batch is None else wait_ms
