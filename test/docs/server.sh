# shellcheck shell=bash
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=flows \
  -addext 'subjectAltName=IP:127.0.0.1' -keyout server.key -out server.pem 2>/dev/null && cp server.pem ca.pem
before() { # the next server on the port takes the place of the last
  [[ $1 = *ff-server* && $1 != *'--listen none'* && ${!:-} ]] || return 0
  kill $! && wait $!
}
