#!/bin/sh
# The SQLite file is moved or removed under a server. Acknowledged writes must be there once the file is back.
. "$(dirname "$0")/../lib.inc"

# submit_until_refused: writes the IDs of acknowledged runs to ./acknowledged.
submit_until_refused() {
  tries=0
  while "$FF" submit kind >out 2>err; do
    cat out >>acknowledged
    tries=$((tries + 1))
    [ $tries -lt 100 ] || fail 'a file that is away still takes work'
    sleep 0.05
  done
  has err transport
  has log 'served.db was moved or deleted while in use'
}
all_are_there() {
  [ -s acknowledged ] || fail "no run was acknowledged"
  while read -r id; do expect 0 get "$id"; done <acknowledged
  expect 0 list -o jsonl
  equal "$(lines out)" "$(lines acknowledged)" executions
}
start() {
  start_server --store-url sqlite:served.db
  FF_URL=http://127.0.0.1:$port
  export FF_URL
}
stop() {
  kill "$server"
  wait "$server" || fail "ff-server ended with $?: $(cat log)"
}

start
expect 0 submit kind
cat out >acknowledged
mv served.db away.db
submit_until_refused
equal "$(grep -c 'warn .*moved or deleted' log)" 1 'lines of the log about it'

# moved back while the server is running, which then continues
mv away.db served.db
until_true 60 "$FF" submit kind >submitted 2>err || fail 'a file that is back takes nothing'
cat submitted >>acknowledged
all_are_there

# moved back after the server has exited
mv served.db away.db
submit_until_refused
stop
[ -s served.db-redo0 ] || fail 'the redo log is gone'
mv away.db served.db
start
all_are_there

# moved while idle, and stopped before any write: the log still reports the move
sleep 1
mv served.db away.db
stop
equal "$(grep -c 'warn .*moved or deleted' log)" 1 'lines of the log about the end'
mv away.db served.db
start
all_are_there

# removed, with another name left
ln served.db kept.db
rm served.db
submit_until_refused
stop
[ -s served.db-redo0 ] || fail 'the redo log of a removed file is gone'
mv kept.db served.db
start
all_are_there

# moved, and its server killed: no command may create a new store next to the remaining logs
has_ended_checkpoint() { # since its server began
  python3 -c 'import sqlite3, sys
rows = sqlite3.connect(sys.argv[1]).execute("SELECT value FROM meta WHERE name = \"log_beside\"")
sys.exit(rows.fetchall() != [(-1,)])' "$1" 2>/dev/null
}
# A reader, such as the one above, can keep a checkpoint from finishing. The server tries again after its next write.
write_and_see_checkpoint() {
  expect 0 submit kind
  cat out >>acknowledged
  sleep 0.2
  has_ended_checkpoint served.db
}
refused() { # WHY URL ARGS…
  why=$1
  url=$2
  shift 2
  expect 5 --url "$url" "$@"
  has err "$why"
}
until_true 20 write_and_see_checkpoint || fail 'no checkpoint'
mv served.db away.db
submit_until_refused
kill -9 "$server"
wait "$server" 2>/dev/null
unset FF_URL
for left in none empty; do
  [ $left = none ] || : >served.db
  for verb in list 'submit kind' 'work default -- true' 'schema upgrade' doctor; do
    # shellcheck disable=SC2086 # a command and its arguments
    refused 'was moved or deleted while in use' sqlite:served.db $verb
  done
  ! "$FFSERVER" --listen 127.0.0.1:0 --store-url sqlite:served.db >out 2>&1 || fail 'a server on nothing'
  has out 'was moved or deleted while in use'
done
refused 'was copied or moved while in use' sqlite:away.db submit kind

# the log is not applied to another file with the same name
expect 0 --url sqlite:other.db submit another
cp other.db served.db
refused 'is not the database that' sqlite:served.db list
refused 'is not the database that' sqlite:served.db submit kind
cmp other.db served.db || fail 'the other file was changed'
mv away.db served.db
start
all_are_there

# or to the store's own backup
expect 0 backup --url sqlite:served.db saved.db
until_true 20 write_and_see_checkpoint || fail 'no checkpoint'
kill -9 "$server"
wait "$server" 2>/dev/null
mv served.db killed.db
cp saved.db served.db
unset FF_URL
refused 'is not the database that' sqlite:served.db list
cmp saved.db served.db || fail 'the backup was changed'
mv killed.db served.db
start
all_are_there
stop
echo ok
