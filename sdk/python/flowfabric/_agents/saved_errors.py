"""Saves a step's exception, so that every invocation raises it with its class."""

import contextlib
from typing import Any

from .. import BadValue
from ..runtime.failures.cause import class_path
from .typed_values import NO_LIBRARY, LibraryTypes, decode, encode, find_class


def encode_error(error: Exception, library: LibraryTypes = NO_LIBRARY) -> dict[str, Any] | None:
    """Leaves out attributes such as an HTTP response. Returns None if the rebuilt error would have another message."""
    attributes = {}
    for name, value in vars(error).items():
        if not name.startswith("_"):
            with contextlib.suppress(BadValue):
                attributes[name] = encode(value, name, library=library)
    with contextlib.suppress(Exception):
        arguments = builtin_base(type(error)).__reduce__(error)[1]  # unlike `args`, with an OSError's file name
        encoded = encode(arguments, "args", library=library)
        saved = {"class": class_path(type(error)), "args": encoded, "attributes": attributes}
        if str(decode_error(saved, library)) == str(error):
            return saved
    return None


def decode_error(saved: dict[str, Any], library: LibraryTypes = NO_LIBRARY) -> Exception:
    error_class = find_class(saved["class"], lambda found: issubclass(found, Exception))
    builtin, arguments = builtin_base(error_class), decode(saved["args"], library=library)
    error: Exception = builtin.__new__(error_class, *arguments)
    builtin.__init__(error, *arguments)
    vars(error).update(decode(saved["attributes"], library=library))
    return error


def builtin_base(kind: type) -> Any:
    return next(base for base in kind.__mro__ if base.__module__ == "builtins")
