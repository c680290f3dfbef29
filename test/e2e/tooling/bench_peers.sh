#!/bin/sh
# The harness of `./dev bench peers`, with FlowFabric alone, and the workloads of `./dev bench costs`.
. "$(dirname "$0")/../lib.inc"

export PYTHONPATH="$SOURCE_DIR/bench" TMPDIR="$PWD"
peers() { python3 -B -m peers --output results "$@" >out 2>err; }

peers python/flowfabric/sqlite --rounds 1 --scale 0.005 --timeout 400 || fail "the benchmark failed: $(cat err)"
equal "$(grep -c '^| \*\*FlowFabric\*\* | SQLite\( | [0-9][0-9.,]*\)* |$' out)" 2 'complete rows'
equal "$(cat results/peers.md)" "$(cat out)" 'the saved and printed tables'
equal "$(lines results/rounds.jsonl)" 1 'measurements'
equal "$(python3 -c 'import xml.etree.ElementTree as tree
print(sum("width" in shape.attrib and "x" in shape.attrib for shape in tree.parse("results/peers.svg").iter()))')" 3 'bars'

# --resume measures only the missing round, after which the tables show a spread.
first=$(cat results/rounds.jsonl)
peers python/flowfabric/sqlite --resume --rounds 2 --scale 0.005 --timeout 400 || fail "--resume failed: $(cat err)"
equal "$(sed '$d' results/rounds.jsonl)" "$first" 'the earlier measurements'
has out ±

# A measurement that doesn't finish fails the command, and leaves no figure.
! peers python/flowfabric/sqlite --rounds 1 --timeout 0.001 || fail 'a timeout was ignored'
has err 'python/flowfabric/sqlite failed in round 1'
hasnt out FlowFabric

! peers python/bullmq || fail 'an unknown engine was accepted'
has err "no engine matches 'python/bullmq'"

! peers python/flowfabric --record || fail 'a partial comparison was recorded'
has err 'record needs all'

unset TMPDIR # PostgreSQL runs as another user, which cannot enter this folder
peers --distant python/flowfabric --rounds 1 --scale 0.005 --timeout 400 || fail "--distant failed: $(cat err)"
has results/rounds.jsonl ten_steps_p50
peers --waits flowfabric_waits --rounds 1 --scale 0.01 --timeout 400 || fail "--waits failed: $(cat err)"
equal "$(grep -c '^| \(Local\|2 ms away\) | [^|]* | [0-9][0-9.,]* |  |  |$' out)" 6 'figures of the waits'
! peers --parallel 2 || fail 'throughput was measured concurrently'
has err 'needs --in-use'
peers --in-use go/flowfabric --rounds 1 --scale 0.01 --parallel 3 || fail "--in-use failed: $(cat err)"
equal "$(grep -c '^| \*\*FlowFabric\*\* | Go\( | [0-9][0-9.,]*\)\{3\} |$' out)" 2 'complete rows for a store in use'
python3 -B -m retention --minutes 0.01 --finished 10 >out 2>err || fail "the retention benchmark failed: $(cat err)"
has out 'With 100 finished runs instead of 10'

python3 -B "$SOURCE_DIR/sdk/python/bench" features --pairs 1 --scale 0.01 >out 2>err || fail "features failed: $(cat err)"
has out 'Step result of dataclasses'
has out 'Gathered submits'

expect 0 bench typical tags -n 50 -c 4 --runs 1 -q -o jsonl
has out 'of the floor'
has out 'one tag adds'
echo ok
