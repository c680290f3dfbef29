#!/bin/sh
# ff work: payload in, result out, exit codes, reports on descriptor 3, cancelling, stopping, a second process beside it.
. "$SOURCE_DIR/test/e2e/lib.inc"
export FF_URL=sqlite:$work/jobs.db
"$FF" work upper -j 3 -- sh -c 'tr a-z A-Z' 2>log &
pid=$!
ids="$ids $pid"
until_true 20 grep -q 'working on upper' log
expect 0 submit shout --lane upper -p hello --wait
has out HELLO
for i in 1 2 3 4 5 6 7 8 9; do "$FF" submit shout --lane upper -p "n$i" -q >/dev/null || fail "submit $i"; done
done_all() { [ "$("$FF" list --lane upper --state completed -o jsonl | wc -l)" = 10 ]; }
until_true 20 done_all
kill -TERM $pid
wait $pid || fail "ff work ended with $?"

# Exit codes, the environment, and a command that does not read its payload.
"$FF" work codes -- sh -c 'printf "Traceback:\nValueError: no such caf\351\n\n" >&2; exit "$FF_KIND"' 2>log &
pid=$!
ids="$ids $pid"
until_true 20 grep -q 'working on codes' log
head -c 300000 /dev/zero >large
expect 0 submit 0 --lane codes -p @large --wait
expect 6 submit 65 --lane codes --wait
has err failed
expect 0 list --lane codes --state failed
has out 'exit 65: ValueError: no such caf?' # what is no UTF-8 does not keep the task from ending
has log 'Traceback'
kill -TERM $pid
wait $pid || fail "ff work ended with $?"

# Reports, and a cancelled task whose command is told to end, long before its lease is to be renewed.
cat >slow.sh <<'EOF'
echo '{"progress": 40, "message": "half way"}' >&3
echo '{"frame": "a line"}' >&3
echo 'no json' >&3
trap 'echo told >told; exit 0' TERM
echo ready >ready
while :; do sleep 0.1; done
EOF
"$FF" work slow --lease 10m -- sh "$work/slow.sh" 2>log &
pid=$!
ids="$ids $pid"
until_true 20 grep -q 'working on slow' log
expect 0 submit any --lane slow
id=$(head -n 1 out)
until_true 20 test -s ready
until_true 20 sh -c "'$FF' tail '$id' | grep -q 'a line'"
expect 0 get "$id"
has out "half way"
has log "ignored an invalid line on file descriptor 3"
expect 0 cancel "$id" --yes
until_true 20 test -s told
until_true 20 grep -q 'the run was cancelled' log
expect 0 list --lane slow --state cancelled -o jsonl
equal "$(lines out)" 1 "cancelled tasks"
kill -TERM $pid
wait $pid || fail "ff work ended with $?"

# What it knows of its task, and what it uses up: lines may come in a flood, and the last one without its end.
budget=7c9e6679-7425-40de-944b-e07fc1f90ae7
expect 0 budget create $budget --limit tokens=100:50
expect 0 flow create research
flow=$(head -n 1 out)
cat >agent.sh <<'EOF'
charge() { printf '{"usage": {"tokens": %s}, "budget_id": "%s"}' "$1" "$FF_TAG_budget" >&3; }
case $FF_KIND in
know) env | grep '^FF_' ;;
spend) head -c 200000 /dev/zero | tr '\0' '\n' >&3; echo '{"usage": 5}' >&3; charge 90 ;;
finish) trap 'echo as far as it went; exit 0' TERM; charge 20; echo >&3; while :; do sleep 0.1; done ;;
*) charge 20; echo >&3; sleep 60 ;;
esac
EOF
expect 0 submit know --lane agents --flow "$flow" --tag app.owner=ann --tag 'odd näme=a b'
id=$(head -n 1 out)
FF_TAG_old=1 FF_FLOW_ID=old "$FF" work agents -- sh "$work/agent.sh" 2>log &
pid=$!
ids="$ids $pid"
until_true 20 grep -q 'working on agents' log
expect 0 wait "$id"
expect 0 result "$id"
for line in "FF_FLOW_ID=$flow" FF_TAG_app_owner=ann 'FF_TAG_odd_n__me=a b' FF_ATTEMPT=0 FF_KIND=know FF_LANE=agents; do
  grep -qx "$line" out || fail "no $line in the environment"
done
hasnt out FF_TAG_old
expect 0 submit know --lane agents --wait
grep -qx FF_FLOW_ID= out || fail 'the flow of another task'
expect 0 submit spend --lane agents --tag budget=$budget --wait
has log 'requires a "budget_id" string'
has log "budget $budget: tokens 90/50; soft limit reached"
expect 0 submit finish --lane agents --tag budget=$budget --wait
has out 'as far as it went'
expect 6 submit overspend --lane agents --tag budget=$budget --wait
has err "budget $budget: tokens 90/100"
expect 0 list --lane agents --state failed -o json
equal "$(json out '[0]["failure_category"]')" budget_hard_breach
equal "$(json out '[0]["total_attempt_count"]')" 1
kill -TERM $pid
wait $pid || fail "ff work ended with $?"

# The process that owns the file is killed: a worker that came through it owns it next, another one comes to that.
export FF_URL="sqlite:$work/heir.db"
"$FF" work first -- true 2>log.first &
first=$!
ids="$ids $first"
until_true 20 grep -q 'working on first' log.first || fail 'the first worker does not run'
for lane in second third; do
  "$FF" work $lane -- tr a-z A-Z 2>log.$lane &
  ids="$ids $!"
  eval "$lane=$!"
  until_true 20 grep -q "working on $lane" log.$lane || fail "the $lane worker does not run"
done
kill -9 "$first"
for lane in second third second; do
  expect 0 --timeout 60s submit k --lane $lane -p "$lane" --wait
  equal "$(cat out)" "$(echo $lane | tr a-z A-Z)"
done
# shellcheck disable=SC2154 # by eval
kill "$second" "$third"
wait "$second" && wait "$third" || fail "they ended with $?: $(cat log.second log.third)"

# A result that is too large for the server fails for good: it would run again whenever its lease is over.
start_server --store-url "sqlite:$work/served.db"
export FF_URL=http://127.0.0.1:$port
"$FF" work much -- sh -c 'head -c "$FF_KIND" /dev/zero' 2>log.work &
pid=$!
ids="$ids $pid"
expect 0 submit 700000 --lane much --wait
equal "$(wc -c <out | tr -d ' ')" 700000 'octets of a result'
expect 0 submit 2000000 --lane much --wait
equal "$(wc -c <out | tr -d ' ')" 2000000 'bytes of a result above the limit of other requests'
expect 6 submit 16777217 --lane much --wait
has err ' bytes'
expect 0 list --lane much --state failed -o json
equal "$(json out '[0]["total_attempt_count"]')" 1

# With nothing in hand it ends soon, server or not: who runs containers kills after 10 s.
kill -KILL $server
kill -TERM $pid
ended() { ! grep -q '^State:.[^Z]' /proc/$pid/status 2>/dev/null; }
until_true 8 ended || fail 'ff work goes on without its server'
wait $pid || fail "ff work ended with $?"

# Stopped twice: the command is told to end, and its task waits for another worker as the same attempt.
export FF_URL="sqlite:$work/jobs.db"
"$FF" work given -- sh -c 'touch given; sleep 60' 2>log &
pid=$!
ids="$ids $pid"
until_true 20 grep -q 'working on given' log
expect 0 submit any --lane given --policy '{"retry_policy":{"max_retries":0}}'
id=$(cat out)
until_true 20 test -e given
kill -TERM $pid
sleep 0.1 # two that come at once are one
kill -TERM $pid
wait $pid || fail "ff work ended with $?"
has log "the shutdown interrupted run $id"
expect 0 get "$id" -o json
equal "$(json out '["lifecycle_phase"]')" runnable
equal "$(json out '["retry_count"]')" 0

expect 2 work
expect 2 work lane
expect 2 work lane -j 0 -- true
expect 2 work -- true
echo "work: ok"
