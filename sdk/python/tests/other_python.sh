#!/bin/sh
# Runs the tests of async tasks on another version of Python. The SDK reads private attributes of asyncio,
# and a change to those raises no error.
# usage: other_python.sh VERSION [PYTEST_OPTION...]
set -eu
tests=$(cd "$(dirname "$0")" && pwd)
version=$1
shift
programs=$("$tests/../../../tool/conda-path" "python=$version")
venv=$PWD/venv-$version
[ -x "$venv/bin/pip" ] || "$programs/python3" -m venv --clear "$venv"
"$venv/bin/pip" install --quiet --disable-pip-version-check \
  "$(grep ^pytest== "$tests/libraries.txt")" "$(grep ^cryptography== "$tests/libraries.txt")"
for subject in async async_defaults async_mistakes cancellation declined_cancellation races step_lifecycle undoes imports; do
  set -- "$@" "$tests/test_$subject.py"
done
exec "$venv/bin/python" -m pytest -q -p no:cacheprovider -o faulthandler_timeout=300 "$@"
