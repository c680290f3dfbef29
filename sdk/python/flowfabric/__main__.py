"""The command `python -m flowfabric work MODULE:APP`, which runs a worker. `check` and `debug` start here too."""

import argparse
import io
import os
import signal
import sys
import traceback
from typing import TYPE_CHECKING

from .app import App
from .errors import FlowFabricError
from .runtime.supervision.reload import Sources, load
from .runtime.supervision.supervised import (
    DRAINING,
    EXITING,
    IDLE,
    REPORTS,
    STARTED,
    Supervised,
    must_keep_process,
    prepare_restart,
    say,
    work_command,
)
from .runtime.supervision.supervisor import Supervisor

if TYPE_CHECKING:
    from .worker import Worker

USAGE = "python -m flowfabric work shop:app"
CHECK_S = 0.5
INTERRUPTED_STATUS = 128 + signal.SIGINT


def main(words: list[str]) -> int:
    if words[:1] in (["check"], ["debug"]):
        from ._check import commands

        return commands.main(words[0], words[1:])
    if words[:1] == ["decrypt"]:
        from ._encryption import decrypt_command

        return decrypt_command.main(words[1:])
    parser = argparse.ArgumentParser(
        prog="python -m flowfabric",
        description="Run a worker for the tasks of an app, until SIGTERM or Ctrl-C.",
        epilog=f"Example: {USAGE} --threads 16",
    )
    parser.add_argument(
        "command", choices=["work"], help="start a worker; see also `check --help`, `debug --help` and `decrypt --help`"
    )
    parser.add_argument("app", metavar="MODULE:APP", help="the App to load, such as shop:app for `app` in shop.py")
    parser.add_argument(
        "--threads",
        type=int,
        metavar="N",
        help="concurrent runs of sync and isolated tasks per process; without --concurrency, async runs count too "
        "(default: 8)",
    )
    parser.add_argument(
        "--concurrency", type=int, metavar="N", help="concurrent runs of async tasks per process (default: 100)"
    )
    parser.add_argument(
        "--processes",
        type=int,
        default=1,
        metavar="N",
        help="worker processes; use one per core for CPU-bound tasks (default: %(default)s)",
    )
    queues = parser.add_mutually_exclusive_group()
    queues.add_argument(
        "--queue",
        "--queues",
        action="append",
        default=[],
        dest="queues",
        metavar="QUEUE",
        help="take runs only from this queue; repeat the option or separate names with commas "
        "(default: the queues of the app's tasks)",
    )
    queues.add_argument("--lanes", default="", metavar="QUEUES", help="alias of --queue")
    parser.add_argument(
        "--lease",
        default="15s",
        metavar="DURATION",
        help="how long after a crash other workers can take over this worker's runs (default: %(default)s)",
    )
    parser.add_argument(
        "--grace",
        default="30s",
        metavar="DURATION",
        help="how long active runs get to finish after SIGTERM before they are released (default: %(default)s)",
    )
    parser.add_argument(
        "--use-full-grace",
        action="store_true",
        help="if no other worker can take a run, keep starting its steps until the grace period ends",
    )
    parser.add_argument(
        "--exit-when-idle", metavar="DURATION", help="exit with status 0 after this long without a run (default: never)"
    )
    parser.add_argument(
        "--max-runs-per-process",
        type=int,
        metavar="N",
        help="replace a worker process or an isolated process after this many invocations (default: no limit)",
    )
    parser.add_argument(
        "--max-memory-per-process",
        metavar="SIZE",
        help="replace a worker process or an isolated process once an invocation leaves it with this much resident "
        "memory, such as 500MB (default: no limit)",
    )
    parser.add_argument(
        "--reload",
        action=argparse.BooleanOptionalAction,
        default=sys.stderr.isatty(),
        help="restart when a source file changes (default: on if stderr is a terminal)",
    )
    parser.add_argument(
        "--health-addr",
        metavar="HOST:PORT",
        help="serve the probes /healthz and /readyz (default: FF_WORKER_HEALTH_ADDR, or none)",
    )
    parser.add_argument("--console", action="store_true", help="serve the web console and print its URL")
    options = parser.parse_args(words)
    supervisor = Supervised() if REPORTS in os.environ else None
    is_recycled = options.max_runs_per_process or options.max_memory_per_process  # a replacement may overlap
    restart_pipes = [] if supervisor or options.processes > 1 or is_recycled else prepare_restart(words)
    try:
        if not supervisor and (options.processes > 1 or not (restart_pipes or must_keep_process())):
            return Supervisor(words, max(1, options.processes), options.health_addr).run()
        if not work(options, supervisor, restart_pipes):
            return 0
    except KeyboardInterrupt:
        return INTERRUPTED_STATUS
    except FlowFabricError as problem:
        say(str(problem))
        return 1
    if supervisor:
        supervisor.report(EXITING)
        return 0
    if sys.platform == "win32":  # it has no exec
        return Supervisor(words, 1, options.health_addr).run()
    sys.stdout.flush()
    os.execv(sys.executable, work_command(words))


def work(options: argparse.Namespace, supervisor: Supervised | None, restart_pipes: list[int]) -> bool:
    """Runs until SIGTERM. Returns True if this process must be replaced instead."""
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(line_buffering=True)  # a kill must not lose what a task has printed
    sources = Sources()
    if options.reload:
        sources.watch_imports()
    try:
        app = load(options.app, USAGE)
    except Exception as problem:
        if not options.reload or isinstance(problem, FlowFabricError):
            raise
        traceback.print_exc()
        sources.add_from(problem)
        sources.wait_for_change()
        return True
    return run(app, options, sources, supervisor, restart_pipes)


def run(
    app: App, options: argparse.Namespace, sources: Sources, supervisor: Supervised | None, restart_pipes: list[int]
) -> bool:
    report = supervisor.report if supervisor else lambda _event: None
    queues = chosen_queues(options)
    names = ["threads", "concurrency", "lease", "grace", "use_full_grace", "exit_when_idle"]
    names += ["max_runs_per_process", "max_memory_per_process", "health_addr"]
    worker = app.worker(queues=queues, module=options.app, **{name: getattr(options, name) for name in names})
    worker._make_replaceable(can_be_killed=supervisor is not None, restart_pipes=restart_pipes)
    if supervisor:
        worker._share_probe_state(supervisor.probe_state)
    with worker:
        worker.wait(0)  # so that a SIGTERM right after the next message exits with 0
        report(STARTED)
        is_announced = announce_if_registered(app, worker, options)
        while not worker.wait(CHECK_S):
            is_announced = is_announced or announce_if_registered(app, worker, options)
            if worker._reason_to_replace:
                say(f"a worker process {worker._reason_to_replace}, and is replaced when its runs have finished")
                worker._drain(lambda: report(DRAINING), supervisor.is_replaced if supervisor else lambda: False)
                return not worker.wait(0)
            if worker._is_stuck():
                say("abandoned calls occupy all slots of a worker process, starting a replacement")
                report(DRAINING)
                return True
            if options.reload and (changed := sources.changed()):
                say(f"{changed} has changed, restarting")
                worker.stop(grace="1s")
                return True
    if worker._is_idle:
        say(f"a worker process was idle for {options.exit_when_idle}, exiting")
        report(IDLE)
    return False


def chosen_queues(options: argparse.Namespace) -> list[str]:
    return [name for name in ",".join([*options.queues, options.lanes]).split(",") if name]


def announce_if_registered(app: App, worker: Worker, options: argparse.Namespace) -> bool:
    if not worker._has_registered:
        return False
    queues = ", ".join(chosen_queues(options))
    say(
        f"{', '.join(app.tasks)} (worker started)" + (f", taking runs only from the queues: {queues}" if queues else "")
    )
    if options.console:
        say(f"console: {app.console_url()}")
    return True


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
