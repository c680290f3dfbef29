# shellcheck shell=bash
# The page's C block is lifecycle.c.
awk '/^```/ { is_c = /^```c$/; next } is_c' "$PAGE" >lifecycle.c

# shellcheck source=/dev/null
. "$DOCS/pkg-config.inc"
