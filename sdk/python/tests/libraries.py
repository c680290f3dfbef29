"""Runs the tests that need third-party libraries, which skip where these are not installed.

The versions of libraries.txt are installed from PyPI into the folder where this runs, and stay there. Ends with 77
where that fails, as without a network; under CI=true it fails too. Arguments name the test files to run instead of all.
"""

import os
import subprocess
import sys
import venv
from pathlib import Path

HERE = Path(__file__).resolve().parent
SKIPPED = 77
ORDER = {"test_values": -1, "test_sentry": 1, "test_tracing": 2}  # the last two patch the process

python = "venv/bin/python"
if not Path("venv/bin/pip").exists():
    venv.create("venv", with_pip=True, clear=True)
pip = [python, "-m", "pip", "install", "--quiet", "--disable-pip-version-check"]
if subprocess.run([*pip, "-r", str(HERE / "libraries.txt")], check=False).returncode:
    print("the packages of libraries.txt cannot be installed here")
    sys.exit(1 if os.environ.get("CI") == "true" else SKIPPED)
files = [file for file in sorted(HERE.glob("test_*.py")) if "importorskip(" in file.read_text()]
files.sort(key=lambda file: ORDER.get(file.stem, 0))
files = [HERE / name for name in sys.argv[1:]] or files
os.execv(python, [python, "-m", "pytest", "-q", "-rfEs", "-p", "no:cacheprovider", *files])
