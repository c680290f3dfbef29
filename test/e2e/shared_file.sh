#!/bin/sh
# One process owns a SQLite file; what it shares, others change through <file>.sock.
. "$(dirname "$0")/lib.inc"

there() { [ -e "$1" ]; }
cat >jobs.txt <<'JOBS'
touch up; sleep 60
JOBS
"$FF" --url sqlite:own.db run jobs.txt >run.out 2>run.err &
owner=$!
ids=$owner
until_true 60 there up || fail 'the run did not start'
url=sqlite:own.db
kind=socket
[ "${FF_OS_BACKEND:-}" != portable ] || kind='regular file' # with a loopback address
equal "$(stat -c '%a %F' own.db.sock)" "600 $kind" 'the socket'

# writing, reading, waiting: all through the owner
expect 0 --url $url submit kind --payload hello --lane other
id=$(cat out)
expect 0 --url $url get "$id"
has out waiting
equal "$(lines err)" 0 'lines about the owner'
expect 0 --url $url call claim lane_id=other worker_id=w worker_instance_id=w-1 lease_ttl_ms=60000 -o json
has out '"claimed"'
expect 0 --url $url doctor
has out 'the process that owns the file'
# one that must own it is told who does
expect 5 --url $url run jobs.txt
has err store_busy
has err "$owner"
expect 2 --url "$url?cache=shared" submit kind
# reading beside it needs nobody
expect 0 --url "$url?mode=ro" get "$id"

# cancelling the line under way ends its command and the run
line=$("$FF" --url $url list --run jobs.txt -o jsonl | python3 -c 'import json,sys; print(json.loads(sys.stdin.readline())["execution_id"])')
expect 0 --url $url cancel "$line"
wait $owner
equal $? 1 'the exit code of the run whose line was cancelled'
ids=
! there own.db.sock || fail 'the socket is still there'

# killed: its socket stays and means nothing
rm up
echo 'touch up; sleep 60' >more.txt
"$FF" --url $url run more.txt >run.out 2>run.err &
owner=$!
ids=$owner
until_true 60 there up || fail 'the second run did not start'
stop_process $owner
expect 5 --url $url submit kind
has err store_busy
has err 'is not responding'
expect 1 --url $url doctor
has out 'is not responding'
has err 'may be missing'
kill -9 $owner
wait $owner 2>/dev/null
ids=
there own.db.sock || fail 'a killed owner removed its socket'
expect 0 --url $url submit kind

# a path longer than the address of a socket; ff-server shares its file too, if wanted with nobody else
"$FFSERVER" --listen none --store-url memory: 2>log && fail 'nobody can reach this server'
has log 'none works only with a SQLite file'
deep=$(printf 'deep%.0s' 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25 26 27 28 29 30)
mkdir "$deep"
"$FFSERVER" --listen none --store-url "sqlite:$work/$deep/a.db" 2>log &
owner=$!
ids=$owner
until_true 60 there "$deep/a.db.sock" || fail 'the server does not share its file'
expect 0 --url "sqlite:$deep/a.db" submit kind
expect 0 --url "sqlite:$deep/a.db" list
has out kind
kill $owner
wait $owner
equal $? 0 'the exit code of the server'
ids=
! there "$deep/a.db.sock" || fail 'the server left its socket'

# a program's own server says where it is, and ends with the last who holds the lock
exec 8>users
flock -s 8
"$FFSERVER" --listen 127.0.0.1:0 --store-url sqlite:mine.db --users users >said 2>log 8>&- &
owner=$!
ids=$owner
until_true 60 grep -q . said || fail 'the server does not say where it is'
port=$(python3 -c 'import json; print(json.load(open("said"))["port"])')
expect 0 --url "http://127.0.0.1:$port" submit kind
(flock -s 9; touch joined; until [ -e leave ]; do sleep 0.05; done) 9<users 8>&- &
until_true 60 there joined || fail 'the second user has no lock'
exec 8>&-
expect 0 --url sqlite:mine.db submit kind
touch leave
wait $owner
equal $? 0 'the exit code of the server without users'
ids=
! there mine.db.sock || fail 'the server without users left its socket'
"$FFSERVER" --store-url memory: --users no/such/file >said 2>log && fail 'there is no lock'
has log 'no/such/file: No such file'
