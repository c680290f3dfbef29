#!/bin/sh
# The C client behind HTTPS_PROXY: a tunnel with credentials, NO_PROXY, a failing proxy (N-41) and the default port (N-40).
. "$SOURCE_DIR/test/e2e/lib.inc"
unset https_proxy HTTPS_PROXY no_proxy NO_PROXY

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=a \
  -addext subjectAltName=IP:127.0.0.1,DNS:flows.invalid -keyout a.key -out a.pem 2>err || fail 'no certificate'
export FF_API_TOKEN=token-of-this-test FF_TLS_CA=a.pem
start_server --store-url memory: --tls-cert a.pem --tls-key a.key

# Tunnels to the server, whatever host it is asked for, if the credentials are right.
cat >tunnel.py <<'PY'
import base64, socket, sys, threading
def copy(source, target):
    while data := source.recv(65536): target.sendall(data)
listener = socket.create_server(("127.0.0.1", 0))
print(listener.getsockname()[1], flush=True)
while True:
    client, _ = listener.accept()
    request = client.recv(4096)
    with open("requests", "ab") as log: log.write(request)
    if b"Proxy-Authorization: Basic " + base64.b64encode(b"ann:p@ss") + b"\r\n" not in request:
        client.sendall(b"HTTP/1.1 407 Proxy Authentication Required\r\nContent-Length: 0\r\n\r\n")
        continue
    server = socket.create_connection(("127.0.0.1", int(sys.argv[1])))
    client.sendall(b"HTTP/1.1 200 Connection established\r\n\r\n")
    for pair in ((client, server), (server, client)): threading.Thread(target=copy, args=pair, daemon=True).start()
PY
python3 tunnel.py "$port" >proxy_port 2>proxy_log &
ids="$ids $!"
until_true 60 test -s proxy_port || fail 'no proxy'
proxy=127.0.0.1:$(cat proxy_port)

HTTPS_PROXY="http://ann:p%40ss@$proxy" expect 0 --url "https://flows.invalid:$port" submit mail
has requests "CONNECT flows.invalid:$port HTTP/1.1"
hasnt requests "$FF_API_TOKEN"

: >requests
HTTPS_PROXY="http://ann:p%40ss@$proxy" NO_PROXY=example.com,127.0.0.0/8 expect 0 --url "https://127.0.0.1:$port" submit mail
equal "$(cat requests)" '' 'requests to the proxy despite NO_PROXY'

HTTPS_PROXY="http://ann:wrong-password@$proxy" "$FF" --url "https://127.0.0.1:$port" submit mail >out 2>err &&
  fail 'a submission despite a proxy that rejects the client'
has err "the proxy $proxy opened no tunnel to 127.0.0.1:$port (HTTP 407)"
has err NO_PROXY
hasnt err wrong-password
hasnt err 'add :9090'

: >requests
HTTPS_PROXY="http://ann:p%40ss@$proxy" expect 0 --url https://flows.invalid submit mail
HTTPS_PROXY="http://$proxy" "$FF" --url https://flows.invalid ready >out 2>err && fail 'ready despite the proxy'
HTTPS_PROXY="http://$proxy" "$FF" --url https://flows.invalid submit mail >out 2>err && fail 'a submission despite the proxy'
has err 'add :9090'
equal "$(grep CONNECT requests | cut -d ' ' -f 2 | sort -u)" flows.invalid:443 'the addresses of a URL without a port'
echo "https_proxy: ok"
