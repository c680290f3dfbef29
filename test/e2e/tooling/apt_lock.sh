#!/bin/sh
# ./dev waits while another process holds an apt lock. This apt has a private state directory and no package sources.
. "${SOURCE_DIR:?}/test/e2e/lib.inc"
command -v apt-get >/dev/null || { echo 'apt-get is not installed'; exit 77; }
mkdir -p lists/partial cache empty
cat >apt.conf <<END
Dir::State::Lists "$PWD/lists";
Dir::Cache "$PWD/cache";
Dir::Etc::Parts "$PWD/empty";
Dir::Etc::SourceParts "$PWD/empty";
Dir::Etc::SourceList "/dev/null";
END
export APT_CONFIG="$PWD/apt.conf"
python3 -c '
import fcntl, pathlib, signal
lock = open("lists/lock", "w")
fcntl.lockf(lock, fcntl.LOCK_EX)
pathlib.Path("locked").touch()
signal.pause()' &
holder=$!
until_true 60 test -e locked
"$SOURCE_DIR/tool/apt-get-patiently" update -qq 2>err &
waiter=$!
until_true 60 grep -q 'another process is using apt' err
kill $holder
wait $waiter || fail 'apt-get update failed after the lock was released'

"$SOURCE_DIR/tool/apt-get-patiently" no-such-command 2>err && fail 'an ordinary error was ignored'
has err 'Invalid operation'
! grep -nE '[$]root .*apt-get ' "$SOURCE_DIR/dev" || fail './dev calls apt-get without waiting for its lock'
