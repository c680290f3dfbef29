# shellcheck shell=bash
# A PostgreSQL and a Valkey of this page's own, on its ports; they end with its shell. The functions `sql` and `redis` talk to them.
mkdir -m 777 "$SOCKETS" # PostgreSQL may run as another user
mkfifo "$SOCKETS/url"
start_database() {
  "$DOCS/../servers/serve" "$@" >"$SOCKETS/url" &
  read -r _ <"$SOCKETS/url"
}
start_database postgres --port "$PGPORT" -k "$SOCKETS"
sql() { psql -qX -h 127.0.0.1 -U app -v ON_ERROR_STOP=1 -v last=0 -v horizon=9 "${1:-app}"; }
export PGUSER=ff # who a URL without a user is
# Questions that a terminal would ask are answered.
ff() { if [ "$1" = move ]; then command ff "$@" --yes; else command ff "$@"; fi; }
sql postgres <<'SQL'
CREATE ROLE ff LOGIN SUPERUSER;
CREATE ROLE shop;
CREATE DATABASE app;
CREATE DATABASE ff;
CREATE DATABASE jobs;
CREATE DATABASE shop;
SQL
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=valkey \
  -addext 'subjectAltName=IP:127.0.0.1' -keyout "$SOCKETS/key.pem" -out "$SOCKETS/valkey.pem" 2>/dev/null
export SSL_CERT_FILE=$SOCKETS/valkey.pem
start_database valkey --port "$VALKEY_PORT" --tls-port "$VALKEY_TLS_PORT" --tls-cert-file "$SOCKETS/valkey.pem" \
  --tls-key-file "$SOCKETS/key.pem" --tls-auth-clients no
redis() { ! valkey-cli -p "$VALKEY_PORT" | grep -v '^$' | grep -vx OK; }
redis <<<'ACL SETUSER app on >secret ~{ff}* ~{jobs}* &ff_* &jobs_* +@all'
