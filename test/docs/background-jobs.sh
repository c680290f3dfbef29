# shellcheck shell=bash
. "$DOCS/servers.sh"
sql postgres <<<'ALTER DATABASE shop OWNER TO app'
before() {
  case $1 in
  'ff doctor'*) kill $! && wait $! ;; # a worker that is stopped together with its server waits for that server
  esac
}
