# shellcheck shell=bash
# The page's first C block is shop.c. Every line of the other C blocks must be a line of that program.
awk '/^```c$/ { file = blocks++ ? "excerpts" : "shop.c"; next } /^```/ { file = "" } file { print >file }' "$PAGE"
if [ ! -s excerpts ] || grep -vxFf shop.c excerpts; then
  echo 'the excerpts are missing, or the lines above are not in shop.c'
  exit 1
fi

# pkg-config finds the library of this build, as it would find an installed one.
build=$(dirname "$(realpath "$(command -v ff)")")
sanitize=$(sed -n 's/^FF_SANITIZE:[A-Z]*=\(..*\)/-fsanitize=\1/p' "$build/CMakeCache.txt")
printf '%s\n' 'Name: flowfabric' 'Description: built' 'Version: 0' "Cflags: -I$DOCS/../../include -Wall -Wextra -Werror" \
  "Libs: -L$build -Wl,-rpath,$build -lflowfabric $sanitize" >flowfabric.pc
export PKG_CONFIG_PATH=$PWD
