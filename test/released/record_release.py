#!/usr/bin/env python3
"""Records what a release offers and stores in test/released/COMMIT, for the tests in this folder.

usage: FF=… FFSERVER=… record_release.py COMMIT [PART …]
FF and FFSERVER are programs built from that commit.
Without a PART, records all of them except unraised_FORMAT_STORE. Such a part is the recorded store of an earlier
release, in which this release has left more runs unfinished without raising the format.
"""

import contextlib
import json
import os
import pathlib
import re
import sqlite3
import subprocess
import sys
import tarfile
import tempfile
import time

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))

import check
from released.stored_format import oldest_format
from servers import isolate_home, program, until

ROOT = check.HERE.parent.parent
BUDGET, QUOTA = "11111111-1111-4111-8111-111111111111", "22222222-2222-4222-8222-222222222222"
FORMATS = re.findall(r"\(`(\w+)`\) \| \d+ \| (\d+) ", (ROOT / "doc/reference/stores.md").read_text())
EARLIER_RELEASES = {int(store_format): commit for commit, store_format in FORMATS}
FLOW = """steps:
  a: {run: echo 1}
  b: {needs: a, run: cat "$FF_RESULTS/a"}
  ok: {needs: b, approve: Go?}
  c: {needs: ok, run: echo never}
"""


def offers(release, was):
    names = [operation["name"] for operation in json.loads(check.ff("ops", "-o", "json"))]
    pages = [f"== {name}\n" + check.ff("ops", name).partition("\n")[2] for name in names]
    (release / "operations.txt").write_text("\n".join(pages))
    commands = re.findall(r"^  ((?!ff |echo )[a-z][a-z-]*) ", check.ff("help"), re.M)
    (release / "verbs.txt").write_text("".join(f"  {command} \n" for command in commands))
    options = {
        f"{command} {option}\n"
        for command in commands
        for option in re.findall(r"^ +(?:-\w, )?(--[a-z-]+)", check.ff("help", command), re.M)
    }
    (release / "options.txt").write_text("".join(sorted(options)))
    routes = [f"{method.upper()} {path}\n" for path, methods in check.offered_routes().items() for method in methods]
    (release / "routes.txt").write_text("".join(routes))


def archive_sources(release, name, *paths):
    subprocess.run(["git", "archive", "-o", str(release / name), release.name, *paths], cwd=ROOT, check=True)


def programs(release, was):
    archive_sources(release, "programs.tar.gz", "examples", "include")


def python(release, was):
    paths = ["flowfabric", "examples", "tests/test_examples.py"]
    archive_sources(release, "python.tar.gz", "sdk/conformance", *(f"sdk/python/{path}" for path in paths))


def go(release, was):
    archive_sources(release, "go.tar.gz", "sdk/go", ":!*_test.go")


def create_runs(url, was):
    """Creates runs in every state, a budget, a quota and a flow that waits for an approval."""

    def ask(*args):
        return check.ff("--url", url, *args)

    def call(operation, **args):
        return json.loads(ask("call", operation, json.dumps(args)))

    def claim():
        return call("claim", lane_id="images", worker_id="w", worker_instance_id="w-1", lease_ttl_ms=3_600_000)

    ask("budget", "create", BUDGET, "--limit", "tokens=1000:800")
    ask("budget", "usage", BUDGET, "tokens=300")
    ask("quota", "create", QUOTA, "--concurrent", "2", "--rate", "100")
    for n in range(10):
        tags = ["--tag", "customer=acme", "--tag", f"n={n}"]
        last = ask("submit", "resize", "--lane", "images", "-p", f"photo {n}", "--key", f"photo-{n}", *tags).strip()
    ask("cancel", last)
    ask("submit", "later", "--lane", "images", "--delay", "30d")
    ask("submit", "import", "--lane", "imports", "-p", "row\n" * 20_000)
    call("complete", handle=claim()["handle"], result_payload="ZG9uZQ==")
    call("fail", handle=claim()["handle"], reason="the photo is corrupt")
    handle = claim()["handle"]
    [leased] = check.documents(ask("list", "--state", "active", "-o", "jsonl"))
    (was / "leased.json").write_text(json.dumps({"execution_id": leased["execution_id"], "handle": handle}))
    (was / "flow.yaml").write_text(FLOW)
    with subprocess.Popen([check.FF, "--url", url, "flow", "run", "flow.yaml"], cwd=was) as flow:
        until(lambda: ask("list", "--state", "suspended", "-o", "jsonl"))
        flow.terminate()
    [approval] = check.documents(ask("list", "--state", "suspended", "-o", "jsonl"))
    (was / "suspended.id").write_text(approval["execution_id"])


def populate(url, was):
    """Fills the store, and saves the output that check.compare() expects from later releases."""
    create_runs(url, was)

    def ask(*args):
        return check.ff("--url", url, *args)

    (was / "list.jsonl").write_text(ask("list", "--all", "-o", "jsonl"))
    ids = [row["execution_id"] for row in check.documents((was / "list.jsonl").read_text())]
    (was / "ids").write_text("\n".join(ids))
    each = [ask(command, run, "-o", "json") for run in ids for command in ("get", "attempts", "events")]
    (was / "each.json").write_text("".join(each))
    for name, command in check.OTHER_OUTPUT.items():
        (was / f"{name}.json").write_text(ask(*command.split(), "-o", "json"))


def save(release, name, was, clock_offset_s=0):
    with tarfile.open(release / f"{name}.tar.gz", "w:gz") as archive:
        for path in sorted(was.iterdir()):
            if path.is_file():
                # check.unpack() sets the clock from these times, so they must come from the store's clock.
                os.utime(path, (time.time() + clock_offset_s,) * 2)
                archive.add(path, f"compat/{path.name}")


@contextlib.contextmanager
def sqlite_store(was):
    yield f"sqlite:{was}/store.db"


@contextlib.contextmanager
def postgres_store(was):
    with check.empty_postgres(was.parent, None) as url:
        yield url
        subprocess.run([program("pg_dump"), "-f", str(was / "store.sql"), url], check=True)


@contextlib.contextmanager
def valkey_store(was):
    with check.valkey_in(was, None) as url:  # saves when it is terminated
        yield url


@contextlib.contextmanager
def sharded_store(was):
    with valkey_store(was) as url:
        yield url + check.SHARDS


def store(release, was):
    with sqlite_store(was) as url:
        with check.ff_server(url, None) as (server_url, _):
            populate(server_url, was)
        check.ff("--url", url, "backup", str(was / "store.ffdump"))
        check.ff("--url", url, "backup", str(was / "portable.ffdump"), "--portable")
    save(release, "store", was)


def export(release, was):
    """Exports each flow of the recorded SQLite store, and each run outside a flow."""
    recorded, env = check.unpack(release / "store.tar.gz", was.parent / "store")
    runs = check.documents((recorded / "list.jsonl").read_text())
    for number, name in enumerate(sorted({run["flow_id"] or run["execution_id"] for run in runs})):
        check.ff("--url", f"sqlite:{recorded}/store.db", "export", name, str(was / f"{number}.jsonl"), env=env)
    save(release, "export", was)


def crashed(release, was):
    """Holds SQLite's write lock while the server works, so that everything stays in the redo log."""
    with check.ff_server(f"sqlite:{was}/store.db", None) as (url, server):
        blocker = sqlite3.connect(was / "store.db", isolation_level=None, timeout=30)
        blocker.execute("BEGIN IMMEDIATE")
        populate(url, was)
        assert blocker.execute("SELECT count(*) FROM execution").fetchone() == (0,)
        server.kill()
        server.wait()
        # A copy, because reading the files in this process would drop its locks and closing would checkpoint.
        subprocess.run(["cp", "-a", str(was), str(was.parent / "copy")], check=True)
        blocker.close()
    save(release, "crashed", was.parent / "copy")


def on_server(name, open_store):
    def record_part(release, was):
        with open_store(was) as store_url, check.ff_server(store_url, None) as (url, _):
            populate(url, was)
        save(release, name, was)

    return record_part


def leave_runs_in_flight(release, was, store_url, env):
    with tarfile.open(release / "python.tar.gz") as archive:
        archive.extractall(was.parent)
    with check.ff_server(store_url, env) as (url, server):
        check.ff("--url", url, "limit", "set", "printer", "--open", "1")
        worker_env = dict(env, PYTHONPATH=str(was.parent / "sdk/python"))
        worker = subprocess.run([sys.executable, check.HERE / "in_flight.py", "start", url], cwd=was, env=worker_env)
        assert worker.returncode == -9
        server.kill()


def in_flight(name, open_store):
    def record_part(release, was):
        with open_store(was) as store_url:
            leave_runs_in_flight(release, was, store_url, dict(os.environ))
        save(release, f"in_flight_{name}", was)

    return record_part


def unraised(store_format, name):
    def record_part(release, was):
        with check.STORE_SERVERS[name](check.HERE / EARLIER_RELEASES[store_format], was.parent) as (url, _, env):
            leave_runs_in_flight(release, was, url, env)
            assert oldest_format(url) == store_format
            if name == "postgres":
                subprocess.run([program("pg_dump"), "-f", str(was / "store.sql"), url], check=True)
        save(release, f"unraised_{store_format}_{name}", was, int(env["CLOCK_OFFSET"]))

    return record_part


PARTS = {
    "offers": offers,
    "programs": programs,
    "python": python,
    "go": go,
    "store": store,
    "export": export,
    "crashed": crashed,
    "postgres": on_server("postgres", postgres_store),
    "valkey": on_server("valkey", valkey_store),
    "sharded": on_server("sharded", sharded_store),
    "in_flight_sqlite": in_flight("sqlite", sqlite_store),
    "in_flight_postgres": in_flight("postgres", postgres_store),
    "in_flight_valkey": in_flight("valkey", valkey_store),
    "in_flight_sharded": in_flight("sharded", sharded_store),
}
UNRAISED_PARTS = {
    f"unraised_{store_format}_{name}": unraised(store_format, name)
    for store_format in EARLIER_RELEASES
    for name in check.STORE_SERVERS
}


def record(commit, parts):
    """Returns whether there were problems."""
    release = check.HERE / commit
    release.mkdir(exist_ok=True)
    os.environ["FF_DEV_MODE"] = "1"
    for part in parts:
        with tempfile.TemporaryDirectory() as folder:
            was = pathlib.Path(folder, "compat")
            was.mkdir()
            was.parent.chmod(0o755)  # for PostgreSQL's user
            isolate_home(folder)
            (PARTS | UNRAISED_PARTS)[part](release, was)
    print("\n".join(check.problems))
    return bool(check.problems)


if __name__ == "__main__":
    sys.exit(record(sys.argv[1], sys.argv[2:] or PARTS))
