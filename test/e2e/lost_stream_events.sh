#!/bin/sh
# Readers of a stream notice when the database loses events.
exec python3 -B "$SOURCE_DIR/test/e2e/lost_stream_events.py"
