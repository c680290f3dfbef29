# shellcheck shell=bash
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=flows \
  -addext 'subjectAltName=IP:127.0.0.1' -keyout server.key -out server.pem 2>/dev/null && cp server.pem ca.pem
before() { # the TLS example takes the place of the first server, which comes back for the examples after it
  [[ $1 = *--tls-cert* || $1 = */v1/ops/submit* ]] || return 0
  kill $! && wait $!
  [[ $1 = */v1/ops/submit* ]] || return 0
  ff-server --store-url sqlite:app.db 2>/dev/null &
  until curl -s "http://$FF_LISTEN_ADDR/readyz" >/dev/null; do sleep 0.1; done
}
