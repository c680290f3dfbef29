#!/bin/sh
# The workloads of flows, routing and budgets run, and what they say of themselves holds.
. "$(dirname "$0")/lib.inc"

# bench ARGS…: into ./out, one line a result.
bench() { expect 0 bench --runs 1 -q -o jsonl "$@"; is_jsonl out; }
# figure WORK NAME: one member of a result.
figure() {
  python3 -c 'import json,sys
print(next(line[sys.argv[2]] for line in map(json.loads, open("out")) if line["work"] == sys.argv[1]))' "$1" "$2" ||
    fail "no $2 of $1"
}

for url in '' '--url memory:'; do
  bench $url -n 12 chain chain.c64 fanout diamond routing quorum cancel budget
  equal "$(lines out)" 11 'results'
  for work in chain chain.c64 fanout diamond quorum.10 budget routing.idle; do
    figure "$work" p50_ms >p50
    hasnt p50 None
  done
  # The latencies of `cancel` are those of concurrent calls, and a short cancellation may overlap with none.
  figure cancel throughput_per_s >rate
  hasnt rate None
  for work in routing.happy routing.partial routing.scarce; do
    figure "$work" note >note
    has note '1.000 claimed by a capable worker'
  done
done

# beyond what one call makes: members and edges one by one
bench --url memory: -n 1000 fanout
figure fanout n >n
bench --url memory: -n 1100 --callers 4 cancel
equal "$(figure cancel n)" 1100
echo ok
