"""Prints the public API of the Python SDK on PYTHONPATH as JSON: classes, their bases, members and parameters."""

import inspect
import json

import flowfabric


def parameters(function):
    return [
        {"name": p.name, "kind": p.kind.name, "optional": p.default is not p.empty}
        for p in inspect.signature(function).parameters.values()
    ]


def describe(cls):
    special = {"__init__", "__call__", "__enter__", "__exit__", "__await__"}
    members = {
        name: parameters(value) if inspect.isfunction(value) else None
        for name, value in inspect.getmembers(cls)
        if not name.startswith("_") or (name in special and inspect.isfunction(value))
    }
    visible = [base for base in cls.__mro__[1:] if base.__module__ == "builtins" or base.__name__ in flowfabric.__all__]
    return {"bases": [base.__name__ for base in visible], "members": members}


public = {name: getattr(flowfabric, name) for name in flowfabric.__all__}
print(json.dumps({name: describe(value) for name, value in public.items() if inspect.isclass(value)}))
