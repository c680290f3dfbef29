# shellcheck shell=bash
# The page's C block is shop.c.
awk '/^```c$/ { on = 1; next } /^```/ { on = 0 } on' "$PAGE" >shop.c

# shellcheck source=/dev/null
. "$DOCS/pkg-config.inc"
