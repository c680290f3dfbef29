#!/bin/sh
# A command that kills its parent interrupts the other commands of `ff work` only once. They resume immediately and
# concurrently, and the worker then survives.
. "$SOURCE_DIR/test/e2e/lib.inc"
export FF_URL="sqlite:$work/jobs.db"
cat >task.sh <<'EOF'
echo "$FF_KIND" >>begun
until [ "$(sort -u begun | wc -l)" = 8 ]; do sleep 0.05; done
[ "$FF_KIND" != poison ] || { kill -9 $PPID; sleep 60; }
sleep 1
EOF
for kind in a b c poison d e f g; do
  "$FF" submit $kind --lane l -q --policy '{"auto_reclaim_delay_ms":0,"retry_policy":{"max_retries":1,"backoff":{"type":"fixed","delay_ms":0}}}' >/dev/null || fail "submit $kind"
done
"$FF" work l -j 8 --lease 2s -- sh "$work/task.sh" 2>log
equal $? 137 "the end of the first worker"
"$FF" work l -j 8 --lease 2s -- sh "$work/task.sh" 2>log &
pid=$!
ids="$ids $pid"
all_ended() { [ "$("$FF" list --lane l --state completed -o jsonl | wc -l)$("$FF" list --lane l --state failed -o jsonl | wc -l)" = 71 ]; }
until_true 60 all_ended || fail "not all have ended: $("$FF" list --lane l)"
for kind in a b c d e f g; do equal "$(grep -cx $kind begun)" 2 "how often $kind began"; done
equal "$(grep -cx poison begun)" 3 "how often the poison began"
expect 0 list --lane l --state failed
has out 'signal 9'
kill -TERM $pid
wait $pid || fail "ff work ended with $?"
