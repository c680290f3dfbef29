"""What the main process of a worker shares with its pool. Pool processes inherit it."""

import mmap
import socket
from typing import Any

from ..._definition.names import lane_of
from ..payloads import accepted_types
from ..store import create_app, store_of

nodes: dict[str, Node] = {}  # by worker ID; a test can start several workers in one process


class Node:
    worker_id = ""

    def __init__(self, app: Any, name: str, *, forks: bool, disables_rate_limits: bool) -> None:
        self.app = app
        self.name = name
        self.disables_rate_limits = disables_rate_limits
        self.store = store_of(app)
        self.accept = accepted_types(app)
        self.definitions = create_app(app.conf.broker_read_url, app.conf.broker_transport_options)
        if app.conf.broker_read_url == app.conf.broker_write_url:  # a second in-memory store would be empty
            self.definitions.client.place = self.store.client.place
        # Without a name, a deployment with another default queue would look like a deploy, and take over the runs.
        self.definitions.tasks.app_name = f"celery:{lane_of(app.conf.task_default_queue)}"
        # Pool processes write to the second socket which steps they are executing.
        self.step_sockets = socket.socketpair(type=socket.SOCK_DGRAM) if forks else None
        self._shared_memory = mmap.mmap(-1, 1)

    def is_closed(self) -> bool:
        """Whether the worker is shutting down, so that the pool must start no further task."""
        return bool(self._shared_memory[0])

    def close(self) -> None:
        self._shared_memory[0] = 1
