#!/bin/sh
# pip compiles the programs when it installs the current commit from a Git URL, and the README's workflow runs on them.
set -eu
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
unset FF FFSERVER FF_MODULE_DIR FLOWFABRIC_SERVER PYTHONPATH
python3 -m venv .venv
TMPDIR=$work CMAKE_C_COMPILER_LAUNCHER=ccache CCACHE_BASEDIR=$work CCACHE_NOHASHDIR=1 CCACHE_DEPEND=1 \
  .venv/bin/pip install --quiet --no-index --no-cache-dir "git+file://$SOURCE_DIR#subdirectory=sdk/python"
awk '/^# shop.py/ {found = 1} found && /^```/ {exit} found' "$SOURCE_DIR/README.md" >shop.py
.venv/bin/python shop.py >output
printf '%s\n' 'charging 4200 cents to visa' 'shipped, receipt-1' | diff - output
.venv/bin/ff --url sqlite:shop.db list --task order | grep completed
