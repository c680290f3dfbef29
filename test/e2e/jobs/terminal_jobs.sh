#!/bin/sh
# What a command prints cannot control the terminal of ff run, ff flow run, ff top or ff work (CL-32).
# shellcheck source=../lib.inc
. "$(dirname "$0")/../lib.inc"
esc=$(printf '\033')

# A command that becomes ff, with a pseudo-terminal as its output. What the terminal receives is copied to stdout.
cat >on_terminal.py <<'EOT'
import contextlib, os, pty, sys
reader, writer = pty.openpty()
if os.fork() == 0:
    os.close(writer)
    with contextlib.suppress(OSError):
        while chunk := os.read(reader, 65536):
            os.write(1, chunk)
    os._exit(0)
os.dup2(writer, 1)
os.dup2(writer, 2)
os.execv(sys.argv[1], sys.argv[1:])
EOT
cat >hostile.sh <<'EOT'
printf 'begin\033]0;title\007\033[2J\033[31m the end\n' >&2
exit 65
EOT
is_harmless() {
  has "$1" 'the end'
  hasnt "$1" "$esc]"
  hasnt "$1" "${esc}[2J"
}

echo 'sh hostile.sh' >jobs.txt
echo 'steps: {a: {run: sh hostile.sh}}' >flow.yaml
python3 on_terminal.py "$FF" run jobs.txt | cat >run.screen
is_harmless run.screen
python3 on_terminal.py "$FF" flow run flow.yaml | cat >flow.screen
is_harmless flow.screen

# start_worker TASK [OPTION]: fails one run of the task, and leaves what the worker showed in TASK.screen.
start_worker() {
  python3 on_terminal.py "$FF" work "$@" -- sh hostile.sh >"$1.screen" &
  ids="$ids $!"
  until_true 60 grep -q 'working on' "$1.screen" || fail "the worker for $1 did not start"
  expect 6 submit "$1" --wait --timeout 60
  until_true 60 grep -q 'the end' "$1.screen" || fail "the worker for $1 showed no output"
}
start_worker filtered
is_harmless filtered.screen
has filtered.screen "begin${esc}[31m the end"
python3 on_terminal.py "$FF" top --once --timeout 10s | cat >top.screen
is_harmless top.screen
start_worker unfiltered --raw
has unfiltered.screen "${esc}[2J"

# Piped JSON has the stored reason, even if standard error is a terminal.
export FF_URL=sqlite:cancelled.db
echo '{"command": "true", "capabilities": ["gpu"]}' >cancelled.txt
"$FF" run cancelled.txt >/dev/null 2>&1
expect 0 list --run cancelled.txt -o json
expect 0 cancel "$(json out '[0]["execution_id"]')" --reason flow_cancelled
# shellcheck disable=SC2016
python3 on_terminal.py /bin/sh -c 'exec "$0" run cancelled.txt -o json >summary.json' "$FF" | cat >/dev/null
has summary.json 'cancelled: flow_cancelled'
