#!/bin/sh
# ff run and ff flow run are killed halfway and restarted with the clock set back. Finished work stays finished,
# including failures. Interrupted and remaining work runs.
. "$(dirname "$0")/../lib.inc"
command -v cc >/dev/null || exit 77
cc -shared -fPIC -o clock.so "$SOURCE_DIR/test/released/clock.c" -ldl || fail 'clock.c does not compile'
both_wait() { grep -qx 7 log && grep -qx 8 log; }

# goes_on COMMAND… FILE: FILE has twelve jobs, run two at a time. 7 and 8 wait for the file `go`, and 4 fails
# permanently.
goes_on() {
  rm -f log go
  : >log
  "$FF" "$@" -j 2 >run.out 2>run.err &
  runner=$!
  ids=$runner
  until_true 60 both_wait || fail "$* does not get far: $(cat run.err)"
  kill -9 $runner
  wait $runner 2>/dev/null
  ids=
  equal "$(sort -n log | xargs)" '1 2 3 4 5 6 7 8' "what $* has begun"
  touch go
  for back in 600 1200 900; do
    LD_PRELOAD=$work/clock.so CLOCK_OFFSET=-$back ASAN_OPTIONS=${ASAN_OPTIONS:-}:verify_asan_link_order=0 \
      "$FF" "$@" -j 2 -o json >out 2>err
    equal $? 1 "the exit code of $* with a failure"
    equal "$(sort -n log | xargs)" '1 2 3 4 5 6 7 7 8 8 9 10 11 12' "what $* has begun, $back s back"
    equal "$(json out '["completed"]') $(json out '["failed"]')" '11 1' 'completed and failed'
    equal "$(json out '["already_failed"]')" 1 'failures that are remembered'
    has out 'exit 64'
  done
}

command='echo N >>log; case N in 4) exit 64 ;; 7 | 8) until test -e go; do sleep 0.05; done ;; esac'
for n in $(seq 12); do echo "$command" | sed "s/N/$n/g"; done >jobs.txt
goes_on run jobs.txt
{
  echo 'steps:'
  for n in $(seq 12); do echo "  s$n: {run: '$command'}" | sed "s/N/$n/g"; done
} >flow.yaml
goes_on flow run flow.yaml
echo ok
