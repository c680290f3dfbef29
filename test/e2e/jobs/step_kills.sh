#!/bin/sh
# kill -9 of ff run at random instants of a script with twenty steps: no step runs again once its save was acknowledged,
# and no more effects are repeated than runners were killed. 4 kills, FF_SOAK=1: 200.
. "$(dirname "$0")/../lib.inc"
kills=4
[ -z "${FF_SOAK:-}" ] || kills=200

# E: the step has done what it does; A: ff step has returned, in this pass or a later one.
cat >twenty.sh <<'EOF'
set -e
for i in 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20; do
  kept=$(ff step part --key $i -- sh -c 'echo "E $1" >>log; echo "part $1"' sh "$1.$i")
  [ "$kept" = "part $1.$i" ] || echo "X $1.$i" >>log
  echo "A $1.$i" >>log
done
EOF
killed=0 line=0 tries=0 latest_ms=1700
while [ $killed -lt $kills ]; do
  line=$((line + 1))
  : >log
  echo "sh twenty.sh $line" >jobs.$line.txt
  here=0
  while [ $killed -lt $kills ]; do
    "$FF" run jobs.$line.txt >run.out 2>&1 &
    runner=$!
    ids=$runner
    tries=$((tries + 1))
    sleep "$(awk -v seed=$((${FF_SEED:-1} + tries)) -v ms=$latest_ms 'BEGIN { srand(seed); printf "%.3f", (1 + 7 * rand()) * ms / 8000 }')"
    kill -9 $runner 2>/dev/null
    wait $runner 2>/dev/null
    [ $? = 137 ] || break # it was done
    killed=$((killed + 1)) here=$((here + 1))
  done
  [ $here -gt 0 ] || latest_ms=$((latest_ms * 4 / 5)) # the script is quicker on this machine
  expect 0 run jobs.$line.txt
  awk -v kills=$here '
    $1 == "E" && kept[$2] { print "ran again after its save was acknowledged: " $2; bad = 1 }
    $1 == "E" && seen[$2]++ { repeated++ }
    $1 == "X" { print "came back with another result: " $2; bad = 1 }
    $1 == "A" { kept[$2] = 1 }
    END {
      if (length(seen) != 20) { print length(seen) " steps ran"; bad = 1 }
      if (repeated > kills) { print repeated " effects repeated by " kills " kills"; bad = 1 }
      exit bad
    }' log >audit || fail "$(cat audit)"
done
echo "ok: $killed kills"
