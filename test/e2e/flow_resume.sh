#!/bin/sh
# A flow killed at any point goes on: finished steps do not run again, interrupted ones at once. Approvals come from
# another process, while the run works and while none does.
. "$(dirname "$0")/lib.inc"
export TMPDIR=$work # other runs make folders, too

there() { [ -e "$1" ]; }
start() {
  : >run.err # the shell behind & may be late
  "$FF" flow run "$@" >run.out 2>run.err &
  runner=$!
  ids=$runner
}
killed() {
  kill -9 $runner
  wait $runner 2>/dev/null
  ids=
}
asks() { grep -q 'ff approve' run.err; }
answer() { # ARGS: the command the run has printed, word for word
  line=$(sed -n 's/^  ff approve/approve/p' run.err | tail -n 1)
  eval "\"\$FF\" $line $*" >out 2>err || fail "the printed command does not work: ff $line"
}
cat >deploy.yaml <<'FLOW'
steps:
  build: {run: echo built >>log; echo 1.2}
  test:
    needs: build
    matrix: {n: [1, 2, 3, 4]}
    run: echo "test $n" >>log; touch "up$n"; [ -e go ] || sleep 60
  ask: {needs: test, approve: Deploy it?, approvals: 2}
  deploy: {needs: [ask, build], run: 'echo "deploy $(cat "$FF_RESULTS/build")" >>log; sort "$FF_RESULTS/ask" >who'}
FLOW
start deploy.yaml -j 2
until_true 20 there up1 && until_true 20 there up2 || fail 'the tests did not start'
folder=$(find "$TMPDIR" -maxdepth 1 -name 'ff-run-*')
killed
touch go
start deploy.yaml -j 2
until_true 20 asks || fail "nobody was asked: $(cat run.err)"
equal "$(grep -c built log)" 1 'runs of the finished step'
equal "$(grep -c 'test [12]' log)" 4 'runs of the interrupted steps'
equal "$(grep -c 'test [34]' log)" 2 'runs of the steps that had not begun'
[ -n "$folder" ] || fail 'no folder of results'
gone() { [ ! -e "$1" ]; }
until_true 60 gone "$folder" || fail 'the killed run left its results'

# one answers while the run works, one while nobody does
answer --by ann
has out 'accepted  stored'
expect 0 flow show deploy.yaml
has out awaiting_approval
has out 'ff approve'
killed
expect 0 flow show deploy.yaml
has out awaiting_approval
answer --by bob
has out Approved
equal "$(grep -c deploy log)" 0 'deployments before the run goes on'
start deploy.yaml
wait $runner
equal $? 0 'the exit code of the last run'
ids=
equal "$(grep deploy log)" 'deploy 1.2' 'what was deployed'
equal "$(tr '\n' ' ' <who)" 'ann bob ' 'who approved'

# a rejection fails the step and what needs it is skipped; the question is asked again by the next run
cat >reject.yaml <<'FLOW'
steps:
  ask: {approve: "Sure; $(touch hacked)?"}
  then: {needs: ask, run: touch then}
FLOW
start reject.yaml
until_true 20 asks || fail 'nobody was asked'
kill -INT $runner
wait $runner
equal $? 130 'the exit code after SIGINT'
start reject.yaml
until_true 20 asks || fail 'nobody was asked again'
answer --by eve --reject
wait $runner
equal $? 1 'the exit code after a rejection'
ids=
has run.out 'rejected'
has run.out '1 skipped'
gone then && gone hacked || fail 'something ran after a rejection'

# a cancelled flow is sealed, and nobody is told to try again
echo 'steps: {ask: {approve: x}}' >sealed.yaml
start sealed.yaml
until_true 20 asks || fail 'nobody was asked'
expect 0 flow show sealed.yaml -o json
expect 0 flow cancel "$(json out '["flow_id"]')"
wait $runner
equal $? 1 'the exit code of a cancelled flow'
ids=
has run.out 'the flow was cancelled and cannot be resumed'
hasnt run.out 'retry them'

# An approval has a time limit. An edit cancels what is left of the previous version.
echo 'steps: {ask: {approve: x, timeout: 1s, retries: 0}}' >late.yaml
expect 1 flow run late.yaml
has out '1 failed'
echo 'steps: {a: {run: "sleep 60; echo"}}' >change.yaml
start change.yaml
until_true 20 sh -c "\"$FF\" -q flow show change.yaml | grep -q running" || fail 'the first version does not run'
killed
echo 'steps: {a: {run: echo new}}' >change.yaml
expect 0 flow run change.yaml
expect 0 list --status cancelled -o json
has out 'replaced by a newer version'
