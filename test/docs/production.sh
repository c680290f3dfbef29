# shellcheck shell=bash
. "$DOCS/servers.sh"
sql postgres <<<'ALTER DATABASE shop OWNER TO app'
disown -a # the page waits for its own background jobs, not for the databases
before() {
  case $1 in
  'kill $!'*) until ff --url sqlite:shop.db why order-7 2>&1 | grep -q 'Ship this order'; do sleep 0.05; done ;;
  'ff backup'*) while [ -e shop.db-redo0 ] || [ -e shop.db.sock ]; do sleep 0.05; done ;; # the embedded server exits
  'ff doctor') kill $! && wait $! ;; # a worker that is stopped together with its server waits for that server
  esac
}
