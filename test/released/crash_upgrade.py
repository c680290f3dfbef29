#!/usr/bin/env python3
"""Checks that the next release can recover this one's redo log, although its records have more fields.

usage: crash_upgrade.py NEXT     NEXT is a build with -DFF_TEST_NEXT=ON. FF and FFSERVER name the current programs.
"""

import os
import pathlib
import subprocess
import sys
import tempfile

import check
import record_release
from servers import isolate_home


def use(programs):
    check.FF, os.environ["FFSERVER"] = str(programs / "ff"), str(programs / "ff-server")


def crashed_store(programs, folder):
    was = folder / "recording/compat"
    was.mkdir(parents=True)
    use(programs)
    record_release.crashed(folder, was)


def main():
    current, following = pathlib.Path(check.FF).parent, pathlib.Path(sys.argv[1])
    with tempfile.TemporaryDirectory() as name:
        isolate_home(name)
        forward, backward = pathlib.Path(name, "forward"), pathlib.Path(name, "backward")
        crashed_store(current, forward)
        use(following)
        check.crashed(forward, forward)

        # An older program must reject the newer log and leave it intact.
        crashed_store(following, backward)
        was, env = check.unpack(backward / "crashed.tar.gz", backward)
        url = f"sqlite:{was}/store.db"
        older = subprocess.run([current / "ff", "--url", url, "schema", "upgrade"], capture_output=True, text=True)
        if older.returncode == 0 or "open the store with the newer version" not in older.stderr:
            check.problems.append(f"the older program exited with {older.returncode}: {older.stderr}")
        check.ff("--url", url, "schema", "upgrade", env=env)
        check.compare(was, url, env)
    print("\n".join(check.problems))
    return bool(check.problems)


sys.exit(main())
