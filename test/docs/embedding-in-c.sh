# shellcheck shell=bash
# The page's first C block is shop.c. Every line of the other C blocks must be a line of that program.
awk '/^```c$/ { file = blocks++ ? "excerpts" : "shop.c"; next } /^```/ { file = "" } file { print >file }' "$PAGE"
if [ ! -s excerpts ] || grep -vxFf shop.c excerpts; then
  echo 'the excerpts are missing, or the lines above are not in shop.c'
  exit 1
fi

# shellcheck source=/dev/null
. "$DOCS/pkg-config.inc"
