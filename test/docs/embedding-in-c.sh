# shellcheck shell=bash
# The page's first C block is shop.c.
awk '/^```c$/ { on = 1; next } on && /^```/ { exit } on' "$PAGE" >shop.c

# shellcheck source=/dev/null
. "$DOCS/pkg-config.inc"

# A reader sees the worker start before typing the next command.
before() {
  case $1 in
    'ff submit'*) until grep -qs 'waiting for orders' shop.log; do sleep 0.1; done ;;
  esac
}
