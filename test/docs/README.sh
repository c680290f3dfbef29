# shellcheck shell=bash
# The page's C block is order.c.
awk '/^```c$/ { on = 1; next } /^```/ { on = 0 } on' "$PAGE" >order.c

# shellcheck source=/dev/null
. "$DOCS/pkg-config.inc"
