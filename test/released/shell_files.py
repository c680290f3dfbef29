"""The upgrade repeats no job line or flow step that 0.6.0 completed.

usage: shell_files.py [CASE...]
"""

import os
import pathlib
import re
import subprocess

from released.later_clock import later_clock
from servers import run_cases

TOOL = pathlib.Path(__file__).resolve().parents[2] / "tool/previous-release"
OLD = pathlib.Path(subprocess.check_output([TOOL, "24dc9d22"], text=True).strip(), "build/release/ff")
NEW = pathlib.Path(os.environ["FF"])
FLOW = """\
retries: 0
env: {MODE: test}
steps:
  load:
    matrix: {part: [a, b]}
    run: echo "load-$part" >>ran; echo "$part"
  report:
    needs: load
    run: |
      echo report >>ran
      test -e fixed || exit 1

      xargs <"$FF_RESULTS/load" >report
  send: {needs: report, run: echo send >>ran}
"""


class Project:
    def __init__(self, folder: pathlib.Path) -> None:
        self.folder = folder
        self.environment = {name: value for name, value in os.environ.items() if name != "FF_URL"}
        self.environment["XDG_STATE_HOME"] = str(folder)
        self.output = ""

    def write(self, name: str, text: str) -> None:
        (self.folder / name).write_text(text)

    def run(self, program: pathlib.Path, arguments: str, status: int = 0) -> str:
        """Returns the commands that have started."""
        self.write("ran", "")
        command = [str(program), *arguments.split()]
        done = subprocess.run(
            command, cwd=self.folder, env=self.environment, capture_output=True, text=True, check=False
        )
        self.output = done.stdout + done.stderr
        assert done.returncode == status, self.output
        return " ".join(sorted((self.folder / "ran").read_text().split()))

    def find(self, pattern: str) -> str:
        found = re.search(pattern, self.output)
        assert found, self.output
        return found[1]


def partly_run(work: pathlib.Path) -> Project:
    project = Project(work)
    project.write("flow.yaml", FLOW)
    assert project.run(OLD, "flow run flow.yaml", 1) == "load-a load-b report"
    return project


def edited_commands(work: pathlib.Path) -> None:
    project = partly_run(work)
    project.write("flow.yaml", FLOW.replace("      test -e fixed || exit 1\n", "").replace("send >>", "sent >>"))
    assert project.run(NEW, "flow run flow.yaml") == "report sent"
    assert (work / "report").read_text() == "a b\n"


def resumed_before_edit(work: pathlib.Path) -> None:
    project = partly_run(work)
    project.write("fixed", "")
    assert project.run(NEW, "flow run flow.yaml --retry-failed") == "report send"
    project.write("flow.yaml", FLOW + "  more: {needs: send, run: echo more >>ran}\n")
    assert project.run(NEW, "flow run flow.yaml") == "more"


def answer_question(work: pathlib.Path, text: str, answer: str) -> str:
    project = partly_run(work)
    project.write("fixed", "")
    project.write("flow.yaml", text)
    assert project.run(NEW, "flow run flow.yaml", 1) == ""
    project.run(NEW, project.find(r"`ff (flow tag .*?)`").replace("=same", f"={answer}"))
    return project.run(NEW, "flow run flow.yaml")


def edited_environment(work: pathlib.Path) -> None:
    assert answer_question(work, FLOW.replace("env: {MODE: test}\n", ""), "changed") == "load-a load-b report send"


def added_step(work: pathlib.Path) -> None:
    assert answer_question(work, FLOW + "  more: {run: echo more >>ran}\n", "same") == "more report send"


def stranded_steps(work: pathlib.Path) -> None:
    """0.6.0 reported this flow as completed, although its last step never ran."""
    project = partly_run(work)
    project.write("fixed", "")
    project.run(OLD, "retry --status failed --yes")
    assert project.run(OLD, "flow run flow.yaml") == "report"
    assert project.run(NEW, "flow run flow.yaml", 1) == ""
    project.run(NEW, "flow show flow.yaml")
    assert project.find(r"ff-flow  (\w+)") == "failed"
    assert project.run(NEW, "flow run flow.yaml --retry-failed") == "send"


def after_thirty_days(work: pathlib.Path) -> None:
    project = Project(work)
    project.write("fixed", "")
    project.write("flow.yaml", FLOW)
    project.write("jobs.txt", "echo one >>ran\necho two >>ran\n")
    assert project.run(OLD, "flow run flow.yaml") == "load-a load-b report send"
    assert project.run(OLD, "run jobs.txt") == "one two"
    project.environment |= later_clock(work) | {"CLOCK_OFFSET": str(40 * 86400)}
    # Retention works on the store while another file runs.
    project.write("other.txt", 'until ff result "$(cat id)" | grep -q expired; do sleep 0.1; done\n')
    project.run(NEW, "list --run jobs.txt -o json")
    project.write("id", project.find(r'"execution_id":\s*"(.*?)"'))
    project.run(NEW, "run other.txt")
    project.write("jobs.txt", "echo new >>ran\necho two >>ran\necho one >>ran\n")
    assert project.run(NEW, "run jobs.txt") == "new"
    assert project.run(NEW, "flow run flow.yaml") == ""


if __name__ == "__main__":
    run_cases([edited_commands, resumed_before_edit, edited_environment, added_step, stranded_steps, after_thirty_days])
