#!/bin/sh
# ff call takes what any output prints, and what is named in its arguments counts.
. "$(dirname "$0")/../lib.inc"

percent() {
  expect 0 -o json get "$id"
  equal "$(json out '["progress_percent"]')" "$1" 'the progress'
}

expect 0 submit k --lane images
id=$(cat out)
expect 2 call claim_task 'lane_ids=[images]' worker_id=w worker_instance_id=w lease_ttl_ms=60000
has err 'invalid JSON for lane_ids'
expect 2 call claim_task 'lane_ids=[1]' worker_id=w worker_instance_id=w lease_ttl_ms=60000
expect 0 call claim_task 'lane_ids=["images"]' worker_id=w worker_instance_id=w lease_ttl_ms=60000
handle=$(python3 -c 'import json; print(json.dumps(json.load(open("out"))["task"]["handle"]))')
http=$(echo "$handle" | sed 's/"sqlite"/"Sqlite"/; s/"fresh"/"Fresh"/')

expect 0 call progress "handle=$handle" percent=10
percent 10
expect 0 call progress "handle=$http" has_percent=false percent=20 message=m
percent 10
expect 0 call progress "{\"handle\":$http,\"percent\":30}"
percent 30
expect 0 call progress "{\"handle\":$http,\"percent\":40,\"has_percent\":false}"
percent 30
echo "{\"handle\":$http,\"percent\":50}" | expect 0 call progress -
percent 50
echo '[]' | expect 2 call progress -
has err 'must be a JSON object'
expect 2 call progress 'handle={"backend":"oracle","kind":"fresh","opaque":"AAAA"}'
has err 'a handle returned by an earlier operation'
expect 1 call complete_execution "execution_id=$id" source=operator_override attempt_index=7
has err stale_lease
expect 0 call complete_execution "execution_id=$id" source=operator_override attempt_index=0
echo ok
