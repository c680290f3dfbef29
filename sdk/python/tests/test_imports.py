"""What importing the package does, and which import paths work."""

import ast
import gc
import graphlib
import importlib
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import flowfabric
import pytest
from flowfabric.runtime.failures.failure import is_sdk_file

ROOT = Path(flowfabric.__file__).parents[1]
RELEASED_MODULES = """
    app app_client async_io async_task batch_signature call client connection context cron current database
    database_urls definition descriptions dialer duration embedded errors exchange extras failure_annotations finding
    forks handler hooks https_proxy in_thread interpreter joined limits log_capture log_context loop loopback models
    names observed_submission place programs pytest_plugin reading refusal reload remote renamed responses retries
    retrying run run_stream schema sentry_events signature sigterm step_limits submission submitter task task_calls
    tasks testing timestamps tracing transaction_adapters transactions upgrade urls values version worker writing
"""
RELEASED_RUNTIME_MODULES = """
    attempt awaited_answer backoff_wait branches call_site cancel_delivery cancellation cause channel claims commands
    dispatcher driver ending event_loop exposed_values failed_steps failure handover health history host interruptions
    invocation isolated_host isolated_process job lease_file leases legacy_cancellation link loop lost_leases
    observation operations overdue_steps pool process_tree processes queue_order recycling registration reload renewer
    reports requests restarter run_input running_steps sender senders session signal_branch sigterm step_attempt
    step_execution step_input step_interruption stop_notice stragglers stream_items supervised supervisor task_calls
    task_groups threads undecryptable unscoped_children watcher
"""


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


@pytest.mark.parametrize("package", ["flowfabric", "flowfabric.runtime"])
def test_released_module_paths_give_the_modules_that_the_sdk_uses(package: str) -> None:
    for name in (RELEASED_MODULES if package == "flowfabric" else RELEASED_RUNTIME_MODULES).split():
        module = importlib.import_module(f"{package}.{name}")
        assert module is sys.modules[module.__spec__.name] is getattr(sys.modules[package], name)
        assert Path(module.__file__) == ROOT.joinpath(*module.__name__.split(".")).with_suffix(".py")
    with pytest.raises(ModuleNotFoundError):
        importlib.import_module(f"{package}.missing")
    assert not hasattr(sys.modules[package], "missing")


def test_a_moved_module_is_an_attribute_of_the_package_without_an_import() -> None:
    program = "import flowfabric; flowfabric.place.Url; flowfabric.runtime.job; from flowfabric.reload import load"
    subprocess.run([sys.executable, "-c", program], cwd=ROOT, check=True)


@pytest.mark.parametrize(
    "path",
    [
        "step_limits.InvalidStep",
        "task_calls.Withdrawn",
        "place.InUse",
        "client.HungUp",
        "runtime.task_calls.ContinueAsNew",
        "runtime.task_groups.CancelAskedInGroup",
        "runtime.cause.OmittedAttribute",
    ],
)
def test_exceptions_keep_the_paths_under_which_they_were_saved(path: str) -> None:
    module, _, name = f"flowfabric.{path}".rpartition(".")
    assert getattr(importlib.import_module(module), name).__module__ == module


def test_the_traceback_filter_covers_exactly_the_package() -> None:
    assert all(is_sdk_file(str(path)) for path in (ROOT / "flowfabric").rglob("*.py"))
    assert not is_sdk_file(str(ROOT / "app.py"))
