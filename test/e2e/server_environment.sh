#!/bin/sh
# The settings and input that a server meets in containers and on managed databases.
set -eu
exec python3 -B "$SOURCE_DIR/test/e2e/server_environment.py"
