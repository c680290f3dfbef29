#!/bin/sh
# A flow made by hand: create, members, edges, policies, tags (CL-16), on a file and on a server.
. "$(dirname "$0")/lib.inc"

member() {
  expect 0 submit "$1" --lane etl --flow "$flow"
  cat out
}

build() {
  expect 0 flow create nightly
  flow=$(cat out)
  expect 0 flow create nightly --id "$flow" -o json
  equal "$(json out '["flow_id"]')" "$flow"
  has err 'already exists'
  expect 0 flow describe "$flow"
  has out nightly
  expect 1 flow create --id nonsense
  has err invalid_input

  load=$(member load) || exit 1
  clean=$(member clean) || exit 1
  sum=$(member sum) || exit 1
  expect 3 submit stray --lane etl --flow 018bcfe5-7b88-7000-800f-34e65c2b3150
  expect 2 submit stray --lane etl --flow "$flow" --id "$load"
  expect 0 list --lane etl -o jsonl # a flow that is none makes no work
  equal "$(lines out)" 3

  # a policy comes before the first edge
  expect 0 edge policy "$sum" quorum=2 --let-run
  has out 'quorum=2'
  expect 0 edge policy "$sum" quorum=2 --let-run -o json
  equal "$(json out '["outcome"]')" already_set
  for policy in quorum=0 quorum= quorum=x some_of; do expect 2 edge policy "$sum" $policy; done
  expect 2 edge policy "$sum" all_of --let-run
  expect 0 edge add "$load" "$sum"
  has out applied
  expect 0 edge add "$load" "$sum" -o json # again: the same edge
  equal "$(json out '["upstream_execution_id"]')" "$load"
  expect 1 edge policy "$sum" any_of
  has err edge_group_policy_fixed
  expect 1 edge add "$sum" "$load"
  has err cycle_detected
  expect 0 submit alone --lane other
  expect 3 edge add "$load" "$(cat out)"
  has err execution_not_in_flow
  expect 0 submit a --flow "$flow" --key "a-$flow" --delay 1h # keys serve as ids
  expect 0 submit b --flow "$flow" --key "b-$flow" --delay 1h
  expect 0 edge policy "b-$flow" any_of
  expect 3 edge add "a-$flow" "c-$flow"
  has err 'no run has the ID or key'
  for words in 'add x' 'nonsense a b' 'add a b --let-run' ''; do expect 2 edge $words; done

  # one that was staged and not applied
  expect 0 flow describe "$flow" -o json
  expect 0 call stage_dependency_edge flow_id="$flow" edge_id=11111111-1111-4111-8111-111111111111 \
    upstream_execution_id="$clean" downstream_execution_id="$sum" expected_graph_revision="$(json out '["graph_revision"]')"
  expect 0 flow edges "$flow"
  has out pending
  expect 0 edge add "$clean" "$sum"
  has out '11111111-1111-4111-8111-111111111111  applied'

  expect 0 flow edges "$flow" -o json
  equal "$(json out '[1]["edge_state"]')" applied
  expect 0 flow edges "$flow" -o jsonl --limit 1
  equal "$(lines out)" 1
  has err 'more rows exist'
  expect 3 flow edges 018bcfe5-7b88-7000-800f-34e65c2b3150
  expect 0 edge add "a-$flow" "b-$flow"
  has out applied
  expect 0 state "$sum"
  equal "$(cat out)" waiting_children

  expect 0 flow tag "$flow" app.owner=ann app.stage=1
  expect 0 flow tag "$flow" app.owner
  equal "$(cat out)" ann
  expect 0 flow tag "$flow"
  has out app.stage=1
  expect 3 flow tag "$flow" app.none
  expect 3 flow tag 018bcfe5-7b88-7000-800f-34e65c2b3150
  has err 'was not found'
  expect 2 flow tag
  expect 2 flow tag "$flow" a=b c

  expect 0 flow cancel "$flow"
  expect 1 submit late --flow "$flow"
  has err flow_already_terminal
}

# Many add edges to one flow at once: the revision moves under each of them.
race() {
  expect 0 flow create
  flow=$(cat out)
  last=$(member last) || exit 1
  adders=
  for i in 1 2 3 4 5 6; do
    first=$(member first) || exit 1
    "$FF" edge add "$first" "$last" >"race.$i" 2>&1 &
    adders="$adders $!"
  done
  for adder in $adders; do wait "$adder" || fail "an edge: $(cat race.*)"; done
  expect 0 flow edges "$flow" -o jsonl
  equal "$(lines out)" 6
}

build
start_server --backend memory
FF_URL=http://127.0.0.1:$port
export FF_URL
build
race
echo ok
