#!/bin/sh
# A limited token is enough for a team's own work, and has no indirect way to another team's.
FF_DEV_MODE=1 exec python3 -B "$SOURCE_DIR/test/e2e/limited_teams.py"
