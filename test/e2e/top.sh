#!/bin/sh
# ff top: lanes, workers and failures, once and as a live view, on a file beside its owner and on a server.
. "$SOURCE_DIR/test/e2e/lib.inc"

start_server --store-url "sqlite:$work/a.db"
url=http://127.0.0.1:$port
: >working
"$FF" --url "$url" work codes -- sh -c 'exit "$FF_KIND"' 2>working &
worker=$!
ids="$ids $worker"
until_true 60 grep -q 'working on codes' working || fail 'no worker'
expect 0 --url "$url" submit 0 --lane codes --wait
expect 6 --url "$url" submit 65 --lane codes --wait
expect 0 --url "$url" submit late --lane codes --delay 1h
expect 0 --url "$url" submit a --lane idle
expect 0 --url "$url" submit b --lane idle
expect 0 --url "$url" lanes pause idle

# ---- once: both ways see the same ----
cat >wanted <<'TEXT'
codes active waiting=0 delayed=1
idle paused waiting=2 delayed=0
1 worker
exit 65
TEXT
summary() {
  python3 -c '
import json
top = json.load(open("out"))
for lane in top["lanes"][:2]: print(lane["lane_id"], lane["state"], "waiting=%(waiting)d delayed=%(delayed)d" % lane)
print(len(top["workers"]), "worker")
for failure in top["failures"]: print(failure["failure_reason"])'
}
for store in "$url" "sqlite:$work/a.db?mode=ro"; do
  seen() { # a reader of the file sees it a moment later
    expect 0 --url "$store" top -o json
    summary | cmp -s - wanted
  }
  until_true 20 seen || fail "$store shows $(summary)"
done
# ---- more lanes than a page of them has ----
many=sqlite:$work/many.db
for half in a z; do
  python3 -c 'import json,sys
lane = lambda i: {"lane_id": "%s%d" % (sys.argv[1], i), "execution_kind": "k", "namespace": "n"}
print(json.dumps({"items": [lane(i) for i in range(700)]}))' $half >items
  expect 0 --url "$many" call create_executions "$(cat items)"
done
expect 0 --url "$many" lanes pause z699
expect 0 --url "$many" top -o json
equal "$(json out '["lanes"].__len__()')" 1400 'lanes that ff top shows'
python3 -c 'import json
print([lane["state"] for lane in json.load(open("out"))["lanes"] if lane["lane_id"] == "z699"])' >state
has state paused

# ---- a flood doesn't hide the runs that were created after it ----
flood=sqlite:$work/flood.db
python3 -c 'import json
print(json.dumps({"items": [{"lane_id": "flood", "execution_kind": "k", "namespace": "n"}] * 700}))' >items
for _ in 1 2 3; do expect 0 --url "$flood" call create_executions "$(cat items)"; done
for _ in 1 2 3; do expect 0 --url "$flood" submit k --lane mail; done
expect 0 --url "$flood" call claim_task '{"lane_ids": ["mail"], "worker_id": "w", "worker_instance_id": "mailer", "lease_ttl_ms": 3600000}'
shows_both_queues() {
  expect 0 --url "$flood" top --once "$@"
  grep -q '^flood  *2100  *0 ' out && grep -q '^mail  *2  *1 ' out
}
until_true 60 shows_both_queues || fail "a pipe during a flood: $(cat out)"
until_true 60 shows_both_queues -o wide || fail "a terminal during a flood: $(cat out)"
hasnt out 'only partly counted'
grep -q '^mailer  *1 ' out || fail "the worker during a flood: $(cat out)"

expect 0 --url "$flood" --namespace n top --once
has out 'only partly counted: queued'

# ---- what ends while it looks ----
while "$FF" --url "$url" submit 0 --lane codes; do :; done >fed 2>&1 &
feeder=$!
ids="$ids $feeder"
ended() {
  expect 0 --url "$url" top -o json
  grep -q '"lane_id":"codes".*"done_per_s":[0-9.]*[1-9]' out
}
until_true 1 ended || fail 'no rate'
kill $feeder

# ---- a table says at once what one look tells ----
expect 0 --url "$url" top --once
grep -q '^codes .*  -  *active' out || fail "a rate of one look: $(cat out)"
hasnt out done/s
has out 'exit 65'
has out 'ff-work'

# ---- live, in a terminal of 80 columns and 24 rows ----
cat >live.py <<'PY'
import fcntl, os, pty, select, signal, struct, subprocess, sys, termios, time
ff, url, waiting, end = sys.argv[1], sys.argv[2], int(sys.argv[3]), sys.argv[4]
ours, theirs = pty.openpty()
fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack("HHHH", 24, 80, 0, 0))
before = termios.tcgetattr(theirs)
top = subprocess.Popen([ff, "--url", url, "top"], stdin=theirs, stdout=theirs, stderr=theirs, start_new_session=True)
seen = b""

def until(what, seconds=60):
    global seen
    limit = time.monotonic() + seconds
    while what not in seen:
        if not select.select([ours], [], [], max(0, limit - time.monotonic()))[0]:
            sys.exit(f"{what} is not shown: {seen[-2000:]}")
        seen += os.read(ours, 65536)
    seen = seen[seen.index(what) + len(what):]

until(b"%d paused" % waiting)
subprocess.run([ff, "--url", url, "submit", "c", "--lane", "idle"], check=True, stdout=subprocess.DEVNULL)
until(b"%d paused" % (waiting + 1))
until(b"\033[H")
if end == "q": os.write(ours, b"xq")
else: top.send_signal(signal.SIGINT)
until(b"\033[?1049l")
code = top.wait(60)
if code: sys.exit(f"it ends with {code}")
if termios.tcgetattr(theirs) != before: sys.exit("the terminal is not as it was")
PY
python3 live.py "$FF" "$url" 2 q >out 2>err || fail 'the live view of a server'
python3 live.py "$FF" "sqlite:$work/a.db" 3 int >out 2>err || fail 'the live view of a file'

kill -TERM $worker
wait $worker
expect 5 --url http://127.0.0.1:1 top
expect 5 --url sqlite:none.db top --once
expect 2 top now
echo "top: ok"
