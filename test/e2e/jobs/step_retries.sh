#!/bin/sh
# The retry that ff suggests for a script with steps works, and repeats the right steps.
# shellcheck disable=SC2016 # the jobs' shells expand them
. "$(dirname "$0")/../lib.inc"
mkdir bin
printf '#!/bin/sh\ntest ! -e "$1.broken" || exit 1\necho "$1" >>effects\necho "$1"\n' >bin/did
chmod +x bin/did
PATH=$work/bin:$PATH
# fails BROKEN LINE: runs the line while `did NAME` fails for these names, and then fixes them.
fails() {
  : >effects
  job=$((${number:-0} + 1)).txt number=$((${number:-0} + 1))
  for name in $1; do touch "$name.broken"; done
  printf '%s\n' "$2" | paste -sd ' ' >"$job"
  expect 1 run "$job" --retries 0
  rm -f ./*.broken
}
# follow LABEL...: runs the commands that the summary gave these labels.
follow() {
  cp out summary
  for label; do
    has summary "$label: ff "
    eval "expect 0 $(sed -n "s/^ *$label: ff //p" summary)"
  done
}
did() { equal "$(xargs <effects)" "$1" "effects of $(cat "$job")"; }

# A handled failure is kept, so the card isn't charged after the invoice.
fails 'card mail' 'ff step card --may-fail -- did card || ff step invoice -- did invoice; ff step mail -- did mail; ff step last -- did last'
follow 'retry them'
did 'invoice mail last'

# Only the user knows whether a cleanup undid a step.
saga='ff step card --may-fail -- did card || ff step order -- did order; ff step pay -- did pay || ff step undo --cleanup -- did undo'
fails pay "ff step hold -- did hold; $saga"
hasnt out --retry-failed
follow 'if earlier steps were undone' 'then resume'
did 'hold card undo hold card pay'
fails 'card pay' "$saga"
expect 1 run "$job" --retry-failed
hasnt err from_step
follow 'if nothing was undone' 'then resume'
did 'order undo pay'

# A step that read from a failed step, or enclosed it, is repeated. The failure waits until the reader has started.
printf '#!/bin/sh\n%s\n' 'until test -e "$1"; do sleep 0.02; done' >bin/await
chmod +x bin/await
for between in '' 'cat |'; do
  rm -f reading uploaded
  fails dump "ff step dump -- sh -c 'await reading; did dump' | $between ff step upload --stdin -- sh -c 'touch reading; cat >uploaded'"
  follow 'retry them'
  equal "$(cat uploaded)" dump 'the upload'
done
fails inner 'ff step outer -- sh -c "ff step middle --may-fail -- sh -c \"ff step inner -- did inner; true\"; true"'
follow 'retry them'
did inner

# Concurrent steps that don't depend on the failed step are saved, even in a pipeline.
fails dump 'ff step plain -- sh -c "touch began; await failed; did kept" &
ff step source -- await failed | ff step sink --stdin -- sh -c "touch sinking; cat; did kept" &
echo text | ff step reader --stdin -- sh -c "cat; sleep 0.2; touch read; await failed; did kept" &
{ ff step dump -- sh -c "await began; await sinking; await read; did dump"; touch failed; } | cat; wait'
follow 'retry them'
did 'kept kept kept dump'

# A cancelled line needs --force.
fails '' 'test -e cancelled || { touch cancelled; ff cancel "$FF_EXECUTION_ID"; sleep 60; }; did again'
hasnt out --retry-failed
follow 'to retry it anyway' 'then resume'
did again
