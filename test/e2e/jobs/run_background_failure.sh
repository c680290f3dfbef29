#!/bin/sh
# A command fails with a background job that it has neither waited for nor killed.
# shellcheck source=../lib.inc
. "$(dirname "$0")/../lib.inc"

cat >failing <<'EOT'
(exit 64) & true &
for status in 64 0; do (exit $status) & done
(exit 64) & while kill -0 $! 2>/dev/null; do sleep 0.1; done
(sleep 0.2; exit 64) & exit 0
(exit 64) & true & wait $!
trap true EXIT; (exit 64) & true &
true & exit 64
EOT
cat >passing <<'EOT'
false & wait $! || true
false & wait
sleep 3600 & kill -9 $!
sleep 3600 & env kill $!
sleep 3600 & server=$!; trap 'kill $server' EXIT
setsid sh -c 'for i in $(seq 600); do [ -e finished ] || sleep 0.1; done' & true
case a in a) true & ;; esac; [ "$(echo 'a & b' & wait)" = 'a & b' ]
EOT
for shell in sh bash; do
  cp failing "failing-$shell"
  expect 1 run "failing-$shell" --shell "$shell" --retries 0 -j 4
  for line in 1 2 3 4 5 6 7; do has err "failing-$shell:$line: failed: exit 64"; done
  cp passing "passing-$shell"
  expect 0 run "passing-$shell" --shell "$shell" --retries 0 -j 4
done
touch finished
