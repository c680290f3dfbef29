#!/bin/sh
# A bulk retry handles each family once, in whatever order it meets the runs (KS-12).
. "$(dirname "$0")/../lib.inc"
export FF_URL="sqlite:$work/work.db"
claim() {
  expect 0 call claim_task "{\"lane_ids\":[\"$1\"],\"worker_id\":\"w\",\"worker_instance_id\":\"w\",\"lease_ttl_ms\":600000}"
  python3 -c 'import json; print(json.dumps(json.load(open("out"))["task"]["handle"]))' >"$1.handle"
  json out '["task"]["execution_id"]' >"$1.id"
}
as() { expect 0 call "$2" "{\"handle\":$(cat "$1.handle"),$3}"; }
state() { "$FF" get "$(cat "$1.id")" -o json >state.json && json state.json '["public_state"]'; }
# The parent starts its child, and both fail.
fail_family() {
  claim parent
  as parent start_child '"name":"pay","lane_id":"child"'
  claim child
  as child fail '"reason":"down","failure_class":"permanent"'
  as parent fail '"reason":"child","failure_class":"permanent"'
}

expect 0 submit payroll --lane parent
fail_family
first=$(cat child.id)
for selection in '--state failed' "$first $(cat parent.id)" "$(cat parent.id) $first"; do
  # shellcheck disable=SC2086 # several words
  expect 0 replay $selection --yes
  has err '1 skipped: child runs are retried through their parent'
  equal "$(state parent) $(state child)" 'waiting failed' "states after ff replay $selection"
  fail_family
  equal "$(cat child.id)" "$first" children
done

# A selection without the parent retries the child itself.
expect 0 replay --lane child --yes
equal "$(state parent) $(state child)" 'failed waiting'
expect 0 cancel "$first"

# With --fresh the parent starts a new child, so the old one must not run as well.
expect 0 replay --state failed,cancelled --fresh --yes
equal "$(state parent) $(state child)" 'waiting cancelled'

# The same applies to a grandchild, even if the run between them isn't selected.
claim parent
as parent start_child '"name":"pay","lane_id":"child"'
claim child
as child start_child '"name":"send","lane_id":"leaf"'
claim leaf
for run in leaf child parent; do expect 0 cancel "$(cat $run.id)"; done
expect 0 replay "$(cat leaf.id)" "$(cat parent.id)" --fresh --yes
equal "$(state parent) $(state leaf)" 'waiting cancelled'
