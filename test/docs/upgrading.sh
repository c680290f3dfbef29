# shellcheck shell=bash
. "$DOCS/servers.sh"
ff schema --url postgres://app@127.0.0.1:5432/app
