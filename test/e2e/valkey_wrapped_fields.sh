#!/bin/sh
# Version 0.4.0 preserves the fields of a run that its Valkey schema has no numbers for.
exec python3 -B "$SOURCE_DIR/test/e2e/valkey_wrapped_fields.py"
