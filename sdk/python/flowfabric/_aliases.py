"""Keeps the module paths of earlier releases importable. An old path gives the same module object as the new path."""

import importlib
import sys
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any, cast

PREFIX = f"{__package__}."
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
    "loop": "runtime.aio.loop",
    "loopback": "_transport.loopback",
    "models": "_codec.models",
    "names": "_definition.names",
    "observed_submission": "_client.observed_submission",
    "place": "_embedded.location",
    "programs": "_embedded.programs",
    "reading": "_codec.decode",
    "refusal": "_embedded.open_errors",
    "reload": "runtime.supervision.reload",
    "remote": "_codec.remote",
    "renamed": "_codec.renamed",
    "responses": "_transport.responses",
    "retrying": "_transport.reconnect",
    "run_stream": "_client.run_stream",
    "runtime.attempt": "runtime.execution.attempt",
    "runtime.awaited_answer": "runtime.calls.awaited_answer",
    "runtime.backoff_wait": "runtime.machine.backoff_wait",
    "runtime.branches": "runtime.aio.branches",
    "runtime.call_site": "runtime.calls.call_site",
    "runtime.cancel_delivery": "runtime.machine.cancel_delivery",
    "runtime.cancellation": "runtime.machine.cancellation",
    "runtime.cause": "runtime.failures.cause",
    "runtime.channel": "runtime.isolation.channel",
    "runtime.claims": "runtime.dispatch.claims",
    "runtime.commands": "runtime.protocol.commands",
    "runtime.dispatcher": "runtime.dispatch.dispatcher",
    "runtime.driver": "runtime.machine.driver",
    "runtime.ending": "runtime.machine.ending",
    "runtime.event_loop": "runtime.aio.event_loop",
    "runtime.exposed_values": "runtime.machine.exposed_values",
    "runtime.failed_steps": "runtime.calls.failed_steps",
    "runtime.failure": "runtime.failures.failure",
    "runtime.handover": "runtime.dispatch.handover",
    "runtime.health": "runtime.liveness.health",
    "runtime.history": "runtime.machine.history",
    "runtime.host": "runtime.execution.host",
    "runtime.interruptions": "runtime.machine.interruptions",
    "runtime.invocation": "runtime.machine.invocation",
    "runtime.isolated_host": "runtime.isolation.isolated_host",
    "runtime.isolated_process": "runtime.isolation.isolated_process",
    "runtime.job": "runtime.dispatch.job",
    "runtime.lease_file": "runtime.liveness.lease_file",
    "runtime.leases": "runtime.liveness.leases",
    "runtime.legacy_cancellation": "runtime.machine.legacy_cancellation",
    "runtime.link": "runtime.protocol.link",
    "runtime.loop": "runtime.aio.loop",
    "runtime.lost_leases": "runtime.liveness.lost_leases",
    "runtime.observation": "runtime.execution.observation",
    "runtime.operations": "runtime.machine.operations",
    "runtime.overdue_steps": "runtime.isolation.overdue_steps",
    "runtime.pool": "runtime.execution.pool",
    "runtime.process_tree": "runtime.isolation.process_tree",
    "runtime.processes": "runtime.isolation.processes",
    "runtime.queue_order": "runtime.dispatch.queue_order",
    "runtime.recycling": "runtime.supervision.recycling",
    "runtime.registration": "runtime.protocol.registration",
    "runtime.reload": "runtime.supervision.reload",
    "runtime.reports": "runtime.failures.reports",
    "runtime.requests": "runtime.calls.requests",
    "runtime.restarter": "runtime.liveness.restarter",
    "runtime.run_input": "runtime.execution.run_input",
    "runtime.running_steps": "runtime.liveness.running_steps",
    "runtime.sender": "runtime.protocol.sender",
    "runtime.senders": "runtime.protocol.senders",
    "runtime.session": "runtime.execution.session",
    "runtime.signal_branch": "runtime.aio.signal_branch",
    "runtime.sigterm": "runtime.supervision.sigterm",
    "runtime.step_attempt": "runtime.execution.step_attempt",
    "runtime.step_execution": "runtime.aio.step_execution",
    "runtime.step_input": "runtime.calls.step_input",
    "runtime.step_interruption": "runtime.machine.step_interruption",
    "runtime.stop_notice": "runtime.machine.stop_notice",
    "runtime.stragglers": "runtime.execution.stragglers",
    "runtime.stream_items": "runtime.machine.stream_items",
    "runtime.supervised": "runtime.supervision.supervised",
    "runtime.supervisor": "runtime.supervision.supervisor",
    "runtime.task_calls": "runtime.calls.task_calls",
    "runtime.task_groups": "runtime.aio.task_groups",
    "runtime.threads": "runtime.execution.threads",
    "runtime.undecryptable": "runtime.machine.undecryptable",
    "runtime.unscoped_children": "runtime.calls.unscoped_children",
    "runtime.watcher": "runtime.protocol.watcher",
    "schema": "_codec.schema",
    "sentry_events": "_telemetry.sentry_events",
    "signature": "_codec.signature",
    "sigterm": "runtime.supervision.sigterm",
    "step_limits": "_definition.step_limits",
    "submission": "_client.submission",
    "task_calls": "runtime.calls.task_calls",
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
        is_moved = name.startswith(PREFIX) and name.removeprefix(PREFIX) in MOVED
        return ModuleSpec(name, cast(Any, self)) if is_moved else None

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, placeholder: ModuleType) -> None:
        """The import statement returns the entry in `sys.modules`, so the real module keeps its name and spec."""
        name = placeholder.__name__
        sys.modules[name] = importlib.import_module(PREFIX + MOVED[name.removeprefix(PREFIX)])


sys.meta_path.append(AliasImporter())
