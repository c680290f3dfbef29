#!/usr/bin/env python3
"""Runs the SDK tests of a release against today's SDK and server. FF and FFSERVER name the programs.

usage: sdk_tests.py RELEASE python|typescript|go [FILE ...]

The tests come from git. sdk_tests_excluded.txt lists those that don't apply, each with a reason.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import venv
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent


def read_exclusions(release: str, suffix: str) -> list[str]:
    """Returns entries of the form FILE or FILE::TEST."""
    exclusions = []
    for paragraph in (HERE / "sdk_tests_excluded.txt").read_text().split("\n\n"):
        entries = [line.split(" ", 1) for line in paragraph.splitlines() if not line.startswith("#")]
        assert paragraph.startswith("#"), f"these exclusions have no reason:\n{paragraph}"
        for releases, test in entries:
            if release in releases.split(",") and test.partition("::")[0].endswith(suffix):
                exclusions.append(test)
    return exclusions


def choose_files(folder: Path, pattern: str, exclusions: list[str], wanted: list[str]) -> list[str]:
    for exclusion in exclusions:
        file, _, test = exclusion.partition("::")
        assert test.partition("[")[0] in (folder / file).read_text(), f"the release has no test {exclusion}"
    files = [file.name for file in sorted(folder.glob(pattern)) if file.name not in exclusions]
    files = [file for file in files if file in wanted or not wanted]
    assert files, "no test file is left to run"
    return files


def replace(folder: Path, path: str) -> None:
    shutil.rmtree(folder / path)
    shutil.copytree(ROOT / path, folder / path)


def install_libraries() -> Path:
    """Returns an interpreter that has the third-party libraries, without which some test files skip themselves."""
    folder = ROOT / "build/released-libraries"
    if not (folder / "bin/pip").exists():
        venv.create(folder, with_pip=True, clear=True)
    pip = [folder / "bin/pip", "install", "--quiet", "--no-compile", "--disable-pip-version-check"]
    subprocess.run([*pip, "-r", ROOT / "sdk/python/tests/libraries.txt"], check=True)
    return folder / "bin/python"


def read_dev_dependencies(sdk: Path) -> dict[str, str]:
    return json.loads((sdk / "package.json").read_text())["devDependencies"]


def run_python(release: str, folder: Path, wanted: list[str]) -> int:
    replace(folder, "sdk/python/flowfabric")
    tests, exclusions = folder / "sdk/python/tests", read_exclusions(release, ".py")
    command = ["-m", "pytest", "-q", "-p", "no:cacheprovider", "-o", "faulthandler_timeout=300"]
    command += ["--rootdir=.", *(f"--deselect={test}" for test in exclusions if "::" in test)]
    if release == "6aa13a2f":
        shutil.copy(HERE / "ignore_wording.py", tests.parent)
        command += ["-p", "ignore_wording"]
    environment = {**os.environ, "PYTHONPATH": str(tests.parent)}
    failed, with_libraries = [], install_libraries()
    for file in choose_files(tests, "test_*.py", exclusions, wanted):
        print(file, flush=True)
        python = with_libraries if "importorskip(" in (tests / file).read_text() else sys.executable
        # Each file has its own process, because the test fixture fires the schedules of every app in the process.
        if subprocess.call([python, *command, file], cwd=tests, env=environment):
            failed.append(file)
    print(f"Files with failures: {', '.join(failed) or 'none'}")
    return bool(failed)


def run_typescript(release: str, folder: Path, wanted: list[str]) -> int:
    """The release's tests must also compile against today's types."""
    node = subprocess.check_output(ROOT / "tool/node-path", text=True).strip()
    os.environ.update(PATH=node + os.pathsep + os.environ["PATH"], PYTHONPATH=str(ROOT / "sdk/python"))
    os.environ["SOURCE_DIR"] = str(folder)
    replace(folder, "sdk/python/flowfabric")
    for name in "src", "scripts":
        replace(folder, f"sdk/typescript/{name}")
    sdk, exclusions = folder / "sdk/typescript", read_exclusions(release, ".ts")
    current = read_dev_dependencies(ROOT / "sdk/typescript")
    dropped = [f"{name}@{version}" for name, version in read_dev_dependencies(sdk).items() if name not in current]
    for name in "package.json", "package-lock.json", *(file.name for file in ROOT.glob("sdk/typescript/tsconfig*")):
        shutil.copy(ROOT / "sdk/typescript" / name, sdk)
    files = choose_files(sdk / "test", "*.test.ts", exclusions, wanted)
    for file, _, test in (exclusion.partition("::") for exclusion in exclusions):
        source = sdk / "test" / file
        if test:
            # A skipped test would still have to compile.
            whole_test, line = rf'^test\("{re.escape(test)}.*?^}}\);$', rf"^ +{re.escape(test)}.*?$"
            text, count = re.subn(f"(?ms){whole_test}|{line}", "", source.read_text())
            assert count, f"cannot exclude {test!r} from {file}"
            source.write_text(text)
    subprocess.run(["npm", "install", "--ignore-scripts", "--prefer-offline", *dropped], cwd=sdk, check=True)
    subprocess.run(["node", "scripts/build.js"], cwd=sdk, check=True)
    type_status = subprocess.call(["node_modules/.bin/tsc", "--noUnusedLocals", "false"], cwd=sdk)
    compiled = [f"out/test/{file.removesuffix('.ts')}.js" for file in files]
    return subprocess.call(["node", "--test", "--test-reporter=spec", *compiled], cwd=sdk) or type_status


def run_go(release: str, folder: Path, wanted: list[str]) -> int:
    """Go compiles a package's test files together, so `wanted` has the names of tests."""
    sdk = folder / "sdk/go"
    for file in list(sdk.rglob("*.go")):
        if not file.name.endswith("_test.go") and not file.is_relative_to(sdk / "examples"):
            file.unlink()
    shutil.copytree(ROOT / "sdk/go", sdk, ignore=shutil.ignore_patterns("*_test.go", "examples"), dirs_exist_ok=True)
    exclusions = read_exclusions(release, ".go")
    choose_files(sdk, "*_test.go", exclusions, [])
    skipped = "|".join(exclusion.partition("::")[2] for exclusion in exclusions)
    options = ["-count=1", "-vet=off", "-timeout=25m", f"-skip=^({skipped})$", f"-run={'|'.join(wanted)}"]
    environment = os.environ | {"PYTHONPATH": str(ROOT / "sdk/python")}
    return subprocess.call([HERE / "go.sh", "-C", sdk, "test", *options, "./..."], env=environment)


def main(release: str, language: str, *wanted: str) -> int:
    os.environ.update(FLOWFABRIC_SERVER=os.environ["FFSERVER"], PYTHONDONTWRITEBYTECODE="1")
    with tempfile.TemporaryDirectory(prefix="released-") as folder:
        archive = subprocess.check_output(["git", "archive", release], cwd=ROOT)
        subprocess.run(["tar", "-x", "-C", folder], input=archive, check=True)
        run = {"python": run_python, "typescript": run_typescript, "go": run_go}[language]
        return run(release, Path(folder), list(wanted))


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) > 2 else __doc__)
