#!/bin/sh
# The commands of many runs share their round trips to the database.
PYTHONPATH=$SOURCE_DIR/test:$SOURCE_DIR/bench exec python3 -B "$SOURCE_DIR/test/e2e/command_rounds.py"
