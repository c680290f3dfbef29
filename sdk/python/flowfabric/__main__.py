"""The command `python -m flowfabric work MODULE:APP`, which runs a worker."""

import argparse
import contextlib
import os
import signal
import subprocess
import sys
import tempfile
import threading
import traceback
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path
from typing import Any, NoReturn

from .app import App
from .errors import FlowFabricError
from .runtime.reload import Sources, load

USAGE = "python -m flowfabric work shop:app"
STARTED_PIPE = "FLOWFABRIC_STARTED_PIPE"  # on which a process tells its supervisor that the worker has started
RELOADED = "FLOWFABRIC_RELOADED"  # on Windows, set in a process whose parent restarts it
RELOAD_STATUS = 75
SIGNAL_CHECK_S = 0.25
INTERRUPTED_STATUS = 128 + signal.SIGINT


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(
        prog="python -m flowfabric",
        description="Run a worker for the tasks of an app, until SIGTERM or Ctrl-C.",
        epilog=f"Example: {USAGE} --threads 16",
    )
    parser.add_argument("command", choices=["work"], help="start a worker")
    parser.add_argument("app", metavar="MODULE:APP", help="the App to load, such as shop:app for `app` in shop.py")
    parser.add_argument(
        "--threads",
        type=int,
        metavar="N",
        help="concurrent runs of sync tasks per process; without --concurrency, async runs count too (default: 8)",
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
        "--reload",
        action=argparse.BooleanOptionalAction,
        default=sys.stderr.isatty(),
        help="restart when a source file changes (default: on if stderr is a terminal)",
    )
    parser.add_argument("--console", action="store_true", help="serve the web console and print its URL")
    options = parser.parse_args(words)
    if options.processes > 1:
        return supervise([*words, "--processes", "1"], options.processes)
    try:
        return work(options)
    except KeyboardInterrupt:
        return INTERRUPTED_STATUS
    except FlowFabricError as problem:
        say(str(problem))
        return 1


def work(options: argparse.Namespace) -> int:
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
        begin_again()
    if run(app, options, sources):
        begin_again()
    return 0


def run(app: App, options: argparse.Namespace, sources: Sources) -> bool:
    """Until SIGTERM; True: a source file has changed."""
    queues = [name for name in ",".join([*options.queues, options.lanes]).split(",") if name]
    sizes = {"threads": options.threads, "concurrency": options.concurrency}
    with app.worker(queues=queues, lease=options.lease, grace=options.grace, **sizes) as worker:
        worker.wait(0)  # so that a SIGTERM right after the next message exits with 0
        report_start()
        say(f"{', '.join(app.tasks)} (worker started)")
        if options.console:
            say(f"console: {app.console_url()}")
        while not worker.wait(0.5 if options.reload else None):
            if options.reload and (changed := sources.changed()):
                say(f"{changed} has changed, restarting")
                worker.stop(grace="1s")
                return True
    return False


def begin_again() -> NoReturn:
    command = [sys.executable, "-m", "flowfabric", *sys.argv[1:]]
    if sys.platform != "win32":
        os.execv(sys.executable, command)
    # Windows has no exec, so the first process stays and starts each of its successors.
    if RELOADED in os.environ:
        sys.exit(RELOAD_STATUS)
    signal.signal(signal.SIGINT, lambda *_: None)  # Ctrl-C reaches the successor too
    while (status := subprocess.call(command, env={**os.environ, RELOADED: "1"})) == RELOAD_STATUS:
        pass
    sys.exit(status)


def say(line: str) -> None:
    """Uses one write, because print writes the newline separately and other processes can write in between."""
    sys.stderr.write(f"flowfabric: {line}\n")


def report_start() -> None:
    if pipe := os.environ.pop(STARTED_PIPE, None):
        with contextlib.suppress(OSError), open(int(pipe) if pipe.isdigit() else pipe, "wb") as supervisor:
            supervisor.write(b"started")


@contextlib.contextmanager
def start_report() -> Iterator[tuple[dict[str, Any], Callable[[], bool]]]:
    """Yields options for subprocess.Popen, and a function that returns whether the process has called report_start."""
    if sys.platform == "win32":  # a process cannot inherit a descriptor
        with tempfile.TemporaryDirectory(prefix="flowfabric-") as folder:
            file = Path(folder, "started")
            yield {"env": {**os.environ, STARTED_PIPE: str(file)}}, file.exists
    else:
        reader, writer = os.pipe()
        os.set_blocking(reader, False)
        with open(reader, "rb", buffering=0) as pipe, open(writer, "wb"):
            yield {"env": {**os.environ, STARTED_PIPE: str(writer)}, "pass_fds": [writer]}, lambda: bool(pipe.read(1))


def supervise(words: list[str], count: int) -> int:
    """Until SIGTERM. A process that exits is replaced, unless it could not start its worker. Then all of them stop."""
    running: dict[int, subprocess.Popen[Any]] = {}
    stopping = threading.Event()

    def stop(number: int, _frame: object = None) -> None:
        stopping.set()
        if number == signal.SIGTERM:  # a terminal sends its signal to all of them
            for process in list(running.values()):
                process.terminate()

    def run_once(place: int) -> tuple[int, bool]:
        """Returns the exit code, and whether the worker had started."""
        with start_report() as (options, has_started):
            running[place] = subprocess.Popen([sys.executable, "-m", "flowfabric", *words], **options)
            if stopping.is_set():
                running[place].terminate()
            return running[place].wait(), has_started()

    def keep(place: int) -> int:
        while True:
            code, has_started = run_once(place)
            if stopping.wait(SIGNAL_CHECK_S * 2 if sys.platform == "win32" else 0):
                return code
            if code >= 0 and not has_started:
                stop(signal.SIGTERM)
                return code
            cause = f"was killed by signal {-code}" if code < 0 else f"exited with status {code}"
            say(f"a worker process {cause}, starting a replacement")

    signal.signal(signal.SIGTERM, stop)
    signal.signal(signal.SIGINT, stop)
    with ThreadPoolExecutor(count) as pool:
        codes = [pool.submit(keep, place) for place in range(count)]
        while wait(codes, SIGNAL_CHECK_S if sys.platform == "win32" else None).not_done:
            pass  # Windows runs signal handlers only between waits
        return max(code.result() for code in codes)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
