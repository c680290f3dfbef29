"""The `App` behind one entry of the TASKS setting, with a FlowFabric task for each Django task.

A worker claims only the tasks that it has registered, but Django has no registry of tasks. So a task runs under its own
name only if every worker is sure to find it: in the `tasks` module of an installed app, or in TASK_OPTIONS. All other
tasks share one name, and the worker imports them when they run.
"""

import importlib
import importlib.util
import threading
from collections.abc import Mapping
from typing import Any

from django.apps import apps
from django.core.exceptions import ImproperlyConfigured

from .. import App, FailedAttempt, FlowFabricError, Handler, Run, RunDescription, Task
from .execution import execute
from .frameworks import framework_of_task
from .results import Enqueued, import_task, read_result

SHARED_TASK = "django.task"
OPTIONS = ("STORE", "STRICT", "TOKEN", "ENCRYPTION_KEYS", "TASK_DEFAULTS", "TASK_OPTIONS")
TASK_OPTIONS = (
    "retries",
    "backoff",
    "no_retry",
    "timeout",
    "deadline",
    "limits",
    "share",
    "retention",
    "isolation",
    "retry_on",
    "expires",
    "failure_retention",
    "inherit_tags",
)


class Project:
    def __init__(self, alias: str, options: Mapping[str, Any]) -> None:
        self.alias = alias
        setting = f'TASKS["{alias}"]["OPTIONS"]'
        check_names(options, OPTIONS, setting)
        if not options.get("STORE"):
            raise ImproperlyConfigured(f'{setting} needs a "STORE". Use a file such as "runs.db", or a URL.')
        self._defaults: Mapping[str, Any] = options.get("TASK_DEFAULTS", {})
        self._task_options: Mapping[str, Mapping[str, Any]] = options.get("TASK_OPTIONS", {})
        self._lock = threading.Lock()
        try:
            self.app = App(
                options["STORE"],
                strict=options.get("STRICT", 1),
                token=options.get("TOKEN"),
                encryption_keys=options.get("ENCRYPTION_KEYS"),
            )
        except FlowFabricError as error:
            option = next(filter(error.field.upper().endswith, ("ENCRYPTION_KEYS", "STRICT")), "STORE")
            raise ImproperlyConfigured(f'{setting}["{option}"]: {error}') from error
        check_task_options(self._defaults, f'{setting}["TASK_DEFAULTS"]')
        check_names(self._task_options, None, f'{setting}["TASK_OPTIONS"]')
        for path, overrides in self._task_options.items():
            check_task_options(overrides, f'{setting}["TASK_OPTIONS"]["{path}"]')
        self.app.on_failure(self._send_finished_signal)

    def handler_for(self, path: str) -> Handler[..., Any]:
        module = path.rpartition(".")[0]
        has_own_name = path in self._task_options or (
            module.endswith(".tasks") and apps.is_installed(module.removesuffix(".tasks"))
        )
        return self._define(path, import_task(path)[0].queue_name) if has_own_name else self._define_shared()

    def define_all_tasks(self) -> None:
        """Prepares the app for a worker."""
        for path in self._task_options:
            try:
                self.handler_for(path)
            except ImportError as error:
                raise ImproperlyConfigured(f'TASKS["{self.alias}"]["OPTIONS"]["TASK_OPTIONS"]: {error}') from error
        for config in apps.get_app_configs():
            module = f"{config.name}.tasks"
            if hasattr(config.module, "__path__") and importlib.util.find_spec(module):
                for name, task in list(vars(importlib.import_module(module)).items()):
                    if framework_of_task(task) and task.module_path == f"{module}.{name}":
                        self.handler_for(task.module_path)
        self._define_shared()

    def read_result(self, run: Run[Any], description: RunDescription) -> Any | None:
        """Returns None if the run is not that of a Django task in this project."""
        fields = run.input() or {}
        try:
            enqueued = Enqueued(**{"path": description.task, **fields})
            import_task(enqueued.path)
        except (TypeError, ImportError):
            return None
        return read_result(self.alias, run, description, enqueued)

    def _define_shared(self) -> Handler[..., Any]:
        return self._define(SHARED_TASK, "default")

    def _define(self, name: str, queue: str) -> Handler[..., Any]:
        def run_django_task(
            task: Task,
            args: list[Any] | None = None,
            kwargs: dict[str, Any] | None = None,
            path: str = name,
            priority: int | None = None,
            queue_name: str | None = None,
            run_after: float | None = None,
            enqueued_at: float | None = None,
        ) -> Any:
            if name not in (path, SHARED_TASK):
                raise ValueError(f"a run of {name} cannot have the path {path!r}")
            enqueued = Enqueued(path, args or [], kwargs or {}, priority, queue_name, run_after, enqueued_at)
            return execute(task, enqueued, self.alias)

        with self._lock:
            if name not in self.app.tasks:
                options = {**self._defaults, **self._task_options.get(name, {})}
                self.app.task(name=name, queue=queue, **options)(run_django_task)
            return self.app.tasks[name]

    def _send_finished_signal(self, attempt: FailedAttempt) -> None:
        """Only the server knows whether a failed attempt was the last."""
        if not attempt.final:
            return
        run = self.app.find(attempt.run_id)
        if (result := self.read_result(run, run.describe())) is None:
            return
        signal = import_task(result.task.module_path)[1].signals.task_finished
        try:
            raise attempt.exception  # receivers read the exception from sys.exc_info()
        except BaseException:
            signal.send_robust(type(result.task.get_backend()), task_result=result)


def check_names(options: object, valid: tuple[str, ...] | None, setting: str) -> None:
    if not isinstance(options, Mapping):
        raise ImproperlyConfigured(f"{setting} must be a dict, got {options!r}.")
    for name in options:
        if valid and name not in valid:
            listed = [option for option in valid if option != "STRICT"]  # it has no effect
            raise ImproperlyConfigured(f"{setting} has the unknown option {name!r}. Use {', '.join(listed)}.")


def check_task_options(options: Mapping[str, Any], setting: str) -> None:
    check_names(options, TASK_OPTIONS, setting)
    try:
        App("unused.db").task(**options)  # checks the values, and opens nothing
    except FlowFabricError as error:
        raise ImproperlyConfigured(f"{setting}: {error}") from error


projects: dict[tuple[str, str], Project] = {}


def get_project(alias: str, options: Mapping[str, Any]) -> Project:
    """Django creates a backend for each thread. They share one project, and so one pool of connections."""
    key = (alias, repr(options))
    return projects.get(key) or projects.setdefault(key, Project(alias, options))
