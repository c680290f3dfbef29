#!/bin/sh
# Git ignores the directory's own store, which has outputs and a signing key.
. "$SOURCE_DIR/test/e2e/lib.inc"

mkdir project && cd project || exit 1
git init -q .
echo 'echo customer list' >jobs.txt
added() { git add . && git ls-files | grep -v -x -e out -e err; }

expect 0 run jobs.txt
equal "$(added)" jobs.txt 'added files'

# The folder of an earlier release gets the file too, but the user's own version stays.
rm .flowfabric/.gitignore
expect 0 run jobs.txt
equal "$(added)" jobs.txt 'added files'
echo own >.flowfabric/.gitignore
expect 0 run jobs.txt
equal "$(cat .flowfabric/.gitignore)" own
echo 'gitignore: ok'
