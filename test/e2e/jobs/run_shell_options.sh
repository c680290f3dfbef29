#!/bin/sh
# --shell accepts options, such as the one that makes a pipeline fail.
# shellcheck source=../lib.inc
. "$(dirname "$0")/../lib.inc"

echo 'false | cat' >jobs.txt
for shell in 'bash -o nonsense' 'bash -n' 'missing -e' 'bash -e -e -e -e -e -e -e -e -e'; do
  expect 2 run jobs.txt --shell "$shell"
  has err "got '$shell'"
done
expect 1 run jobs.txt --retries 0 --shell 'bash -e -e -e -e -e -e  -o pipefail'
expect 0 run jobs.txt --retry-failed --shell bash
