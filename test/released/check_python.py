#!/usr/bin/env python3
"""Checks that programs, SDKs and unfinished runs from a release's Python SDK keep working.

usage: check_python.py RELEASE KIND
  api          the current SDK has every documented class, member and parameter of the released one
  examples     the released examples pass their released tests on the current SDK
  old_sdk      the released SDK passes its examples and conformance scenarios against the current server, and
               finishes a fan-out that the current SDK started
  in_flight_sqlite, in_flight_postgres, in_flight_valkey, in_flight_sharded
               the current server and SDK finish the runs that the release left unfinished (in_flight.py)
  unraised_FORMAT_STORE
               the same for an earlier release's store that this release served without raising its format. The
               server migrates the store, and the earlier release's runs are intact too.
"""

import compileall
import contextlib
import json
import os
import pathlib
import subprocess
import sys
import tarfile
import urllib.request

import check
from released.stored_format import SHARED_FORMAT
from servers import isolate_home, temporary_folder

CURRENT_SDK = check.HERE.parent.parent / "sdk/python"
# The user docs of 0.6.0 show none of these. They create a Call only with `task.call()`.
UNDOCUMENTED = {"Call.__init__", "Call.submission", "Handler.submission"}
SHARDED_SCENARIOS = "^(steps|lost|signals|cancelled)"


def released_sdk(release, work):
    with tarfile.open(release / "python.tar.gz") as archive:
        archive.extractall(work)
    compileall.compile_dir(work / "sdk/python/flowfabric", quiet=1)  # once instead of in every process
    return work / "sdk/python"


def python(sdk, *args, cwd, env=None, capture=False):
    env = dict(env or os.environ, PYTHONPATH=str(sdk), PYTHONDONTWRITEBYTECODE="1")
    env["FLOWFABRIC_SERVER"] = os.environ["FFSERVER"]
    stdout = subprocess.PIPE if capture else None
    return subprocess.run([sys.executable, *map(str, args)], cwd=cwd, env=env, stdout=stdout, check=True).stdout


def incompatibilities(old, new):
    """Yields the ways in which a call that fitted the old parameters may not fit the new ones."""
    by_name = {parameter["name"]: (position, parameter) for position, parameter in enumerate(new)}
    for position, was in enumerate(old):
        now_position, now = by_name.get(was["name"], (None, None))
        if now is None or now["kind"] != was["kind"] or (was["optional"] and not now["optional"]):
            yield f"{was} became {now}"
        elif "POSITIONAL" in was["kind"] and now_position != position:
            yield f"{was['name']} moved from position {position} to {now_position}"
    for name in by_name.keys() - {parameter["name"] for parameter in old}:
        if not by_name[name][1]["optional"] and not by_name[name][1]["kind"].startswith("VAR_"):
            yield f"{name} is new and required"


def api(release, work):
    script = check.HERE / "python_api.py"
    old, new = (
        json.loads(python(sdk, script, cwd=work, capture=True)) for sdk in (released_sdk(release, work), CURRENT_SDK)
    )
    assert len(old) >= 18, old.keys()
    for name, was in old.items():
        now = new.get(name, {"bases": [], "members": {}})
        check.problems += [f"{name} is not a {base}" for base in set(was["bases"]) - set(now["bases"])]
        for member, parameters in was["members"].items():
            if f"{name}.{member}" in UNDOCUMENTED:
                continue
            if member not in now["members"]:
                check.problems.append(f"{name}.{member} is gone")
            elif parameters is not None:
                found = incompatibilities(parameters, now["members"][member] or [])
                check.problems += [f"{name}.{member}: {problem}" for problem in found]


def run_examples(old_sdk, sdk, work):
    plugin = ["-p", "flowfabric.pytest_plugin", "-p", "no:cacheprovider"]
    python(sdk, "-m", "pytest", "-q", *plugin, old_sdk / "tests/test_examples.py", cwd=work)


def examples(release, work):
    run_examples(released_sdk(release, work), CURRENT_SDK, work)


def old_sdk(release, work):
    sdk = released_sdk(release, work)
    run_examples(sdk, sdk, work)
    for phase, version in ("start", CURRENT_SDK), ("finish", sdk):
        python(version, check.HERE / "mixed_fan_out.py", phase, cwd=work)
    suite = work / "sdk/conformance"
    (work / "test").symlink_to(check.HERE.parent)  # the suite imports test/servers
    runner, driver = suite / "run.py", [sys.executable, suite / "driver.py"]
    python(sdk, runner, *driver, cwd=work)
    python(sdk, runner, "--name", SHARDED_SCENARIOS, *driver, cwd=work, env=dict(os.environ, CONFORMANCE_SHARDS="3"))
    # The released SDK waits for a server that is shutting down only if the error has these words.
    if b"the engine is closing" not in pathlib.Path(os.environ["FFSERVER"]).read_bytes():
        check.problems.append('the server lacks the message "the engine is closing"')


@contextlib.contextmanager
def sqlite_store(release, work, archive):
    was, env = check.unpack(release / archive, work)
    yield f"sqlite:{was}/store.db", was, env


def check_lists_by_status(url):
    """Earlier releases didn't store the status of a waiting run. No timer changes the status of these tasks' runs."""

    def list_runs(query):
        with urllib.request.urlopen(f"{url}/v1/runs?{query}") as response:
            return {run["id"]: run["status"] for run in json.load(response)["runs"]}

    statuses = list_runs("task=print_job") | list_runs("task=parent")
    assert len(statuses) == 4, statuses
    for run, status in statuses.items():
        if run not in list_runs(f"status={status}"):
            check.problems.append(f"{run} is {status}, but isn't listed under that status")


def finish_runs_in_flight(url, was, env):
    failed = check.documents(check.ff("--url", url, "list", "--state", "failed", "-o", "jsonl", env=env))
    [parent] = [run["execution_id"] for run in failed if run["execution_kind"] == "parent"]
    check.ff("--url", url, "replay", parent, env=env)
    python(CURRENT_SDK, check.HERE / "in_flight.py", "finish", url, cwd=was, env=env)


def in_flight(release, work, kind):
    open_store = (check.STORE_SERVERS | {"sqlite": sqlite_store})[kind.rpartition("_")[2]]
    with open_store(release, work, f"{kind}.tar.gz") as (store_url, was, env):
        if kind.startswith("unraised"):
            check.read_before_migration(store_url, env)
        with check.ff_server(store_url, env) as (url, _):
            if kind.startswith("unraised"):
                check.expect_format(store_url, SHARED_FORMAT, "once the server is ready")
                check.compare(was, store_url, env, has_other_runs=True)
            check_lists_by_status(url)
            finish_runs_in_flight(url, was, env)


PROGRAM_CHECKS = {"api": api, "examples": examples, "old_sdk": old_sdk}


def main():
    _, release, kind = sys.argv
    with temporary_folder() as work:
        isolate_home(work)
        if kind in PROGRAM_CHECKS:
            PROGRAM_CHECKS[kind](check.HERE / release, work)
        else:
            in_flight(check.HERE / release, work, kind)
    print("\n".join(check.problems))
    return bool(check.problems)


if __name__ == "__main__":
    sys.exit(main())
