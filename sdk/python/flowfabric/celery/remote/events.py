"""Celery's events. A listener such as Flower registers as a worker, and each sender mails it batches of events."""

import atexit
import contextlib
import functools
import logging
import math
import os
import socket
import threading
import time
from collections import deque
from collections.abc import Callable
from typing import Any

from kombu.exceptions import OperationalError

from ..._transport.client import Client
from ..._util.forks import begin_anew_in_children
from ...errors import FlowFabricError
from ...runtime.protocol.commands import PROTOCOL
from ...runtime.protocol.link import path_of
from ...runtime.protocol.registration import new_worker_id
from ...version import VERSION
from ..payloads import unwrap, wrap
from ..store import Fields, Store, to_text
from . import mail
from .commands import list_nodes, send_command

log = logging.getLogger("flowfabric")

FLUSH_S = 0.5
LIFETIME_S = 60  # of a batch that its listener doesn't read
MAX_BUFFER_BYTES = 4 << 20  # beyond which new events are dropped
CHECK_S = 10  # for listeners
ANNOUNCED_CHECK_S = 300  # the same in a worker without listeners, because a new listener announces itself
PATIENCE_S = 2
LISTENER_LEASE_MS = 30_000
WAIT_S = 5


def impatient_client(store: Store) -> Client:
    client = Client(store.client.place, patience_s=PATIENCE_S, timeout_s=5 * PATIENCE_S)
    client.keys = store.client.keys
    return client


class Outbox:
    """`add` never waits for the store, and nothing is written unless there is a listener."""

    def __init__(self, store: Store) -> None:
        self._client = impatient_client(store)
        self.begin_anew()
        begin_anew_in_children(self)
        atexit.register(self.flush)

    def begin_anew(self) -> None:
        self.hears_announcements = False
        self._listeners: list[str] = []
        self._check_at = 0.0
        self._messages: list[tuple[str, str, Fields]] = []
        self._size = 0
        self._is_flush_due = False
        self._lock, self._sending = threading.Lock(), threading.Lock()

    def look_for_listeners(self) -> None:
        self._check_at = 0

    def add(self, exchange: str, routing_key: str, message: Fields) -> None:
        if not self._listeners and time.monotonic() < self._check_at:
            return
        with self._lock:
            if self._size < MAX_BUFFER_BYTES:
                self._size += len(message["body"])
                self._messages.append((exchange, routing_key, message))
            is_first, self._is_flush_due = not self._is_flush_due, True
        if is_first:
            timer = threading.Timer(FLUSH_S, self.flush)
            timer.daemon = True
            timer.start()

    def flush(self) -> None:
        with self._sending:
            with self._lock:
                messages, self._messages, self._size = self._messages, [], 0
                self._is_flush_due = False
            try:
                if messages:
                    self._send(messages)
            except (FlowFabricError, OperationalError) as problem:
                self._listeners, self._check_at = [], time.monotonic() + CHECK_S
                log.warning("cannot send Celery's events, and will drop them for %d s: %s", CHECK_S, problem)

    def _send(self, messages: list[tuple[str, str, Fields]]) -> None:
        if time.monotonic() >= self._check_at:
            self._check_at = math.inf  # an announcement during the request resets it
            worker_ids = [one for one, queues in mail.list_workers(self._client) if mail.EVENTS_QUEUE in queues]
            self._listeners = [mail.address(mail.EVENTS_QUEUE, one) for one in worker_ids]
            pause_s = ANNOUNCED_CHECK_S if self.hears_announcements and not self._listeners else CHECK_S
            self._check_at = min(self._check_at, time.monotonic() + pause_s)
        if self._listeners:
            batch = [
                [exchange, routing_key, one["headers"], wrap(one["content-type"], one["content-encoding"], one["body"])]
                for exchange, routing_key, one in messages
            ]
            mail.send(self._client, mail.EVENTS_QUEUE, self._listeners, batch, LIFETIME_S)


outbox_of = functools.cache(Outbox)


class Listener:
    """The source of a connection that consumes events. `deliver` returns whether any queue has taken the message."""

    def __init__(self, store: Store, deliver: Callable[[str, str, Fields], bool]) -> None:
        self._store = store
        self._deliver = deliver
        self._id = new_worker_id(f"celery-events@{socket.gethostname()}")
        address = mail.address(mail.EVENTS_QUEUE, self._id)
        self._mailbox = mail.Mailbox(store.client, self._id, mail.EVENTS_QUEUE, [address])
        self._unread: deque[list[Any]] = deque()
        self._pid = os.getpid()
        self._register()
        atexit.register(self.close)

    def wait(self, timeout_s: float | None) -> None:
        deadline = time.monotonic() + (math.inf if timeout_s is None else timeout_s)
        while True:
            while self._unread:
                exchange, routing_key, headers, body = self._unread.popleft()
                data, kind, encoding = unwrap(body)
                properties = {"delivery_tag": "", "delivery_info": {"exchange": exchange, "routing_key": routing_key}}
                message = {"body": data, "content-type": kind, "content-encoding": encoding, "headers": headers}
                if self._deliver(exchange, routing_key, message | {"properties": properties}):
                    return
            self._read(max(0, min(WAIT_S, deadline - time.monotonic())))
            if not self._unread and time.monotonic() >= deadline:
                raise TimeoutError

    def serves(self, queue: str) -> bool:
        return False

    def acknowledge(self, tag: str, requeue: bool) -> None:
        """An event is delivered at most once."""

    def close(self) -> None:
        atexit.unregister(self.close)
        if self._pid == os.getpid():
            self._mailbox.link.close()
            with contextlib.suppress(FlowFabricError):  # then the registration expires
                impatient_client(self._store).request("POST", path_of("leave"), to_text({"worker": self._id}).encode())

    def _register(self) -> None:
        self._heartbeat_at = time.monotonic() + LISTENER_LEASE_MS / 3000
        fields = {"protocol": PROTOCOL, "worker": self._id, "lease_ms": LISTENER_LEASE_MS, "sdk": f"python/{VERSION}"}
        fields |= {"queues": [mail.EVENTS_QUEUE], "host": socket.gethostname(), "pid": self._pid}
        self._store.client.request("POST", path_of("register"), to_text(fields).encode())
        send_command(self._store, list_nodes(self._store), "heartbeat", {}, "json", 0)  # announces this listener

    def _read(self, wait_s: float) -> None:
        link = self._mailbox.link
        if time.monotonic() >= self._heartbeat_at:
            is_late = time.monotonic() >= self._heartbeat_at + LISTENER_LEASE_MS / 2000
            self._heartbeat_at = time.monotonic() + LISTENER_LEASE_MS / 3000
            if link.request("heartbeat", {"worker": self._id, "leases": []}).get("register") or is_late:
                self._register()
        if letters := self._mailbox.take(math.ceil(wait_s * 1000)):
            commands = [{"type": "finish", "lease": letter.run["lease"]} for letter in letters]
            link.request("commands", {"protocol": PROTOCOL, "worker": self._id, "commands": commands})
            self._unread.extend(event for letter in letters for event in letter.value or ())
