"""The Celery application, which selects the adapter's parts by its URLs."""

from typing import Any

import celery
from kombu.serialization import dumps
from kombu.transport import TRANSPORT_ALIASES

from .._client.recording import UNSENT_ID, as_part_of_call, current_recorder
from .results.backend import Backend
from .store import SCHEME, is_flowfabric_url
from .transport import list_bindings
from .unsupported import check_result_backend

TRANSPORT_ALIASES[SCHEME] = "flowfabric.celery.transport:Transport"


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
        has_id = len(more) > 2 or options.get("task_id")  # as in a canvas, whose caller would hold an unused ID
        recorder = current_recorder() if not has_id and is_flowfabric_url(self.conf.broker_write_url) else None
        if recorder is None:
            return super().send_task(name, args, kwargs, *more, **options)
        body = dumps([args, kwargs], options.get("serializer") or self.conf.task_serializer)[2]
        calls, after = [(f"delay {name}", None, body if isinstance(body, str) else body.hex())], recorder.position()
        if recorded := recorder.match(calls, UNSENT_ID):
            result = (options.get("result_cls") or self.AsyncResult)(recorded[0])
            result.ignored = options.get("ignore_result", False)
            return result
        with as_part_of_call():
            result = super().send_task(name, args, kwargs, *more, **options)
        recorder.remember(calls, [result.id], after)
        return result

    def _connection(self, url: Any, *args: Any, **options: Any) -> Any:
        if is_flowfabric_url(url):  # kombu cannot parse every store's URL, so it travels as an option
            own = {"url": url, "bindings": list_bindings(self.amqp.queues.values())}
            own["event_exchange"] = self.conf.event_exchange
            options |= {"transport": SCHEME, "transport_options": (options.get("transport_options") or {}) | own}
            url = f"{SCHEME}://"
        return super()._connection(url, *args, **options)

    def _get_backend(self) -> Any:
        backend = self.backend_cls or self.conf.result_backend
        if is_flowfabric_url(self.conf.broker_write_url):
            check_result_backend(backend, self.conf.broker_write_url)
        return Backend(app=self) if is_flowfabric_url(backend) else super()._get_backend()
