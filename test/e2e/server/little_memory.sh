#!/bin/bash
# A server with a gigabyte of address space rejects requests that don't fit, and keeps running. Sanitizers need more
# than that, so this runs in the release build.
. "$(dirname "$0")/../lib.inc"
: "${FFSERVER:?FFSERVER must be the path of ff-server}"
(ulimit -S -v 1000000 && "$FFSERVER" --version >/dev/null 2>&1) || exit 77
export MALLOC_ARENA_MAX=2 # each arena reserves 64 MiB of the limited address space
for store in memory sqlite; do
  ulimit -S -v 1000000
  start_server --backend $store
  ulimit -S -v unlimited
  python3 "$SOURCE_DIR/test/e2e/server/little_memory.py" "$port" "$server" || fail "$store: $(tail -n 3 log)"
  kill -TERM "$server"
  wait "$server" || fail "$store: the server ended with $?: $(tail -n 3 log)"
done
