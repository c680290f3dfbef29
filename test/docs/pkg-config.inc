# shellcheck shell=bash
# pkg-config finds the library of this build, as it would find an installed one.
build=$(dirname "$(realpath "$(command -v ff)")")
sanitize=$(sed -n 's/^FF_SANITIZE:[A-Z]*=\(..*\)/-fsanitize=\1/p' "$build/CMakeCache.txt")
printf '%s\n' 'Name: flowfabric' 'Description: built' 'Version: 0' "Cflags: -I$DOCS/../../include -Wall -Wextra -Werror" \
  "Libs: -L$build -Wl,-rpath,$build -lflowfabric $sanitize" >flowfabric.pc
export PKG_CONFIG_PATH=$PWD
