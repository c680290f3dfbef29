#!/bin/sh
# Programs that were compiled with the headers of a release run on the current library.
# usage: programs.sh RELEASE     a folder beside this file, named after its commit
. "${SOURCE_DIR:?}/test/e2e/lib.inc"
build=$(cd "$(dirname "$FF")" && pwd)
cached() { sed -n "s/^$1:[A-Z]*=//p" "$build/CMakeCache.txt"; }

catches_term() { grep -q '^SigCgt:.*[4-7c-f]...$' "/proc/$1/status"; }
# Runs the worker for two seconds, and signals it only once it can handle the signal.
run_worker() {
  ./run &
  sleep 2
  until_true 60 catches_term $!
  kill $!
  wait $!
}

tar xzf "$SOURCE_DIR/test/released/$1/programs.tar.gz" || exit 1
# The macro `call` of 0.6.0's examples doesn't state the size of the result, which the library requires.
sed -i 's/\.size = sizeof(struct operation##_args)/& | sizeof(struct operation##_result) << 16/' examples/example.h
flags=
[ -z "$(cached FF_SANITIZE)" ] || flags=-fsanitize=$(cached FF_SANITIZE)
[ "$(cached FF_COVERAGE)" != ON ] || flags="$flags --coverage"
for source in examples/*.c "$SOURCE_DIR/test/released/grown.c"; do
  name=$(basename "$source" .c)
  mkdir "$name"
  # shellcheck disable=SC2086  # flags are words
  "$(cached CMAKE_C_COMPILER)" $flags -Iinclude "$source" -L"$build" -Wl,-rpath,"$build" -lflowfabric -pthread -o "$name/run" ||
    fail "$source does not build"
  # A worker without a handler now treats tasks differently, but it still runs until it is stopped.
  [ "$name" = worker ] && run=run_worker || run="timeout 60 ./run"
  (cd "$name" && export FF_DEV_MODE=1 && $run) >out 2>err || fail "$source ended with $?"
done
