"""`manage.py flowfabric_worker` runs the project's tasks."""

import argparse
import contextlib
from typing import Any

from django.core.exceptions import ImproperlyConfigured
from django.core.management.base import BaseCommand, CommandError

from .... import FlowFabricError
from ...worker import get_backend


class Command(BaseCommand):
    help = "Runs the tasks of a FlowFabric backend until SIGTERM or Ctrl-C."

    def add_arguments(self, parser: argparse.ArgumentParser) -> None:
        parser.add_argument("--backend", default="default", help="the entry of TASKS to run (default: %(default)s)")
        parser.add_argument(
            "--queue",
            action="append",
            default=[],
            help="take tasks only from this queue; repeat the option or separate names with commas "
            "(default: the backend's QUEUES)",
        )
        parser.add_argument("--threads", type=int, metavar="N", help="tasks that run at the same time (default: 8)")
        parser.add_argument(
            "--lease",
            default="15s",
            metavar="DURATION",
            help="how long after a crash other workers can take over this worker's tasks (default: %(default)s)",
        )
        parser.add_argument(
            "--grace",
            default="30s",
            metavar="DURATION",
            help="how long running tasks get to finish after SIGTERM (default: %(default)s)",
        )
        parser.add_argument(
            "--use-full-grace",
            action="store_true",
            help="if no other worker can take a task, keep starting its steps until the grace period ends",
        )
        parser.add_argument(
            "--max-runs-per-process",
            type=int,
            metavar="N",
            help="replace the process of an isolated task after this many tasks (default: no limit)",
        )
        parser.add_argument(
            "--max-memory-per-process",
            metavar="SIZE",
            help="replace the process of an isolated task once it uses this much memory, such as 500MB "
            "(default: no limit)",
        )
        parser.add_argument(
            "--health-addr",
            metavar="HOST:PORT",
            help="serve the probes /healthz and /readyz (default: FF_WORKER_HEALTH_ADDR, or none)",
        )
        parser.add_argument("--console", action="store_true", help="serve the web console and print its URL")

    def handle(self, *args: Any, **options: Any) -> None:
        try:
            with contextlib.suppress(KeyboardInterrupt):
                self._run_worker(options)
        except (FlowFabricError, ImproperlyConfigured) as error:
            raise CommandError(str(error)) from error

    def _run_worker(self, options: dict[str, Any]) -> None:
        backend = get_backend(options["backend"])
        app = backend.create_worker_app()
        queues = [name for name in ",".join(options["queue"]).split(",") if name]
        if backend.queues and (unknown := set(queues) - backend.queues):
            raise CommandError(f"Unknown queue {min(unknown)!r}. Use {', '.join(sorted(backend.queues))}.")
        queues = queues or sorted(backend.queues or {handler.queue for handler in app.tasks.values()})
        module = f"flowfabric.django.worker:app_{options['backend']}"
        names = ["threads", "lease", "grace", "use_full_grace", "health_addr"]
        names += ["max_runs_per_process", "max_memory_per_process"]
        with app.worker(queues=queues, module=module, **{name: options[name] for name in names}) as worker:
            while not worker._has_registered:
                if worker.wait(0.5):
                    return
            self.stdout.write(f"Worker started for the queues: {', '.join(queues)}")
            if options["console"]:
                self.stdout.write(f"Console: {app.console_url()}")
            self.stdout.flush()
            worker.wait()
