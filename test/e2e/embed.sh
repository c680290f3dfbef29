#!/bin/sh
# examples/embed.c twice on one file: the work is done once, and the end is told both times.
set -eu
embed=$(dirname "$FF")/embed
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

# The id is the only thing that changes from run to run.
run() { "$embed" | sed 's/{fp:[0-9]*}:[0-9a-f-]*/ID/'; }
first=$(run)
second=$(run)

[ "$first" = "created ID
working on photo-7.jpg
renewed, lease epoch 1
completed
completed after 1 attempt
result: 640x480" ] || { echo "embed: the first run says: $first" >&2; exit 1; }
[ "$second" = "duplicate ID
completed after 1 attempt
result: 640x480" ] || { echo "embed: the second run says: $second" >&2; exit 1; }

echo "embed: ok"
