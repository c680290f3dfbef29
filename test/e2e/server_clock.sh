#!/bin/sh
# The clock of a database server is set back by an hour while work on it waits for a time: a retry, a delay and the lease of a dead
# worker are due when they would have been.
. "$(dirname "$0")/lib.inc"
command -v cc >/dev/null || exit 77
cc -shared -fPIC -o clock.so "$SOURCE_DIR/test/released/clock.c" -ldl || fail 'clock.c does not compile'
chmod 711 "$work" # PostgreSQL runs as another user than root
CLOCK=$work/clock
free_port() { python3 -c 'import socket; s = socket.socket(); s.bind(("127.0.0.1", 0)); print(s.getsockname()[1])'; }
there() { [ -e "$1" ]; }

start_valkey() {
  port=$(free_port)
  CLOCK=$CLOCK LD_PRELOAD=$work/clock.so valkey-server --port "$port" --bind 127.0.0.1 --save '' --appendonly yes \
    --appendfsync always --dir "$work" >server.log 2>&1 &
  ids="$ids $!"
  until_true 30 grep -q 'Ready to accept' server.log
}
start_postgres() {
  mkdir data
  as=
  if [ "$(id -u)" = 0 ]; then # the server refuses root
    chown postgres data
    as='setpriv --reuid postgres --regid postgres --clear-groups'
  fi
  (cd / && $as "$1/initdb" -D "$work/data/d" -U app --auth=trust --locale=C --encoding=UTF8 --no-sync) >server.log 2>&1 || return 1
  port=$(free_port)
  (cd / && CLOCK=$CLOCK LD_PRELOAD=$work/clock.so exec $as "$1/postgres" -D "$work/data/d" -k "$work/data" -p "$port" \
    -c listen_addresses=127.0.0.1) >>server.log 2>&1 &
  ids="$ids $!"
  until_true 30 grep -q 'ready to accept connections' server.log
}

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

some=
if command -v valkey-server >/dev/null; then
  start_valkey || fail "no Valkey: $(cat server.log)"
  waits "valkey://127.0.0.1:$port"
  some=1
fi
initdb=$(command -v initdb || find /usr/lib/postgresql -name initdb 2>/dev/null | sort -V | tail -n 1)
if [ -n "$initdb" ]; then
  start_postgres "$(dirname "$initdb")" || fail "no PostgreSQL: $(cat server.log)"
  waits "postgres://app@127.0.0.1:$port/postgres"
  some=1
fi
[ -n "$some" ] || exit 77
echo ok
