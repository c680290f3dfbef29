#!/bin/sh
# Published events on every store: the routes, races, crashes during delivery, and the cost of a publish.
set -eu
for store in sqlite postgres valkey sharded; do python3 -B "$SOURCE_DIR/test/e2e/runs/published_events.py" $store; done
