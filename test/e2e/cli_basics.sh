#!/bin/sh
# What every verb does when all is well.
. "$(dirname "$0")/lib.inc"

expect 0 version
has out 'ff '
expect 0 -o json version
is_json out

# submit, get, list
expect 0 submit resize --payload '{"id":7}' --lane images --tag app.stage=1 --priority 9 --key first
id=$(cat out)
expect 0 submit resize --payload other --lane images --key first
equal "$(cat out)" "$id" 'the id of a repeated key'
has err 'already submitted'
expect 0 get "$id"
has out 'queued'
has out 'app.stage=1'
expect 0 get "$id" -o json
equal "$(json out '["public_state"]')" waiting
equal "$(json out '["priority"]')" 9
printf 'from stdin' | "$FF" submit resize --payload - >out || fail 'payload from standard input'
printf 'a file\n' >payload
expect 0 submit copy --payload @payload --delay 1h
delayed=$(cat out)
expect 0 get "$delayed" -o json
equal "$(json out '["public_state"]')" delayed
expect 0 why "$id"
has out 'next in queue images, waiting for a worker to poll that queue'
expect 0 why "$delayed"
has out 'ready to run in 59 min'
expect 0 why "$delayed" -o json
equal "$(json out '["reason"]')" delayed
expect 0 list
equal "$(lines out)" 4 'lines of the table'
expect 0 list -o json
is_json out
equal "$(json out '.__len__()')" 3
expect 0 list -o jsonl --lane images
is_jsonl out
equal "$(lines out)" 1
expect 0 list --state delayed --kind copy -o jsonl
equal "$(lines out)" 1
expect 0 list --tag app.stage=1 -o jsonl
equal "$(lines out)" 1
expect 0 list --limit 1 -o jsonl
equal "$(lines out)" 1
has err 'more runs match'
cursor=$(sed -n 's/.*--cursor //p' err)
expect 0 list --all --cursor "$cursor" -o jsonl
equal "$(lines out)" 2 'the rest of the pages'

# claim and complete through `call`; result, events, attempts, wait
expect 0 call claim_task lane_ids=images worker_id=w worker_instance_id=w-1 lease_ttl_ms=60000
handle=$(python3 -c 'import json; print(json.dumps(json.load(open("out"))["task"]["handle"]))')
expect 0 get "$id"
has out 'w-1'
expect 0 call progress "{\"handle\":$handle,\"has_percent\":true,\"percent\":50,\"message\":\"half\"}"
expect 0 get "$id"
has out '50%'
payload=$(printf 'the \000 result' | base64)
expect 0 call complete "{\"handle\":$handle,\"result_payload\":\"$payload\",\"result_encoding\":\"bytes\"}"
expect 0 result "$id"
printf 'the \000 result' | cmp - out || fail 'the result is not byte for byte'
expect 0 result "$id" -o json
equal "$(json out '["payload"]')" "$payload"
expect 0 result "$id" --out saved
cmp -s saved out || printf 'the \000 result' | cmp - saved || fail '--out'
expect 0 wait "$id"
has out completed
expect 0 events "$id"
has out Started
has out Completed
expect 0 events "$id" -o json
is_json out
expect 0 events "$id" --limit 1 -o jsonl
equal "$(lines out)" 1
expect 0 events "$id" --follow --timeout 5s
has out success
expect 0 events
has out completed
expect 0 events --family lease
has out acquired
expect 0 events --family tag --tag app.stage=1 -o jsonl
equal "$(lines out)" 1
equal "$(json out '["tag"]')" app.stage
cursor=$(json out '["cursor"]')
expect 0 events --family tag --cursor "$cursor" -o jsonl
equal "$(lines out)" 0 'events behind the last cursor'
expect 0 events --family completion --namespace nobody -o json
equal "$(json out '.__len__()')" 0
expect 0 events --follow --from-start --limit 1 --timeout 5s -o jsonl
equal "$(lines out)" 1
equal "$(json out '["outcome"]')" success
expect 0 attempts "$id"
has out '1        completed'
expect 0 attempts "$id" -o json
equal "$(json out '[0]["attempt_state"]')" ended_success

# cancel, replay, lanes
expect 0 cancel "$delayed" --reason 'not needed'
expect 0 get "$delayed"
has out 'not needed'
expect 6 wait "$delayed"
expect 0 replay "$delayed"
expect 0 get "$delayed" -o json
equal "$(json out '["public_state"]')" delayed
expect 0 cancel --lane default --yes
expect 0 list --state cancelled -o jsonl
equal "$(lines out)" 2 'cancelled by filter'
expect 0 replay --lane default --state cancelled --yes
has err '2 skipped: a cancellation has dismissed them'
expect 0 cancel --lane nowhere --yes
has err 'no matching runs'
expect 0 lanes
has out images
expect 0 lanes pause images
expect 0 lanes -o json
has out paused
expect 0 lanes resume images
expect 0 lanes resume images
has out already
expect 0 lanes pause later # before anything was submitted to it
has err 'created queue later'
expect 0 submit kind --lane later
expect 0 why "$(cat out)"
has out paused

# workers
expect 0 workers
expect 0 call register_worker worker_id=w worker_instance_id=w-1 lanes=images,default capabilities=gpu liveness_ttl_ms=60000
expect 0 workers
has out w-1
has out 'default, images'
expect 0 workers --namespace other -o json
equal "$(json out '.__len__()')" 0
expect 0 workers dead w-1 --reason gone
has out removed
expect 0 workers dead w-1
has out 'not registered'
expect 2 workers alive w-1

# ops, doctor, completion, help
expect 0 ops
has out claim_task
has out 'Claims a run from several queues'
expect 0 ops claim_task
has out lane_ids
has out lease_ttl_ms
expect 0 ops -o json
is_json out
expect 0 ops -o jsonl
is_jsonl out
expect 0 doctor
has out durability
hasnt out fail
expect 0 doctor -o json
is_json out
expect 0 doctor -o jsonl
is_jsonl out
for shell in bash zsh fish; do
  expect 0 completion $shell
  has out submit
  if command -v $shell >/dev/null; then $shell -n out || fail "$shell does not parse its completion"; fi
done
for verb in block unblock reclaim scanners config capabilities schema export import edge leases claim-test hold release-hold revoke resume state input tags dev init top run submit get why list events attempts wait result cancel replay priority suspended signal approve token secret lanes doctor ops call profiles completion version help; do
  expect 0 help $verb
  has out Usage
  [ $verb = help ] || expect 0 $verb --help
done
expect 0 help
has out 'Exit codes'
expect 0 --help
expect 0 call server_time_ms
is_json out

# the policy of doc/reference/policies.md is one
sed -n '/^```json$/,/^```$/p' "$SOURCE_DIR/doc/reference/policies.md" | sed '1d;$d' >policy.json
expect 0 submit documented --policy @policy.json
expect 0 get "$(cat out)"
has out gpu

# what was cancelled after a failure shows why it was cancelled
expect 0 submit flaky --lane flaky --policy '{"retry_policy":{}}'
id=$(cat out)
expect 0 call claim_task worker_id=w worker_instance_id=w lane_ids=flaky lease_ttl_ms=60000
failed=$(python3 -c 'import json
print(json.dumps({"handle": json.load(open("out"))["task"]["handle"], "reason": "overloaded\n  in line 4", "failure_class": "transient"}))')
expect 0 call fail "$failed"
expect 0 get "$id"
has out 'error             overloaded'
has out '                    in line 4'
expect 0 cancel "$id" --reason 'not wanted'
expect 0 list --lane flaky
has out 'not wanted'

# a namespace
expect 0 submit resize --namespace other
expect 0 list --namespace other -o jsonl
equal "$(lines out)" 1
echo ok
