#!/bin/sh
# The clock of a database server is set back by an hour while work on it waits for a time: a retry, a delay and the lease of a dead
# worker are due when they would have been.
. "$(dirname "$0")/../lib.inc"
command -v cc >/dev/null || exit 77
cc -shared -fPIC -o clock.so "$SOURCE_DIR/test/released/clock.c" -ldl || fail 'clock.c does not compile'
chmod 711 "$work" # PostgreSQL runs as another user than root
CLOCK=$work/clock
there() { [ -e "$1" ]; }

# waits URL: all that waits for a time there
waits() {
  export FF_URL="$1"
  rm -f again retried taken over delayed
  echo 0 >"$CLOCK"
  echo 'test -e again && echo ok >retried || { touch again; exit 1; }' >jobs.txt
  "$FF" run jobs.txt >run.out 2>run.err &
  runner=$!
  ids="$ids $runner"
  until_true 60 there again || fail "the command did not start: $(cat run.err)"

  expect 0 submit kind --lane lost --policy '{"auto_reclaim_delay_ms":0}'
  "$FF" work lost --lease 4s -- sh -c 'touch taken; sleep 600' >lost.out 2>&1 &
  lost=$!
  until_true 60 there taken || fail "the task was not taken: $(cat lost.out)"
  kill -9 $lost
  wait $lost 2>/dev/null
  expect 0 submit kind --lane later --delay 4s
  for lane in lost:over later:delayed; do
    "$FF" work "${lane%:*}" -- touch "${lane#*:}" >"$lane.out" 2>&1 &
    ids="$ids $!"
  done
  echo -3600 >"$CLOCK"
  until_true 60 there retried || fail 'the retry waits for the clock'
  until_true 60 there delayed || fail 'the delay waits for the clock'
  until_true 60 there over || fail 'the lease of the dead worker waits for the clock'
  wait $runner
  equal $? 0 'the exit code'

  # people are shown what the clock says, and the doctor tells of it
  expect 0 list -o jsonl
  python3 -c 'import json, sys, time
created = json.loads(open("out").readline())["created_at"]
sys.exit(abs(created / 1000 - (time.time() - 3600)) > 60)' || fail 'its age is not by the clock'
  "$FF" doctor >out 2>err
  grep -Eq 'it was set back by (3600\.0|359[0-9]\.[0-9]) s' out || fail 'the doctor does not tell of it'
}

mkfifo started
for kind in valkey postgres; do
  "$SOURCE_DIR/test/servers/serve" $kind --env "CLOCK=$CLOCK" --env "LD_PRELOAD=$work/clock.so" >started &
  database=$!
  read -r url <started || { wait $database; exit; }
  waits "$url"
  kill $database
  wait $database
done
echo ok
