#!/bin/sh
# Validation and reloading of the access file, and users who sign in through a proxy.
exec python3 -B "$SOURCE_DIR/test/e2e/access_file.py"
