# Shared by the end-to-end scripts: a directory of their own, and assertions that say what they saw.
# FF is the program under test (ctest sets it).
set -u
: "${FF:?FF must be the path of ff}"
case $FF in /*) ;; *) FF=$PWD/$FF ;; esac
work=$(mktemp -d "${TMPDIR:-/tmp}/ff-e2e.XXXXXX")
cd "$work" || exit 1
unset FF_URL FF_PROFILE XDG_CONFIG_HOME
FF_DATA_DIR=$work/data XDG_STATE_HOME=$work/state HOME=$work
export FF_DATA_DIR XDG_STATE_HOME HOME
ids= # processes to end when the script ends

finish() {
  code=$?
  # The id of one that has ended may be that of another test's process by now.
  for pid in $ids; do ! grep -qsx "PPid:.$$" "/proc/$pid/status" || kill -9 "$pid" 2>/dev/null; done
  # the secret of every store of this run (tool/canary): only they know it
  [ -z "${FF_CANARY:-}" ] || "$SOURCE_DIR/tool/canary" --secret "$FF_CANARY" "$work" || code=1
  cd / && rm -rf "$work"
  exit "$code"
}
trap finish EXIT
trap 'exit 1' INT TERM HUP

fail() {
  echo "FAILED: $*" >&2
  for f in out err; do [ -s "$work/$f" ] && { echo "--- std$f:" >&2; head -c 1500 "$work/$f" >&2; }; done
  exit 1
}

# expect CODE ARGS…: runs ff with the arguments; its output is in ./out and ./err.
expect() {
  want=$1
  shift
  "$FF" "$@" >out 2>err
  got=$?
  [ "$got" = "$want" ] || fail "ff $* answered $got, expected $want"
}

# on_terminal ARGS…: runs ff on a pseudo-terminal; all that it prints is in ./out.
on_terminal() { python3 -c 'import pty, sys; pty.spawn(sys.argv[1:])' "$FF" "$@" >out </dev/null; }

# plain TEXT: the text with its run IDs as tables and messages show them.
plain() {
  case $1 in *'{fp:'*) printf '%s\n' "$1" | sed 's/{fp:\([0-9]*\)}:/\1./g' ;; *) printf '%s\n' "$1" ;; esac
}

# has FILE TEXT / hasnt FILE TEXT: a fixed text somewhere in a file, with run IDs in either form.
has() { grep -qF -e "$2" -e "$(plain "$2")" "$1" || fail "'$2' is not in $1: $(head -c 1000 "$1")"; }
hasnt() { ! grep -qF -e "$2" -e "$(plain "$2")" "$1" || fail "'$2' is in $1: $(head -c 1000 "$1")"; }
equal() { [ "$1" = "$2" ] || fail "${3:-values} differ: '$1', expected '$2'"; }

# json FILE PATH: one value of a JSON document, for example `json out '["failures"][0]["line"]'`.
json() { python3 -S -c 'import json,sys; v=json.load(open(sys.argv[1])); print(eval("v"+sys.argv[2]))' "$1" "$2" || fail "no JSON $2 in $1"; }
is_json() { python3 -S -m json.tool "$1" >/dev/null || fail "$1 is no JSON"; }
is_jsonl() { python3 -S -c 'import json,sys
for line in open(sys.argv[1]): json.loads(line)' "$1" || fail "$1 is not one JSON object a line"; }
lines() { wc -l <"$1" | tr -d ' '; }

# until_true SECONDS COMMAND…: asks again until it succeeds.
until_true() {
  left=$(($1 * 20))
  shift
  until "$@"; do
    left=$((left - 1))
    [ "$left" -gt 0 ] || return 1
    sleep 0.05
  done
}

# stop_process PID: on a busy machine, some threads keep running for a while after SIGSTOP.
stop_process() {
  kill -STOP "$1"
  until_true 60 has_stopped "$1" || fail "process $1 did not stop"
}
has_stopped() { ! grep -hs '^State:' /proc/"$1"/task/*/status | grep -qv stopped; }

# start_server ARGS…: its $port, its log in ./log.
start_server() {
  : >log # the last server's lines are not this one's
  "${FFSERVER:?}" --listen 127.0.0.1:0 "$@" >/dev/null 2>log &
  server=$!
  ids="$ids $server"
  until_true 60 grep -q ' listening \|"listening"' log || fail "not listening: $(cat log)"
  port=$(sed -n 's/.*port[":=]*\([0-9][0-9]*\).*/\1/p' log | tail -n 1)
  [ -n "$port" ] || fail "no port, and port 80 is somebody else's: $(cat log)"
}
