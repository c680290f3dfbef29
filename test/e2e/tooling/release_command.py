"""Runs `./dev release` and `./dev soak` on a tiny project, in which files outside the checkout make steps fail."""

import os
import shutil
import signal
import subprocess
from pathlib import Path

from servers import run_cases, until

SOURCE = Path(os.environ["SOURCE_DIR"])
# The real ./dev builds and tests. The other commands are too expensive, so they are only steps.
DEV = """#!/bin/sh
case $1 in release | soak | test*) exec ./real-dev "$@" ;; dist) mkdir -p build/dist ;; esac
exec ./step "$1"
"""
STEP = """#!/bin/sh
echo "$1${FF_SEED:+ $FF_SEED}" >>"$WORK/ledger"
[ ! -e "$WORK/hang-$1" ] || sleep 1800
[ ! -e "$WORK/edit-$1" ] || git commit -q --allow-empty -m edit
[ ! -e "$WORK/fail-$1" ] || { echo 'cases: 30 tried, 2 failed'; exit 1; }
[ ! -e "$WORK/skip-$1" ] || echo 'SKIP: no reason'
echo 'cases: 30 tried, 0 failed'
"""
RUN = '#!/bin/sh\nbuild=$1\nshift\nexec ctest --test-dir "$build" --output-junit results.xml "$@"\n'
PROJECT = """cmake_minimum_required(VERSION 4.4)
project(tiny NONE)
enable_testing()
add_custom_target(cpu_time)
add_custom_target(tests)
foreach(tier quick main slow full soak seeds)
  add_custom_target(tier-${tier}-optimized test ! -e $ENV{WORK}/fail-build)
  add_custom_target(tier-${tier}-sanitized)
endforeach()
function(step name)
  add_test(${name} ${CMAKE_SOURCE_DIR}/step ${name})
  set_tests_properties(${name} PROPERTIES LABELS "${ARGN}")
endfunction()
step(unit main sanitized)
step(store main sanitized)
step(fuzzer slow sanitized)
foreach(number RANGE 1 5)
  step(slow${number} slow optimized)
endforeach()
step(package full optimized sanitized-in-soak)
step(dist/install full optimized)
step(docs/README main sanitized)
step(docs/guide slow optimized)
foreach(name refunds invoices)
  add_test(${name} sh ${CMAKE_SOURCE_DIR}/test/${name}.sh)
endforeach()
set_tests_properties(refunds PROPERTIES LABELS "full;optimized")
set_tests_properties(invoices PROPERTIES LABELS "seeds;optimized")
step(model seeds optimized random)
step(find_bugs search optimized)
if(EXISTS $ENV{WORK}/forget)
  step(forgotten full optimized)
endif()
"""


class Project:
    def __init__(self, work):
        self.work, self.root = work, work / "project"
        os.environ.update(WORK=str(work), XDG_CACHE_HOME=str(work / "cache"))
        shutil.copytree(SOURCE / "test/harness", self.root / "test/harness")
        copied = ["CMakePresets.json", ".gitignore", "tool/cache-path", "tool/ccache.inc", "test/skips.txt"]
        files = {name: (SOURCE / name).read_text() for name in copied}
        files |= {"dev": DEV, "real-dev": (SOURCE / "dev").read_text(), "step": STEP, "CMakeLists.txt": PROJECT}
        files |= {"test/harness/run": RUN, "tool/install-packages": "#!/bin/sh\n", "tool/cross": DEV}
        files |= {f"test/{name}.sh": f'exec "$WORK/project/step" {name}\n' for name in ("refunds", "invoices")}
        files["tool/toolchain-path"] = '#!/bin/sh\necho "$PATH"\n'
        for name, text in files.items():
            (self.root / name).parent.mkdir(exist_ok=True)
            (self.root / name).write_text(text)
            (self.root / name).chmod(0o755)
        for command in "init", "config user.name test", "config user.email test@example.com", "add .", "commit -m a":
            self.git(command)

    def git(self, command):
        return subprocess.check_output(["git", *command.split()], cwd=self.root, text=True, stderr=subprocess.DEVNULL)

    def dev(self, arguments, status):
        (self.work / "ledger").write_text("")
        done = subprocess.run(["./dev", *arguments.split()], cwd=self.root, capture_output=True, text=True, check=False)
        assert done.returncode == status, done.stdout + done.stderr
        return done.stderr + done.stdout

    def commit(self, path, line="# edited"):
        (self.root / path).parent.mkdir(exist_ok=True)
        with (self.root / path).open("a") as file:
            print(line, file=file)
        self.git("add .")
        self.git("commit -m edit")
        return self.git("rev-parse --short=8 HEAD").strip()

    def steps(self):
        return (self.work / "ledger").read_text().splitlines()

    def kill_release_at(self, step):
        (self.work / "ledger").write_text("")
        (self.work / f"hang-{step}").touch()
        with subprocess.Popen(["./dev", "release"], cwd=self.root, start_new_session=True) as process:
            try:
                until(lambda: step in self.steps())
                assert "already being verified" in self.dev("release", 1)
            finally:
                os.killpg(process.pid, signal.SIGKILL)
        (self.work / f"hang-{step}").unlink()


def a_killed_release_resumes(work):
    project = Project(work)
    project.kill_release_at("tsan")
    assert project.dev("release --minutes 0", 75).endswith("3 passed, 0 failed, 0 skipped\n")
    *_, verdict, totals = project.dev("release", 0).splitlines()
    assert f"{project.git('rev-parse HEAD').strip()} is clean" in verdict
    assert totals == "16 passed, 0 failed, 0 skipped"
    steps = project.steps()
    assert (steps[0], steps[-1]) == ("tsan", "fresh")
    assert sorted(step for step in steps if "slow" in step) == [f"slow{number}" for number in range(1, 6)]
    assert steps.index("dist/install") == steps.index("dist") + 1

    (work / "forget").touch()
    assert "FAILED: forgotten (optimized)" in project.dev("release", 1)
    assert not project.steps()

    project.dev(f"release --minutes 0 --state {work}/other", 75)
    (project.root / "new.c").touch()
    assert "?? new.c" in project.dev("release", 1)
    project.git("add .")
    project.git("commit -m b")
    (work / "edit-check").touch()
    assert "HEAD changed during check" in project.dev("release", 1)
    assert project.steps() == ["check"]
    assert "but got 'nan'" in project.dev("release --minutes nan", 2)


def named_stages_run_first_and_count(work):
    project = Project(work)
    assert "there is no stage 'typo'" in project.dev("release demo typo", 2)
    assert not project.steps()
    assert "is not verified yet" in project.dev("release counts dist-install demo", 75)
    assert project.steps() == ["bench", "demo"]
    assert "is clean" in project.dev("release", 0)
    assert not {"bench", "demo"} & set(project.steps())


def unaffected_stages_are_kept(work):
    project = Project(work)
    first = project.commit("test/shared.sh")
    project.dev("release", 0)
    project.commit("bench/results.json")
    second = project.commit("README.md")
    summary = project.dev("release", 0)
    assert project.steps() == ["check", "docs/README", "docs/guide"]
    assert f"passed   {first}  counts" in summary
    assert f"passed   {second}  docs" in summary

    project.commit("test/refunds.sh")
    project.dev("release", 0)
    assert {"check", "refunds", "mutants", "fresh"} <= set(project.steps())
    assert not {"demo", "unit", "slow1", "invoices", "bench", "dist", "docs/guide"} & set(project.steps())

    project.commit("test/invoices.sh", "# This also starts refunds.sh.")
    project.dev("release", 0)
    assert {"refunds", "invoices"} & set(project.steps()) == {"invoices"}
    project.commit("test/refunds.sh")
    (work / "fail-invoices").touch()
    project.dev("release", 1)
    assert {"refunds", "invoices"} <= set(project.steps())

    (work / "fail-invoices").unlink()
    project.commit("README.md")
    project.dev("release", 0)
    assert project.steps() == ["check", "docs/README", "docs/guide", "invoices"]
    for path in "test/shared.sh", "test/new.sh", "CMakeLists.txt":
        project.commit(path)
        assert project.dev("release --minutes 0", 75).endswith("0 passed, 0 failed, 0 skipped\n")
        project.git("reset --hard HEAD~")


def two_checkouts_share_the_stages(work):
    project = Project(work)
    project.git(f"clone . {work}/second")
    (work / "ledger").write_text("")
    (work / "hang-dist").touch()
    with subprocess.Popen(["./dev", "release", "dist"], cwd=work / "second", start_new_session=True) as process:
        try:
            until(lambda: "dist" in project.steps())
            assert "is not verified yet; 2 of" in project.dev("release", 75)
            assert not {"dist", "dist/install"} & set(project.steps())
        finally:
            os.killpg(process.pid, signal.SIGKILL)
    (work / "hang-dist").unlink()
    assert "is clean" in project.dev("release", 0)
    assert project.steps() == ["dist", "dist/install"]


def a_failure_is_never_forgotten(work):
    project = Project(work)
    (work / "fail-unit").touch()
    project.kill_release_at("store")
    (work / "fail-unit").unlink()
    faults = [work / name for name in ("fail-build", "fail-fuzzer", "skip-store")]
    for fault in faults:
        fault.touch()
    first = project.dev("release", 1)
    assert project.steps().count("fuzzer") == 1
    assert project.steps()[-1] == "fresh"
    for fault in faults:
        fault.unlink()
    second = project.dev("release", 1)
    assert "fresh" not in project.steps()
    assert "is not clean; 0 of" in second
    assert "\n16 passed" in second
    for failure in "unit (attempt 1 of test)", "build (optimized)", "fuzzer (dev)", "store (dev)":
        assert f"FAILED: {failure}" in first
        assert f"FAILED: {failure}" in second


def the_soak_continues_after_a_failure(work):
    project = Project(work)
    os.environ["FF_SEED"] = "7"
    (work / "fail-model").touch()
    output = project.dev("soak", 1)
    assert project.steps() == ["model 7", "find_bugs 10007", "package 20007"]
    assert "      90       2  cases in total" in output
    assert "FF_SEED=7 FF_SOAK=1 ./dev test-on optimized -R '^model$'" in output
    assert output.endswith("2 passed, 1 failed, 0 skipped\n")

    del os.environ["FF_SEED"]
    project.dev("soak --minutes 0 find_bugs|package", 0)
    [step] = project.steps()
    assert int(step.removeprefix("find_bugs ")) != 7
    assert "no soak test matches 'typo'" in project.dev("soak typo", 2)


if __name__ == "__main__":
    run_cases(
        [
            a_killed_release_resumes,
            named_stages_run_first_and_count,
            unaffected_stages_are_kept,
            two_checkouts_share_the_stages,
            a_failure_is_never_forgotten,
            the_soak_continues_after_a_failure,
        ]
    )
