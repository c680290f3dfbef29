#!/bin/sh
# `ff help` lists the everyday commands first, and every other command under one heading.
. "$(dirname "$0")/../lib.inc"

commands() { sed -n "/^Everyday commands:/,/$1/s/^  \([a-z][a-z-]*\) .*/\1/p" overview; }
expect 0 help
mv out overview
has overview 'lanes         alias for queues'
equal "$(commands '^$' | xargs)" 'dev run submit work list get why logs retry rerun cancel doctor' 'everyday commands'
for command in hold block signal; do
  sed -n '/^Low-level tools:/,/^$/p' overview | grep -q "^  $command " || fail "$command is not a low-level tool"
done
commands '^Global options:' >listed
equal "$(sort listed | uniq -d)" '' 'commands that are listed twice'
[ "$(lines listed)" -ge 69 ] || fail "only $(lines listed) commands are listed"
while read -r command; do
  expect 0 help "$command"
  has out 'Usage: ff '
done <listed

expect 0 --help
has out 'run completed runs again'
has out 'check the health of the store'
has out 'Manage the store'
hasnt out 'claim-test'

expect 2 budget frobnicate
has err "unknown subcommand 'frobnicate'; expected one of: list get create"
expect 2 budget get
has err 'wrong number of arguments'
expect 2 budget create 11111111-1111-4111-8111-111111111111 --limit tokens=1:many
has err "got 'tokens=1:many'"
