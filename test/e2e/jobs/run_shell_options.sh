#!/bin/sh
# --shell accepts options, such as the one that makes a pipeline fail. The steps of a flow have that one by default.
# shellcheck disable=SC2016
# shellcheck source=../lib.inc
. "$(dirname "$0")/../lib.inc"

echo 'false | cat' >jobs.txt
for shell in 'bash -o nonsense' 'bash -n' 'missing -e' 'bash -e -e -e -e -e -e -e -e -e'; do
  expect 2 run jobs.txt --shell "$shell"
  has err "got '$shell'"
done
expect 1 run jobs.txt --retries 0 --shell 'bash -e -e -e -e -e -e  -o pipefail'
expect 0 run jobs.txt --retry-failed --shell bash

cat >strict.yaml <<'FLOW'
retries: 0
steps:
  line: {run: false; true}
  pipeline: {run: false | cat}
  reader: {run: yes | head -n 1}
  allowed: {run: 'false || true; [[ a = a ]] && echo "a\tb" &>tab'}
FLOW
expect 1 flow run strict.yaml
has out '1 completed, 3 failed'
has err 'reader: failed: exit 141: a pipeline'\''s reader stopped early; append "|| true"'
equal "$(cat tab)" "$(printf 'a\tb')" 'the output of echo'
expect 1 flow run strict.yaml --key named --shell bash
has out '1 completed, 3 failed'

# Options replace the default ones, and another shell repeats no completed step.
rm tab
expect 1 flow run strict.yaml --retry-failed --shell 'sh -e'
has out '3 completed, 1 failed'
[ ! -e tab ] || fail 'a completed step ran again'
env PATH=/nonexistent "$FF" flow run strict.yaml >out 2>err
equal $? 2 'the exit status without bash'
has err "bash was not found; install it, or pass --shell 'sh -e'"
