# shellcheck shell=bash
. "$DOCS/servers.sh"
ff --url sqlite:app.db submit mail
