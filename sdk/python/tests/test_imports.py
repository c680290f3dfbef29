"""What importing the package does."""

import ast
import gc
import graphlib
import inspect
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import flowfabric
import pytest
from flowfabric.runtime.failures.failure import is_sdk_file

ROOT = Path(flowfabric.__file__).parents[1]


def imports_of(path: Path) -> Iterator[str]:
    package = path.relative_to(ROOT).parts[:-1]
    for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            base = package[: len(package) - node.level + 1] if node.level else ()
            module = ".".join([*base, *filter(None, [node.module])])
            for alias in node.names:
                is_module = ROOT.joinpath(*module.split("."), f"{alias.name}.py").is_file()
                yield f"{module}.{alias.name}" if is_module else module


def test_there_is_no_import_cycle() -> None:
    """Imports inside functions and imports for type checkers count too."""
    gc.collect()  # `ast.parse` fails on some versions of Python if a finalizer formats a traceback during it
    paths = {
        ".".join(path.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__"): path
        for path in (ROOT / "flowfabric").rglob("*.py")
    }
    graph = {module: paths.keys() & imports_of(path) for module, path in paths.items()}
    assert "flowfabric.async_task" in graph["flowfabric.handler"]  # only under TYPE_CHECKING
    assert "flowfabric.runtime.aio.branches" in graph["flowfabric.runtime.execution.attempt"]  # only inside a function
    graphlib.TopologicalSorter(graph).prepare()  # raises CycleError, which names the modules


def test_importing_the_package_does_not_import_asyncio() -> None:
    program = "import sys, flowfabric; sys.exit('asyncio' in sys.modules)"
    subprocess.run([sys.executable, "-c", program], cwd=ROOT, check=True)


def test_the_lease_renewer_does_not_import_the_codec() -> None:
    """Every worker starts this process. Its imports are over when it finds that the terms are empty."""
    command = [sys.executable, "-I", "-S", "-B", "-X", "importtime", "flowfabric/runtime/renewer.py"]
    imports = subprocess.run(command, cwd=ROOT, input="{}", capture_output=True, text=True, check=False).stderr
    assert "flowfabric._transport.client" in imports
    assert "flowfabric._codec.values" not in imports


def test_importing_the_package_does_not_look_for_the_libraries_of_integrations() -> None:
    """An audit hook also sees the import of a library that is not installed."""
    program = """
import sys
sys.addaudithook(lambda event, arguments: event == "import" and print(arguments[0].partition(".")[0]))
from flowfabric import *
"""
    imported = set(subprocess.check_output([sys.executable, "-c", program], cwd=ROOT, text=True).split())
    assert "flowfabric" in imported
    assert not imported & {"celery", "django", "django_tasks", "pydantic_ai", "mcp", "agents", "langchain", "langgraph"}


def test_the_traceback_filter_covers_exactly_the_package() -> None:
    assert all(is_sdk_file(str(path)) for path in (ROOT / "flowfabric").rglob("*.py"))
    assert not is_sdk_file(str(ROOT / "app.py"))


@pytest.mark.parametrize("name", flowfabric.__all__)
def test_public_signatures_can_be_inspected(name: str) -> None:
    """`inspect.signature` evaluates annotations, which may name a class that is imported only for type checkers."""
    exported = getattr(flowfabric, name)
    members = [member for _, member in inspect.getmembers_static(exported)] if isinstance(exported, type) else []
    for function in filter(inspect.isfunction, [exported, *members]):
        inspect.signature(function)
