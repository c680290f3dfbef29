#!/bin/sh
# A busy `ff work` leaves a run that needs isolation queued, takes no other runs until it is idle, and executes that run
# alone (TR-5).
. "$(dirname "$0")/../lib.inc"
start_server --store-url "sqlite:$work/work.db"
export FF_URL="http://127.0.0.1:$port"

expect 0 submit job suspect --queue jobs --key suspect --policy '{"auto_reclaim_delay_ms":0}'
for instance in first second; do
  expect 0 call apply_commands lane_ids=jobs max=1 worker_id=w worker_instance_id=$instance lease_ttl_ms=3600000
  has out claimed
  expect 0 call retire_worker worker_instance_id=$instance crashed=true
done
expect 0 pause suspect

cat >job.sh <<'EOF'
name=$(cat)
echo "$name began" >>effects
[ "$name" != long ] || until [ -e finish ]; do sleep 0.05; done
echo "$name ended" >>effects
EOF
"$FF" work jobs -j 3 -- sh job.sh 2>work.err &
ids="$ids $!"
expect 0 submit job long --queue jobs
until_true 60 test -s effects || fail 'the long run did not start'

expect 0 unpause suspect
is_draining() { "$FF" why suspect | grep -q 'is finishing its other runs first'; }
until_true 60 is_draining || fail "the worker does not drain: $("$FF" why suspect)"
expect 0 submit job later --queue jobs --key later
expect 0 why later
has out 'takes no new runs'
expect 0 get suspect -o json
has out '"leased":false'

touch finish
expect 0 wait suspect --timeout 60s
expect 0 wait later --timeout 60s
# The worker has two claims in flight when it becomes idle, and either response can arrive first.
case $(xargs <effects) in
  'long began long ended suspect began suspect ended later began later ended') ;;
  'long began long ended later began later ended suspect began suspect ended') ;;
  *) fail "the runs did not execute one at a time: $(xargs <effects)" ;;
esac
