#!/bin/sh
# The bound on unregistered task names in a queue.
exec python3 -B "$SOURCE_DIR/test/e2e/unregistered_tasks.py"
