#!/bin/sh
# ff sleep, ff ask and ff receive: a waiting script holds no resources and needs no runner. It resumes after its saved
# steps.
. "$(dirname "$0")/../lib.inc"
: >effects
effects() { equal "$(grep -c "^$1" effects)" "$2" "effects of $1"; }
rows() { "$FF" -q list --run "$1" --all -o jsonl >rows.jsonl || fail 'no list'; }
says() { "$FF" why "$id" >why.out 2>&1 && grep -qF -e "$1" why.out; }
start() {
  : >run.out
  "$FF" run jobs.txt >run.out 2>&1 &
  runner=$!
  ids="$ids $runner"
}

# A wait works inside a pipe or a subshell, and despite a trap. Concurrent steps may finish.
cat >order.sh <<'EOF'
trap 'echo trapped >>effects' TERM
ff step order -- sh -c 'echo order >>effects'
ff step beside -- sh -c 'echo beside >>effects; sleep 1; echo finished >>effects' &
rested=$( (ff sleep rest 1s; echo "rested $?") | cat)
wait
answer=$(ff ask deploy 'Deploy it?')
parcel=$(ff receive shipped --timeout 14d)
ff receive never --timeout 100ms
code=$?
again=$(ff receive shipped --key 2)
ff step end -- sh -c 'echo end >>effects'
echo "$rested, $answer, $parcel, $code, $again"
EOF
echo 'sh order.sh' >jobs.txt
start
until_true 60 grep -q 'asks: Deploy it?' run.out || fail "nobody was asked: $(cat run.out)"
effects order 1
effects beside 1
effects finished 1
rows jobs.txt
id=$(json rows.jsonl '["execution_id"]')
says 'Deploy it?' || fail "$(cat why.out)"
line=$(sed -n 's/^ *ff send/send/p' run.out | sed 's/ANSWER/"yes, do"/') # the command it has printed
kill -9 $runner
wait $runner 2>/dev/null

# Answered while no worker is running. Early signals are buffered in order.
eval "\"\$FF\" $line" >out 2>err || fail "the printed command does not work: ff $line"
has out resumed
expect 0 send "$id" shipped one --key 1
has out accepted
expect 0 send "$id" shipped one --key 1
has out duplicate
expect 0 send "$id" shipped two
expect 0 run jobs.txt
for once in order beside finished end; do effects $once 1; done
effects trapped 0
expect 0 result "$id"
equal "$(cat out)" 'rested 0, yes, do, one, 1, two'
expect 0 get "$id" -o json
equal "$(json out '["total_attempt_count"]')" 1 'attempts'
expect 0 steps "$id"
has out timed_out

# A running or sleeping script receives a cancellation request at its next step, and cleans up.
cat >asked.sh <<'EOF'
touch "begun.$1"
[ "$1" != sleeps ] || ff sleep rest 1h
code=$?
while [ $code = 0 ]; do
  i=$((i + 1))
  ff step next --key $i -- sleep 0.05
  code=$?
done
echo "heard $code" >>effects
ff sleep a-moment 10ms --cleanup
ff step refund --cleanup -- sh -c 'echo refund >>effects'
exit 3
EOF
for what in works sleeps; do
  echo "sh asked.sh $what" >$what.txt
  "$FF" run $what.txt >run.out 2>&1 &
  runner=$!
  ids="$ids $runner"
  until_true 60 test -e begun.$what || fail "$(cat run.out)"
  rows $what.txt
  id=$(json rows.jsonl '["execution_id"]')
  asleep() { "$FF" state "$id" | grep -q delayed; }
  [ $what = works ] || until_true 60 asleep || fail "$("$FF" get "$id")"
  expect 0 cancel "$id" --ask --reason 'changed my mind'
  wait $runner
  rows $what.txt
  equal "$(json rows.jsonl '["public_state"]')" cancelled "who $what"
done
effects 'heard 143' 4 # twice each, because a sleep releases the task
effects refund 2

# A retry would reuse the results that the refund has undone, so it warns.
cat >saga.txt <<'EOF'
ff step charge -- true; test -e retried && exit; ff cancel --ask "$FF_EXECUTION_ID"; ff receive go || { ff step refund --cleanup -- true; false; }
EOF
expect 1 run saga.txt
touch retried
expect 1 run saga.txt --retry-failed
has err 'a cancellation has dismissed the run'
rows saga.txt
expect 0 retry "$(json rows.jsonl '["execution_id"]')" --force
has err 'If the step "refund"'
expect 0 run saga.txt

# A worker is free meanwhile.
export FF_URL="sqlite:$work/work.db"
cat >asks.sh <<'EOF'
[ "$FF_KIND" != asks ] || ff ask name 'Who is it?' --text
EOF
"$FF" work lane -- sh "$work/asks.sh" 2>log &
worker=$!
ids="$ids $worker"
until_true 60 grep -q 'working on lane' log || fail "$(cat log)"
expect 0 submit asks --lane lane
id=$(cat out)
until_true 60 grep -q 'asks: Who is it?' log || fail "$(cat log)"
expect 0 submit other --lane lane --wait
expect 0 send "$id" name ann --by eve
expect 0 wait "$id"
expect 0 result "$id"
equal "$(cat out)" ann
kill -TERM $worker
wait $worker || fail "ff work ended with $?"

expect 2 sleep name
expect 2 sleep name soon
expect 2 ask name ''
expect 2 receive
expect 2 receive name
has err 'must be called from a command started by'
echo ok
