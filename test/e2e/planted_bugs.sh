#!/bin/sh
# tool/mutants and tool/check-mutants on a tree of one file: a patch that does not apply, or a bug that does not build, is named,
# fails the run, and keeps no other from being tried.
. "$SOURCE_DIR/test/e2e/lib.inc"
command -v git >/dev/null || { echo 'skipped: no git'; exit 77; }

mkdir -p source/tool source/test/mutants bin
cp "$SOURCE_DIR/tool/mutants" "$SOURCE_DIR/tool/check-mutants" source/tool
echo right >source/rule

# bug NAME OLD NEW: a patch that makes one rule of the other.
bug() { printf 'a bug\n\n--- a/rule\n+++ b/rule\n@@ -1 +1 @@\n-%s\n+%s\n' "$2" "$3" >"source/test/mutants/$1.patch"; }
bug 01-moved left wrong
bug 02-first right wrong
bug 03-unbuildable right nonsense
bug 04-last right wrong
git init -q source
git -C source add .

# The build and the tests of that tree: nonsense does not build, and the simulator notices what is wrong.
cat >bin/cmake <<'SH'
#!/bin/sh
[ "$1" = --build ] || { mkdir -p "$MUTANTS_DIR/build" && cp "$(dirname "$0")/sim" "$MUTANTS_DIR/build"; exit; }
mkdir -p "$MUTANTS_DIR/build/test" && cp "$(dirname "$0")/sim" "$MUTANTS_DIR/build/test/shards"
! grep -q nonsense "$MUTANTS_DIR/tree/rule"
SH
printf '#!/bin/sh\ngrep -q right tree/rule\n' >bin/sim
printf '#!/bin/sh\n' >bin/ctest
chmod +x bin/*

# run TOOL ARGS…: its status is in $got.
run() {
  tool=$1
  shift
  PATH=$work/bin:$PATH MUTANTS_DIR=$work/copy "source/tool/$tool" "$@" >out 2>err
  got=$?
}

run mutants --quick
equal "$got" 1 'status with patches that cannot be tried'
has out '01-moved: the patch does not apply'
has out '03-unbuildable: does not build'
equal "$(grep -c '^0[24]-.* sim$' out)" 2 'bugs that were tried'
has out '2 of 2 caught'
run mutants --quick 02 04
equal "$got" 0 'status when all are caught'
run mutants --quick 05
equal "$got" 1 'status without a bug'

run check-mutants
equal "$got" 1 'status of the check'
has err 'test/mutants/01-moved.patch: does not apply'
hasnt err 02-first
rm source/test/mutants/01-moved.patch
run check-mutants
equal "$got" 0 'status when all apply'
echo 'planted bugs: ok'
