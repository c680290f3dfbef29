#!/bin/sh
# A SQLite file with wal=0: switching modes, outside readers, copies, erasure and recovery.
. "$SOURCE_DIR/test/e2e/lib.inc"
url='sqlite:app.db?wal=0'
has_wal() { [ "$(od -An -tu1 -j18 -N1 "$1")" -eq 2 ]; }

# hold SQL: runs the statements in another process, which keeps its transaction open until `release` kills it.
hold() {
  rm -f held
  python3 -S -c 'import sqlite3, sys, time
db = sqlite3.connect("app.db", timeout=60, isolation_level=None)
db.executescript(sys.argv[1])
open("held", "w").close()
time.sleep(3600)' "$1" &
  holder=$!
  ids="$ids $holder"
  until_true 60 test -e held || fail "cannot run $1"
}
release() {
  kill -9 "$holder"
  wait "$holder" 2>/dev/null
}
rejected() {
  message=$1
  shift
  "$FF" "$@" >out 2>err && fail "ff $* succeeded"
  has err "$message"
}
submit() {
  expect 0 --url "$url" submit mail "$@"
  run=$(grep -o '{fp:[0-9]*}:[0-9a-f-]*' out | head -n 1)
}

# Each owner sets the mode. A reader in WAL mode prevents the switch.
expect 0 --url sqlite:app.db submit mail
has_wal app.db || fail "WAL mode is not the default"
hold 'SELECT * FROM meta'
rejected 'another process is reading' --url "$url" schema upgrade
release
submit
equal "$(echo app.db*)" 'app.db app.db.lock'
rejected 'in use' --url "$url" backup app.db --force
start_server --store-url "$url"
expect 0 --url sqlite:app.db submit mail
has_wal app.db && fail "wal=0 left the file in WAL mode"

# The file is protected although SQLite holds no lock between transactions.
expect 0 --url "$url" backup backup.db
rejected 'in use' --url sqlite:backup.db backup app.db --force
ln app.db link.db
rejected 'under another name' --url sqlite:link.db schema upgrade
rejected 'in use' --url sqlite:backup.db backup link.db --force
expect 0 --url 'sqlite:app.db?mode=ro' get "$run"
rm link.db
expect 0 --url 'sqlite:restored.db?wal=0' restore backup.db
has_wal restored.db && fail "restoring turned WAL mode on"
expect 0 --url sqlite:restored.db get "$run"

# Erasure leaves the bytes in no file.
submit --payload private-marker
expect 0 --url "$url" cancel "$run"
until_true 60 grep -q private-marker app.db || fail "the payload never reached the tables"
expect 0 --url "$url" erase "$run"
grep -qs private-marker app.db app.db-* && fail "erased bytes remain"

# Writes continue during an outside read, and survive a crash although the tables don't have them.
hold 'BEGIN; SELECT * FROM meta'
submit
expect 0 --url "$url" list
cp app.db copy.db
kill -9 "$server"
wait "$server" 2>/dev/null
release
ln app.db link.db
expect 0 --url sqlite:app.db get "$run"
rm link.db
has_wal app.db || fail "the default did not turn WAL mode on again"
rejected 'copied or moved while in use' --url sqlite:copy.db list
rejected 'copied or moved while in use' --url sqlite:from-copy.db restore copy.db
: >copy.db-redo0
expect 0 --url sqlite:from-copy.db restore copy.db

# A reader outlasts a write that takes longer than the busy timeout of WAL mode.
submit
hold 'BEGIN EXCLUSIVE'
"$FF" --url 'sqlite:app.db?mode=ro' get "$run" >out 2>err &
reader=$!
sleep 2
release
wait "$reader" || fail "the reader did not wait"

# A read-only open must not read half a transaction.
hold 'PRAGMA cache_size=1; BEGIN; DELETE FROM execution; CREATE TABLE spill AS SELECT zeroblob(1000000)'
release
rejected 'needs recovery' --url 'sqlite:app.db?mode=ro' get "$run"
expect 0 --url "$url" get "$run"
