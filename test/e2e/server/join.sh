#!/bin/sh
# `ff-server --join`, alone and together with the Python SDK.
set -eu
PYTHONPATH="$SOURCE_DIR/test:$SOURCE_DIR/sdk/python" FLOWFABRIC_SERVER=$FFSERVER \
  python3 -B -m pytest -q -p no:cacheprovider "$SOURCE_DIR/test/e2e/server/join.py"
