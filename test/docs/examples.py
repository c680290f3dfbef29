#!/usr/bin/env python3
"""Runs the examples of a page of the manual as a reader would, and compares what it shows.

usage: examples.py PAGE.md    or    examples.py PAGE.1: the EXAMPLES of a page for man
       examples.py help [COMMAND…]: what `ff help COMMAND` shows, a directory for each

The fenced blocks of a page run in order, by one shell in an empty directory:
  ```sh       commands, each of which must succeed; one that follows or serves is stopped once it has said something
  ```console  commands behind `$ `, and under each what it prints: … stands for anything; ids and times may differ,
              and so may the space between words. A command that keeps running, such as a stream (FOLLOWS, STAYS), is
              stopped once it has printed that. Any other command must exit with 0, or with the status that a comment
              such as `# exits with 1` names
  ```sql, ```redis  what the functions `sql` and `redis` of servers.sh read; each must succeed
  ```python   saved as the file that its first line names (`# shop.py`); a later command must run or import that file.
              A signature that is not meant to run is marked ```pyi
A block that waits with `ff sleep`, `ff ask` or `ff receive` is the script of a task, which as-task.sh runs and answers.
`ts` blocks and the `node` commands after them are run by test/typescript/docs.py.
Blocks in other languages do not run. Commands that install or build are run by the tests that elsewhere.txt names.
PAGE.sh beside this file, if there is one, is what the page takes for granted; what it calls FLOW or RUN stands where an
example says FLOW or RUN, and its function `before` is called with each command ahead of it. The README of a folder has
the folder's path as its name, such as sdk-python.
A line `<!-- examples: NAME -->` starts a part that runs like a separate page called NAME, in a new shell and directory.
Every host in a URL becomes 127.0.0.1, each port a free one. What changes the machine is refused.
FF and FFSERVER name the programs. Ends with 77 where a program is missing that it needs.
"""

import os
import pathlib
import re
import shlex
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Set
from typing import NamedTuple

from python_blocks import PythonBlocks

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))  # test/integrations runs this without PYTHONPATH

from servers import find_program, free_port, is_listening

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parent.parent
PATIENCE_S = 300.0  # only reports a hang, so it allows for an overloaded machine
MEASURING_S = 600.0  # all workloads of `./dev bench`, one after the other
QUIET_S = 0.3  # a stream that is silent for this long is waiting
FOLLOWS = re.compile(r"(^|\s)(-f|--follow|--watch)(\s|$)|^ff (dev|work)\b|\bff-server$")
STAYS = re.compile(r"^curl -\w*N|^ff flow run\b")  # treated like FOLLOWS if the page shows their output
WAITS = re.compile(r"\bff (sleep|ask|receive)\b")
BACKGROUND = re.compile(r"&\s*(#.*)?$")
PART = re.compile(r"^<!-- examples: ([\w-]+) -->$", re.MULTILINE)
EXIT_STATUS = re.compile(r"#.*\bexits with (\d+)")
PYTHON_WORKER = re.compile(r"-m flowfabric work [^>]*$")  # prints its tasks once it is ready
DEFAULT_PORTS = {"http": "80", "https": "443", "postgres": "5432", "valkey": "6379", "redis": "6379", "valkeys": "6380"}
HOSTS = re.compile(rf"\b({'|'.join(DEFAULT_PORTS)})://([^@/\s'\"]*@)?([\w.-]+)(:\d+)?(?=[/?'\"\s)]|$)")
UUID = r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}"
VARIES = [  # output that varies: its pattern on the page, and what may replace it
    (re.compile(r"…"), r".*?"),
    (re.compile(r"\{fp:\d+\}"), r"\{fp:\d+\}"),
    (re.compile(r"\d+\." + UUID), r"\d+\." + UUID),
    (re.compile(UUID), UUID),
    (re.compile(r"\b1\d{12}\b"), r"1\d{12}"),
    (re.compile(r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d"), r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d"),
    (re.compile(r"\s+"), r"\s*"),
]


KILLED = re.compile(r"^\S+: line \d+: +\d+ Killed .*\n", re.MULTILINE)  # bash prints this with the next command


class Step(NamedTuple):
    line: int
    command: str
    shown: str
    is_python: bool = False  # the command is the source of a Python block


def blocks(text: str) -> Iterator[tuple[int, str, list[str]]]:
    """The line, the language and the lines of each block that runs."""
    begun, language, lines = 0, "", []
    for number, line in enumerate(text.splitlines(), 1):
        if not line.startswith("```"):
            lines.append(line)
        elif begun:
            if language in ("sh", "console", "sql", "redis", "python"):
                yield begun, language, lines
            begun = 0
        else:
            begun, language, lines = number, line[3:].strip(), []


def goes_on(command: str) -> bool:
    """Whether a shell would wait for another line."""
    read = subprocess.run(["bash", "-n", "-c", command], capture_output=True)
    return command.endswith("\\") or read.returncode != 0 or b"here-document" in read.stderr


def steps(text: str) -> Iterator[Step]:
    for first, language, lines in blocks(text):
        script = "\n".join(lines)
        if language == "python":
            yield Step(first + 1, script, "", is_python=True)
            continue
        if language in ("sql", "redis"):
            yield Step(first + 1, f"{language} <<'END'\n{script}\nEND", "")
            continue
        if language == "sh" and WAITS.search(script) and "ff run" not in script:
            yield Step(first + 1, f"sh \"$DOCS/as-task.sh\" <<'END'\n{script}\nEND", "")
            continue
        prompt = "$ " if language == "console" else ""
        at = 0
        while at < len(lines):
            begun = at
            if not lines[at].startswith(prompt):
                sys.exit(f"line {first + 1 + at}: a console block begins with `$ `")
            command = lines[at].removeprefix(prompt)
            at += 1
            while at < len(lines) and goes_on(command):
                command += "\n" + lines[at]
                at += 1
            shown = at
            while at < len(lines) and prompt and not lines[at].startswith(prompt):
                at += 1
            if command.split("#")[0].strip() and not command.startswith("node "):
                yield Step(first + 1 + begun, command, "\n".join(lines[shown:at]).strip())


def pattern(shown: str) -> re.Pattern[str]:
    out, at = "", 0
    while at < len(shown):
        found = next(((m, may) for what, may in VARIES if (m := what.match(shown, at))), None)
        out += found[1] if found else re.escape(shown[at])
        at = found[0].end() if found else at + 1
    return re.compile(out, re.DOTALL)


class Ports(dict[str, str]):
    """Maps the ports on a page to free ports."""

    def __missing__(self, port: str) -> str:
        self[port] = str(free_port())
        return self[port]

    def move(self, text: str) -> str:
        if found := re.search(r"\b(sudo|apt|apt-get|docker|systemctl)\b", text):
            sys.exit(f"an example changes the machine ({found[0]}): list it in elsewhere.txt")
        text = HOSTS.sub(lambda m: f"{m[1]}://{m[2] or ''}127.0.0.1{m[4] or ':' + DEFAULT_PORTS[m[1]]}", text)
        return re.sub(r"\b(127\.0\.0\.1|localhost):(\d+)", lambda m: f"{m[1]}:{self[m[2]]}", text)


class Shell:
    def __init__(self, folder: pathlib.Path, environment: dict[str, str]) -> None:
        self.folder = folder
        self.count = 0
        self.background: set[int] = set()
        self.bash = subprocess.Popen(
            ["bash", "--norc"], stdin=subprocess.PIPE, text=True, cwd=folder / "here", env=environment
        )

    def children(self, but: Set[int] = frozenset()) -> set[int]:
        """Returns all descendants of a process, except the excluded processes and their descendants."""
        table = subprocess.run(["ps", "-eo", "pid=,ppid="], capture_output=True, text=True, check=True).stdout
        parents = {int(pid): int(parent) for pid, parent in (line.split() for line in table.splitlines())}
        found = {self.bash.pid}
        while more := {pid for pid, parent in parents.items() if parent in found} - found - but:
            found |= more
        return found - {self.bash.pid}

    def stop(self, pids: set[int]) -> None:
        for pid in pids:
            try:
                os.kill(pid, signal.SIGTERM)
            except ProcessLookupError:
                continue

    def run(self, command: str, wanted: re.Pattern[str] | None) -> tuple[bool, str]:
        """Returns whether the command behaved as expected, and its output."""
        follows = not BACKGROUND.search(command) and (FOLLOWS.search(command) or (wanted and STAYS.search(command)))
        expected_status = int(marked[1]) if (marked := EXIT_STATUS.search(command)) else 0
        self.count += 1
        file, out, code = (self.folder / f"{self.count}.{kind}" for kind in ("sh", "out", "code"))
        file.write_text(command + "\n")
        assert self.bash.stdin
        ahead = f"! declare -F before >/dev/null || before {shlex.quote(command)}"
        self.bash.stdin.write(f"{{ {ahead} && . {file}; }} >{out} 2>&1 </dev/null; echo $? >{code}\n")
        self.bash.stdin.flush()
        until = time.monotonic() + (MEASURING_S if command.startswith("./dev bench") else PATIENCE_S)
        text, since = "", time.monotonic()
        while time.monotonic() < until:
            ended = code.read_text() if code.exists() else ""
            before, text = text, KILLED.sub("", out.read_text(errors="replace")) if out.exists() else ""
            since = since if text == before else time.monotonic()
            if ended:
                if int(ended) != expected_status:
                    return False, f"{text}\n(exits with {int(ended)} instead of {expected_status})"
                return not wanted or wanted.fullmatch(text.strip()) is not None, text
            said = wanted.match(text.lstrip()) if wanted else text
            if follows and said and time.monotonic() - since > QUIET_S:
                self.stop(self.children(but=self.background))
                while not code.exists():
                    time.sleep(0.01)
                return True, text
            time.sleep(0.01)
        self.stop(self.children(but=self.background))
        return False, text + "\n(and goes on)"

    def has_printed(self) -> bool:
        """Whether the last command, which runs in the background, has printed anything yet."""
        return (self.folder / f"{self.count}.out").stat().st_size > 0

    def close(self) -> None:
        until = time.monotonic() + PATIENCE_S
        self.stop(self.children())
        while self.children() and time.monotonic() < until:
            time.sleep(0.05)
        assert self.bash.stdin
        self.bash.stdin.close()
        self.bash.wait(PATIENCE_S)


def check(shell: Shell, ports: Ports, page: str, names: list[str], step: Step) -> bool:
    command = ports.move(step.command).replace("/run/postgresql", f"{shell.folder}/postgres")
    for name in names:
        command = re.sub(rf"(?<![\w$-]){name}(?![\w=])", f"${name}", command)
    served = re.findall(r"127\.0\.0\.1:(\d+)", command) or ([ports["9090"]] if command.startswith("ff-server") else [])
    fine, printed = shell.run(command, pattern(step.shown) if step.shown else None)
    if BACKGROUND.search(command):
        shell.background = shell.children()
        until = time.monotonic() + PATIENCE_S
        while served and not is_listening(int(served[0])) and time.monotonic() < until:
            time.sleep(0.05)
        while PYTHON_WORKER.search(command) and not shell.has_printed() and time.monotonic() < until:
            time.sleep(0.05)
    if not fine:
        print(f"{page}:{step.line}: {step.command}\n--- shows:\n{step.shown}\n--- prints:\n{printed}")
    return fine


def left_out(page: str, found: list[Step]) -> set[Step]:
    """Returns the page's entries in elsewhere.txt, which must not be stale."""
    out: set[Step] = set()
    for line in (HERE / "elsewhere.txt").read_text().splitlines():
        if line.startswith("#") or line.split(" | ")[0] != page:
            continue
        _, _, runner, begin = line.split(" | ", 3)
        if not (ROOT / runner).is_file():
            sys.exit(f"elsewhere.txt: there is no {runner}")
        fits = {step for step in found if " ".join(step.command.split()).startswith(begin)}
        if not fits - out:
            sys.exit(f"elsewhere.txt: {page} has no other command that begins with {begin}")
        out |= fits
    return out


def run_page(page: str, text: str, setup: pathlib.Path, given: dict[str, str]) -> bool:
    """Whether all examples behave as shown. `given` has additional environment variables."""
    found = list(steps(text))
    listed = left_out(page, found)
    with tempfile.TemporaryDirectory(prefix="ff-docs.") as name:
        folder = pathlib.Path(name)
        folder.chmod(0o711)  # PostgreSQL runs as another user than root
        for inner in ("bin", "here", "home"):
            (folder / inner).mkdir()
        (folder / "bin/ff").symlink_to(os.environ["FF"])
        (folder / "bin/ff-server").symlink_to(os.environ["FFSERVER"])
        (folder / "page.md").write_text(text)
        ports = Ports()
        environment = {k: v for k, v in os.environ.items() if not k.startswith("FF") or k == "FF_MODULE_DIR"}
        environment["PATH"] = f"{folder}/bin:{environment['PATH']}"
        environment["HOME"] = environment["XDG_STATE_HOME"] = f"{folder}/home"
        environment["DOCS"], environment["SOCKETS"] = str(HERE), f"{folder}/postgres"
        environment["PGPORT"], environment["VALKEY_PORT"] = ports["5432"], ports["6379"]
        environment["PAGE"] = f"{folder}/page.md"
        environment["VALKEY_TLS_PORT"] = ports["6380"]
        environment["FF_LISTEN_ADDR"] = f"127.0.0.1:{ports['9090']}"
        python = PythonBlocks(page, folder)
        shell = Shell(folder, environment | python.environment() | given)
        try:
            first = setup.read_text() if setup.exists() else "true"
            names = re.findall(r"^ *([A-Z]+)=", first, re.MULTILINE)
            done = [check(shell, ports, page, [], Step(0, first, ""))]
            shell.background = shell.children()
            found = found if done[0] else []
            for step in (step for step in found if step not in listed):
                command = python.save_command(step.line, ports.move(step.command)) if step.is_python else step.command
                done.append(check(shell, ports, page, names, step._replace(command=command)))
            not_run = python.finish()
        finally:
            shell.close()
    for problem in not_run:
        print(problem)
    print(f"{page}: {sum(done)} of {len(done)} examples are as shown, {len(listed)} are listed in elsewhere.txt")
    return all(done) and not not_run


def parts(name: str, text: str) -> Iterator[tuple[str, str]]:
    """Yields the name and text of each part of a page. Leading blank lines preserve the page's line numbers."""
    pieces = [name, *PART.split(text)]
    lines_before = 0
    for part, body in zip(pieces[::2], pieces[1::2], strict=True):
        yield part, "\n" * lines_before + body
        lines_before += body.count("\n")


def shown_by_help(verb: str) -> str:
    """Turns a command's examples into a page. Text after three spaces is an explanation."""
    shown = subprocess.run([os.environ["FF"], "help", verb], capture_output=True, text=True, check=True).stdout
    examples = shown.partition("Examples:\n")[2].partition("\n\n")[0]
    lines = [re.sub(r"(?<=\S) {3,}\S.*", "", line.strip()) for line in examples.splitlines()]
    text = "\n".join(lines).replace("7.550e8400-e29b-41d4-a716-446655440000", "RUN")
    return f"```sh\n{text.replace('018bcfe5-7b88-7000-800f-34e65c2b3150', 'FLOW')}\n```\n"


def shown_by_man(text: str) -> str:
    examples = text.partition(".SH EXAMPLES\n.nf\n")[2].partition(".fi\n")[0]
    return "```sh\n" + examples.replace("\\-", "-") + "```\n"


def verbs() -> list[str]:
    shown = subprocess.run([os.environ["FF"], "help"], capture_output=True, text=True, check=True).stdout
    groups = shown.partition("Everyday commands:")[2].partition("Global options:")[0]
    return re.findall(r"^  ([a-z-]+) ", groups, re.MULTILINE)


def main() -> int:
    page, *chosen = sys.argv[1:]
    needs_servers = page == "help" or pathlib.Path(page).stem in ("stores", "production")
    servers = ("initdb", "psql", "valkey-server") if needs_servers else ()
    for program in ("bash", "ps", "curl", "jq", *servers, *(["fish"] if page == "help" else [])):
        if not find_program(program):
            print(f"no {program} on this machine")
            return 77
    if page == "help":
        fine = [run_page(f"help {v}", shown_by_help(v), HERE / "help.sh", {"VERB": v}) for v in chosen or verbs()]
        return 0 if fine and all(fine) else 1
    path = pathlib.Path(page).resolve()
    if path.suffix == ".1":
        return 0 if run_page(path.name, shown_by_man(path.read_text()), HERE / "man.sh", {}) else 1
    name = "-".join(path.parent.relative_to(ROOT).parts) if path.stem == "README" and path.parent != ROOT else path.stem
    fine = [run_page(part, text, HERE / f"{part}.sh", {}) for part, text in parts(name, path.read_text())]
    return 0 if all(fine) else 1


if __name__ == "__main__":
    sys.exit(main())
