"""A task with its arguments and options, ready to become a run."""

import dataclasses
from collections.abc import Callable, Collection, Mapping
from typing import Any

from ._definition.events import SUBJECT_TAG
from ._definition.start_window import Expiry
from .errors import BadValue, FlowFabricError

MAX_PRIORITY = 9000


@dataclasses.dataclass(frozen=True)
class Options:
    lane: str  # empty: the queue of the task's registered definition
    key: str | None = None
    priority: int = 0
    delay_ms: int = 0
    tags: Mapping[str, str] = dataclasses.field(default_factory=dict[str, str])
    limits: Collection[str] | None = None  # None: those of the task's registered definition
    extra_limits: tuple[str, ...] = ()
    share: str | None = None
    on_conflict: str | None = None
    unique_until: str | None = None  # "started", "finished", "resolved" or a duration such as "1500ms"
    debounce: str | None = None
    max_wait: str | None = None
    transaction: Any = None
    subject: str | None = None
    start_at_ms: int | None = None
    expiry: Expiry | None = None
    retries: int | None = None
    chosen: frozenset[str] = dataclasses.field(default=frozenset(), compare=False)  # the fields that options() has set

    def __post_init__(self) -> None:
        if self.start_at_ms is None:
            return
        if self.delay_ms or self.debounce:
            other = "delay" if self.delay_ms else "debounce"
            raise BadValue("start_at", f"cannot be combined with {other}", "remove one of the two options")
        if self.expiry and self.expiry.is_time and self.expiry.ms <= self.start_at_ms:
            problem = f"must be after start_at, but is {self.start_at_ms - self.expiry.ms} ms earlier"
            raise BadValue("expires", problem, "use a later time or a duration")

    def uniqueness(self) -> dict[str, str]:
        """The options that decide what happens if another run holds the key."""
        names = ("on_conflict", "unique_until", "debounce", "max_wait")
        return {name: value for name in names if (value := getattr(self, name))}

    def task_defaults(self) -> list[str]:
        """The options that are only copied from the task, so that a debounced run keeps its own values for them."""
        is_chosen = {
            "queue": "lane" in self.chosen,
            "limits": "limits" in self.chosen or bool(self.extra_limits),
            "share": "share" in self.chosen,
        }
        return [name for name, chosen in is_chosen.items() if not chosen]

    def all_tags(self) -> dict[str, str]:
        return {**self.tags, SUBJECT_TAG: self.subject} if self.subject else dict(self.tags)


def check_limits(limits: Any, field: str = "limits") -> None:
    if limits is not None and not is_list_of_strings(limits):
        raise BadValue(
            field, f"expected a list of limit names, got {limits!r}", 'use a value such as ["openai", "tenant:acme"]'
        )


def is_list_of_strings(value: Any) -> bool:
    items: Collection[Any] = value
    return not isinstance(value, str) and isinstance(value, Collection) and all(isinstance(i, str) for i in items)


@dataclasses.dataclass(frozen=True, init=False)
class Call[R]:
    """A task with its arguments and options. `Handler.call` creates it, and nothing has been submitted yet."""

    task: str
    input: str  # JSON text
    options: Options
    policy: Mapping[str, Any]
    definition: str | None
    returns: Callable[[], Any]
    signal: tuple[str, str] | None = None  # for signal with start: the name, and the value as JSON text
    trace: str | None = None  # a W3C traceparent
    signal_key: str | None = None
    limit_pointers: tuple[str, ...] = ()  # of the task's limit_by, which the server cannot follow in an encrypted input
    signal_kind: str = "signal"  # "request" if `signal` and `signal_key` describe a request

    def __init__(self, **attributes: Any) -> None:
        """Faster than the generated constructor of a frozen dataclass, and every submission calls it."""
        vars(self).update(attributes)

    def fields(self) -> dict[str, Any]:
        """Return the fields, other than `input`, that `POST /v1/runs` and `start_child` have in common."""
        options = self.options
        policy = dict(self.policy)
        if options.limits is not None:
            policy["limits"] = list(dict.fromkeys((*options.limits, *options.extra_limits)))
        if options.share is not None:
            policy["share"] = options.share
        if options.retries is not None:
            policy["retry_policy"] = {**policy.get("retry_policy", {}), "max_retries": options.retries}
        if options.start_at_ms:
            policy["delay_until"] = options.start_at_ms
        if options.expiry:
            policy["start_by" if options.expiry.is_time else "start_within_ms"] = options.expiry.ms
        fields: dict[str, Any] = {
            "task": self.task,
            "queue": options.lane,
            "priority": min(max(options.priority, 0), MAX_PRIORITY),
            "tags": options.all_tags(),
            "policy": policy,
            "extra_limits": list(dict.fromkeys(options.extra_limits)) if options.limits is None else None,
            "definition": self.definition,
            "trace": self.trace,
        }
        return {name: value for name, value in fields.items() if value}

    def child_fields(self) -> dict[str, Any]:
        """Return `fields()`, unless an option is set that child runs do not support."""
        options = self.options
        if options.key is not None or options.delay_ms:
            raise FlowFabricError(
                f"a child run of {self.task} cannot have the key or delay option",
                code="config",
                field="key" if options.key is not None else "delay",
                advice="remove the option, because the dict key in task.all identifies the child",
            )
        for name in [*options.uniqueness(), *([] if options.transaction is None else ["transaction"])]:
            raise BadValue(name, f"a child run of {self.task} cannot have this option", "remove it")
        return self.fields()
