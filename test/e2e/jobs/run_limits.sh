#!/bin/sh
# Lines of a job file and steps of a flow that name limits and shares.
. "$(dirname "$0")/../lib.inc"

export FF_URL=sqlite:here.db
"$FF" limit set door --running 1 >out || fail 'set a limit'
"$FF" limit set key --each --running 1 >out || fail 'set a limit for each key'

cat >jobs.txt <<'JOBS'
{"command": "mkdir inside && sleep 0.2 && rmdir inside", "limits": ["door", "key:a"], "share": "a", "retries": 0}
{"command": "mkdir inside && sleep 0.2 && rmdir inside", "limits": ["door"], "share": "b", "retries": 0}
{"command": "mkdir inside && sleep 0.2 && rmdir inside", "limits": ["door"], "retries": 0}
JOBS
"$FF" run jobs.txt -j 3 >out 2>&1 || fail 'one after the other'

cat >flow.yaml <<'FLOW'
steps:
  enter:
    run: mkdir inside && sleep 0.2 && rmdir inside
    matrix: {WHO: [ann, bob, cleo]}
    limits: [door]
    share: flows
    retries: 0
FLOW
"$FF" flow run flow.yaml -j 3 >out 2>&1 || fail 'steps one after the other'

for wrong in '["a b"]' '["tenant:*"]' '["a","b","c","d","e"]' '"door"' '[7]'; do
  printf '{"command": "true", "limits": %s}\n' "$wrong" >wrong.txt
  "$FF" run wrong.txt >out 2>&1 && fail "$wrong is taken"
  grep -q 'invalid_input: wrong.txt:1:' out || fail "$wrong is not named"
done
