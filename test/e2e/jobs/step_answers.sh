#!/bin/sh
# What steps and waits return to a script, and what they print for the user.
# shellcheck disable=SC2016 # backquotes are part of the messages
. "$(dirname "$0")/../lib.inc"
export FF_URL="sqlite:$work/work.db"
# Runs the script on standard input as the one line of a file of that name; its execution is $id.
line() {
  cat >"$1.sh"
  echo "sh $1.sh" >"$1.txt"
  name=$1 code=$2
  shift 2
  expect "$code" run "$name.txt" "$@"
  "$FF" -q list --run "$name.txt" --all -o jsonl >row.json || fail 'no list'
  id=$(json row.json '["execution_id"]')
}

# Only a yes approves. A late answer is not applied to another question.
line answers 0 <<'EOT'
i=0
for answer in yes Yes true '"ok"' no No '{"approved":false}' nope ''; do
  i=$((i + 1))
  echo "$answer" | ff -q send "$FF_EXECUTION_ID" ok$i - --key $i --url "sqlite:$PWD/work.db" >/dev/null
  ff ask ok$i 'Deploy it?' --key $i >/dev/null
  printf %s $?
done
ff ask late 'Delete staging?' --key 1 --timeout 100ms
ff send "$FF_EXECUTION_ID" late yes --answer --url "sqlite:$PWD/work.db" >/dev/null 2>late.err
ff -q send "$FF_EXECUTION_ID" late plain --url "sqlite:$PWD/work.db" >/dev/null
ff receive late --key plain --timeout 100ms >received
ff -q send "$FF_EXECUTION_ID" late yes --key late --url "sqlite:$PWD/work.db" >/dev/null
ff ask late 'Delete production?' --key 2 --timeout 100ms
echo " $?"
EOT
expect 0 result "$id"
equal "$(cat out)" '000011111 124'
has late.err 'already answered or has timed out'
has received plain

# A wait inside of a step could never end.
line inside 1 <<'EOT'
for wait in 'sleep z 1s' 'ask q Why?' 'receive r'; do
  ff step "$wait" --cleanup -- ff $wait
  echo "code $?"
done
EOT
expect 0 logs "$id"
equal "$(grep -c 'cannot wait inside ff step' out) $(grep -c 'code 2' out)" '3 3'

# A timeout doesn't use one of the run's retries. By default, a step has as many retries as the run.
line timeout 0 <<'EOT'
ff receive x --timeout 100ms || true
[ -e second ] || { touch second; exit 1; }
EOT
line tries 1 --retries 0 <<'EOT'
ff step once -- sh -c 'echo try >>tries; exit 3'
EOT
equal "$(lines tries)" 1 tries

# A step does not inherit the retries of its run, so a script can use its exit code as a condition.
line fallback 0 --retries 2 <<'EOT'
ff step primary --may-fail -- sh -c 'echo primary >>calls; exit 1' || echo fallback >>calls
EOT
equal "$(xargs <calls)" 'primary fallback' calls

# The suggested replay command works, including for a step with a key.
line keyed 1 --retries 0 <<'EOT'
ff step mail --key "ann's" --may-fail -- test -e whole
code=$?
ff step refund -- true
exit $code
EOT
expect 1 replay "$id" --from mail --from-key bob
has err 'with that key'
expect 1 replay "$id"
suggested=$(sed -n 's/^ *ff replay/replay/p' err)
eval "\"\$FF\" $suggested" >out 2>err || fail "ff $suggested"
touch whole
expect 0 run keyed.txt

# A step that the script no longer calls is shown as unused.
line renamed 0 <<'EOT'
ff step stays -- true
[ -e renamed ] || { ff step old -- touch renamed; exit 1; }
ff step new -- true
EOT
cat out err >both
has both '1 saved step was not used (a renamed step runs again): `old`'
expect 0 steps "$id"
equal "$(grep unused out | cut -d' ' -f1)" old
expect 0 steps "$id" -o json
equal "$(json out '[1]["unused"]')" True
expect 0 get "$id"
has out 'old unused'

# A step inside a reused step is not unused.
line nested 0 <<'EOT'
ff step outer -- ff step inner -- sleep 0.5
[ -e nested ] || { touch nested; exit 1; }
EOT
expect 0 steps "$id"
equal "$(grep -c unused out)" 0

# Children are shown by key and id.
expect 0 submit parent --lane parents
id=$(cat out)
expect 0 call claim_task '{"lane_ids":["parents"],"worker_id":"w","worker_instance_id":"w-1","lease_ttl_ms":600000}'
handle=$(python3 -c 'import json; print(json.dumps(json.load(open("out"))["task"]["handle"]))')
expect 0 call start_child "{\"handle\":$handle,\"name\":\"part\",\"key\":\"7\"}"
child=$(json out '["step"]["child_execution_id"]')
expect 0 why "$id"
has out "part 7 waiting: child $child"
expect 0 steps "$id"
has out "child $child"
expect 1 approve "$id"
has err 'has no pending approval'
echo ok
