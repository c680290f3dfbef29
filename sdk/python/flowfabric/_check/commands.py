"""The commands `python -m flowfabric check` and `debug`."""

import argparse
import collections
import contextlib
import dataclasses
import json
import sys
import traceback
from typing import Any

from ..check_result import CheckResult
from ..errors import FlowFabricError
from ..runtime.failures.failure import is_sdk_file, members_of
from ..runtime.machine.history import StepId
from ..runtime.supervision.reload import load
from ..runtime.supervision.supervised import say
from .replay import Replay
from .replayer import Replayer
from .verdicts import label_of, result_of

MAX_SHOWN = 200  # characters of a value
NOTES = """No step function is called and nothing is written, but code outside steps does run. The exit status is 0 if
every run is ok, 1 if one is not, and 2 if the runs could not be checked."""
DESCRIPTIONS = {
    "check": "Replay the started, unfinished runs on the local code, and list whether it can resume them.",
    "debug": "Replay one run on the main thread with no time limit, and print each step.",
}


def main(command: str, words: list[str]) -> int:
    options = create_parser(command).parse_args(words)
    try:
        results = check(options) if command == "check" else [debug(options)]
    except FlowFabricError as problem:
        say(str(problem))
        return 2
    except (Exception, SystemExit):  # the app cannot be imported
        traceback.print_exc()
        return 2
    except KeyboardInterrupt:
        return 130
    return int(any(result.verdict != "ok" for result in results))


def create_parser(command: str) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(f"python -m flowfabric {command}", description=DESCRIPTIONS[command], epilog=NOTES)
    parser.add_argument("app", metavar="MODULE:APP", help="the App to load, such as shop:app for `app` in shop.py")
    parser.add_argument("--task", help="select only runs of this task")
    if command == "check":
        parser.add_argument("--limit", type=int, default=1000, metavar="N", help="most runs to check (default: 1000)")
        parser.add_argument("--json", action="store_true", help="print the results as a JSON array")
    else:
        parser.add_argument("run", metavar="RUN", help="the ID or key of a run in any status")
        parser.add_argument("--pdb", action="store_true", help="open pdb where the replay raises an error or stops")
    return parser


def check(options: argparse.Namespace) -> list[CheckResult]:
    with contextlib.redirect_stdout(sys.stderr):  # the app's own output must not corrupt the JSON
        checker = load(options.app, "python -m flowfabric check shop:app")._checker()
        results = checker.check(options.task, None, options.limit)
    if options.json:
        print(json.dumps([dataclasses.asdict(result) for result in results], indent=2))
    else:
        for result in results:
            show(f"{result.verdict:11}  {result.run_id}  {result.task}  {result.message}")
        counts = collections.Counter(result.verdict for result in results)
        print(", ".join(f"{count} {verdict}" for verdict, count in sorted(counts.items())) or "No runs to check.")
    if not options.task:
        try:
            checker.count_unstarted_runs()
        except FlowFabricError as problem:  # a warning must not change the exit status
            say(f"could not look for runs of other tasks: {problem}")
    for task, count in checker.undefined.items():
        say(f"this app does not define the task {task!r}, so at least {count} of its runs could not be checked")
    if checker.is_cut_short:
        say(f"stopped at the limit of {options.limit}, so older runs were not checked. Raise --limit.")
    return results


def debug(options: argparse.Namespace) -> CheckResult:
    say("code outside steps runs during this replay, including its side effects. Step functions are not called.")
    checker = load(options.app, "python -m flowfabric debug shop:app RUN")._checker()
    stored = checker.read(options.run, options.task)
    task = checker.find_task(stored.get("task", ""))
    show(f"run {stored['run']} of {task.name} is {stored['status']}")
    with contextlib.closing(Replayer(checker.client)) as replayer:
        replay = replayer.prepare(stored)
        show(f"input {shorten(replay.input)}")
        replay.on_step = lambda step_id: show(describe_step(replay, step_id))
        replayer.run(task, replay)
    if isinstance(replay.error, KeyboardInterrupt):
        raise replay.error
    show_ending(replay)
    result = result_of(replay)
    show(f"verdict: {result.verdict}  {'' if result.verdict == 'raises' else result.message}")
    if options.pdb and replay.error:
        open_debugger(replay.error)
    return result


def open_debugger(error: BaseException) -> None:
    """Starts in the innermost frame of the app's own code."""
    import pdb

    entry = innermost = members_of(error)[0].__traceback__
    while entry:
        innermost = innermost if is_sdk_file(entry.tb_frame.f_code.co_filename) else entry
        entry = entry.tb_next
    if innermost:
        innermost.tb_next = None
    pdb.post_mortem(members_of(error)[0].__traceback__)


def describe_step(replay: Replay, step_id: StepId) -> str:
    step = replay.history.steps.get(step_id)
    if step is None:
        return f"step {label_of(step_id)} is not saved"
    detail = (step.error or {}).get("message", "").partition("\n")[0]
    if step.state == "completed":
        detail = "" if step.kind == "sleep" else shorten(step.value(Any, step_id[0]))
    kind, (name, key) = step.kind, step_id
    if kind == "signal" and (step_id in replay.subjects or step_id in replay.request_waits):
        kind, _, name = name.partition(" ")  # "event NAME" or "request NAME"
    return f"{kind} {label_of((name, key))} {step.state} {detail}"


def show_ending(replay: Replay) -> None:
    fields = replay.ending_fields
    if replay.ending == "suspend":
        for step_id in replay.stopped_at:
            show(f"stopped: {describe_step(replay, step_id)}")
    elif replay.ending == "snooze":
        show(f"snoozed for {fields['delay_ms'] / 1000:g} s")
    elif "error" in fields:
        show(f"raised {fields['error']['message']}")
    elif "cancelled" in fields:
        show(f"cancelled: {fields['cancelled']}")
    elif replay.result is not None:
        show(f"{'returned' if replay.ending == 'finish' else 'continued as new with'} {replay.result[:MAX_SHOWN]}")


def shorten(value: object) -> str:
    text = json.dumps(value, ensure_ascii=False)
    return text if len(text) <= MAX_SHOWN else f"{text[:MAX_SHOWN]}…"


def show(text: str) -> None:
    """Stored text must not control the terminal, or pass for a line of its own."""
    escaped = "".join(char if char.isprintable() or char == "\n" else ascii(char)[1:-1] for char in text)
    print(escaped.rstrip().replace("\n", "\n  "), flush=True)
