#!/bin/sh
# A server that is killed again and again: each time of a schedule has one run, and none is left out.
. "$(dirname "$0")/../lib.inc"
FF_URL=sqlite:crash.db
export FF_URL
# A run that is killed with its worker stays open for seconds: the default overlap would rightly skip the times meanwhile.
expect 0 schedule put tick 'every 1s' tick --lane ticks --missed all --overlap allow

# the runs of a schedule, as their times
read_times() {
  "$FF" -q list --tag schedule=tick --all -o jsonl >rows || fail 'no list'
  python3 -c 'import datetime, json
for line in open("rows"):
    text = json.loads(line)["tags"]["scheduled_for"].replace("Z", "+00:00")
    print(int(datetime.datetime.fromisoformat(text).timestamp()))' | sort -n >ran
}

for round in 1 2 3 4 5; do
  start_server --store-url sqlite:crash.db
  FF_URL=http://127.0.0.1:$port "$FF" work ticks --lease 1s -- true >work.out 2>&1 &
  worker=$!
  ids="$ids $worker"
  sleep "1.$round"
  kill -9 "$server" "$worker"
  wait "$server" "$worker" 2>/dev/null
done
start_server --store-url sqlite:crash.db
FF_URL=http://127.0.0.1:$port
export FF_URL
"$FF" work ticks --lease 1s -- true >work.out 2>&1 &
ids="$ids $!"
caught_up() { "$FF" schedule get tick -o json >row && [ "$(json row '["schedule"]["waiting"]')" = 0 ]; }
until_true 60 caught_up || fail "some still wait: $(cat row)"
"$FF" schedule pause tick >/dev/null
read_times
[ "$(lines ran)" -ge 6 ] || fail "only $(lines ran) runs"
python3 -c 'times = [int(line) for line in open("ran")]
assert times == list(range(times[0], times[-1] + 1)), times' || fail 'a time has no run, or two'
