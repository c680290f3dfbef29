"""What tasks and lanes may be called. One name that the server refuses would refuse a worker's claim for all tasks."""

import re
import zlib

from .errors import BadValue

LANE = re.compile(r"[ -~]{1,64}")
NAME_MAX = 256  # octets


def check_name(name: str) -> str:
    if not isinstance(name, str) or not name.isprintable() or len(name.encode()) > NAME_MAX:
        problem = f"{name!r} is no printable text of up to {NAME_MAX} bytes"
        raise BadValue("name", problem, "give the task another name=")
    return name


def check_lane(lane: str, field: str) -> str:
    if not isinstance(lane, str) or not LANE.fullmatch(lane):
        raise BadValue(field, f"{lane!r} is no lane", "name it in 1 to 64 printable ASCII characters")
    return lane


def lane_of(name: str) -> str:
    """The name of a task, or what is left of it in ASCII and a checksum."""
    if LANE.fullmatch(name):
        return name
    return f"{re.sub('[^ -~]', '_', name)[:55]}-{zlib.crc32(name.encode()):08x}"
