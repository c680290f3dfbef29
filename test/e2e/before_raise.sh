#!/bin/sh
# Deploys and programs work while a store still has the format of the previous release.
exec python3 -B "$SOURCE_DIR/test/e2e/before_raise.py"
