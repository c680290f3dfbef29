#!/bin/sh
# CL-32: on a terminal, logs, inputs and results can set colors and nothing else. Pipes get every byte.
. "$(dirname "$0")/../lib.inc"
python3 "$SOURCE_DIR/test/e2e/cli/terminal.py" "$FF"
