#!/bin/sh
# Calls that span the shards of a store: lists, counts, the feed, events, metrics and ff doctor.
set -eu
exec python3 -B "$SOURCE_DIR/test/e2e/sharded_reads.py"
