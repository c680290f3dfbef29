"""Runs a command with private databases, whose URLs are in POSTGRES_URL and VALKEY_URL."""

import contextlib
import os
import subprocess
import sys
import tempfile
from pathlib import Path

from databases import Database

with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as stack:
    for kind in ("postgres", "valkey"):
        database = Database(kind, Path(folder))
        database.start()
        stack.callback(database.stop)
        os.environ[f"{kind.upper()}_URL"] = database.url
    sys.exit(subprocess.run(sys.argv[1:]).returncode)
