#!/bin/sh
# The examples of doc/guides/flow-files.md run as they stand.
. "$(dirname "$0")/lib.inc"

awk '/^```yaml/ { n++; on = 1; next } /^```/ { on = 0 } on { print >("example" n ".yaml") }' "$SOURCE_DIR/doc/guides/flow-files.md"
equal "$(ls example*.yaml | wc -l | tr -d ' ')" 2 'examples found'
echo 'one two three' >'chapter 1.txt'
echo 'four' >'chapter 2.txt'
"$FF" flow run example1.yaml >run.out 2>run.err &
runner=$!
ids=$runner
asks() { grep -q '^  ff approve' run.err; }
until_true 20 asks || fail "nobody was asked: $(cat run.err)"
eval "\"\$FF\" $(sed -n 's/^  ff approve/approve/p' run.err) --by ann" >out 2>err || fail 'the approval'
wait $runner
equal $? 0 'the exit code of the first example'
ids=
equal "$(cat total.txt)" 4 'the total'
expect 0 --timeout 20 flow run example2.yaml -j 4
equal "$(cat got.txt)" 'from a' 'the first mirror'
