#!/bin/sh
# Flow files that run: fan-out, join, results handed on, policies, failure and skip, retries, keys.
. "$(dirname "$0")/lib.inc"

mkdir in tmp
export TMPDIR="$work/tmp" # what other tests have there says nothing
printf 'one two\n' >'in/a b.txt'
printf 'three\n' >"in/it's; touch hacked.txt"
printf 'four five six\n' >in/c.txt
cat >words.yaml <<'FLOW'
name: count words
env: {GREETING: "hello $HOME; `id`", WHO: flow}
steps:
  count:
    matrix:
      file: ["in/a b.txt", "in/it's; touch hacked.txt", in/c.txt]
    env: {WHO: step}
    run: wc -w < "$file"; echo "noise of $WHO" >&2
  total:
    needs: count
    run: |
      cat "$FF_RESULTS/count" > seen
      awk '{n += $1} END {printf "%d", n}' "$FF_RESULTS/count"
  report:
    needs: [total, count]
    run: printf '%s %s %s' "$(cat "$FF_RESULTS/total")" "$GREETING" "$WHO" > report; ls "$FF_RESULTS" > names
FLOW
expect 0 flow run words.yaml --dry-run
has out 'count x3'
[ ! -e .flowfabric ] || fail 'a dry run made a store'
expect 0 flow run words.yaml
has out '5 steps: 5 completed, 0 failed'
equal "$(tr -d ' ' <seen | tr '\n' ' ')" '2 1 3 ' 'what the join saw, in the order of the matrix'
equal "$(cat report)" '6 hello $HOME; `id` flow' 'the report'
equal "$(tr '\n' ' ' <names)" 'count total ' 'the files of the results'
[ ! -e hacked.txt ] || fail 'a value became part of a command'
[ -z "$(ls tmp)" ] || fail 'results were left behind'

# again: nothing runs; another key: a new flow
rm seen
expect 0 flow run words.yaml -o json
equal "$(json out '["already_completed"]')" 5 'steps that had ended'
[ ! -e seen ] || fail 'a finished step ran again'
expect 0 flow run words.yaml --key 2
[ -e seen ] || fail 'another key ran nothing'
expect 0 flow show words.yaml
has out completed
has out 'count x3'
expect 0 flow show words.yaml -o json
equal "$(json out '["steps"][2]["level"]')" 2 'the level of the report'
flow=$(json out '["flow_id"]')
expect 0 flow show "$flow" --url sqlite:.flowfabric/flowfabric.db
has out 'count words'
for verb in show describe members cancel; do expect 0 flow $verb "$flow"; done # found here without --url
has out "$flow"
expect 0 flow list
has err sqlite:.flowfabric/flowfabric.db
for verb in show describe members; do expect 3 flow $verb 11111111-1111-4111-8111-111111111111; done
has err 'no such flow'
echo '# changed' >>words.yaml
expect 0 flow show words.yaml
has err 'has not started'
has out 'after count'

# a flow that a program made: drawn along its edges
other=22222222-2222-4222-8222-222222222222
expect 0 --url sqlite:.flowfabric/flowfabric.db call create_flow_graph '{"flow_id": "'$other'", "flow_kind": "research",
  "namespace": "n", "members": [{"name": "a", "lane_id": "l", "execution_kind": "plan"},
  {"name": "b", "lane_id": "l", "execution_kind": "answer"}], "edges": [{"upstream": "a", "downstream": "b"}]}'
# the newest flows come first, whatever their ids
expect 0 --url sqlite:.flowfabric/flowfabric.db flow list -o jsonl
equal "$(head -n 1 out | cut -d '"' -f 4)" $other 'the newest flow'
expect 0 --url sqlite:.flowfabric/flowfabric.db flow list --limit 1
has out $other
equal "$(lines out)" 2 'lines of a list of one flow'
has err 'more rows exist'
expect 0 flow show $other
grep -q '^[0-9][^ ]* plan  *queued ' out || fail "the first: $(cat out)"
grep -q '^  [0-9][^ ]* answer  *awaiting_dependencies .*waits for [0-9]' out || fail "the second: $(cat out)"

expect 0 flow graph $other --dot
equal "$(head -n 1 out)" 'digraph flow {'
grep -q '^  "{fp:[^"]*" \[label="plan: queued", color=black\];$' out || fail "the first: $(cat out)"
grep -q '^  "{fp:[^"]*" -> "{fp:[^"]*";$' out || fail "the edge: $(cat out)"
expect 0 flow graph words.yaml --dot
has out '"count" [label="count x3", color=gray];'
has out '"count" -> "report";'
expect 2 flow list --dot

# failure, skip, retries; then only those again
cat >fails.json <<'FLOW'
{"retries": 1, "steps": {
  "flaky": {"run": "echo x >>flaky; [ $(wc -l <flaky) -ge 2 ]"},
  "bad": {"run": "echo once >>bad; echo broken >&2; [ -e fixed ]", "retries": 0},
  "after": {"needs": ["bad", "flaky"], "run": "echo ran >after"},
  "last": {"needs": "after", "run": "echo ran >last"},
  "free": {"run": "exit 0"}}}
FLOW
expect 1 flow run fails.json
has out '5 steps: 2 completed, 1 failed, 2 skipped, 1 retry'
has out 'broken'
equal "$(lines flaky)" 2 'tries of the flaky step'
[ ! -e after ] || fail 'a step ran although what it needs failed'
expect 0 flow show fails.json
has out 'exit 1'
expect 1 flow run fails.json
has out '5 finished earlier'
expect 0 flow show fails.json -o json
expect 0 why "$(json out '["steps"][3]["execution_id"]')"
has out 'skipped: its dependencies did not complete'
equal "$(lines bad)" 1 'tries of the failed step'
touch fixed
expect 0 flow run fails.json --retry-failed -o json
equal "$(json out '["completed"]')" 5 'completed after the repair'
equal "$(cat last)" ran 'the last step'
equal "$(lines flaky)" 2 'tries of the flaky step'

# the first of several, two of three; the rest is killed or goes on
cat >race.yaml <<'FLOW'
steps:
  fast: {run: echo fast}
  slow: {run: "echo $$ >slow.pid; sleep 60"}
  won:
    needs: {any_of: [fast, slow], cancel_rest: true}
    run: cat "$FF_RESULTS/fast" >won
  vote: {matrix: {n: [1, 2, 3]}, run: 'sleep 0.$n'}
  passed: {needs: {quorum: 2, of: vote}, run: touch passed}
FLOW
expect 0 --timeout 30 flow run race.yaml -j 4
has out '1 skipped'
equal "$(cat won)" fast 'the winner'
[ -e passed ] || fail 'no quorum'
! kill -0 "$(cat slow.pid)" 2>/dev/null || fail 'the loser still runs'

# a result that is too long is not handed on in part
cat >long.yaml <<'FLOW'
steps:
  long: {run: head -c 1100000 /dev/zero}
  whole: {run: head -c 1000000 /dev/zero}
  ordered: {needs: [long, whole], run: 'wc -c <"$FF_RESULTS/whole" >size'}
  reader: {needs: [long, whole], retries: 0, run: 'cat "$FF_RESULTS"/* | wc -c'}
FLOW
expect 1 flow run long.yaml -o json
equal "$(json out '["completed"]') $(json out '["failures"][0]["step"]')" '3 reader' 'the outcomes'
equal "$(tr -d ' ' <size)" 1000000 'the size of the result that fits'
has err 'the result of "long" is larger than 1 MiB'

# watched from another terminal, until the run that owns the store has ended too
echo 'steps: {a: {run: "until [ -e watching ]; do sleep 0.05; done"}}' >watched.yaml
"$FF" flow run watched.yaml >run.out 2>&1 &
runner=$!
ids="$ids $runner"
until_true 20 sh -c '"$FF" -q flow show watched.yaml | grep -q running' || fail "it does not run: $(cat run.out)"
"$FF" --timeout 60 flow show watched.yaml --watch >watch.out 2>err &
watcher=$!
ids="$ids $watcher"
until_true 60 grep -qs running watch.out || fail 'nobody watches'
touch watching
wait $watcher || fail "the watcher ended with $?"
has watch.out '  completed'
wait $runner || fail "the watched run: $(cat run.out)"

# the same file under two keys, in one store: neither takes nor holds up what is the other's
cat >both.yaml <<'FLOW'
steps:
  meet: {run: 'echo x >>here; until [ "$(wc -l <here)" -ge 2 ]; do sleep 0.05; done'}
  next: {run: echo next >>done}
  last: {needs: [meet, next], run: echo last >>done}
FLOW
start_server
under() { timeout 60 "$FF" --url "http://127.0.0.1:$port" flow run both.yaml -j 1 --key "$1" >"$1.out" 2>&1; }
under 1 &
first=$!
until_true 20 [ -e here ] || fail 'the first flow does not run'
under 2 || fail "the second flow: $(cat 2.out)"
wait $first || fail "the first flow: $(cat 1.out)"
equal "$(sort done | uniq -c | tr -s ' \n' ' ')" ' 2 last 2 next ' 'what ran'

# a second run beside the first helps, and takes nothing out of its hands
cat >help.yaml <<'FLOW'
steps:
  long: {run: 'echo x >>long; until [ -e let ]; do sleep 0.05; done'}
  more: {run: touch let}
FLOW
help() { timeout 60 "$FF" --url "http://127.0.0.1:$port" flow run help.yaml -j 1 >"help.$1" 2>&1; }
help 1 &
first=$!
until_true 20 [ -e long ] || fail 'the first run does not begin'
help 2 || fail "the second run: $(cat help.2)"
wait $first || fail "the first run: $(cat help.1)"
equal "$(lines long)" 1 'runs of the long step'
