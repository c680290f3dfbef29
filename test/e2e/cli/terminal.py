"""Runs ff on a pseudo-terminal and on a pipe, and compares the bytes that each receives."""

import base64
import json
import os
import pathlib
import pty
import shlex
import subprocess
import sys
import tty

FF = sys.argv[1]
RESET = b"\x1b[0m"

# (name, what the run wrote, what a terminal receives)
CASES = [
    ("clear screen", b"a\x1b[2J\x1b[Hb", b"ab"),
    ("text", "é 日本 🙂\tx\n".encode(), "é 日本 🙂\tx\n".encode()),
    ("colors", b"\x1b[1;31ma\x1b[38:2::1:2:3mb\x1b[m", b"\x1b[1;31ma\x1b[38:2::1:2:3mb\x1b[m" + RESET),
    ("private sequence ending in m", b"a\x1b[>4;2mb\x1b[?1049hc", b"abc"),
    ("overlong color", b"a\x1b[" + b"1;" * 70 + b"mb", b"ab"),
    ("title ended by BEL", b"a\x1b]0;title\x07b", b"ab"),
    ("clipboard ended by ST", b"a\x1b]52;c;aGk=\x1b\\b", b"ab"),
    ("DCS, APC, PM and SOS", b"a\x1bP$qm\x1b\\b\x1b_x\x1b\\c\x1b^x\x1b\\d\x1bXx\x1b\\e", b"abcde"),
    ("unterminated string", b"a\x1b]0;title\nb", b"a\nb"),
    ("reset and character set", b"a\x1bcb\x1b(0c", b"abc"),
    ("ESC inside a sequence", b"a\x1b\x1b[2Jb\x1b[3\x1b[2Jc", b"abc"),
    ("C1 in UTF-8", "a\u009b2Jb\u009d0;title\u009cc\u0085d".encode(), b"abcd"),
    ("C1 as single bytes", b"a\x9b2Jb\xe2\x9bc", b"a?2Jb?c"),
    ("C0 and DEL", b"a\x00\x05\x07\x08\x0c\x0e\x7fb", b"ab"),
    ("carriage returns", b"a\r\nb\rc\n\n", b"a\nb\nc\n\n"),
    ("bidirectional controls", "a\u202eb\u2066c".encode(), b"abc"),
    ("ends inside a sequence", b"a\x1b[3", b"a"),
    ("ends inside a character", b"a\xe6\x97", b"a?"),
]


def on_pipe(*args: str) -> bytes:
    return subprocess.run([FF, "-q", *args], stdout=subprocess.PIPE, check=True).stdout


def on_terminal(*args: str) -> bytes:
    reader, writer = pty.openpty()
    tty.setraw(writer)
    received = b""
    with subprocess.Popen([FF, "-q", *args], stdout=writer) as process:
        os.close(writer)
        try:
            while chunk := os.read(reader, 65536):
                received += chunk
        except OSError:  # Linux reports the end of a pseudo-terminal as EIO
            pass
    os.close(reader)
    assert process.returncode == 0, args
    return received


def call(operation: str, **arguments: object) -> bytes:
    return on_pipe("call", operation, json.dumps(arguments))


def encode(data: bytes) -> str:
    return base64.b64encode(data).decode()


def start_run(payload: bytes, *options: str) -> tuple[str, object]:
    pathlib.Path("payload").write_bytes(payload)
    run = on_pipe("submit", "job", "--lane=jobs", "@payload", *options).decode().strip()
    claimed = call("claim_task", lane_ids=["jobs"], worker_id="w", worker_instance_id="w1", lease_ttl_ms=600000)
    return run, json.loads(claimed)["task"]["handle"]


def check_case(name: str, written: bytes, expected: bytes) -> None:
    run, handle = start_run(written, "--key", name)
    # One byte in each frame splits every sequence and character, except in the one long case.
    size = 1 if len(written) < 100 else 50
    frames = [{"bytes": encode(written[at : at + size])} for at in range(0, len(written), size)]
    call("append_frames", handle=handle, frames=frames)
    call("complete", handle=handle, result_payload=encode(written))
    for command in (["tail", run], ["tail", run, "--follow"], ["input", run], ["result", run]):
        assert (got := on_terminal(*command)) == expected, (name, command, got)
        assert (got := on_terminal(*command, "--raw")) == written, (name, command, got)
        assert (got := on_pipe(*command)) == written, (name, command, got)
    assert (got := on_terminal("submit", "job", "--key", name, "--wait")) == expected, (name, got)


def check_json() -> None:
    """JSON has the same value on a terminal, with the controls escaped."""
    text = "a\u009b2J\u202eb"
    run, handle = start_run(b"", "--tag", f"app.note={text}")
    patch = json.dumps({"note": text}, ensure_ascii=False).encode()
    call("append_frame", handle=handle, bytes=encode(patch), mode="summary", patch_kind="json-merge-patch")
    for command in (["get", run, "--json"], ["summary", run], ["summary", run, "--json"]):
        piped, shown = on_pipe(*command), on_terminal(*command)
        assert text.encode() in piped, (command, piped)
        assert shown.isascii(), (command, shown)
        assert json.loads(shown) == json.loads(piped), command


def check_echoed_arguments() -> None:
    assert on_terminal("workers", "dead", "a\u202eb") == b"a b  not registered\n"
    assert b"\x1b" not in on_terminal("backup", "a\x1b[2Jb.db")


def check_suggested_cursor() -> None:
    """The queue of a job file's line is part of the cursor that `ff list --run` suggests."""
    pathlib.Path("jobs.txt").write_text('{"command": "true", "lane": "a;b$x"}\n' * 2)
    on_pipe("run", "jobs.txt")
    first = subprocess.run([FF, "list", "--run=jobs.txt", "--limit=1"], capture_output=True, text=True, check=True)
    cursor = first.stderr.rpartition("--cursor ")[2].strip()
    rest = subprocess.check_output(f"{shlex.quote(FF)} list --run jobs.txt --json --cursor {cursor}", shell=True)
    assert len(json.loads(rest)) == 1, (cursor, rest)


def main() -> None:
    checked = 0
    for case in CASES:
        check_case(*case)
        checked += 1
    assert checked == 18
    check_json()
    check_echoed_arguments()
    check_suggested_cursor()


if __name__ == "__main__":
    main()
