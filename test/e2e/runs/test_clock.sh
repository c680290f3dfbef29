#!/bin/sh
# A month passes in a server on the test clock: a command that fails five times, one for later, and who has no such clock.
. "$(dirname "$0")/../lib.inc"
: "${FFSERVER:?FFSERVER must be the path of ff-server}"
export FF_RETENTION_MS=31536000000

FF_TEST_CLOCK=1 "$FFSERVER" --store-url "sqlite:$work/x.db" 2>err && fail 'a file has a test clock'
has err FF_TEST_CLOCK
[ ! -e x.db ] || fail 'a store was made'
expect 5 call advance_clock by_ms=1
has err FF_TEST_CLOCK=1

export FF_TEST_CLOCK=1 # the programs that only talk to the server do not mind
start_server --store-url memory:
export FF_URL="http://127.0.0.1:$port"
cat >letter.sh <<'EOF'
echo >>runs
[ "$(wc -l <runs)" -gt 5 ]
EOF
"$FF" work mail -- sh letter.sh 2>work.log &
worker=$!
ids="$ids $worker"
until_true 30 grep -q 'working on mail' work.log || fail 'no worker'

state() { "$FF" state "$1"; }
expect 0 submit letter --lane mail \
  --policy '{"retry_policy":{"max_retries":5,"backoff":{"type":"fixed","delay_ms":86400000}}}'
retried=$(cat out)
expect 0 submit letter --lane mail --delay 30d
later=$(cat out)
expect 0 call advance_clock '{"by_ms": 2591999999}'
equal "$(json out '["stops"]')" 5 'the stops'
equal "$(state "$retried")" completed 'what was retried'
equal "$(state "$later")" delayed 'what is for later'
equal "$(lines runs)" 6 'the runs'
expect 0 call advance_clock by_ms=1
equal "$(json out '["stops"]')" 1 'the stops'
equal "$(state "$later")" completed 'what was for later'
expect 1 call advance_clock to=1
has err '[field to]'

kill -TERM $worker
wait $worker || fail "ff work ended with $?"
echo ok
