"""Every kind of file that the programs read gives the same result however it was saved, or an error with the cause."""

import contextlib
import hashlib
import json
import os
import subprocess
import tempfile
from collections.abc import Callable
from pathlib import Path

from servers import FfServer, ff_output, isolate_home, running, temporary_folder

WORD = "Müller😀"
ACCEPTED = {
    "UTF-8": lambda text: text.encode(),
    "CRLF": lambda text: text.replace("\n", "\r\n").encode(),
    "no final line break": lambda text: text.rstrip("\n").encode(),
    "UTF-8 with a mark": lambda text: text.replace("\n", "\r\n").encode("utf-8-sig"),
    "UTF-16 LE": lambda text: f"\ufeff{text}".replace("\n", "\r\n").encode("utf-16-le"),
    "UTF-16 BE": lambda text: f"\ufeff{text}".encode("utf-16-be"),
}
REJECTED = {
    "is not UTF-8 (byte 0xfc)": lambda text: text.encode("cp1252", "replace"),
    "UTF-16 without a byte order mark": lambda text: text.encode("utf-16-le"),
    "not valid UTF-16": lambda text: f"\ufeff{text}".encode("utf-16-le")[:-1],
    "lines end with CR": lambda text: text.replace("\n", "\r").encode(),
}
Save = Callable[[str], bytes]


class Rejected(Exception):
    pass


def output(program: str, *arguments: str, stdin: bytes = b"", **variables: str) -> str:
    command, environment = [os.environ[program], *arguments], os.environ | variables
    done = subprocess.run(command, input=stdin, env=environment, capture_output=True, timeout=120, check=False)
    if done.returncode:
        raise Rejected(done.stderr.decode())
    return done.stdout.decode()


def write(name: str, contents: bytes) -> str:
    Path(name).write_bytes(contents)
    Path(name).chmod(0o600)
    return name


def job_file(save: Save) -> None:
    output("FF", "run", write("jobs.txt", save(f"# a comment\necho {WORD} >out\n")))
    assert Path("out").read_text() == f"{WORD}\n"


def flow_file(save: Save) -> None:
    output("FF", "flow", "run", write("flow.yaml", save(f"steps:\n  a:\n    run: echo {WORD} >out\n")))
    assert Path("out").read_text() == f"{WORD}\n"


def crontab(save: Save) -> None:
    write("crontab", save(f"# a comment\n0 2 * * * echo {WORD}\n"))
    output("FF", "schedule", "apply", "crontab", "--kind", "sh", "--zone", "UTC")
    assert len(ff_output("schedule", "list", "-o", "jsonl").splitlines()) == 1


def schedule_file(save: Save) -> None:
    text = f"# {WORD}\nschedules:\n  nightly:\n    times: 0 2 * * *\n    task: report\n"
    output("FF", "schedule", "apply", write("schedules.yaml", save(text)))
    assert "nightly" in ff_output("schedule", "list")


def profiles(save: Save) -> None:
    Path(".config/flowfabric").mkdir(parents=True)
    write(".config/flowfabric/profiles.yaml", save(f"shop:\n  url: sqlite:{Path.cwd()}/{WORD}.db\n"))
    output("FF", "--profile", "shop", "submit", "mail")
    assert Path(f"{WORD}.db").exists()


def env_file(save: Save) -> None:
    write("server.env", save(f"# settings\nFF_STORE_URL=sqlite:{WORD}.db\n"))
    assert json.loads(output("FFSERVER", "--env-file", "server.env", "--join"))["name"].endswith(f"/{WORD}.db")


def access_file(save: Save) -> None:
    token = {"name": "web", "hashes": [hashlib.sha256(b"secret").hexdigest()], "scopes": "read", "tasks": [WORD]}
    write("access.json", save(json.dumps({"tokens": [token]}, ensure_ascii=False, indent=1) + "\n"))
    settings = {"FF_ACCESS_FILE": "access.json", "FF_SHUTDOWN_GRACE_MS": "0"}
    output("FFSERVER", "--check-config", **settings)
    with running(FfServer("memory:", Path("log"), settings)) as server:
        output("FF", "--url", server.origin, "list", "--kind", WORD, FF_API_TOKEN="secret")


def token_to_hash(save: Save) -> None:
    digest = output("FFSERVER", "--hash-token", stdin=save(f"{WORD}\n\n"))
    assert digest == f"{hashlib.sha256(WORD.encode()).hexdigest()}\n"


def run_keys(save: Save) -> None:
    runs = [ff_output("submit", "mail", "--key", key) for key in (WORD, "other")]
    output("FF", "cancel", "--stdin", "--yes", stdin=save(f"{WORD}\nother\n"))
    assert [ff_output("state", run) for run in runs] == ["cancelled"] * 2


def call_arguments(save: Save) -> None:
    arguments = json.dumps({"lane_id": "default", "idempotency_key": WORD}, ensure_ascii=False, indent=1)
    output("FF", "call", "submit", "-", stdin=save(arguments + "\n"))
    ff_output("get", WORD)


def json_input(save: Save) -> None:
    write("order.json", save(json.dumps({"customer": WORD}, ensure_ascii=False, indent=1) + "\n"))
    run = output("FF", "submit", "bill", "--payload", "@order.json").strip()
    assert json.loads(ff_output("input", run)) == {"customer": WORD}


def check_other_inputs_stay_unchanged() -> None:
    for contents in b"\xff\xfe\x00\xd8 not text", "a;ü\r\n".encode("utf-8-sig"), "{\\rtf ü}".encode("cp1252"), b"":
        run = output("FF", "submit", "import", "--payload", "-", stdin=contents).strip()
        assert subprocess.check_output([os.environ["FF"], "input", run]) == contents


@contextlib.contextmanager
def empty_directory(work: Path):
    folder = tempfile.mkdtemp(dir=work)
    with contextlib.chdir(folder):
        isolate_home(folder)
        yield


def main() -> None:
    os.environ.pop("XDG_CONFIG_HOME", None)
    readers = job_file, flow_file, crontab, schedule_file, profiles, env_file, access_file, token_to_hash, run_keys
    with temporary_folder() as work:
        for reader in *readers, call_arguments, json_input:
            for name, save in (ACCEPTED | REJECTED).items():
                is_accepted = name in ACCEPTED or (reader is json_input and "CR" in name)  # CR is whitespace in JSON
                with empty_directory(work):
                    try:
                        reader(save)
                        error = ""
                    except Rejected as rejection:
                        error = str(rejection)
                assert not error if is_accepted else name in error, f"{reader.__name__}, {name}: {error}"
            print(f"ok {reader.__name__}")
        with empty_directory(work):
            check_other_inputs_stay_unchanged()


main()
