#!/bin/sh
# ff-server as a service manager sees it: ready when it answers (B-10), signs of life while it runs, stopping when it drains (DR-1),
# log lines with the level the journal reads; and the unit file, where systemd is there to read it. tool/try-service has a real systemd.
. "$(dirname "$0")/lib.inc"

python3 - "${FFSERVER:?}" "sqlite:$work/a.db" <<'PY' || fail 'see above'
import http.client, os, re, select, signal, socket, subprocess, sys, time
manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
manager.bind("\0flowfabric-service-%d" % os.getpid())
manager.settimeout(60)
env = dict(os.environ, NOTIFY_SOCKET="@flowfabric-service-%d" % os.getpid(), WATCHDOG_USEC="600000")
with open("log", "w") as log:
    made = os.fstat(log.fileno())
    env["FF_UNKNOWN"] = "1"
    env["JOURNAL_STREAM"] = f"{made.st_dev}:{made.st_ino}"
    server = subprocess.Popen([sys.argv[1], "--listen", "127.0.0.1:0", "--store-url", sys.argv[2]], stderr=log, env=env)
try:
    def hears(wanted):
        said = manager.recv(100).decode()
        assert said == wanted, f"expected {wanted}, the manager heard {said}"
    hears("READY=1")
    said = open("log").read()
    assert "<4>warn  server ignoring unknown" in said and "\n<6>info  server listening" in said, said
    port = re.search(r"port=(\d+)", said)[1]
    second = subprocess.run([sys.argv[1], "--listen", f"127.0.0.1:{port}", "--store-url", "memory:"], capture_output=True, text=True)
    assert second.returncode == 1 and f"ff-server: 127.0.0.1:{port}: transport: cannot listen" in second.stderr, second
    assert not second.stderr.startswith("<"), "what is no journal gets its levels"
    connection = http.client.HTTPConnection("127.0.0.1", int(port))
    connection.request("GET", "/readyz")
    assert connection.getresponse().status == 200
    began = time.monotonic()
    for _ in range(1000):  # those that have piled up meanwhile say nothing of their pace
        if select.select([manager], [], [], 0)[0]:
            hears("WATCHDOG=1")
    for _ in range(4):
        hears("WATCHDOG=1")
    assert time.monotonic() - began > 0.3, "the signs of life come all at once"
    server.send_signal(signal.SIGTERM)
    while (said := manager.recv(100).decode()) == "WATCHDOG=1":
        pass
    assert said == "STOPPING=1", said
    assert server.wait(60) == 0
finally:
    server.kill()
PY

# A store that hangs does not hold up the stop, and nothing is lost (DR-1, DR-3): here its tables are locked.
export FF_SHUTDOWN_GRACE_MS=0
start_server --store-url "sqlite:$work/b.db"
python3 - "$port" "$server" "$FF" <<'PY' || fail 'see above'
import os, signal, sqlite3, subprocess, sys, time
port, server, ff = sys.argv[1], int(sys.argv[2]), sys.argv[3]
tables = sqlite3.connect("b.db", isolation_level=None, timeout=60)
tables.execute("BEGIN IMMEDIATE")
subprocess.run([ff, "--url", "http://127.0.0.1:" + port, "submit", "kept"], check=True, stdout=subprocess.DEVNULL)
os.kill(server, signal.SIGTERM)
while not any(end in open("log").read() for end in ("without closing it", "server stopped")):
    time.sleep(0.05)
PY
wait "$server" || fail "the server ended with $?: $(cat log)"
has log 'store not responding; exiting without closing it'
expect 0 --url "sqlite:$work/b.db" list
has out kept

if command -v systemd-analyze >/dev/null; then
  sed "s|/usr/bin/ff-server|$FFSERVER|" "$SOURCE_DIR/packaging/flowfabric.service" >flowfabric.service
  systemd-analyze verify --man=no ./flowfabric.service >out 2>&1 || fail 'systemd does not take the unit'
  hasnt out flowfabric.service
fi
echo 'service: ok'
