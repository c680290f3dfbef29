#!/bin/sh
# The same validation on every route.
exec python3 -B "$SOURCE_DIR/test/e2e/submit_routes.py"
