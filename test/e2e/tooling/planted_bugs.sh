#!/bin/sh
# Runs tool/mutants and tool/check-mutants on a tiny project. Only a test that the bug makes fail counts as a detection.
. "$SOURCE_DIR/test/e2e/lib.inc"
command -v git >/dev/null || { echo 'skipped: no git'; exit 77; }

mkdir -p source/tool source/test/mutants source/test/harness
cp "$SOURCE_DIR/tool/mutants" "$SOURCE_DIR/tool/check-mutants" source/tool
cp "$SOURCE_DIR/test/harness/direct_path.py" source/test/harness
git init -q source
echo /build >source/.gitignore
echo right >source/rule.c
cat >source/check.sh <<'SH'
[ $# = 0 ] || exit 77
cat "$RULE"
! grep -q wrong "$RULE"
SH
cat >source/CMakeLists.txt <<'CMAKE'
cmake_minimum_required(VERSION 4.4)
project(tiny NONE)
enable_testing()
add_custom_target(modules grep -qv nonsense ${CMAKE_SOURCE_DIR}/rule.c)
add_custom_target(ff)
add_custom_target(ff-server)
add_test(broken env false)
add_test(rule env sh ${CMAKE_SOURCE_DIR}/check.sh)
add_test(rare env sh ${CMAKE_SOURCE_DIR}/check.sh)
set_tests_properties(broken rule rare PROPERTIES LABELS main TIMEOUT 600 ENVIRONMENT RULE=${CMAKE_SOURCE_DIR}/rule.c)
set_tests_properties(rare PROPERTIES LABELS full)
CMAKE

# bug NAME OLD NEW TEST RESULT [FILE]: writes a patch, and the line that tool/mutants must print for it.
bug() {
  file=${6:-rule.c}
  printf 'A bug.\ndetected by: %b\n\n--- a/%s\n+++ b/%s\n@@ -1 +1 @@\n-%s\n+%s\n' "$4" "$file" "$file" "$2" "$3" \
    >"source/test/mutants/$1.patch"
  echo "$1: $5" >>expected
}
bug 01-moved left wrong rule 'FAILED: the patch does not apply'
bug 02-first right wrong rule 'detected by rule'
bug 03-unbuildable right nonsense rule 'FAILED: the source does not compile'
bug 04-missed right subtle rule 'FAILED: rule passes with the bug'
bug 05-broken right wrong broken 'FAILED: broken fails without the bug'
bug 06-rare right wrong rare 'FAILED: CI does not run rare'
bug 07-unknown right wrong typo 'FAILED: there is no test named typo'
bug 08-larger right wrong 'rule --count 9000' 'FAILED: arguments may select cases, but not sizes or seeds'
bug 09-skipped right wrong 'rule case' 'FAILED: rule case was skipped'
bug 10-other-failure right wrong 'rule\nfails with: late' 'FAILED: rule fails without printing'
bug 11-not-c /build /out rule 'FAILED: a patch for a language other than C needs' .gitignore
bug 12-last right wrong 'rule\nfails with: wrong' 'detected by rule'

# run TOOL ARGS…: its status is in $got.
run() {
  tool=$1
  shift
  "source/tool/$tool" "$@" >out 2>err
  got=$?
}

run mutants
equal "$got" 1 'status with undetected bugs'
while read -r line; do has out "$line"; done <expected
has out '2 of 12 bugs detected'
echo wrong >source/build/mutants/rule.c # as an interrupted run leaves it
run mutants 02 12
equal "$got" 0 'status when all bugs are detected'

run check-mutants
equal "$got" 1 'status of the check'
has err 'test/mutants/01-moved.patch: does not apply'
hasnt err 02-first
rm source/test/mutants/01-moved.patch
run check-mutants
equal "$got" 0 'status when all apply'
run mutants 01 02
equal "$got" 1 'status with an unknown number'
has err 'no patch matches test/mutants/01-'
echo 'planted bugs: ok'
