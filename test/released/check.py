#!/usr/bin/env python3
"""Checks that a release's interface still exists, and that its data opens intact.

usage: check.py RELEASE KIND     RELEASE: a folder beside this file, named after its commit
  offers     every operation with its arguments and results, command, option and route is there
  file, backup, portable, postgres, valkey, sharded
             the store that it wrote returns the same responses, and its runs continue
  export     the same for its runs, after their exports have been imported into a new store
  crashed    the same for a SQLite store that was killed with all its work still in the redo log
FF and FFSERVER name the programs. New fields, commands and options are allowed. Exits with 77 if a server is missing.
"""

import contextlib
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import tarfile
import time
import urllib.request

from released.stored_format import SHARED_FORMAT, oldest_format
from servers import FfServer, Postgres, Valkey, isolate_home, program, running, temporary_folder

HERE = pathlib.Path(__file__).resolve().parent
FF = os.environ["FF"]
NEED_SCHEMA_UPGRADE = {"cd0cba5"}  # their servers don't announce themselves, so no store is upgraded unasked
SHARDS = "?shards=3"
problems = []


def ff(*args, env=None, ok=True):
    done = subprocess.run([FF, "-q", *args], capture_output=True, text=True, timeout=120, env=env)
    if ok and done.returncode:
        problems.append(f"ff {' '.join(args)[:90]}: exit {done.returncode}: {done.stderr.strip()[:200]}")
    return done.stdout


# ---- the released interface ----


def stored_operations(text):
    """{(operation, arguments or result, field, nested field …): [its type, its words]}"""
    found, operation, path = {}, "", []
    for line in text.split("\n"):
        if line.startswith("== "):
            operation = line[3:]
        elif line and not line.startswith(" "):
            path = [line.rstrip(":")]
        elif line.strip():
            name, *kind = line.split()
            depth = (len(line) - len(line.lstrip())) // 2
            path[depth:] = [name]
            found[(operation, *path)] = kind
    return found


def offered_operations():
    found = {}

    def add(path, fields):
        for field in fields:
            name = (*path, field["name"])
            found[name] = [field["type"], "|".join(field.get("words", []))]
            add(name, field.get("fields", []))

    for operation in json.loads(ff("ops", "-o", "json")):
        add((operation["name"], "arguments"), operation["args"])
        add((operation["name"], "result"), operation["result"])
    return found


def offers(release, work):
    offered = offered_operations()
    for path, (kind, *words) in stored_operations((release / "operations.txt").read_text()).items():
        now, *now_words = offered.get(path, ["gone"])
        if kind != now or set("|".join(words).split("|")) - set("|".join(now_words).split("|")):
            problems.append(f"{' '.join(path)}: was {kind} {words}, is {now} {now_words}")
    verbs = set(re.findall(r"^  ([a-z][a-z-]*) ", ff("help"), re.M))
    for verb in re.findall(r"^  ([a-z][a-z-]*) ", (release / "verbs.txt").read_text(), re.M):
        if verb not in verbs:
            problems.append(f"ff {verb} is gone")
    options = {}
    for line in (release / "options.txt").read_text().split("\n"):
        if line:
            *verb, option = line.split()
            options.setdefault(" ".join(verb), set()).add(option)
    for verb, known in options.items():
        for option in known - set(re.findall(r"--[a-z-]+", ff("help", *verb.split()))):
            ff(*verb.split(), option, "--help")  # an option that has no effect is still accepted
    routes(release)


def offered_routes():
    """{path: its methods}"""
    env = dict(os.environ, FF_DEV_MODE="1")
    with ff_server("memory:", env) as (url, _), urllib.request.urlopen(f"{url}/v1/openapi.json") as answer:
        return json.load(answer)["paths"]


def routes(release):
    paths = {re.sub(r"{\w+}", "{}", path): methods for path, methods in offered_routes().items()}
    for line in (release / "routes.txt").read_text().split("\n"):
        if line:
            method, path = line.split()[:2]
            if method.lower() not in paths.get(re.sub(r"{\w+}", "{}", path), {}):
                problems.append(f"{method} {path} is gone")


# ---- the released data ----


def within(old, new, where):
    """Every field that the old program returned must be present with the same value."""
    if isinstance(old, dict) and isinstance(new, dict):
        if old.get("dismissed") == "none" and old.get("terminal_outcome") == "cancelled":
            old = old | {"dismissed": "cancelled"}  # a cancellation now dismisses every run
        for key, value in old.items():
            if key in ("position", "now"):
                continue
            if key in new:
                within(value, new[key], f"{where}.{key}")
            else:
                problems.append(f"{where}.{key} is gone")
    elif isinstance(old, list) and isinstance(new, list):
        if len(old) != len(new):
            problems.append(f"{where}: {len(old)} entries were stored, {len(new)} are shown")
        for i, (a, b) in enumerate(zip(old, new)):  # noqa: B905  (the difference is reported above)
            within(a, b, f"{where}[{i}]")
    elif old != new:
        problems.append(f"{where}: {old!r} became {new!r}")


def documents(text):
    decoder, found, at = json.JSONDecoder(), [], 0
    text = text.strip()
    while at < len(text):
        value, at = decoder.raw_decode(text, at)
        found.append(value)
        while at < len(text) and text[at].isspace():
            at += 1
    return found


OTHER_OUTPUT = {
    "budget": "budget get 11111111-1111-4111-8111-111111111111",
    "quota": "quota get 22222222-2222-4222-8222-222222222222",
    "lanes": "lanes",
    "suspended": "suspended",
    "flows": "flow list",
}


def compare(was, url, env, has_other_runs=False, is_import=False):
    """With `has_other_runs`, ignores the runs and queues that the recorded responses don't have.

    An import has no budgets, quotas or queues. It also lacks the store's secret, which the flow's approval needs.
    """

    def ask(*args):
        return ff("--url", url, *args, env=env)

    def by_id(text):
        return sorted(documents(text), key=lambda row: row["execution_id"])

    def within_rows(old, new, where):
        if has_other_runs and isinstance(old, list):
            key = next(iter(old[0]))
            new = [row for row in new if any(row[key] == recorded[key] for recorded in old)]
        within(old, new, where)

    within_rows(by_id((was / "list.jsonl").read_text()), by_id(ask("list", "--all", "-o", "jsonl")), "list")
    each = []
    for execution in (was / "ids").read_text().split():
        for verb in ("get", "attempts", "events"):
            each += documents(ask(verb, execution, "-o", "json"))
    within(documents((was / "each.json").read_text()), each, "each")
    for name in ("suspended", "flows") if is_import else OTHER_OUTPUT:
        output = ask(*OTHER_OUTPUT[name].split(), "-o", "json")
        within_rows(json.loads((was / f"{name}.json").read_text()), json.loads(output or "null"), name)
    leased = json.loads((was / "leased.json").read_text())
    ask("call", "complete", json.dumps({"handle": leased["handle"], "result_payload": "b2s="}))
    if ask("result", leased["execution_id"]) != "ok":
        problems.append("the result of an attempt that had been leased is not there")
    if not is_import:
        ask("approve", (was / "suspended.id").read_text().strip(), "--by", "ann")
    # Runs that the release tagged are found by tag along with new runs, whether or not their tags changed since.
    tagged = [row["execution_id"] for row in documents((was / "list.jsonl").read_text()) if "customer" in row["tags"]]
    ask("tags", tagged[3], "app.seen=1")
    tagged.append(ask("submit", "job", "--tag", "customer=acme").strip())
    found = [row["execution_id"] for row in by_id(ask("list", "--tag", "customer=acme", "--all", "-o", "jsonl"))]
    if found != sorted(tagged):
        problems.append(f"list --tag: {found}, expected {sorted(tagged)}")


def shifted_clock(work, offset_s):
    """The environment of programs whose clock is ahead by that offset."""
    shim = ["cc", "-shared", "-fPIC", "-O1", str(HERE / "clock.c"), "-o", str(work / "clock.so"), "-ldl"]
    subprocess.run(shim, check=True)
    asan = os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
    env = dict(os.environ, LD_PRELOAD=str(work / "clock.so"), CLOCK_OFFSET=str(offset_s), ASAN_OPTIONS=asan)
    env["FF_DEV_MODE"] = "1"  # these servers need not survive a crash
    return env


def unpack(archive, work):
    """The folder of a store, and the environment in which a few minutes have gone by since it was written."""
    with tarfile.open(archive) as packed:
        packed.extractall(work)
    was = work / "compat"
    return was, shifted_clock(work, int(max(path.stat().st_mtime for path in was.iterdir()) + 300 - time.time()))


def expect_format(url, expected, when):
    if (found := oldest_format(url)) != expected:
        problems.append(f"{when}, the store accepts engines from format {found}, expected {expected}")


def read_before_migration(url, env):
    """A command that only reads names the command to run, and leaves the store as it is."""
    before = oldest_format(url)
    look = subprocess.run([FF, "--url", url, "list"], capture_output=True, text=True, env=env, timeout=120)
    if before < SHARED_FORMAT and (look.returncode != 5 or "ff schema" not in look.stderr):
        problems.append(f"ff list of a store that waits for its migration: exit {look.returncode}: {look.stderr}")
    expect_format(url, before, "after ff list")


def compare_upgraded(was, url, env):
    """The store is upgraded only on request."""
    before = oldest_format(url)
    read_before_migration(url, env)
    ff("--url", url, "limit", "delete", "nothing", env=env, ok=False)
    expect_format(url, before, "after a write")
    ff("--url", url, "schema", "upgrade", env=env)
    compare(was, url, env)


def compare_after_first_write(was, url, env):
    """No older server is connected, so the first writer migrates the store, as far as the last release can follow."""
    before = oldest_format(url)
    read_before_migration(url, env)
    ff("--url", url, "limit", "delete", "nothing", env=env)
    expect_format(url, max(before, SHARED_FORMAT), "after a write")
    compare(was, url, env)


def file(release, work):
    was, env = unpack(release / "store.tar.gz", work)
    compare(was, f"sqlite:{was}/store.db", env)


def crashed(release, work):
    was, env = unpack(release / "crashed.tar.gz", work)
    url = f"sqlite:{was}/store.db"
    ff("--url", url, "schema", "upgrade", env=env)  # opens it for writing, which recovers the log
    compare(was, url, env)


def restored(release, work, dump):
    was, env = unpack(release / "store.tar.gz", work)
    url = f"sqlite:{work}/restored.db"
    ff("--url", url, "restore", str(was / dump), env=env)
    compare(was, url, env)


def imported(release, work):
    """The exports are those of the recorded SQLite store."""
    was, env = unpack(release / "store.tar.gz", work)
    with tarfile.open(release / "export.tar.gz") as packed:
        packed.extractall(work / "exports")
    url = f"sqlite:{work}/imported.db"
    for export in sorted(work.glob("exports/compat/*.jsonl")):
        ff("--url", url, "import", str(export), env=env)

    def without_event_id(fields):
        """An imported event gets the next ID of the store."""
        return {name: value for name, value in fields.items() if name != "event_id"}

    each = json.dumps(documents((was / "each.json").read_text()))
    (was / "each.json").write_text("\n".join(map(json.dumps, json.loads(each, object_hook=without_event_id))))
    compare(was, url, env, is_import=True)


@contextlib.contextmanager
def empty_postgres(work, env):
    """Yields the URL of an empty database on a new server."""
    postgres = Postgres(work, "--fsync=off")
    postgres.environment, postgres.stop_signal = env or {}, signal.SIGQUIT
    with running(postgres):
        postgres.sql("CREATE DATABASE app")
        yield f"postgres://app@127.0.0.1:{postgres.port}/app"


def psql(url, *args):
    subprocess.run([program("psql"), "-qX", "-v", "ON_ERROR_STOP=1", *args, url], check=True, stdout=subprocess.DEVNULL)


@contextlib.contextmanager
def postgres_server(release, work, archive="postgres.tar.gz"):
    """Starts a server with the release's data. Yields its URL, the release's responses and the environment."""
    was, env = unpack(release / archive, work)
    with empty_postgres(work, env) as url:
        psql(url, "-f", str(was / "store.sql"))
        yield url, was, env


@contextlib.contextmanager
def valkey_in(folder, env):
    """Yields the URL of a server that loads and saves store.rdb in the folder."""
    valkey = Valkey(folder.parent, "--appendonly", "no", "--dir", str(folder), "--dbfilename", "store.rdb")
    valkey.environment = env or {}
    with running(valkey):
        yield valkey.url


@contextlib.contextmanager
def valkey_server(release, work, archive="valkey.tar.gz"):
    """The same for Valkey."""
    was, env = unpack(release / archive, work)
    with valkey_in(was, env) as url:
        yield url, was, env


@contextlib.contextmanager
def ff_server(store_url, env):
    """Yields the URL and the process of an ff-server on the store."""
    with temporary_folder() as work, running(FfServer(store_url, work / "server.log", env)) as server:
        yield server.origin, server.process


@contextlib.contextmanager
def sharded_store(release, work, archive="sharded.tar.gz"):
    with valkey_server(release, work, archive) as (url, was, env):
        yield url + SHARDS, was, env


STORE_SERVERS = {"postgres": postgres_server, "valkey": valkey_server, "sharded": sharded_store}


def served(server):
    def run(release, work):
        with server(release, work) as (url, was, env):
            if release.name in NEED_SCHEMA_UPGRADE:
                compare_upgraded(was, url, env)
            else:
                compare_after_first_write(was, url, env)

    return run


KINDS = {
    "offers": offers,
    "file": file,
    "crashed": crashed,
    "backup": lambda release, work: restored(release, work, "store.ffdump"),
    "portable": lambda release, work: restored(release, work, "portable.ffdump"),
    "export": imported,
    **{store: served(server) for store, server in STORE_SERVERS.items()},
}


def main():
    _, release, kind = sys.argv
    with temporary_folder() as work:
        isolate_home(work)
        KINDS[kind](HERE / release, work)
    print("\n".join(problems[:20]))
    print(f"{len(problems)} differences")
    return bool(problems)


if __name__ == "__main__":
    sys.exit(main())
