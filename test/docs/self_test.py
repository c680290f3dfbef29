#!/usr/bin/env python3
"""Checks that examples.py and links.py reject the mistakes they exist to find. FF and FFSERVER name the programs."""

import pathlib
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
PROGRAM = "```python\n# hello.py\nprint('hello')\n```\n"
RUN = "```console\n$ python hello.py\nhello\n```\n"
FAILING_PROGRAM = PROGRAM.replace("')\n", "')\nraise SystemExit(3)\n")
FAILING_RUN = RUN.replace(".py", ".py  # exits with 3")

# The checker, the page, and the error that the checker must report (None if the page is correct).
CASES = [
    ("examples.py", FAILING_PROGRAM + RUN, "exits with 3 instead of 0"),
    ("examples.py", FAILING_PROGRAM + FAILING_RUN, None),
    ("examples.py", PROGRAM + FAILING_RUN, "exits with 0 instead of 3"),
    ("examples.py", PROGRAM + RUN + PROGRAM + RUN, None),
    ("examples.py", PROGRAM + RUN.replace("\nhello\n", "\ngoodbye\n"), "--- prints:\nhello"),
    ("examples.py", PROGRAM + "```sh\ncat hello.py\n```\n", "sample:2: no command on the page runs"),
    ("examples.py", PROGRAM + PROGRAM + RUN, "sample:2: no command on the page runs"),
    ("examples.py", PROGRAM + RUN + PROGRAM, "sample:10: no command on the page runs"),
    ("examples.py", "```python\nprint('hello')\n```\n", "no test runs this Python block"),
    ("links.py", "# A `b`, c\n# A `b`, c\n[x](#a-b-c) [y](sample.md#a-b-c-1) `[z](code)`\n", None),
    ("links.py", "[x](missing.md)\n", "missing.md: no such file"),
    ("links.py", "```\n# comment\n```\n[x](#comment)\n", ":4: #comment: no such heading"),
]


def main() -> int:
    passed = 0
    with tempfile.TemporaryDirectory() as folder:
        page = pathlib.Path(folder, "sample.md")
        for checker, text, error in CASES:
            page.write_text(text)
            done = subprocess.run([sys.executable, "-B", HERE / checker, page], capture_output=True, text=True)
            if done.returncode == (1 if error else 0) and (error or "") in done.stdout:
                passed += 1
            else:
                print(f"{checker}: expected {error or 'success'} for:\n{text}--- got:\n{done.stdout}{done.stderr}")
    print(f"{passed} of {len(CASES)} cases passed")
    return 0 if passed == len(CASES) else 1


if __name__ == "__main__":
    sys.exit(main())
