#!/bin/sh
# Commands in another terminal find the store of the `ff run` in the same directory.
. "$(dirname "$0")/lib.inc"

# line 1 goes on until there is a file `go`; until then another line ends every now and then
echo 'echo one; until test -e go; do sleep 0.05; done; echo two' >jobs.txt
for _ in $(seq 100); do echo 'test -e go || sleep 0.3' >>jobs.txt; done
"$FF" run jobs.txt -j 2 >run.out 2>run.err &
run=$!
ids=$run
active() { "$FF" -q list --run jobs.txt --tag run.line=1 --state active -o jsonl >out 2>err && [ -s out ]; }
until_true 30 active || fail "line 1 does not run: $(cat run.err)"
id=$(json out '["execution_id"]')

"$FF" logs "$id" -f >tailed 2>tail.err &
tail=$!
"$FF" events --family completion -f >ended 2>ended.err &
events=$!
ids="$run $tail $events"
until_true 20 grep -q one tailed || fail "tail shows nothing: $(cat tail.err)"
until_true 20 grep -q completed ended || fail "events shows nothing: $(cat ended.err)"
has ended.err "this directory's store"
equal "$(lines ended.err)" 1 'notes'
expect 0 get "$id"
has out running
touch go
wait $tail
equal $? 0 'the follower of a line that completed'
equal "$(cat tailed)" 'one
two'
wait $run || fail "the run failed: $(cat run.err)"
until_true 20 grep -qF "$(plain "$id")" ended || fail 'the end of line 1 is not seen'
kill $events

# every verb that takes an id
for verb in get why attempts events wait result tail token; do expect 0 $verb "$id"; done
expect 0 result "$id"
equal "$(cat out)" "$(cat tailed)" 'the result'
expect 3 summary "$id"
has err 'no summary'
expect 1 signal "$id" go
has err 'no longer accepts signals'
expect 1 approve "$id" --by ann
has err 'has no pending approval'
expect 0 replay "$id"
expect 0 cancel "$id"
has out cancelled

# what is nowhere; nothing makes a second store by the way
nobody='{fp:7}:550e8400-e29b-41d4-a716-446655440000'
expect 3 get "$nobody"
expect 3 cancel "$nobody"
[ ! -e data/flowfabric.db ] || fail 'a default store was made'

# beside a default store: each id where it is, all events from the one here
mkdir data
expect 0 submit kind --url "sqlite:$work/data/flowfabric.db"
other=$(cat out)
expect 0 get "$other"
expect 0 get "$id"
expect 3 get "$nobody"
expect 0 events
has err "--url sqlite:$work/data/flowfabric.db"
has out "$id"
hasnt out "$other"
expect 0 cancel "$other"

# killed at any point: what it has acknowledged is found as well
echo 'echo begun; sleep 60' >more.txt
"$FF" run more.txt >run.out 2>run.err &
run=$!
ids=$run
begun() { "$FF" -q list --run more.txt --state active -o jsonl >out 2>err && [ -s out ]; }
until_true 30 begun || fail "the line does not run: $(cat run.err)"
id=$(json out '["execution_id"]')
kill -9 $run
wait $run 2>/dev/null
expect 0 get "$id"
has out running

# --url, $FF_URL and another directory mean what they say
expect 3 get "$id" --url "sqlite:$work/data/flowfabric.db"
FF_URL=sqlite:$work/data/flowfabric.db "$FF" get "$id" >out 2>err && fail '$FF_URL is not heard'
mkdir elsewhere
(cd elsewhere && "$FF" get "$id" >../out 2>../err) && fail 'found from elsewhere'
has err execution_not_found
