#!/bin/sh
# A command that reads a SQLite file directly sees what the file's owner acknowledged before it started.
. "$(dirname "$0")/../lib.inc"
export FF_URL="sqlite:$work/work.db"

"$FF" work jobs -- test -e fixed 2>worker.err &
ids=$!
until_true 20 test -e work.db.sock || fail 'the worker does not share the file'
expect 0 submit job --lane jobs --policy '{"retry_policy":{"max_retries":0}}'
id=$(cat out)
expect 6 wait "$id" --timeout 60s
touch fixed

# While this lock is held, the owner acknowledges writes but cannot update the tables.
python3 - <<'EOT' &
import os, sqlite3, time
db = sqlite3.connect("work.db", timeout=60)
db.execute("BEGIN IMMEDIATE")
open("locked", "w").close()
while os.path.exists("locked"):
    time.sleep(0.01)
EOT
ids="$ids $!"
until_true 60 test -e locked || fail 'could not lock the tables'
expect 0 replay "$id"

# A reader that gives up waiting says so.
expect 0 --url "$FF_URL?mode=ro" get "$id"
has out failed
has err 'has not updated the tables for 3 s'

"$FF" wait "$id" --timeout 60s >out 2>err &
waiter=$!
sleep 0.3 # gives a waiter that trusts the tables the time to report the old failure
rm locked
wait $waiter || fail 'ff wait reported the outcome from before the retry'
has out completed
