#!/bin/sh
# An edited flow repeats only the changed steps and those that depend on them (CL-43).
# shellcheck disable=SC2015,SC2016,SC2119
# shellcheck source=lib.inc
. "$(dirname "$0")/lib.inc"

# repeats STATUS STEPS [OPTION...]: runs the file, and checks which commands have started.
repeats() {
  status=$1 steps=$2
  shift 2
  : >ran
  expect "$status" flow run flow.yaml -j 4 "$@"
  equal "$(sort ran | xargs)" "$steps" 'the steps that ran'
}
edit() { cp flow.yaml before.yaml && sed -i "$1" flow.yaml && ! cmp -s flow.yaml before.yaml || fail "no match: $1"; }
run_of() { "$FF" flow show flow.yaml -o json >shown && json shown "[\"steps\"][$1][\"execution_id\"]"; }

cat >flow.yaml <<'FLOW'
retries: 0
env: {MODE: test}
steps:
  load:
    matrix: {part: [a, b]}
    queue: disk
    run: echo "load-$part" >>ran; echo "$part"
  other:
    env: {MODE: own}
    queue: disk
    run: echo other >>ran
  join: {needs: load, queue: disk, run: 'echo join >>ran; xargs <"$FF_RESULTS/load"'}
  report: {needs: join, queue: disk, run: 'echo report >>ran; cta "$FF_RESULTS/join" >report'}
FLOW
repeats 1 'join load-a load-b other report'
edit 's/cta/cat/'
expect 0 flow run flow.yaml --dry-run
has err 'keeping 4 of 5 steps from the previous run of the file: load (2 of 2), other, join'
repeats 0 'report' --retry-failed -o json
equal "$(head -n 1 err | cut -c 1-20)" 'keeping 4 of 5 steps' 'the first message'
equal "$(json out '["already_completed"]') $(cat report)" '4 a b' 'the reused steps and their result'
expect 0 list --status failed --dismissed no -o json
hasnt out execution_id
repeats 0 ''
expect 0 flow show flow.yaml
has out '  completed'

edit 's/disk/ssd/; s/retries: 0/retries: 1 # none of this changes a result/'
repeats 0 ''
edit 's/\[a, b\]/[a, b, c]/'
repeats 0 'join load-c report'
edit 's/\[a, b, c\]/[c, a, b]/'
repeats 0 'join report'
edit 's/\[c, a, b\]/[c, a]/'
repeats 0 'join report'
equal "$(cat report)" 'c a' 'the report'
edit 's/MODE: test/MODE: live/'
repeats 0 'join load-a load-c report'
edit 's/MODE: live/MODE: test/' # restoring earlier contents is an edit too
repeats 0 'join load-a load-c report'
edit 's/needs: join/needs: [join, other]/'
repeats 0 'report'

# Rerunning a reused step runs its command, and makes the steps after it stale.
expect 0 rerun --yes "$(run_of 1)"
expect 0 flow run flow.yaml --dry-run
has err 'step "other" was rerun, so the steps that depend on it run again'
repeats 0 'other report'
repeats 0 ''
echo '# comment' >>flow.yaml
repeats 0 ''
repeats 0 'join load-a load-c other report' --key afresh
hasnt err 'another path'
echo '# comment' >>flow.yaml
repeats 0 ''
hasnt err 'another path'

# A rerun while the flow is running leaves a stale result, so the flow doesn't succeed yet.
cat >flow.yaml <<'FLOW'
steps:
  source: {run: echo source >>ran}
  reader:
    needs: source
    run: |
      echo reader >>ran
      [ ! -e asked ] || exit 0
      touch asked
      "$FF" rerun --yes --task ff-flow --tag flow.step=source --status completed
      until [ "$(grep -c source ran)" = 2 ]; do sleep 0.05; done
FLOW
repeats 1 'reader source source'
has err 'some results of flow.yaml are out of date'
repeats 0 'reader'

# A retry is not a rerun, so it doesn't repeat a step that ran without the failed one.
cat >flow.yaml <<'FLOW'
retries: 0
steps:
  up: {run: echo up >>ran}
  down: {run: echo down >>ran; test -e fixed}
  either: {needs: {any_of: [up, down]}, run: echo either >>ran}
FLOW
repeats 1 'down either up'
touch fixed
repeats 0 'down' --retry-failed
repeats 0 ''

# An unchanged step keeps its saved steps and their idempotency keys, through several edits.
cat >flow.yaml <<'FLOW'
retries: 0
steps:
  order:
    run: |
      id=$("$FF" step book -- sh -c 'echo book >>ran; echo 42')
      "$FF" step pay -- sh -c 'echo pay >>ran; echo "$FF_STEP_KEY" >>keys; test -e funded'
      echo "$id" >id
  note: {run: echo note1 >>ran}
FLOW
repeats 1 'book note1 pay' --key saved
edit 's/note1/note2/'
repeats 1 'note2 pay' --key saved
edit 's/note2/note3/'
touch funded
repeats 0 'note3 pay' --key saved
equal "$(cat id) $(sort -u keys | wc -l | xargs)" '42 1' 'the saved output and the number of keys'
"$FF" flow show flow.yaml --key saved -o json >shown
expect 0 rerun --fresh --yes "$(json shown '["steps"][0]["execution_id"]')"
repeats 0 'book pay' --key saved
equal "$(sort -u keys | wc -l | xargs)" 2 'the number of keys after a rerun'

# These saved steps can't be kept, so the edit is rejected.
for second in 'step try --may-fail -- false || "$FF" step fallback -- true' 'sleep nap 1ms'; do
  printf 'retries: 0\nsteps:\n  job:\n    run: |\n      %s\n      "$FF" %s\n      test -e done\n' \
    '"$FF" step book -- sh -c "echo book >>ran"' "$second" >flow.yaml
  repeats 1 'book' --key "$second"
  edit 's/retries: 0/retries: 1/'
  repeats 1 '' --key "$second"
  has err 'would repeat the saved steps of "job"'
done
cp before.yaml flow.yaml
touch 'done'
repeats 0 '' --key "$second" --retry-failed

# The loser of a race doesn't start again.
cat >flow.yaml <<'FLOW'
steps:
  slow: {run: echo slow >>ran; touch started; sleep 3600}
  fast: {run: 'echo fast >>ran; until [ -e started ]; do sleep 0.05; done; echo won'}
  first: {needs: {any_of: [slow, fast], cancel_rest: true}, run: 'echo first >>ran; cat "$FF_RESULTS"/* >old'}
FLOW
repeats 0 'fast first slow'
edit 's/>old/>new/'
repeats 0 'first'
equal "$(cat new)" won 'the result of the race'

# An approval is kept with its inputs. An edit can't replace a step that is running, but cancels a question.
start_server
export FF_URL="http://127.0.0.1:$port"
cat >flow.yaml <<'FLOW'
steps:
  build: {run: 'echo build >>ran; until [ -e go ]; do sleep 0.05; done'}
  ok: {needs: build, approve: Ship?}
  ship: {needs: ok, run: 'echo ship >>ran; cat "$FF_RESULTS/ok" >old'}
FLOW
start() {
  : >"$1"
  "$FF" flow run flow.yaml >"$1" 2>&1 &
  runner=$!
  ids="$ids $runner"
}
start first.log
first=$runner
until_true 60 grep -q build ran || fail 'the build did not start'
edit 's/Ship?/Ship it?/'
repeats 1 ''
has err 'step "build" of an earlier version of flow.yaml is still running'
touch go
until_true 60 grep -q 'ff approve' first.log || fail 'the first version did not ask'
start second.log
wait "$first" && fail 'the replaced version completed'
has first.log 'a newer version replaced this flow'
hasnt first.log 'key TEXT'
until_true 60 grep -q 'asks: Ship it?' second.log || fail "the second version did not ask: $(cat second.log)"
expect 0 approve "$(run_of 1)" --by ann
wait "$runner" || fail "the second version failed: $(cat second.log)"
equal "$(cat ran)" ship 'the steps of the second version'
edit 's/>old/>new/'
repeats 0 'ship'
equal "$(cat new)" ann 'the kept approval'
