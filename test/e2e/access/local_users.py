"""Without a token, only the server's own user and root can use it. The test needs root to act as other users."""

from __future__ import annotations

import contextlib
import ctypes
import errno
import os
import platform
import re
import shutil
import signal
import socket
import struct
import subprocess
import sys
from typing import TYPE_CHECKING

from servers import FfServer, paused, run_cases, running, until

if TYPE_CHECKING:
    import pathlib
    from collections.abc import Iterator

OWNER, STRANGER = 61001, 61002
SUBMIT = b'POST /v1/runs HTTP/1.1\r\nHost: localhost\r\nContent-Length: 15\r\n\r\n{"task": "pay"}'


@contextlib.contextmanager
def acting_as(user: int) -> Iterator[None]:
    """A socket belongs to the user that created it."""
    os.seteuid(user)
    try:
        yield
    finally:
        os.seteuid(0)


def connect_as(user: int, port: int, host: str = "127.0.0.1") -> socket.socket:
    with acting_as(user):
        connection = socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET)
    connection.settimeout(120)
    connection.connect((host, port))
    return connection


def get_as(user: int, port: int, path: str, host: str = "127.0.0.1", token: str = "") -> tuple[int, str]:
    with connect_as(user, port, host) as connection:
        headers = f"Host: localhost\r\nAuthorization: Bearer {token}\r\nConnection: close"
        connection.sendall(f"GET {path} HTTP/1.1\r\n{headers}\r\n\r\n".encode())
        response = connection.makefile().read()
    return int(response.split()[1]), response


def server_of_owner(work: pathlib.Path, host: str = "127.0.0.1", **settings: str) -> FfServer:
    """Runs a copy of the program, because the build folder may be private."""
    work.chmod(0o755)
    program = shutil.copy(os.environ["FFSERVER"], work)
    server = FfServer("memory:", work / "server.log", settings, program=program, folder=work, any_port=True)
    server.command[-1] = f"{host}:0"
    server.command[:0] = ["setpriv", f"--reuid={OWNER}", f"--regid={OWNER}", "--clear-groups"]
    return server


def only_the_owner_and_root_are_admitted(work: pathlib.Path) -> None:
    with running(server_of_owner(work)) as server:
        for path in ("/v1/runs", "/metrics", "/"):
            assert [get_as(user, server.port, path)[0] for user in (OWNER, 0, STRANGER)] == [200, 200, 403], path
        assert f"only user {OWNER} can connect; set FF_API_TOKEN" in get_as(STRANGER, server.port, "/v1/runs")[1]
        assert '"code":"forbidden"' in get_as(STRANGER, server.port, "/v1/runs")[1]  # so no SDK blames a scope
        assert [get_as(STRANGER, server.port, path)[0] for path in ("/healthz", "/readyz")] == [200, 200]


def ipv6_sockets_are_identified(work: pathlib.Path) -> None:
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        print("skipped: this system has no IPv6 loopback address")
        return
    for listen, host in (("[::1]", "::1"), ("127.0.0.1", "::ffff:127.0.0.1")):
        with running(server_of_owner(work, listen)) as server:
            assert [get_as(user, server.port, "/v1/runs", host)[0] for user in (OWNER, STRANGER)] == [200, 403], host


def closed_socket_does_not_count_as_root(work: pathlib.Path) -> None:
    with running(server_of_owner(work)) as server:
        with paused(server):
            with connect_as(STRANGER, server.port) as closed:
                closed.sendall(SUBMIT)
            half_closed = connect_as(OWNER, server.port)
            half_closed.sendall(SUBMIT)
            half_closed.shutdown(socket.SHUT_WR)
        with half_closed:
            assert half_closed.makefile().readline().startswith("HTTP/1.1 20")
        until(lambda: 'path="/v1/runs",status="403"} 1' in get_as(0, server.port, "/metrics")[1], "the rejection")
        assert len(server.ask("GET", "/v1/runs")[1]["runs"]) == 1


def token_or_setting_admits_other_users(work: pathlib.Path) -> None:
    for settings in ({"FF_API_TOKEN": "shared"}, {"FF_ALLOW_UNAUTHENTICATED": "1"}):
        with running(server_of_owner(work, **settings)) as server:
            assert get_as(STRANGER, server.port, "/v1/runs", token="shared")[0] == 200


# ---- the consoles of ff, and systems that can't identify users ----


def deny_netlink() -> None:
    """Installs a seccomp filter like that of systemd's RestrictAddressFamilies. The process then resembles macOS."""
    load, jump_if_equal, finish, fail, allow = 0x20, 0x15, 0x06, 0x50000, 0x7FFF0000
    set_seccomp, filter_mode, call_offset, family_offset = 22, 2, 0, 16
    instructions = [
        (load, 0, 0, call_offset),
        (jump_if_equal, 0, 3, {"x86_64": 41, "aarch64": 198}[platform.machine()]),  # socket()
        (load, 0, 0, family_offset),
        (jump_if_equal, 0, 1, socket.AF_NETLINK),
        (finish, 0, 0, fail | errno.EAFNOSUPPORT),
        (finish, 0, 0, allow),
    ]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *one) for one in instructions))
    program = struct.pack("HP", len(instructions), ctypes.addressof(code))
    assert ctypes.CDLL(None).prctl(set_seccomp, ctypes.c_ulong(filter_mode), program) == 0


def without_lookups(*command: str) -> list[str]:
    return [sys.executable, "-B", __file__, "--deny-netlink", *command]


@contextlib.contextmanager
def console_of(work: pathlib.Path, command: list[str]) -> Iterator[tuple[int, str]]:
    """Yields the port and the token of the URL that the command prints."""
    log = work / "console.log"
    with log.open("w") as output, subprocess.Popen(command, cwd=work, stdout=output, stderr=output) as process:
        try:
            found = until(lambda: re.search(r"http://127.0.0.1:(\d+)/?(?:#token=(\w+))?\n", log.read_text()), "a URL")
            yield int(found[1]), found[2] or ""
        finally:
            process.send_signal(signal.SIGINT)


def consoles_are_private(work: pathlib.Path) -> None:
    (work / "jobs.txt").write_text("sleep 600\n")
    for arguments in (["dev", "--port", "0", "--memory"], ["run", "jobs.txt", "--console"]):
        with console_of(work, [os.environ["FF"], *arguments]) as (port, token):
            assert (token, get_as(0, port, "/v1/runs")[0], get_as(STRANGER, port, "/v1/runs")[0]) == ("", 200, 403)
        with console_of(work, without_lookups(os.environ["FF"], *arguments)) as (port, token):
            assert [get_as(0, port, "/v1/runs", token=sent)[0] for sent in (token, "")] == [200, 401]


def commands_find_the_token_of_ff_dev(work: pathlib.Path) -> None:
    with console_of(work, without_lookups(os.environ["FF"], "dev", "--port", "0", "--memory")) as (_, token):
        submit = [os.environ["FF"], "submit", "greet", "-p", "Ada", "--wait"]
        assert "hello Ada" in subprocess.check_output(submit, cwd=work, text=True)
        assert token in subprocess.check_output([os.environ["FF"], "open"], cwd=work, text=True)
    assert not (work / ".flowfabric").exists()


def server_needs_a_token_without_lookups(work: pathlib.Path) -> None:
    command = without_lookups(os.environ["FFSERVER"], "--listen", "127.0.0.1:0", "--store-url", "memory:")
    done = subprocess.run(command, cwd=work, capture_output=True, text=True, check=False, timeout=120)
    assert (done.returncode, "set FF_API_TOKEN for the server and its clients" in done.stderr) == (1, True), done
    for name in ("FF_API_TOKEN", "FF_ALLOW_UNAUTHENTICATED"):
        subprocess.run([*command, "--check-config"], env=os.environ | {name: "1"}, check=True)


if __name__ == "__main__":
    if sys.argv[1:2] == ["--deny-netlink"]:
        deny_netlink()
        os.execv(sys.argv[2], sys.argv[2:])
    if os.geteuid() != 0:
        print("skipped: only root can act as other users")
        sys.exit(77)
    run_cases(
        [
            only_the_owner_and_root_are_admitted,
            ipv6_sockets_are_identified,
            closed_socket_does_not_count_as_root,
            token_or_setting_admits_other_users,
            consoles_are_private,
            commands_find_the_token_of_ff_dev,
            server_needs_a_token_without_lookups,
        ]
    )
