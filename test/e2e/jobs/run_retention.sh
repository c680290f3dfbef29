#!/bin/sh
# Completed lines and steps are remembered after their output has expired (CL-44).
# shellcheck disable=SC2016
# shellcheck source=../lib.inc
. "$(dirname "$0")/../lib.inc"
cc -shared -fPIC -o clock.so "$SOURCE_DIR/test/released/clock.c" -ldl || fail 'clock.c does not compile'
export FF_URL="sqlite:$work/store.db" ASAN_OPTIONS="${ASAN_OPTIONS:-}:verify_asan_link_order=0"

printf '%s\n' 'echo one >>ran; ff step inner -- seq 100000' 'echo two >>ran; test -e fixed' >jobs.txt
cat >flow.yaml <<'FLOW'
steps:
  load: {run: echo load >>ran; echo data}
  ordered: {needs: load, run: echo ordered >>ran; test -e fixed}
FLOW
cat >waiting.yaml <<'FLOW'
steps:
  build: {run: echo version}
  deploy: {needs: build, run: 'test -e fixed || { kill "$(cat runner)"; sleep 3600; }; cat "$FF_RESULTS/build" >deployed'}
FLOW
expect 1 run jobs.txt --retries 0
expect 1 flow run flow.yaml --retries 0
sh -c 'echo $$ >runner; exec "$FF" flow run waiting.yaml' >out 2>err
expect 0 list --run jobs.txt --tag run.line=1 -o json
line=$(json out '[0]["execution_id"]')
expect 0 logs "$line"
has out 99999

export LD_PRELOAD="$work/clock.so" CLOCK_OFFSET=$((400 * 86400))
start_server --store-url "$FF_URL"
has_expired() {
  "$FF" result "$line" | grep -q 'output has expired' && [ "$("$FF" list --status failed -o jsonl | wc -l)" = 0 ]
}
until_true 60 has_expired || fail 'the output did not expire'
expect 0 logs "$line"
hasnt out 99999
expect 0 steps "$line"
hasnt out inner
kill "$server"
wait "$server"

# The runs that failed are gone, so they run again. The completed line has also moved.
touch fixed
: >ran
sed -i '1i echo new >>ran' jobs.txt
expect 0 run jobs.txt
expect 0 flow run flow.yaml
equal "$(sort ran | xargs)" 'new ordered two' 'the commands that ran'

# An unfinished flow keeps its results. An expired one is never passed on.
expect 0 flow run waiting.yaml
equal "$(cat deployed)" version 'the result in the unfinished flow'
echo '  reader: {needs: load, retries: 0, run: cat "$FF_RESULTS/load"}' >>flow.yaml
expect 1 flow run flow.yaml
has err 'the result of "load" has expired'
expect 0 flow show flow.yaml -o json
expect 0 rerun --yes "$(json out '["steps"][0]["execution_id"]')" "$line"
expect 0 flow run flow.yaml --retry-failed
expect 0 run jobs.txt
expect 0 result "$line"
has out 99999
