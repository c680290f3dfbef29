"""Keeps the module paths of earlier releases importable. An old path gives the same module object as the new path."""

import importlib
import sys
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any, cast

MOVED = {
    "app_client": "_client.app_client",
    "async_io": "_transport.async_io",
    "batch_signature": "_codec.batch_signature",
    "client": "_transport.client",
    "connection": "_transport.connection",
    "cron": "_definition.cron",
    "database": "_embedded.database",
    "database_urls": "_embedded.database_urls",
    "definition": "_definition.definition",
    "dialer": "_transport.dialer",
    "embedded": "_embedded.embedded",
    "exchange": "_transport.exchange",
    "extras": "_util.extras",
    "finding": "_client.finding",
    "forks": "_util.forks",
    "https_proxy": "_transport.https_proxy",
    "in_thread": "_util.in_thread",
    "interpreter": "_embedded.interpreter",
    "joined": "_embedded.joined",
    "limits": "_definition.limits",
    "log_capture": "_telemetry.log_capture",
    "log_context": "_telemetry.log_context",
    "loop": "runtime.loop",
    "loopback": "_transport.loopback",
    "models": "_codec.models",
    "names": "_definition.names",
    "observed_submission": "_client.observed_submission",
    "place": "_embedded.location",
    "programs": "_embedded.programs",
    "reading": "_codec.decode",
    "refusal": "_embedded.open_errors",
    "reload": "runtime.reload",
    "remote": "_codec.remote",
    "renamed": "_codec.renamed",
    "responses": "_transport.responses",
    "retrying": "_transport.reconnect",
    "run_stream": "_client.run_stream",
    "schema": "_codec.schema",
    "sentry_events": "_telemetry.sentry_events",
    "signature": "_codec.signature",
    "sigterm": "runtime.sigterm",
    "step_limits": "_definition.step_limits",
    "submission": "_client.submission",
    "task_calls": "runtime.task_calls",
    "tasks": "_definition.registry",
    "timestamps": "_util.timestamps",
    "tracing": "_telemetry.tracing",
    "transaction_adapters": "_client.transaction_adapters",
    "transactions": "_client.transactions",
    "upgrade": "_embedded.upgrade",
    "urls": "_transport.urls",
    "values": "_codec.values",
    "writing": "_codec.encode",
}


class AliasImporter:
    """A finder and loader for `sys.meta_path`. It has no base class, because `importlib.abc` is slow to import."""

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        package, _, module = name.rpartition(".")
        return ModuleSpec(name, cast(Any, self)) if package == __package__ and module in MOVED else None

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, placeholder: ModuleType) -> None:
        """The import statement returns the entry in `sys.modules`, so the real module keeps its name and spec."""
        package, _, module = placeholder.__name__.rpartition(".")
        sys.modules[placeholder.__name__] = importlib.import_module(f"{package}.{MOVED[module]}")


sys.meta_path.append(AliasImporter())
