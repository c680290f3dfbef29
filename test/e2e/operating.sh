#!/bin/sh
# What operators read and do over HTTP: filters, counts, incidents, the retry preview, attempts, approvals and roles.
set -eu
python3 -B "$SOURCE_DIR/test/e2e/operating.py"
