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
  printf '%s\n' "$2" >"$job"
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

# A cancelled line needs --force.
fails '' 'test -e cancelled || { touch cancelled; ff cancel "$FF_EXECUTION_ID"; sleep 60; }; did again'
hasnt out --retry-failed
follow 'to retry it anyway' 'then resume'
did again
