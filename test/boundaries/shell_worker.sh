#!/bin/sh
# Executes a plan (cases.py) as the command of `ff work`.
set -eu
cat >input
plan=$(head -c 40 input | cut -d '"' -f 4)
record() { { cat "$1" && echo; } >>"$plan/seen"; }
record input
while read -r verb first second third; do
  case $verb in
  step)
    status=0
    # shellcheck disable=SC2016 # the inner shell expands them
    "$FF" step "$first" --key "$second" --may-fail -- sh -c 'echo "$2" >>"$1/effects"; cat "$3"' \
      step "$plan" "$first $second" "$third" >value || status=$?
    [ "$status" != 2 ] || exit 2 # the step was rejected
    [ "$status" = 0 ] || printf failed >value
    record value
    ;;
  signal) "$FF" receive "$first" >value && record value ;;
  pause) "$FF" sleep z 1ms ;;
  tag) printenv FF_TAG_t >>"$plan/seen" ;;
  log) read -r line <"$first" && printf '{"frame":"%s\\n"}\n' "$line" >&3 ;;
  result) cat "$first" ;;
  esac
done <"$plan/plan"
