#!/bin/sh
# Flow files with mistakes: each is named with line and column, all at once, and nothing is made.
. "$(dirname "$0")/lib.inc"

bad() { # LINE:COLUMN TEXT: what is said of bad.yaml
  expect 2 flow run bad.yaml
  has err "bad.yaml:$1: $2"
  has err 'nothing was submitted'
}
cat >many.yaml <<'FLOW'
steps:
  build:
    run: make
    retry: 3
    timeout: soon
  test:
    needs: [biuld, test]
    run: make check
  a: {needs: c, run: x}
  b: {needs: a, run: x}
  c: {needs: b, run: x}
  "x y": {run: x}
  both: {run: x, approve: y}
  none: {}
FLOW
expect 2 flow run many.yaml
has err 'many.yaml:4:5: unknown field "retry"; expected run, approve'
has err 'many.yaml:5:14: "timeout" expects seconds or a duration'
has err 'many.yaml:7:13: unknown step "biuld"'
has err 'many.yaml:7:20: dependency cycle: test needs test'
has err 'dependency cycle: a needs c needs b needs a'
has err 'many.yaml:12:3: expected a step name'
has err 'many.yaml:13:9: a step cannot have both "run" and "approve"'
has err 'many.yaml:14:9: step "none" must have "run" or "approve"'
[ ! -e .flowfabric ] || fail 'a bad file made a store'

printf 'steps:\n  a: {run: x\n  b: {run: y}\n' >bad.yaml
bad 3:4 'did not find expected'
printf 'steps:\n\ta: 1\n' >bad.yaml
bad 2:1 'found a tab; indent YAML with spaces'
printf 'name:\302\240x\nsteps:\n  a: {run: x}\n' >bad.yaml
bad 1:6 'found a no-break space'
printf 'steps: &x\n  a: {run: *x}\n' >bad.yaml
bad 1:8 'anchors and aliases are not supported'
printf 'steps:\n  a: {run: !!str x}\n' >bad.yaml
bad 2:12 'YAML tags are not supported'
printf 'steps:\n  a: {run: x}\n  a: {run: y}\n' >bad.yaml
bad 3:3 'duplicate key in this mapping'
printf 'steps: {a: {run: x}}\n---\nb: 1\n' >bad.yaml
bad 2:1 'expected one YAML document'
printf 'steps: []\n' >bad.yaml
bad 1:8 '"steps" expects a mapping'
printf 'steps: {}\n' >bad.yaml
bad 1:8 '"steps" expects a mapping of NAME: {run: COMMAND}, got an empty object'
printf 'steps:\n  a: {run: x, approvals: 2}\n' >bad.yaml
bad 2:6 '"approvals" requires "approve"'
printf 'steps:\n  a: {approve: x, env: {B: c}}\n' >bad.yaml
bad 2:19 'a step with "approve" cannot have "env"'
printf 'name: x\n' >bad.yaml
bad 1:1 'the required field "steps" is missing'
printf '' >bad.yaml
bad 1:1 'expected a mapping with "steps", got null'
printf 'steps:\n  a: {run: ~}\n' >bad.yaml
bad 2:12 'expected a shell command, got null'
printf 'steps:\n  é: {run: x}\n  a: {run: x, ü: 1}\n' >bad.yaml
bad 3:15 'unknown field'
printf 'steps:\n  a: {run: x}\n  b: {run: x, needs: {quorum: 2, of: a}}\n' >bad.yaml
bad 3:22 '"quorum" expects a number from 1 to 1 '
printf 'steps:\n  a: {run: x}\n  b: {run: x, needs: {all_of: [a], cancel_rest: true}}\n' >bad.yaml
bad 3:22 '"cancel_rest" requires'
printf 'steps:\n  a: {run: x, matrix: {x-y: [1], FF_A: [1], c: 1, d: []}}\n' >bad.yaml
bad 2:24 'expected a variable name'
has err 'variable names that start with FF_'
has err '"c" expects a list of at least one value, got a number'
has err '"d" expects a list of at least one value'
printf 'steps:\n  a: {run: true, capabilities: [gpu]}\n' >gpu.yaml
expect 2 flow run gpu.yaml
has err 'step "a" requires a capability; add --capability gpu'
expect 0 flow run gpu.yaml -c gpu
python3 - <<'PY'
ten = str(list(range(10)))
open("large.yaml", "w").write("steps:\n  a: {run: x, matrix: {a: %s, b: %s, c: %s, d: [1, 2]}}\n" % (ten, ten, ten))
hundred = str(list(range(100)))
open("edges.yaml", "w").write("steps:\n  a: {run: x, matrix: {a: %s}}\n  b: {run: x, needs: a, matrix: {a: %s}}\n" % (hundred, hundred))
open("deep.yaml", "w").write("steps: " + "[" * 100)
open("nul.json", "w").write('{"steps": {"a": {"run": "x\\u0000"}}}')
PY
expect 2 flow run large.yaml
has err 'the matrix has more than 1000 combinations'
expect 2 flow run edges.yaml
has err 'more than 5000 dependencies'
expect 2 flow run deep.yaml
has err 'nested deeper than 32'
expect 2 flow run nul.json
has err 'nul.json:1:'
expect 2 flow run missing.yaml
has err 'cannot read missing.yaml'
head -c 1100000 /dev/zero >zero.yaml
expect 2 flow run zero.yaml
has err 'larger than 1 MiB'
expect 2 flow run
expect 2 flow frobnicate x
