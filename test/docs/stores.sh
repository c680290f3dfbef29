# shellcheck shell=bash
. "$DOCS/servers.sh"
sql <<<'CREATE TABLE orders (id int, customer text)'
ff --url valkey://app:secret@127.0.0.1:6379 submit mail
