#!/bin/sh
# Dynamic schedules cost nothing between their times.
PYTHONPATH=$SOURCE_DIR/test:$SOURCE_DIR/bench exec python3 -B "$SOURCE_DIR/test/e2e/many_schedules.py"
