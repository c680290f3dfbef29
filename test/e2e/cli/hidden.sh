#!/bin/sh
# A password in a URL on the command line is hidden from the process list, but still reaches the store.
. "$(dirname "$0")/../lib.inc"
: "${FFSERVER:?FFSERVER must be the path of ff-server}"

# A server that never responds. It prints its port, and then the first bytes from each client.
cat >silent.py <<'PY'
import socket
listener = socket.create_server(("127.0.0.1", 0))
print(listener.getsockname()[1], flush=True)
callers = []
while True:
    callers.append(listener.accept()[0])
    print(callers[-1].recv(4096), flush=True)
PY
python3 silent.py >heard &
ids="$ids $!"
until_true 60 test -s heard || fail 'nobody listens'
port=$(head -n 1 heard)

called() { [ "$(lines heard)" -gt "$1" ]; }

# hides PROGRAM ARGS…: the program runs and connects, and its arguments show the store without the password.
hides() {
  callers=$(lines heard)
  "$@" >out 2>err &
  program=$!
  ids="$ids $program"
  until_true 60 called "$callers" || fail "$1 did not call its store"
  tr '\0' '\n' <"/proc/$program/cmdline" >arguments
  has arguments valkey://
  hasnt arguments geheim
  kill -9 "$program"
}
hides "$FFSERVER" --listen 127.0.0.1:0 --store-url "valkey://me:geheim@127.0.0.1:$port"
hides "$FFSERVER" --listen 127.0.0.1:0 "--store-url=valkey://me:geheim@127.0.0.1:$port"
hides "$FF" --url "valkey://me:geheim@127.0.0.1:$port" list
hides "$FF" list "--url=valkey://:geheim@127.0.0.1:$port"
has heard geheim # it was sent
"$FFSERVER" --help >out
has out --env-file
