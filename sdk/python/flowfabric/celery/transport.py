"""A kombu transport. Each task message becomes a run, and a worker's bootstep delivers runs as messages."""

import functools
from collections.abc import Iterable
from typing import Any, NoReturn, Protocol

from celery.exceptions import ImproperlyConfigured
from kombu.exceptions import OperationalError
from kombu.transport import virtual

from .._client.recording import is_part_of_call
from .._definition.names import check_queue
from ..context import running_step
from . import batching
from .delivery import Delivery, delivery_from
from .messages import Message, encode_input, keep_arguments_hidden
from .remote.events import Listener, outbox_of
from .revocation import purge
from .settings import unstated_priority_order
from .store import SCHEME, Fields, Store, get_store, translating_outages
from .unsupported import check_exchange, unsupported

LAST_REDIS_PRIORITY = 9


class StoreUnavailable(OperationalError):
    """kombu retries a connection after this error. It is never raised for a message, which may have been stored."""


def list_bindings(queues: Iterable[Any]) -> list[tuple[str, str, str, str]]:
    """A broker learns these from its consumers. Here, the sender routes each message by its own `task_queues`."""
    return [
        (queue.name, binding.exchange.name, binding.exchange.type, binding.routing_key)
        for queue in list(queues)
        for binding in (queue, *queue.bindings)
        if binding.exchange and binding.exchange.name
    ]


class Source(Protocol):
    """Provides the messages of a connection that consumes."""

    def wait(self, timeout_s: float | None) -> None:
        """Delivers what has arrived, or raises TimeoutError."""

    def serves(self, queue: str) -> bool: ...
    def acknowledge(self, tag: str, requeue: bool) -> None: ...


class Channel(virtual.Channel):
    def __init__(self, connection: Transport, **options: Any) -> None:
        super().__init__(connection, **options)
        self._store = connection.store
        self._transport: Any = connection
        settings = connection.client.transport_options
        self._priority_order = settings.get("priority_order")
        for queue, exchange, kind, routing_key in settings.get("bindings", ()):
            self.exchange_declare(exchange, kind)
            if kind in self.exchange_types:
                self.queue_bind(queue, exchange, routing_key)

    @property
    def client(self) -> NoReturn:
        advice = "Read a queue's length with queue_declare, and give other uses of Redis their own connection."
        raise AttributeError(f"FlowFabric's channel has no Redis client. {advice}")

    def exchange_declare(self, exchange: Any = None, type: str = "direct", *_args: Any, **_options: Any) -> None:
        if exchange not in self.state.exchanges:
            super().exchange_declare(exchange, type)

    def queue_declare(self, queue: Any = None, passive: bool = False, **options: Any) -> Any:
        """Applications read a queue's length this way. kombu's own declarations name `durable`, and need no length."""
        declared = super().queue_declare(queue, passive, **options)
        if not passive and "durable" in options:
            return declared
        with translating_outages():
            counted = self._store.client.call("count_runs", filter={"queue": declared.queue, "status": "queued"}).body
        messages = [group for group in counted.get("groups", ()) if not group["task"].endswith(".after_failure")]
        return declared._replace(message_count=sum(group["count"] for group in messages))

    def queue_delete(self, queue: str, if_unused: bool = False, if_empty: bool = False, **_options: Any) -> None:
        if not if_empty:
            self.queue_purge(queue)

    def basic_publish(self, message: Fields, exchange: str, routing_key: str, **_options: Any) -> None:
        headers = message["headers"]
        if headers.keys() == {"hostname"}:
            outbox_of(self._store).add(exchange, routing_key, message)
            return
        if not headers.keys() >= {"task", "id"}:
            raise unsupported("task_protocol=1, or a message that is not a task")
        if message["content-type"] == "application/data":
            raise unsupported("message signing")
        route = message["properties"]["delivery_info"] = {"exchange": exchange, "routing_key": routing_key}
        delivery = delivery_from(self._store)
        retried = delivery if delivery and delivery.is_retried_by(headers) else None
        if retried:
            keep_arguments_hidden(message, retried.request)
        priority, fields = self._run_priority(message, delivery), encode_input(message)
        stays = retried and retried.may_retry_in_place and retried.allows_priority(message["properties"]["priority"])
        if retried and running_step.get():  # the step would fail this run, and a new run would repeat the saved steps
            advice = "Give the step its own retries with current_task().options(retries=3), or raise Snooze."
            raise unsupported("self.retry inside a step", advice)
        if retried and route.items() <= retried.request["delivery_info"].items():
            queues = [retried.queue]
        else:
            queues = self._find_queues(exchange, routing_key)
        if delivery and not (retried or running_step.get() or is_part_of_call.get()):
            delivery.sent_outside_step = headers["task"]
        for queue in queues:
            outgoing = Message(headers, check_queue(queue, "queue"), priority, fields)
            if retried and stays and queue == retried.queue and not retried.retry:
                retried.retry = outgoing
            else:
                batching.send(self._store, outgoing)

    def basic_consume(self, queue: str, no_ack: bool, callback: Any, consumer_tag: str, **options: Any) -> None:
        transport = self._transport
        exchanges = {binding.exchange for binding in self.state.queue_bindings(queue)}
        if transport.client.transport_options.get("event_exchange", "celeryev") in exchanges:
            transport.source = transport.source or Listener(self._store, self._deliver_event)
        if not (isinstance(transport.source, Listener) or (transport.source and transport.source.serves(queue))):
            self.basic_get()
        super().basic_consume(queue, True, callback, consumer_tag, **options)

    def basic_cancel(self, consumer_tag: str) -> None:
        super().basic_cancel(consumer_tag)
        if isinstance(listener := self._transport.source, Listener) and not self._transport._callbacks:
            self._transport.source = None
            listener.close()

    def _deliver_event(self, exchange: str, routing_key: str, message: Fields) -> bool:
        callbacks = [*filter(None, map(self._transport._callbacks.get, self._lookup(exchange, routing_key)))]
        for callback in callbacks:
            callback(message)
        return bool(callbacks)

    def basic_get(self, *_args: Any, **_options: Any) -> NoReturn:
        raise unsupported("consuming messages through kombu", "Start workers with `celery worker`.")

    def basic_ack(self, delivery_tag: str, multiple: bool = False) -> None:
        self.basic_reject(delivery_tag)

    def basic_reject(self, delivery_tag: str, requeue: bool = False) -> None:
        if source := self._transport.source:
            source.acknowledge(delivery_tag, requeue)

    def queue_purge(self, queue: str, **_options: Any) -> int:
        return purge(self._store, queue)

    def _find_queues(self, exchange: str, routing_key: str) -> list[str]:
        check_exchange(exchange, self.state.exchanges.get(exchange, {}).get("type", "direct"))
        if queues := self._lookup(exchange, routing_key):
            return sorted(map(str, queues))
        if exchange == routing_key:  # the binding of a queue that a worker's -Q creates
            return [routing_key]
        problem = f"No queue is bound to the exchange {exchange!r} with the routing key {routing_key!r}"
        raise ImproperlyConfigured(f"{problem}. Add the queue to this application's task_queues.")

    def _run_priority(self, message: Fields, delivery: Delivery | None) -> int:
        number = max(0, int(message["properties"]["priority"] or 0))
        # A running task that has a priority was sent in RabbitMQ's order, if it was sent without a stated one.
        if number and not self._priority_order and not (delivery and delivery.priority()):
            raise unstated_priority_order(message["headers"]["task"], number)
        return max(0, LAST_REDIS_PRIORITY - number) if self._priority_order == "redis" else number


class Transport(virtual.Transport):
    client: Any
    Channel = Channel
    can_parse_url = True
    driver_type = driver_name = SCHEME
    implements = virtual.Transport.implements.extend(asynchronous=True)
    connection_errors: Any = (*virtual.Transport.connection_errors, StoreUnavailable)
    source: Source | None = None

    @functools.cached_property
    def store(self) -> Store:
        options = self.client.transport_options
        return get_store(options.get("url") or f"{SCHEME}+{self.client.hostname}", options)

    def establish_connection(self) -> Any:
        if not self.source:  # a worker has its own wait for the store
            try:
                self.store.get("/healthz")  # health checks expect `ensure_connection` to fail during an outage
            except OperationalError as outage:
                raise StoreUnavailable(str(outage)) from outage
        return super().establish_connection()

    def drain_events(self, connection: Any, timeout: float | None = None, **_options: Any) -> None:
        if self.source:
            self.source.wait(timeout)
        else:
            super().drain_events(connection, timeout)

    def as_uri(self, uri: str, include_password: bool = False, mask: str = "**") -> str:
        url: str = self.client.transport_options.get("url", uri)
        return url if include_password else f"{SCHEME}+{self.store.client.place.name}"
