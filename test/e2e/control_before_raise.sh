#!/bin/sh
# Pausing and editing a run wait for format 10.
exec python3 -B "$SOURCE_DIR/test/e2e/control_before_raise.py"
