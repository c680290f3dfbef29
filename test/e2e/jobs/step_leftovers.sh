#!/bin/sh
# A step is saved only after its background processes have finished.
. "$(dirname "$0")/../lib.inc"
[ "$(uname)" = Linux ] || exit 0

# The lines run concurrently, because two of them reach the time limit.
cat >jobs.txt <<'END'
ff step slow -- sh -c '(sleep 0.3; touch done; echo late) &' >printed; ff sleep nap 10ms; test -e done && grep -q late printed
ff step stuck --may-fail --retries 1 -- sh -c 'sleep 600 & echo $! >>stuck' 2>said; test $? = 70 && ! kill -0 "$(cat stuck)"
ff step outer -- sh -c 'ff step inner -- sh -c "sleep 11; touch nested" &' && test -e nested
bash -c 'ff step logged -- echo text > >(cat >log)'
END
expect 0 run jobs.txt -j 4 --retries 0
equal "$(lines stuck)" 1 'attempts of the step with a stuck process'
has said 'killed background processes'
