"""The package has no import cycle, even counting imports inside functions and those for type checkers."""

import ast
import graphlib
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import flowfabric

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
    paths = {
        ".".join(path.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__"): path
        for path in (ROOT / "flowfabric").rglob("*.py")
    }
    graph = {module: paths.keys() & imports_of(path) for module, path in paths.items()}
    assert "flowfabric.async_task" in graph["flowfabric.handler"]  # only under TYPE_CHECKING
    assert "flowfabric.runtime.branches" in graph["flowfabric.runtime.attempt"]  # only inside a function
    graphlib.TopologicalSorter(graph).prepare()  # raises CycleError, which names the modules


def test_importing_the_package_does_not_import_asyncio() -> None:
    program = "import sys, flowfabric; sys.exit('asyncio' in sys.modules)"
    subprocess.run([sys.executable, "-c", program], cwd=ROOT, check=True)


def test_importing_the_package_does_not_look_for_the_libraries_of_integrations() -> None:
    """An audit hook also sees the import of a library that is not installed."""
    program = """
import sys
sys.addaudithook(lambda event, arguments: event == "import" and print(arguments[0].partition(".")[0]))
from flowfabric import *
"""
    imported = set(subprocess.check_output([sys.executable, "-c", program], cwd=ROOT, text=True).split())
    assert "flowfabric" in imported
    assert not imported & {"django", "django_tasks", "pydantic_ai", "mcp", "agents", "langgraph"}
