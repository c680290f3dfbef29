#!/usr/bin/env python3
"""Summarizes the results that `run` has saved: CPU times, skips, failures and totals."""

import argparse
import re
import sys
from collections import defaultdict
from dataclasses import dataclass
from pathlib import Path
from xml.etree import ElementTree

from stage import read_outcome

SKIPS = Path(__file__).resolve().parent.parent / "skips.txt"
SKIP_LINE = re.compile(
    r"\[  SKIPPED \] (?!.* test\(s\))"  # cmocka, but not its summary
    r"|SKIPPED \[\d+\] "  # pytest -rs
    r"|(\N{INFORMATION SOURCE}|#) (skipped|todo) [1-9]"  # node --test
    r"|test result: .*; [1-9]\d* ignored;"  # cargo test
    r"|SKIP: "  # other tests that leave out a part
)
CPU_TIME = re.compile(r"\nCPU time: ([\d.]+) s\n")  # from cpu_time.c
FAILURE_LINES = 50
RECORDED_TIMES = Path(__file__).with_name("cpu_times.txt")
MIN_RECORDED_S = 8


@dataclass
class Test:
    build: str
    name: str
    status: str  # passed, failed or skipped
    output: str
    cpu_s: float = 0
    wall_s: float = 0

    def __str__(self) -> str:
        return f"{self.name} ({self.build})"

    def skips(self) -> list[str]:
        lines = self.output.strip().splitlines()
        if self.status == "skipped":
            return lines[-1:] or ["no reason given"]
        return sorted({line for line in lines if SKIP_LINE.match(line)})


def read_test(build: str, case: ElementTree.Element) -> Test:
    output = case.findtext("system-out", "")
    status = "passed" if case.get("status") == "run" else "failed"
    if case.find("skipped[@message='SKIP_RETURN_CODE=77']") is not None:
        status = "skipped"
    cpu_s = float(found[-1]) if (found := CPU_TIME.findall(output)) else 0
    return Test(build, case.get("name", ""), status, CPU_TIME.sub("", output), cpu_s, float(case.get("time", 0)))


def read_results(build: Path) -> list[Test]:
    try:
        cases = ElementTree.parse(build / "results.xml").findall("testcase")
    except (OSError, ElementTree.ParseError) as error:
        return [Test(build.name, "all tests", "failed", f"There are no results: {error}")]
    return [read_test(build.name, case) for case in cases] or [Test(build.name, "all tests", "failed", "No test ran.")]


def fail_unlisted_skips(tests: list[Test]) -> None:
    listed = [line.split(maxsplit=1) for line in SKIPS.read_text().splitlines() if line and not line.startswith("#")]
    for test in tests:
        for skip in test.skips():
            if not any(re.fullmatch(name, test.name) and re.search(reason, skip) for name, reason in listed):
                test.status = "failed"
                test.output += f"\nThis skip is not listed in test/skips.txt: {skip}"


def print_times(tests: list[Test], count: int) -> None:
    groups: dict[str, float] = defaultdict(float)
    for test in tests:
        groups[f"{test.name.split('/')[0]} ({test.build})"] += test.cpu_s
    print("\n   CPU s  wall s  test")
    for test in sorted(tests, key=lambda test: -test.cpu_s)[:count]:
        print(f"{test.cpu_s:8.1f}{test.wall_s:8.1f}  {test}")
    print("\n   CPU s  directory")
    for group, cpu_s in sorted(groups.items(), key=lambda item: -item[1])[:count]:
        print(f"{cpu_s:8.1f}  {group}")
    print(f"{sum(groups.values()):8.1f}  total")


def print_failures(tests: list[Test]) -> None:
    for test in tests:
        if test.status == "failed":
            output = test.output.partition("Shadow bytes around")[0]  # the rest of a sanitizer's report is a memory map
            print(f"\n---- {test}", *output.strip().splitlines()[-FAILURE_LINES:], sep="\n")


def read_stage(folder: Path) -> list[Test]:
    """Returns the tests of a stage. A failed build counts as a failed test, and so does any other failure."""
    tests = [test for build in sorted(folder.glob("*/*/")) for test in read_results(build)]
    log, outcome = (folder / "log").read_text(errors="replace"), read_outcome(folder)
    if (folder / "failed-builds").exists():
        errors = "\n".join(re.findall(r"(?m)^(?:FAILED: |CMake Error|\S+ (?:fatal )?error: ).*", log))
        tests += [Test(preset, "build", "failed", errors) for preset in (folder / "failed-builds").read_text().split()]
    if (not outcome or outcome.status) and not any(test.status == "failed" for test in tests):
        tests.append(Test("stage", outcome.command if outcome else folder.name, "failed", log))
    fail_unlisted_skips(tests)
    return tests


def print_stages(folders: list[Path]) -> None:
    outcomes = sorted(filter(None, map(read_outcome, folders)), key=lambda outcome: outcome.started)
    print("\n   CPU s  budget  wall s  result  stage")
    for each in outcomes:
        result = "FAILED" if each.status else "ok"
        print(f"{each.cpu_s:8.0f}{each.budget_s:8}{each.wall_s:8.0f}  {result:6}  {each.command}")
    print(f"{sum(each.cpu_s for each in outcomes):8.0f}{sum(each.budget_s for each in outcomes):8}  total")


def print_totals(tests: list[Test], *closing_lines: str) -> int:
    """Returns the exit status."""
    failed = [f"FAILED: {test}" for test in tests if test.status == "failed"]
    skipped = [f"skipped: {test}: {skip}" for test in tests if test.status != "failed" for skip in test.skips()]
    print("", *skipped, *failed, *closing_lines, sep="\n")
    print(f"{sum(test.status == 'passed' for test in tests)} passed, {len(failed)} failed, {len(skipped)} skipped")
    return 1 if failed else 0


def record_times(tests: list[Test]) -> None:
    """Updates the times of the tests that passed, and keeps the others."""
    header, *lines = RECORDED_TIMES.read_text().splitlines()
    times = {name: int(cpu_s) for name, cpu_s in map(str.split, lines)}
    passed = sorted((test for test in tests if test.status == "passed"), key=lambda test: test.cpu_s)
    times |= {test.name: round(test.cpu_s) for test in passed}
    lines = [f"{name} {cpu_s}" for name, cpu_s in sorted(times.items()) if cpu_s >= MIN_RECORDED_S]
    RECORDED_TIMES.write_text("\n".join([header, *lines, ""]))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folders", nargs="+", type=Path, metavar="BUILD")
    parser.add_argument("--times", type=int, default=0, metavar="N", help="list the N tests with the most CPU time")
    parser.add_argument("--strict", action="store_true", help="fail on skips that test/skips.txt does not list")
    parser.add_argument("--stages", action="store_true", help="read records of stage.py instead of builds, strictly")
    parser.add_argument("--record", action="store_true", help="save the times of the long tests in cpu_times.txt")
    options = parser.parse_args()

    tests = [test for folder in options.folders for test in (read_stage if options.stages else read_results)(folder)]
    if options.strict:
        fail_unlisted_skips(tests)
    if options.record:
        record_times(tests)
    if options.times:
        print_times(tests, options.times)
    print_failures(tests)
    if options.stages:
        print_stages(options.folders)
    return print_totals(tests)


if __name__ == "__main__":
    sys.exit(main())
