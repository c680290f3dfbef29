#!/bin/sh
# A run completes only if every step that it started has succeeded, or has --may-fail.
# shellcheck disable=SC2016 # the jobs' shells expand them
. "$(dirname "$0")/../lib.inc"
# job STATUS EFFECTS LINE: runs the line, in which `did NAME` is a command with an effect.
job() {
  : >effects
  number=$((${number:-0} + 1))
  printf '%s\n' "$3" >"$number.txt"
  expect "$1" run "$number.txt" --retries 1
  equal "$(xargs <effects)" "$2" "effects of $3"
}
mkdir bin
printf '#!/bin/sh\necho "$1" >>effects\nexit "${2:-0}"\n' >bin/did
chmod +x bin/did
PATH=$work/bin:$PATH

# A step that outlasts the time limit of background processes is awaited. It runs concurrently with the other cases.
echo 'ff step slow -- sh -c "sleep 12; touch uploaded" & true' >slow.txt
"$FF" run slow.txt --url "sqlite:$work/slow.db" 2>slow.err &
slow=$!
ids="$ids $slow"

# A failure stops later steps and waits, and isn't retried. Cleanup still starts.
job 1 'pay refund' 'ff step pay -- did pay 3; ff step ship -- did ship; ff sleep nap 1h; ff step refund --cleanup -- did refund'
has err 'exit 3: step "pay" failed: exit 3'
job 1 'pay' 'ff step pay -- did pay 3 || ff step invoice -- did invoice'
has err 'step "pay" failed, so "invoice" can'"'"'t start; to handle the failure, add --may-fail to "pay"'
job 0 'pay invoice' 'ff step pay --may-fail -- did pay 3 || ff step invoice -- did invoice'

# A handled failure leaves the line its retries, even if the script exits with the same status.
job 0 'pay ship' 'ff step pay --may-fail -- did pay 1; test "$FF_ATTEMPT" = 1 || exit 1; did ship'

# The failure still counts in the invocation after a wait.
job 1 'pay refund' 'ff step pay -- did pay 3; ff sleep nap 10ms --cleanup; ff step refund --cleanup -- did refund; ff step ship -- did ship; true'

# So does a step that never ran.
for step in 'step a -- ./missing' 'step "" -- true' 'step a --retries many -- true' 'step a true' 'sleep a soon' \
  'step a -- true; ff step a -- true'; do
  job 1 '' "ff $step; ff step ship -- did ship; true"
done
job 0 ship 'ff step a --may-fail -- ./missing; ff step ship -- did ship'

# Answers fail nothing.
job 0 remind 'ff ask ok Ship? --timeout 10ms; ff receive parcel --timeout 10ms || ff step remind -- did remind'

# A background step that fails after the script has exited fails the run, and keeps a wait from suspending it.
job 1 upload '(ff step upload -- sh -c "sleep 0.3; did upload 4" &); true'
has err 'step "upload" failed: exit 4'
job 1 upload 'ff step upload -- sh -c "touch began; sleep 0.3; did upload 4" & until test -e began; do sleep 0.05; done; ff sleep nap 1h; true'

# A script that fails lets its background step finish, and the retry reuses the result.
job 0 upload 'ff step upload -- sh -c "sleep 0.3; did upload" & test "$FF_ATTEMPT" = 1'

# A step that was killed has no result, so the run is retried.
job 0 'try try' 'ff step a -- sh -c "did try; test $FF_ATTEMPT = 1 || kill -9 \$PPID"; true'

# `ff work` has the same rules. A run whose step was rejected for a cancellation request is cancelled.
export FF_URL="sqlite:$work/work.db"
expect 0 submit job 'ff step pay -- false; true' --queue scripts --key failed
expect 0 submit job 'ff cancel --ask "$FF_EXECUTION_ID"; ff step one -- true; ff step two -- true; true' --queue scripts --key asked
expect 0 work scripts --exit-when-idle 1s -- sh
expect 0 get failed
has out 'step "pay" failed: exit 1'
expect 0 state asked
has out cancelled

wait "$slow" || fail "the background step was not awaited: $(cat slow.err)"
[ -e uploaded ] || fail 'the background step did not finish'
