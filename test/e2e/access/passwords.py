"""No output of ff or ff-server contains the password of a URL, and no URL is taken for a file name."""

from __future__ import annotations

import os
import subprocess
from typing import TYPE_CHECKING

from servers import ff, free_port, run_cases

if TYPE_CHECKING:
    import pathlib

PORT = free_port()  # bound by this process, and nothing listens
HOST = f"127.0.0.1:{PORT}"
URLS = [
    f"postgresql+psycopg://app:hunter2@{HOST}/db",
    f"jdbc:postgresql://{HOST}/db?user=app&password=hunter2",
    f"mysql://app:hunter2@{HOST}/db",
    f"POSTGRES://app:hunter2@{HOST}/db",
    f"postgres://app:hunter2@{HOST}/db",
    f"postgres://app@{HOST}/db?password=hunter2&sslpassword=hunter2",
    f"postgres://app@{HOST}/db?Password=hunter2",
    f"postgres://app:hunter2%zz@{HOST}/db",
    f"postgres://app:a@hunter2@{HOST}/db",
    f"postgres://app:hunter2/hunter2@{HOST}/db",
    f"postgres://app:a?hunter2&b@{HOST}/db",
    f"postgres://app:a?writers=hunter2@{HOST}/db",
    f"postgres://{HOST}/hunter2@{HOST}/db",  # the user 127.0.0.1, with a password that begins like a port
    f"postgres:/app:hunter2@{HOST}/db",
    f"redis://:hunter2@{HOST}",
    f"redis://:a?hunter2&b@{HOST}",
    f"redis://:a?mode=hunter2@{HOST}",
    "redis://app:hunter2",
    f"redis://{HOST}?password=hunter2",
    f"http://app:hunter2@{HOST}",
    f"http://{HOST}?password=hunter2",
    f"sqlite:postgres://app:hunter2@{HOST}/db",
    f"sqlite://app:hunter2@{HOST}/db",
    f"host=127.0.0.1 port={PORT} password=hunter2",
    f"host=127.0.0.1 port={PORT} password='a hunter2:b'",
    f"app:hunter2@{HOST}/db",
]


def assert_no_password(command: list[str]) -> None:
    """The command fails without printing the password."""
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode > 0, done
    assert "hunter2" not in done.stdout + done.stderr, done


def server_output(arguments: list[str], **variables: str) -> str:
    """Everything that a server prints, which either exits or reports that it waits for its store."""
    command, env = [os.environ["FFSERVER"], "--listen", "127.0.0.1:0", *arguments], {**os.environ, **variables}
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, env=env) as server:
        assert server.stdout
        first = server.stdout.readline()
        warning = ""
        if "ignoring unknown environment variables" in first:  # the test runner's own FF_ variables
            warning, first = first, server.stdout.readline()
        server.terminate()
        assert first
        return warning + first + server.stdout.read()


def as_store_url(work: pathlib.Path) -> None:
    """However the URL is written."""
    os.chdir(work)
    checked = 0
    for url in URLS:
        for command in (["doctor"], ["-o", "json", "doctor"], ["submit", "mail"], ["backup", "out"]):
            assert_no_password([os.environ["FF"], "--url", url, *command])
        assert_no_password([os.environ["FF"], "move", "-y", url, url])
        assert "hunter2" not in server_output(["--store-url", url]), url
        checked += 1
    assert checked == 26
    assert not [path for path in work.rglob("*") if "hunter2" in str(path)]


def in_the_wrong_place(work: pathlib.Path) -> None:
    """As a command, an extra argument or a file name."""
    os.chdir(work)
    url, store = URLS[0], ["--url", "sqlite:store.db"]
    assert ff(*store, "submit", "mail").returncode == 0
    commands = [[url], [*store, "list", url], [*store, "get", url], [*store, f"--store={url}", "list"], ["run", url]]
    commands += [[*store, verb, url] for verb in ("backup", "restore", "import")]
    for command in commands:
        assert_no_password([os.environ["FF"], *command])
    assert len(commands) == 8
    assert "expected the path of a file, got a postgresql+psycopg URL" in ff(*store, "backup", url).stderr
    for arguments in ([url], [f"--url={url}"], ["--backend", url], ["--listen", url], ["--env-file", url]):
        assert "hunter2" not in server_output(arguments), arguments
    assert "got a URL" in server_output([], FF_SQLITE_PATH=url)
    assert "hunter2" not in server_output([], FF_BACKEND="postgres", FF_POSTGRES_URL=url)


run_cases([as_store_url, in_the_wrong_place])
