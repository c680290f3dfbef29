#!/bin/sh
# Unusual ways to start ff: with signals ignored, as a container's first process, and with a log whose reader is gone.
. "$(dirname "$0")/../lib.inc"
: "${FFSERVER:?FFSERVER must be the path of ff-server}"

# ignoring SIGNAL PROGRAM ARGS…: becomes the program, with that signal ignored and INT as usual.
cat >ignoring.py <<'PY'
import os, signal, sys
signal.signal(signal.SIGINT, signal.SIG_DFL)
signal.signal(signal.SIGPIPE, signal.SIG_DFL)
signal.signal(getattr(signal, sys.argv[1]), signal.SIG_IGN)
os.execvp(sys.argv[2], sys.argv[2:])
PY
there() { [ -e "$1" ]; }
goes_on() { # NAME: once its command has started, a hangup must stop neither process
  until_true 60 there "$1.up" || fail "$1: the command did not start"
  kill -HUP $pid
  touch "$1.go"
  until_true 60 there "$1.done" || fail "$1: the hangup ended the command"
}
# A command inherits an ignored HUP, and gets the defaults for PIPE and CHLD.
cat >task.sh <<'SH'
touch "$1.up"
while [ ! -e "$1.go" ]; do sleep 0.05; done
python3 -c 'import signal as s; print(*(s.getsignal(n) == s.SIG_IGN for n in (s.SIGHUP, s.SIGCHLD, s.SIGTERM)))' >"$1.given"
grep SigIgn /proc/self/status >"$1.mask"
touch "$1.done"
SH

# ---- nohup ----
echo 'sh task.sh run' >jobs.txt
python3 ignoring.py SIGHUP "$FF" run jobs.txt >run.out 2>run.err &
pid=$!
ids="$ids $pid"
goes_on run
wait $pid || fail "ff run ended with $?"
equal "$(cat run.given)" 'True False False' 'ignored in a command: HUP, CHLD, TERM'
equal "$((0x$(sed 's/.*\(....\)$/\1/' run.mask) & 0x1000))" 0 'PIPE ignored in a command'

printf 'steps:\n  one:\n    run: sh task.sh flow\n' >flow.yaml
python3 ignoring.py SIGHUP "$FF" flow run flow.yaml >run.out 2>run.err &
pid=$!
ids="$ids $pid"
goes_on flow
wait $pid || fail "ff flow run ended with $?"

export FF_URL="sqlite:$work/work.db"
python3 ignoring.py SIGHUP "$FF" work lane -- sh task.sh work >run.out 2>run.err &
pid=$!
ids="$ids $pid"
until_true 60 grep -q 'working on lane' run.err || fail 'ff work does not run'
expect 0 submit any --lane lane
goes_on work
expect 0 wait "$(cat out)"
kill -TERM $pid
wait $pid || fail "ff work ended with $?"
unset FF_URL

# ---- a job started with `&` ignores the keyboard's INT, but not an INT that is sent to it ----
echo 'touch up; sleep 60' >int.txt
"$FF" run int.txt >run.out 2>run.err &
pid=$!
ids="$ids $pid"
until_true 60 there up || fail 'the command did not start'
kill -INT $pid
wait $pid
equal $? 130 'the exit code after INT'

# ---- a parent that ignores SIGCHLD ----
printf 'true\nsh -c "exit 65"\n' >ends.txt
timeout 60 python3 ignoring.py SIGCHLD "$FF" run ends.txt --retries 0 >out 2>err
equal $? 1 'the exit code where SIGCHLD is ignored'
has out '1 completed, 1 failed'
timeout 60 python3 ignoring.py SIGCHLD "$FF" dev --memory --port 0 >out 2>err &
pid=$!
ids="$ids $pid"
until_true 60 grep -q 'FlowFabric is at' out || fail 'ff dev does not run'
kill -TERM $pid
wait $pid || fail "ff dev ended with $?"

# ---- the first process of a container ----
first="unshare -pf --kill-child --mount-proc" # not a function, so that the background job is unshare itself
if $first true 2>/dev/null; then
  export FF_URL="sqlite:$work/first.db"
  for i in 1 2 3; do "$FF" submit any --lane lane >/dev/null || fail "submit $i"; done
  $first "$FF" work lane -- sh -c 'sh -c "sleep 0.01 & exit 0"; sleep 0.1' 2>err &
  outer=$!
  ids="$ids $outer"
  done_all() { [ "$("$FF" list --lane lane --state completed -o jsonl | wc -l)" = 3 ]; }
  until_true 60 done_all || fail 'the first process does not work'
  pid=$(ps -o pid= --ppid $outer | tr -d ' ')
  no_zombies() { ps -o stat= --ppid "$pid" | awk '/^Z/ { n++ } END { exit n > 0 }'; }
  until_true 60 no_zombies || fail "the first process keeps zombies: $(ps -o pid,stat,args --ppid "$pid")"
  kill -TERM "$pid"
  wait $outer || fail "the first process ended with $?"
  unset FF_URL
  echo 'exit 64' >code.txt
  $first "$FF" run code.txt >out 2>err
  equal $? 1 'the exit code of the first process'
else
  echo 'no PID namespace here: the first process of a container was not tried'
fi

# ---- a log whose reader goes away ----
mkfifo pipe
FF_LOG=debug "$FFSERVER" --listen 127.0.0.1:0 --backend memory 2>pipe >/dev/null &
server=$!
ids="$ids $server"
port=$(sed -n '/ listening /{s/.*port=\([0-9]*\).*/\1/p;q}' pipe)
for i in 1 2 3; do expect 0 --url "http://127.0.0.1:$port" call ping; done
kill -0 $server 2>/dev/null || fail 'the server ended with the reader of its log'
echo ok
