"""One table of store URLs and settings gives the same result in every program.

usage: store_urls.py [DRIVER...]

A driver submits one run to the store in its last argument. Without one, this tests ff, ff-server, ff_open and Python.
"""

import contextlib
import os
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

from servers import Postgres, Valkey, ff_output, free_port, is_listening, isolate_home, running, temporary_folder, until

# A program gets a store, or None to let the variables select it. It returns its error, or "" if it has submitted.
Program = Callable[[str | None, dict[str, str]], str]
PYTHON = "import sys, flowfabric; flowfabric.App(sys.argv[1]).remote('probe').submit()"


def run(command: list[str], variables: dict[str, str]) -> str:
    done = subprocess.run(command, env=os.environ | variables, capture_output=True, text=True, timeout=300, check=False)
    return f"exit {done.returncode}: {done.stderr}" if done.returncode else ""


def driver(*command: str) -> Program:
    return lambda store, variables: run([*command] if store is None else [*command, store], variables)


def command_line(store: str | None, variables: dict[str, str]) -> str:
    return run([os.environ["FF"], "submit", "probe", *([] if store is None else ["--url", store])], variables)


def server(store: str | None, variables: dict[str, str]) -> str:
    port = free_port()
    command = [os.environ["FFSERVER"], "--listen", f"127.0.0.1:{port}"]
    command += [] if store is None else ["--store-url", store]
    environment = os.environ | variables | {"FF_SHUTDOWN_GRACE_MS": "300"}
    with subprocess.Popen(command, env=environment, stderr=subprocess.PIPE, text=True) as process:
        until(lambda: process.poll() is not None or is_listening(port), "the server to start or exit")
        if process.poll() is not None:
            return f"exit {process.returncode}: {process.stderr.read()}"
        error = command_line(f"http://127.0.0.1:{port}", {})
        process.terminate()
        return error


def count_runs(store: str) -> int:
    if store.startswith("sqlite:") and not Path(store.removeprefix("sqlite:")).exists():
        return 0
    return len(ff_output("--url", store, "list", "--limit", "1000", "-o", "jsonl").splitlines())


@contextlib.contextmanager
def empty_directory(work: Path):
    folder = tempfile.mkdtemp(dir=work)
    with contextlib.chdir(folder):
        isolate_home(folder)
        yield


def check(name: str, program: Program, store: str | None, variables: dict[str, str], expected: str) -> None:
    """`expected` is the plain URL of the store that gets the run, or a part of the error."""
    case = f"{name} with {store!r} and {variables}"
    is_error = not expected.startswith(("sqlite:", "postgres://", "valkey://"))
    before = 0 if is_error else count_runs(expected)
    error = program(store, variables)
    files = [path for path in Path().rglob("*") if path.is_file() and path.suffix not in (".log", ".users")]
    if is_error:
        assert expected in error, f"{case}: {error or 'succeeded'}"
        assert "hunter2" not in error, f"{case}: {error}"
    else:
        assert not error, f"{case}: {error}"
        assert count_runs(expected) == before + 1, case
    assert expected.startswith("sqlite:") or not files, f"{case} created {files}"


def urls(postgres: Postgres, valkey: Valkey) -> list[tuple[str, dict[str, str], str]]:
    address = postgres.url.partition("://")[2]
    plain_valkey = f"valkey://127.0.0.1:{valkey.port}/2?wait=0"
    keywords = f"host=127.0.0.1 port={postgres.port} user=app password='a \\'&b' dbname=postgres TimeZone=UTC"
    table = [
        ("shop.db", "sqlite:shop.db"),
        ("./jobs", "sqlite:jobs"),
        ("sqlite:jobs", "sqlite:jobs"),
        ("sqlite:shop.db?pool=2", "sqlite:shop.db"),
        ("sqlite:file:my%20shop.db", "sqlite:my shop.db"),
        (f"postgresql+psycopg://{address}", postgres.url),
        (f"jdbc:postgresql://{address}\n", postgres.url),
        (f"POSTGRES://{address}", postgres.url),
        (keywords, postgres.url),
        (f"redis://127.0.0.1:{valkey.port}?db=2&socket_timeout=5&wait=0", plain_valkey),
        ("", "empty"),
        ("undefined", '"undefined" is not a file name or a URL'),
        ("db.internal", "http://db.internal:9090 for a server"),
        ("localhost:9090", "did you mean http://localhost:9090?"),
        (":memory:", "write memory:"),
        ("sqllite:shop.db", "not a file name or a supported URL"),
        ("shop.db\n", "not a file name or a URL"),
        ("sqlite:///missing/shop.db", "write sqlite:missing/shop.db or sqlite:/missing/shop.db"),
        ("sqlite:shop.db ", "ends with a space"),
        ("sqlite:shop.db?poll=2", "unknown parameter `poll`"),
        ("mysql://app:hunter2@db/shop", "unknown store scheme `mysql:`"),
        ("app:hunter2@db/shop", "not a file name or a supported URL"),
        ("postgres://app:hunter2/shop", "URL is not valid"),
    ]
    return [(url, {}, expected) for url, expected in table] + [
        ("shop.db", {"FF_RETENTON_MS": "5000"}, "rename it to FF_RETENTION_MS"),
        ("shop.db", {"FF_BLOG": "1", "FF_DEMO_MODE": "1"}, "sqlite:shop.db"),
    ]


def settings(postgres: Postgres, valkey: Valkey) -> list[tuple[None, dict[str, str], str]]:
    names = "FF_URL", "FF_STORE_URL", "FF_POSTGRES_URL"
    on_valkey = {"FF_BACKEND": "valkey", "FF_HOST": "127.0.0.1", "FF_PORT": str(valkey.port), "FF_DEV_MODE": "1"}
    table = [
        ({}, "sqlite:flowfabric.db"),
        *(({name: postgres.url}, postgres.url) for name in names),
        *(({name: ""}, f"{name} is empty") for name in (*names, "FF_BACKEND", "FF_SQLITE_PATH", "FF_DATA_DIR")),
        ({"FF_SQLITE_PATH": "jobs"}, "sqlite:jobs"),
        (on_valkey, f"valkey://127.0.0.1:{valkey.port}?wait=0"),
        ({"FF_HOST": "127.0.0.1"}, "set FF_BACKEND=valkey"),
        ({"FF_STORE_URI": postgres.url}, "rename it to FF_STORE_URL"),
        ({"FF_URI": postgres.url}, "rename it to FF_URL"),
        ({"ff_store_url": postgres.url}, "rename it to FF_STORE_URL"),
        ({"FF_STORE_URL": "http://127.0.0.1:1"}, "got that of a server"),
        ({"FF_POSTGRES_URL": postgres.url, "FF_SQLITE_PATH": "jobs"}, "name different stores"),
    ]
    return [(None, variables, expected) for variables, expected in table]


def check_unfinished_runs_are_not_stranded(programs: dict[str, Program], postgres: Postgres) -> None:
    """Only the other program's variable can take a deployment to another store unnoticed."""
    shared = {"ff": "FF_STORE_URL", "ff_open": "FF_STORE_URL", "ff-server": "FF_URL"}
    run_id = ff_output("submit", "probe")
    for name, variable in shared.items():
        error = programs[name](None, {variable: postgres.url})
        assert f"{variable} selects postgres://" in error, error
        assert "flowfabric.db has unfinished runs" in error, error
    assert not programs["ff_open"](None, {"FF_URL": postgres.url})
    ff_output("cancel", run_id)
    for name, variable in shared.items():
        assert not programs[name](None, {variable: postgres.url})


def check_job_files_keep_their_store(postgres: Postgres) -> None:
    Path("jobs.txt").write_text("echo ran >>ledger\n")
    for variables in {}, {"FF_STORE_URL": postgres.url}:
        assert not run([os.environ["FF"], "run", "jobs.txt"], variables)
    assert Path("ledger").read_text() == "ran\n"


def main() -> None:
    os.environ["FLOWFABRIC_SERVER"] = os.environ["FFSERVER"]
    programs = {"the driver": driver(*sys.argv[1:])} if sys.argv[1:] else {}
    native = {} if programs else {"ff": command_line, "ff-server": server, "ff_open": driver(os.environ["FF_C_SUBMIT"])}
    programs = programs or {**native, "Python": driver(sys.executable, "-c", PYTHON)}
    with temporary_folder() as work, running(Postgres(work)) as postgres, running(Valkey(work)) as valkey:
        for store in postgres.url, *(f"valkey://127.0.0.1:{valkey.port}/{db}?wait=0" for db in (0, 2)):
            ff_output("--url", store, "schema")
        cases = [(name, programs[name], *row) for name in programs for row in urls(postgres, valkey)]
        cases += [(name, native[name], *row) for name in native for row in settings(postgres, valkey)]
        for case in cases:
            with empty_directory(work):
                check(*case)
        if native:
            with empty_directory(work):
                check_unfinished_runs_are_not_stranded(native, postgres)
            with empty_directory(work):
                check_job_files_keep_their_store(postgres)
    print(f"cases: {len(cases)} tried, 0 failed")


main()
