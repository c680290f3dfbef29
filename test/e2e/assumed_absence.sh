#!/bin/sh
# An engine assumes that keys and steps are new, and recovers if another engine has stored them.
exec python3 -B "$SOURCE_DIR/test/e2e/assumed_absence.py"
