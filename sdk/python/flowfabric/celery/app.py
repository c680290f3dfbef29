"""The Celery application, which selects the adapter's parts by its URLs."""

from contextvars import ContextVar
from typing import Any

import celery
from kombu.serialization import dumps
from kombu.transport import TRANSPORT_ALIASES

from .._client.recording import UNSENT_ID, as_part_of_call, current_recorder
from .batching import batching
from .results.backend import Backend
from .settings import check_backend_settings, check_broker_settings, check_failover, priority_order
from .store import SCHEME, is_flowfabric_url, store_options
from .transport import list_bindings
from .unsupported import check_result_backend

TRANSPORT_ALIASES[SCHEME] = "flowfabric.celery.transport:Transport"

is_sending = ContextVar("flowfabric.celery.is_sending", default=False)  # inside `send_task`


class Celery(celery.Celery):
    """A `celery.Celery` that accepts a broker such as `flowfabric+postgres://db/shop`, and the backend `flowfabric`.

    With any other broker, it behaves like its base class.
    """

    steps: Any
    control_cls = "flowfabric.celery.control:Control"

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        # By name, because only a worker needs the module.
        self.steps["worker"].add("flowfabric.celery.worker.bootstep:Checks")
        self.steps["consumer"].add("flowfabric.celery.worker.bootstep:Runs")

    @property
    def _custom_task_cls_used(self) -> bool:
        """Celery 5.6.0 assumes this of every subclass, and Django's tasks would then lack `delay_on_commit`."""
        return bool(self.task_cls != celery.Celery.task_cls)

    @_custom_task_cls_used.setter
    def _custom_task_cls_used(self, _assumed: bool) -> None:  # pyright: ignore[reportIncompatibleVariableOverride]
        pass

    def send_task(self, name: str, args: Any = None, kwargs: Any = None, *more: Any, **options: Any) -> Any:
        """A replay of a task with steps does not repeat the call, unless the caller has chosen the message's ID."""
        if not is_flowfabric_url(self.conf.broker_write_url):
            return super().send_task(name, args, kwargs, *more, **options)
        options["retry"] = False  # the store's client retries, for `outage_timeout`
        has_id = len(more) > 2 or options.get("task_id")  # as in a canvas, whose caller would hold an unused ID
        recorder = None if has_id else current_recorder()
        if recorder is None:
            return self._send_message(name, args, kwargs, *more, **options)
        body = dumps([args, kwargs], options.get("serializer") or self.conf.task_serializer)[2]
        calls, after = [(f"delay {name}", None, body if isinstance(body, str) else body.hex())], recorder.position()
        if recorded := recorder.match(calls, UNSENT_ID):
            result = (options.get("result_cls") or self.AsyncResult)(recorded[0])
            result.ignored = options.get("ignore_result", False)
            return result
        with as_part_of_call():
            result = self._send_message(name, args, kwargs, *more, **options)
        recorder.remember(calls, [result.id], after)
        return result

    def producer_or_acquire(self, producer: Any = None) -> Any:
        """A group holds a producer while it sends its members, and each `send_task` then holds that producer again."""
        holding = super().producer_or_acquire(producer)
        return holding if is_sending.get() else batching(holding)

    def _send_message(self, *args: Any, **options: Any) -> Any:
        token = is_sending.set(True)
        try:
            return super().send_task(*args, **options)
        finally:
            is_sending.reset(token)

    def _connection(self, url: Any, *args: Any, **options: Any) -> Any:
        check_failover(url)
        if is_flowfabric_url(url):  # kombu cannot parse every store's URL, so it travels as an option
            check_broker_settings(self)
            own = store_options(self.conf) | {"url": url, "bindings": list_bindings(self.amqp.queues.values())}
            own |= {"event_exchange": self.conf.event_exchange, "priority_order": priority_order(self)}
            options |= {"transport": SCHEME, "transport_options": (options.get("transport_options") or {}) | own}
            url = f"{SCHEME}://"
        return super()._connection(url, *args, **options)

    def _get_backend(self) -> Any:
        backend = self.backend_cls or self.conf.result_backend
        if is_flowfabric_url(self.conf.broker_write_url):
            check_result_backend(backend, self.conf.broker_write_url)
        if not is_flowfabric_url(backend):
            return super()._get_backend()
        check_broker_settings(self)  # a program may only read results
        check_backend_settings(self.conf)
        return Backend(app=self)
