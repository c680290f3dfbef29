#!/bin/sh
# Retrying a failed step revives the steps after it, whichever client retries it (FL-10).
# shellcheck disable=SC2016,SC2119
# shellcheck source=lib.inc
. "$(dirname "$0")/lib.inc"
start_server
export FF_URL="http://127.0.0.1:$port"

# The chain is longer than the rounds of loading that one operation may use.
{
  printf 'retries: 0\nsteps:\n  s0: {run: test -e fixed}\n'
  for n in $(seq 80); do echo "  s$n: {needs: s$((n - 1)), run: echo >>ran}"; done
} >chain.yaml
post() { curl -fsS --noproxy '*' -H 'Content-Type: application/json' -d '{}' "$FF_URL/v1/runs/${1#*\}:}/retry"; }
retry() { "$FF" retry "$1"; }
replay() { "$FF" call replay_execution "execution_id=$1"; }
in_bulk() { "$FF" retry --status failed --yes; }
for client in post retry replay in_bulk; do
  rm -f fixed ran
  expect 1 flow run chain.yaml --key $client -o json
  touch fixed
  $client "$(json out '["failures"][0]["execution_id"]')" >/dev/null || fail "$client failed"
  expect 0 flow run chain.yaml --key $client
  equal "$(lines ran)" 80 "the steps that ran after $client"
done

# A retry while the file is running. The step after the loser of a race stays skipped, which is no failure.
cat >during.yaml <<'FLOW'
retries: 0
steps:
  fast: {run: 'true'}
  slow: {run: sleep 3600}
  first: {needs: {any_of: [fast, slow], cancel_rest: true}, run: test -e second}
  after-slow: {needs: slow, run: 'false'}
  flaky: {needs: first, run: test -e third && touch retried}
  last: {needs: flaky, run: touch last}
  operator: {needs: first, run: 'until [ -e retried ]; do sleep 0.05; done'}
FLOW
expect 1 flow run during.yaml -j 4
touch second
"$FF" flow run during.yaml -j 4 --retry-failed >run.out 2>run.err &
runner=$!
ids="$ids $runner"
until_true 60 grep -q 'flaky: failed' run.err || fail "the step did not fail: $(cat run.err)"
touch third
expect 0 retry --status failed --yes
wait "$runner" || fail "the flow failed: $(cat run.out)"
has run.out '5 completed, 0 failed, 2 skipped'
[ -e last ] || fail 'the revived step did not run'
