#!/bin/sh
# A wait for 32 names costs no more statements than a wait for one, and reads no messages with other names.
PYTHONPATH=$SOURCE_DIR/test:$SOURCE_DIR/bench exec python3 -B "$SOURCE_DIR/test/e2e/receive_cost.py"
