#!/bin/sh
# CL-50: ff on a terminal uses the console's words, statuses and IDs, and pipes get the released output.
set -eu
python3 -B "$SOURCE_DIR/test/e2e/on_call.py"
