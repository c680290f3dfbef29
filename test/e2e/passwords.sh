#!/bin/sh
# No output of ff or ff-server contains the password of a URL, and no URL is taken for a file name.
exec python3 -B "$SOURCE_DIR/test/e2e/passwords.py"
