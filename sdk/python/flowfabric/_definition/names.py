"""Valid task and queue names. One invalid name would make the server reject a worker's claim for all tasks."""

import re
import zlib
from collections.abc import Collection

from ..errors import BadValue

LANE = re.compile(r"[ -~]{1,64}")
NAME_MAX = 256  # bytes


def check_name(name: str) -> str:
    if not isinstance(name, str) or not name.isprintable() or len(name.encode()) > NAME_MAX:
        problem = f"{name!r} is not a valid task name"
        raise BadValue("name", problem, f"pass a printable string of up to {NAME_MAX} bytes as name=")
    return name


def check_queue(queue: str, field: str) -> str:
    if not isinstance(queue, str) or not LANE.fullmatch(queue):
        raise BadValue(field, f"{queue!r} is not a valid queue name", "use 1 to 64 printable ASCII characters")
    return queue


def choose_queue(queue: str | None, lane: str | None) -> str | None:
    """The value of `queue=`, or of its alias `lane=`."""
    if queue is None:
        return lane
    if lane is not None:
        raise BadValue("queue", f"both queue={queue!r} and its alias lane={lane!r} were given", "pass only queue=")
    return check_queue(queue, "queue")


def choose_queues(queues: Collection[str], lanes: Collection[str]) -> list[str]:
    """The value of `queues=`, or of its alias `lanes=`."""
    if queues and lanes:
        problem = f"both queues={queues!r} and its alias lanes={lanes!r} were given"
        raise BadValue("queues", problem, "pass only queues=")
    field, names = ("lanes", lanes) if lanes or isinstance(lanes, str) else ("queues", queues)
    if isinstance(names, str):
        raise BadValue(field, f"expected a list of queue names, got {names!r}", f"use [{names!r}]")
    return [check_queue(name, field) for name in names]


def lane_of(name: str) -> str:
    """Returns the task's name if it is a valid queue name, or else its ASCII part and a checksum."""
    if LANE.fullmatch(name):
        return name
    return f"{re.sub('[^ -~]', '_', name)[:55]}-{zlib.crc32(name.encode()):08x}"
