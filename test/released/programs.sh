#!/bin/sh
# Programs that were compiled with the headers of a release run on the library of today.
# usage: programs.sh RELEASE     a folder beside this file, named after its commit
. "${SOURCE_DIR:?}/test/e2e/lib.inc"
build=$(cd "$(dirname "$FF")" && pwd)
cached() { sed -n "s/^$1:[A-Z]*=//p" "$build/CMakeCache.txt"; }

catches_term() { grep -q '^SigCgt:.*[4-7c-f]...$' "/proc/$1/status"; }
# Works for two seconds, and is not told to stop before it can hear that.
run_worker() {
  ./run &
  sleep 2
  until_true 60 catches_term $!
  kill $!
  wait $!
}

tar xzf "$SOURCE_DIR/test/released/$1/programs.tar.gz" || exit 1
flags=
[ -z "$(cached FF_SANITIZE)" ] || flags=-fsanitize=$(cached FF_SANITIZE)
[ "$(cached FF_COVERAGE)" != ON ] || flags="$flags --coverage"
for source in examples/*.c "$SOURCE_DIR/test/released/grown.c"; do
  name=$(basename "$source" .c)
  mkdir "$name"
  # shellcheck disable=SC2086  # flags are words
  "$(cached CMAKE_C_COMPILER)" $flags -Iinclude "$source" -L"$build" -Wl,-rpath,"$build" -lflowfabric -pthread -o "$name/run" ||
    fail "$source does not build"
  # What a worker without a handler does with a task is another thing today; it still works until it is told to stop.
  [ "$name" = worker ] && run=run_worker || run="timeout 60 ./run"
  (cd "$name" && export FF_DEV_MODE=1 && $run) >out 2>err || fail "$source ended with $?"
done
