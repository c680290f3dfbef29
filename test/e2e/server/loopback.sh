#!/bin/sh
# The embedded server as macOS and Windows reach it, and `ff doctor --self-test`.
set -eu
PYTHONPATH="$SOURCE_DIR/test:$SOURCE_DIR/sdk/python" FLOWFABRIC_SERVER=$FFSERVER FF_OS_BACKEND=portable \
  python3 -B -m pytest -q -p no:cacheprovider "$SOURCE_DIR/test/e2e/server/loopback.py"
