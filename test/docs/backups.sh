# shellcheck shell=bash
. "$DOCS/servers.sh"
for url in sqlite:app.db postgres://app@127.0.0.1:5432/app; do ff --url "$url" submit mail; done
