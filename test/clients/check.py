#!/usr/bin/env python3
"""Clients that the usual generators make of openapi.json compile without a complaint, and submit.

The generators are installed from PyPI and npm into the folder where this runs, and stay there. Ends with 77 where a
registry does not answer or a language is missing. FF and FFSERVER name the programs.
"""

import os
import pathlib
import re
import shutil
import subprocess
import sys
import urllib.request
import venv
from collections.abc import Callable

from servers import FfServer, running

HERE = pathlib.Path(__file__).resolve().parent
WORK = pathlib.Path.cwd()
SKIPPED = 77


class Missing(Exception):
    """Something this machine does not have."""


def run(*command: str | pathlib.Path, **environment: str) -> str:
    done = subprocess.run(
        [str(word) for word in command], capture_output=True, text=True, env=os.environ | environment, check=False
    )
    if done.returncode:
        sys.exit(f"{' '.join(map(str, command))} ends with {done.returncode}:\n{done.stdout}{done.stderr}")
    return done.stdout + done.stderr


def install(wanted: pathlib.Path, folder: pathlib.Path, how: Callable[[], list[str]]) -> None:
    """Once for each list of packages."""
    done = folder / "installed"
    if done.exists() and done.read_text() == wanted.read_text():
        return
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    installed = subprocess.run(how(), cwd=folder, capture_output=True, text=True, check=False)
    if installed.returncode:
        raise Missing(f"the packages of {wanted.name} cannot be installed here:\n{installed.stderr[-500:]}")
    done.write_text(wanted.read_text())


def python(document: pathlib.Path, url: str) -> None:
    tools = WORK / "python"

    def how() -> list[str]:
        venv.create(tools / "venv", with_pip=True)
        return [str(tools / "venv/bin/pip"), "install", "--quiet", "-r", str(HERE / "requirements.txt")]

    install(HERE / "requirements.txt", tools, how)
    path = f"{tools / 'venv/bin'}:{os.environ['PATH']}"
    client = WORK / "client"
    generate = ["openapi-python-client", "generate", "--fail-on-warning", "--path", document]
    said = run(*generate, "--output-path", client, "--overwrite", PATH=path)
    if re.search("warning|error", said, re.IGNORECASE):
        sys.exit(f"openapi-python-client complains:\n{said}")
    run("python", "-m", "compileall", "-q", client, PATH=path)
    run("mypy", "--strict", HERE / "submit.py", PATH=path, MYPYPATH=str(client), MYPY_CACHE_DIR=str(WORK / "mypy"))
    run("python", HERE / "submit.py", url, PATH=path, PYTHONPATH=str(client))


def typescript(document: pathlib.Path, url: str) -> None:
    if not shutil.which("npm"):
        raise Missing("there is no npm on this machine")
    tools = WORK / "typescript"

    def how() -> list[str]:
        shutil.copy(HERE / "package.json", tools)
        return ["npm", "install", "--loglevel=error", "--no-audit", "--no-fund"]

    install(HERE / "package.json", tools, how)
    shutil.copy(HERE / "submit.ts", tools)
    said = run(tools / "node_modules/.bin/openapi-typescript", document, "-o", tools / "schema.ts")
    if re.search("⚠|warn", said, re.IGNORECASE):
        sys.exit(f"openapi-typescript complains:\n{said}")
    options = ["--strict", "--module", "nodenext", "--target", "esnext"]
    run(tools / "node_modules/.bin/tsc", *options, tools / "submit.ts")
    run("node", tools / "submit.js", url)


def main() -> int:
    with running(FfServer("memory:", WORK / "log")) as server:
        url, missing = server.origin, []
        worker = subprocess.Popen([os.environ["FF"], "--url", url, "-q", "work", "echo", "--", "cat"])
        try:
            document = WORK / "openapi.json"
            with urllib.request.urlopen(f"{url}/v1/openapi.json") as answer:
                document.write_bytes(answer.read())
            for part in (python, typescript):
                try:
                    part(document, url)
                    print(f"{part.__name__}: ok")
                except Missing as reason:
                    missing.append(f"{part.__name__}: skipped: {reason}")
        finally:
            worker.terminate()
            worker.wait(30)
    print(*missing, sep="\n")
    return SKIPPED if missing else 0


if __name__ == "__main__":
    sys.exit(main())
