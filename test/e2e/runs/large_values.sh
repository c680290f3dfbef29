#!/bin/sh
# Values of 16 MiB pass every kind of route, through ff-server and through the socket of its file (HT-9).
. "$SOURCE_DIR/test/e2e/lib.inc"

start_server --store-url "sqlite:$work/a.db"
python3 "$SOURCE_DIR/test/e2e/runs/large_values.py" "$port" "$work/a.db.sock" || fail 'a large value did not pass'

# The C client, in both directions.
head -c 16777216 /dev/urandom >value
export FF_URL="http://127.0.0.1:$port"
expect 0 submit copy --payload @value
expect 0 input "$(cat out)"
cmp -s out value || fail 'the C client has changed a value of 16 MiB'
echo "large_values: ok"
