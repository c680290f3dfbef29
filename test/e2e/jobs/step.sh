#!/bin/sh
# ff step: a script's saved steps don't run again, however often it is killed and restarted. Each effect is a line in a
# file.
. "$(dirname "$0")/../lib.inc"
: >effects
rows() { "$FF" -q list --run "$1" --all -o jsonl >rows.jsonl || fail 'no list'; }
effects() { equal "$(grep -c "^$1" effects)" "$2" "effects of $1"; }

# The runner is killed between two steps. The next run resumes after the saved steps.
cat >order.sh <<'EOF'
id=$(ff step order -- sh -c 'echo order >>effects; echo 4711')
ff step pay -- sh -c 'echo "pay $1 $FF_STEP_KEY" >>effects; echo paid' pay "$id"
[ -e go ] || { touch reached; sleep 600; }
printf 'ann\nbob\neve\n' | while read -r to; do
  ff step mail --key "$to" -- sh -c 'cat; echo "mail $1" >>effects' mail "$to"
done
echo "order $id"
EOF
echo 'sh order.sh' >jobs.txt
"$FF" run jobs.txt >run.out 2>&1 &
runner=$!
ids="$ids $runner"
until_true 60 test -e reached || fail "no step was reached: $(cat run.out)"
kill -9 $runner
wait $runner 2>/dev/null
touch go
expect 0 run jobs.txt
effects order 1
effects 'pay 4711 ................................$' 1
effects mail 3
rows jobs.txt
id=$(json rows.jsonl '["execution_id"]')
expect 0 result "$id"
equal "$(cat out)" "$(printf 'paid\norder 4711')" 'output of the second pass'

# How the steps are displayed.
expect 0 steps "$id"
equal "$(awk 'NR > 1 { print $1, $2 }' out | tr '\n' ' ')" 'order - pay - mail ann mail bob mail eve ' 'steps'
has out 4711
expect 0 steps "$id" -o json
equal "$(json out '[0]["state"]')" 'done'
equal "$(json out '[4]["key"]')" eve
expect 0 steps "$id" -o jsonl
is_jsonl out
expect 0 get "$id"
has out '5 saved'
expect 3 steps '{fp:7}:550e8400-e29b-41d4-a716-446655440000'

# A failed attempt is retried, and its output never reaches a variable. The last failure is saved with its output and
# exit code.
cat >fails.sh <<'EOF'
value=$(ff step flaky --retries 1 -- sh -c 'echo flaky >>effects; echo value; [ -e once ] || { touch once; exit 3; }')
bad=$(ff step bad --retries 0 --may-fail -- sh -c 'echo bad >>effects; echo half; [ -e mended ] || exit 7')
code=$?
[ -e again ] || { touch again; exit 1; }
echo "$value/$bad/$code"
exit $code
EOF
echo '{"command": "sh fails.sh", "retries": 1}' >fails.txt
expect 1 run fails.txt -o json
effects flaky 2
effects bad 1
rows fails.txt
equal "$(json rows.jsonl '["total_attempt_count"]')" 2 attempts
has rows.jsonl 'value/half/7'
id=$(json rows.jsonl '["execution_id"]')
expect 0 steps "$id"
has out 'exit 7'
expect 0 why "$id"
has out '2 saved; bad failed: exit 7'
touch mended
expect 0 run fails.txt --retry-failed
effects flaky 2
effects bad 2

# If more steps ran after a failed step, the user must choose what happens to them.
cat >behind.sh <<'EOF'
ff step broken --may-fail -- sh -c 'echo broken >>effects; [ -e whole ] || exit 7'
code=$?
ff step refund -- sh -c 'echo refund >>effects'
exit $code
EOF
echo 'sh behind.sh' >behind.txt
expect 1 run behind.txt
touch whole
expect 1 run behind.txt --retry-failed
has err 'not retried'
has out '--from broken'
effects broken 1
rows behind.txt
expect 0 replay "$(json rows.jsonl '["execution_id"]')" --from broken
expect 0 run behind.txt
effects broken 2
effects refund 2

# Concurrent steps. Output bytes are unchanged in both invocations, and oversized output fails permanently.
cat >bytes.sh <<'EOF'
for i in 1 2 3; do
  ff step part --key $i -- sh -c "echo part >>effects; head -c 300000 /bin/sh" >part.$i.$FF_ATTEMPT &
done
wait
for i in 1 2 3; do head -c 300000 /bin/sh | cmp - part.$i.$FF_ATTEMPT || exit 65; done
ff step much --may-fail -- sh -c 'echo much >>effects; head -c 16777217 /dev/zero' >much.$FF_ATTEMPT 2>much.err
[ $? = 1 ] || exit 66
grep -q 'exceeds the limit of 16777216 bytes' much.err || exit 67
ff step most -- head -c 16777216 /dev/zero | wc -c
[ "$FF_ATTEMPT" = 1 ] || exit 9
EOF
echo '{"command": "sh bytes.sh", "retries": 1}' >bytes.txt
expect 0 run bytes.txt
effects part 3
effects much 1

# A log receives the output while the step runs.
cat >talks.sh <<'EOF'
ff step talk -- sh -c 'echo first words; while [ ! -e heard ]; do sleep 0.05; done; echo last words'
EOF
echo 'sh talks.sh' >talks.txt
"$FF" run talks.txt >run.out 2>&1 &
runner=$!
ids="$ids $runner"
heard() { rows talks.txt && [ -s rows.jsonl ] && "$FF" tail "$(json rows.jsonl '["execution_id"]')" 2>/dev/null | grep -q 'first words'; }
until_true 60 heard || fail "nothing is shown: $(cat run.out)"
touch heard
wait $runner || fail "ff run ended with $?"

# Standard input is empty unless requested. A rejected step runs nothing.
long=$(printf '%0129d' 0)
cat >refused.sh <<EOF
printf 'a line' | ff step reads --stdin -- cat
run() { ff step "\$@" --may-fail -- sh -c 'echo refused >>effects' 2>said; echo "\$?:\$(wc -l <said):\$(cat said)"; }
run ''
run $long
run name --key $long$long
ff step once -- true
run once
EOF
echo 'sh refused.sh' >refused.txt
expect 0 run refused.txt
rows refused.txt
expect 0 result "$(json rows.jsonl '["execution_id"]')"
has out 'a line2:1:ff: '
equal "$(grep -c '2:1:ff: ' out)" 4 'refusals of one line'
has out 'at most 128 bytes'
has out 'at most 256 bytes'
has out 'started twice in one invocation'
effects refused 0
expect 2 step name -- sh -c 'echo refused >>effects'
has err 'must be called from a command started by'
effects refused 0

# A step that is asked to stop has not failed, so the next run executes it.
cat >ended.sh <<'EOF'
ff step long -- sh -c 'echo long >>effects; [ -e enough ] || { touch under_way; sleep 600; }'
EOF
echo 'sh ended.sh' >ended.txt
"$FF" run ended.txt >run.out 2>&1 &
runner=$!
ids="$ids $runner"
until_true 60 test -e under_way || fail "no step was reached: $(cat run.out)"
kill -TERM $runner
wait $runner
touch enough
rows ended.txt
expect 0 steps "$(json rows.jsonl '["execution_id"]')" -o json
equal "$(cat out)" '[]' 'steps of a command that was ended'
expect 0 run ended.txt
effects long 2

# In a flow, and in a worker that doesn't own the store.
cat >flow.yaml <<'EOF'
steps:
  a:
    run: ff step one -- echo from a step
  b:
    needs: a
    run: ff step two --stdin -- cat <"$FF_RESULTS/a"
EOF
expect 0 flow run flow.yaml
export FF_URL="sqlite:$work/work.db"
"$FF" work lane -- sh -c 'ff step upper --stdin -- tr a-z A-Z' 2>log &
worker=$!
ids="$ids $worker"
until_true 60 grep -q 'working on lane' log || fail "$(cat log)"
expect 0 submit any --lane lane -p hello --wait
has out HELLO
kill -TERM $worker
wait $worker || fail "ff work ended with $?"
echo ok
