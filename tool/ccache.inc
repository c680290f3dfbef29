# shellcheck shell=sh
# Makes CMake compile through ccache. Clones share the objects, because paths below this directory become relative.
if command -v ccache >/dev/null; then
  export CMAKE_C_COMPILER_LAUNCHER="${CMAKE_C_COMPILER_LAUNCHER-ccache}" CCACHE_BASEDIR="$PWD" CCACHE_NOHASHDIR=1
  export CCACHE_DEPEND=1 # a cache miss does not run the preprocessor a second time
fi
