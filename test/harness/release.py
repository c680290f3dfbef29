#!/usr/bin/env python3
"""Runs every check that a release must pass on the current commit. Run the command again to resume.

A stage that passed on an earlier commit is kept if only docs, or tests that the stage doesn't run, have changed since.
It exits with 0 if all stages passed, 1 if a stage failed in any attempt, and 75 if stages remain.
"""

import argparse
import contextlib
import fcntl
import math
import os
import platform
import re
import shlex
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

from catalog import PRESET_OF_LABEL, list_tests
from changes import changes_since
from report import Test, print_failures, print_totals, read_stage
from stage import ROOT, read_outcome, run_stage

STAGES_REMAIN = 75
PARTS_OF_TIER = {"slow": 3, "full": 4, "soak": 4, "seeds": 2}  # so that a part takes under 20 minutes on two cores
REQUIRED_TIERS = {"quick", "main", *PARTS_OF_TIER}
MUTANT_PARTS = 3
STAGES_OF_DOCS = {"check", "docs"}
STAGES_WITHOUT_TESTS = {"demo", "counts", "dist"}
TEST_REPOSITORY = "127.0.0.1/acme/flowfabric.git"  # where dist/install serves the Go module
FAILED_IN_LOG = re.compile(r"Test +#\d+: (\S+) \.*\*\*\*(?:Failed|Timeout)")


def plan_stages(dist_state: Path) -> dict[str, str]:
    """Returns the shell command of each stage, cheapest first."""
    stages = {name: f"./dev {name}" for name in ("check", "demo", "test", "tsan")}
    commands = ["test-on dev -L ^main$", "test-tier slow", "test-tier full", "test-tier soak"]
    stages["docs"] = " && ".join(f"./dev {command} -R ^docs/" for command in commands)
    for tier, parts in PARTS_OF_TIER.items():
        for part in range(1, parts + 1):
            # CTest runs every test if the selection is empty, so add a number that no test has.
            stages[f"{tier}-{part}"] = f"./dev test-tier {tier} -E '^dist/install$|^docs/' -I {part},,{parts},99999"
    numbers = sorted(patch.name.partition("-")[0] for patch in (ROOT / "test/mutants").glob("*.patch"))
    for part in range(MUTANT_PARTS):  # neighbors often share a test, which runs once without a bug
        share = numbers[len(numbers) * part // MUTANT_PARTS : len(numbers) * (part + 1) // MUTANT_PARTS]
        stages[f"mutants-{part + 1}"] = shlex.join(["./dev", "mutants", *share])
    stages["counts"] = "./dev bench counts"
    other_linux = "x86_64" if platform.machine() == "aarch64" else "aarch64"
    for target in other_linux, "windows-x86_64", "macos-arm64", "macos-x86_64":
        stages[f"cross-{target}"] = f"tool/install-packages tools node package && tool/cross {target}"
    files = shlex.quote(str(dist_state / "dist-files"))  # build/dist may be from another commit when the run resumes
    stages["dist"] = f"rm -rf {files} && ./dev dist --repository {TEST_REPOSITORY} && mv build/dist {files}"
    stages["dist-install"] = f"FF_DIST={files} ./dev test-tier full -R '^dist/install$'"
    host = platform.freedesktop_os_release().get("VERSION_CODENAME")
    stages |= {f"fresh-{release}": f"./dev fresh {release}" for release in ("bookworm", "trixie") if release != host}
    return stages


def output_of(*command: str) -> str:
    return subprocess.check_output(command, cwd=ROOT, text=True).rstrip()


def clean_commit() -> str:
    if changes := output_of("git", "status", "--porcelain", "--untracked-files=normal"):
        sys.exit(f"release: only a commit can be verified. Commit or stash these changes:\n{changes}")
    return output_of("git", "rev-parse", "HEAD")


def attempts_of(stage: Path) -> list[Path]:
    return sorted(stage.glob("[0-9]*"), key=lambda attempt: int(attempt.name))


def failures_of(attempt: Path) -> list[str]:
    """CTest writes its results only when it ends, so the failures of an interrupted attempt come from the log."""
    if read_outcome(attempt):
        return [str(test) for test in read_stage(attempt) if test.status == "failed"]
    return [name for log in attempt.glob("log") for name in FAILED_IN_LOG.findall(log.read_text(errors="replace"))]


def last_finished(stage: Path) -> Path | None:
    return next(filter(read_outcome, reversed(attempts_of(stage))), None)


def status_of(stage: Path) -> str:
    attempt = last_finished(stage)
    return "remains" if not attempt else "FAILED" if failures_of(attempt) else "passed"


def still_holds(stage: Path) -> bool:
    """Whether the result of a stage on an earlier commit also applies to the current one."""
    attempt = last_finished(stage)
    if not attempt or any(map(failures_of, attempts_of(stage))):
        return False
    changes = changes_since(stage.parent.name)
    if changes.other or (changes.docs and stage.name in STAGES_OF_DOCS):
        return False
    if not changes.tests or stage.name in STAGES_WITHOUT_TESTS:
        return True
    ran = {test.name for test in read_stage(attempt)}  # none if the stage lints tests or runs them indirectly
    return bool(ran) and not ran & changes.tests


def find_stage(state: Path, name: str) -> Path:
    """Returns the folder of the stage's latest results if they still hold, and otherwise that of the current commit."""
    verified = {folder.name for folder in state.parent.iterdir()}
    commits = [commit for commit in output_of("git", "rev-list", "HEAD").split() if commit in verified]
    latest = next(filter(attempts_of, (state.parent / commit / name for commit in commits)), None)
    return latest if latest and latest.parent != state and still_holds(latest) else state / name


@contextlib.contextmanager
def try_lock(folder: Path) -> Iterator[bool]:
    """Yields False if another process holds the folder's lock."""
    folder.mkdir(parents=True, exist_ok=True)
    descriptor = os.open(folder, os.O_RDONLY)
    is_locked = False
    with contextlib.suppress(BlockingIOError):
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        is_locked = True
    try:
        yield is_locked
    finally:
        os.close(descriptor)


def run_attempt(stage: Path, command: str) -> None:
    attempt = stage / str(len(attempts_of(stage)) + 1)
    print(f"release: running {stage.name}; its log is {attempt / 'log'}", flush=True)
    # If a stage has outlived a killed run, the lock makes this one wait instead of sharing its build folders.
    outcome = run_stage(attempt, ["flock", "--close", str(ROOT / "build/release-stage.lock"), "sh", "-c", command])
    if clean_commit() != stage.parent.name:
        sys.exit(f"release: HEAD changed during {stage.name}, so its result doesn't count. Run the command again.")
    outcome.command = command
    outcome.save(attempt)
    print(f"release: {stage.name} {status_of(stage)} after {outcome.wall_s / 60:.1f} minutes", flush=True)


def run_stages(folders: dict[str, Path], stages: dict[str, str], deadline: float) -> None:
    # Failed stages come last, so that they can't use up every run that has a time limit.
    due = [(name, status) for status in ("remains", "FAILED") for name in stages if status_of(folders[name]) == status]
    for name, status in due:
        if time.monotonic() >= deadline:
            return
        with try_lock(folders[name]) as is_locked:
            if not is_locked or status_of(folders[name]) != status:
                print(f"release: skipping {name}, because another checkout has taken it", flush=True)
            elif name == "dist-install" and status_of(folders["dist"]) != "passed":
                print("release: skipping dist-install, because dist hasn't passed yet", flush=True)
            else:
                run_attempt(folders[name], stages[name])


def tests_without_result(results: list[Test]) -> list[Test]:
    have = {(test.build, test.name) for test in results}
    return [
        Test(preset, name, "failed", "No stage has a result for this test.")
        for name, labels in list_tests("dev").items()
        for label, preset in PRESET_OF_LABEL.items()
        if label in labels and labels & REQUIRED_TIERS and (preset, name) not in have
    ]


def print_times(stages: list[Path]) -> None:
    print("\n CPU min  wall min  attempts  result   commit    stage")
    total_cpu = total_wall = 0.0
    for stage in stages:
        outcome = read_outcome(attempt) if (attempt := last_finished(stage)) else None
        cpu, wall = (outcome.cpu_s / 60, outcome.wall_s / 60) if outcome else (0, 0)
        total_cpu, total_wall = total_cpu + cpu, total_wall + wall
        result = f"{status_of(stage):9}{stage.parent.name[:8]}  {stage.name}"
        print(f"{cpu:8.1f}{wall:10.1f}{len(attempts_of(stage)):10}  {result}")
    print(f"{total_cpu:8.1f}{total_wall:10.1f}  total")


def summarize(state: Path, stages: list[Path]) -> int:
    results: list[Test] = []
    for stage in stages:
        last = last_finished(stage)
        results += read_stage(last) if last else []
        counted = set(failures_of(last) if last else [])
        for attempt in attempts_of(stage):
            for name in sorted(set(failures_of(attempt)) - counted):
                counted.add(name)
                when = f"attempt {attempt.name} of {stage.name}"
                results.append(Test(when, name, "failed", f"A later pass doesn't clear this. See {attempt / 'log'}"))
    remaining = sum(status_of(stage) == "remains" for stage in stages)
    if all(status_of(stage) == "passed" for stage in stages):
        results += tests_without_result(results)
    print_failures(results)
    print_times(stages)
    has_failed = any(test.status == "failed" for test in results)
    verdict = "is not clean" if has_failed else "is not verified yet" if remaining else "is clean"
    print_totals(results, f"release: commit {state.name} {verdict}; {remaining} of {len(stages)} stages remain")
    return 1 if has_failed else STAGES_REMAIN if remaining else 0


def minutes(text: str) -> float:
    if not re.fullmatch(r"\d+(\.\d+)?", text):
        raise argparse.ArgumentTypeError(f"expected a number of at least 0, but got '{text}'")
    return float(text)


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev release", description=__doc__)
    parser.add_argument("--minutes", type=minutes, default=math.inf, metavar="N", help="start no stage after N minutes")
    parser.add_argument("--state", type=Path, metavar="DIR", help="save the results in DIR/COMMIT, not in the cache")
    parser.add_argument("stages", nargs="*", metavar="STAGE", help="run only these stages, in this order")
    options = parser.parse_args()
    deadline = time.monotonic() + options.minutes * 60
    state = Path(options.state or output_of("tool/cache-path", "release"), clean_commit()).resolve()
    if state.is_relative_to(ROOT) and not state.is_relative_to(ROOT / "build"):
        parser.error(f"--state {options.state} would add files to the checkout. Use a folder in build/ or elsewhere.")
    state.mkdir(parents=True, exist_ok=True)
    for name in [name for name in os.environ if name.startswith("FF_")]:  # such as seeds and sizes
        del os.environ[name]
    os.environ.update(CI="true", FF_CLIPPY_TESTS="1")
    stages = plan_stages(find_stage(state, "dist").parent)
    folders = {name: find_stage(state, name) for name in stages}
    for name in options.stages:
        if name not in stages:
            parser.error(f"there is no stage '{name}'. The stages are {', '.join(stages)}.")
    if options.minutes:
        with try_lock(ROOT / "build") as is_locked:
            if not is_locked:
                sys.exit("release: this checkout is already being verified. To see the progress, pass --minutes 0.")
            run_stages(folders, {name: stages[name] for name in options.stages or stages}, deadline)
    return summarize(state, list(folders.values()))


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        print("\nrelease: interrupted. Run the same command again to resume.", file=sys.stderr)
        sys.exit(STAGES_REMAIN)
