# shellcheck shell=bash
# The Python package of this tree, with the server of this build.
printf 'silent\nshow-error\n' >"$HOME/.curlrc"
export PYTHONPATH="$DOCS/../../sdk/python" PYTHONDONTWRITEBYTECODE=1
FLOWFABRIC_SERVER=$(command -v ff-server)
export FLOWFABRIC_SERVER
asks() { until ff why "$1" | grep -q 'asks:'; do sleep 0.05; done; }
before() { # the 2 s in which an order comes to its question are too few on a busy machine
  case $1 in
  'ff wait order-7 --timeout'*) asks order-7 ;;
  *'"wait": "2s"'*) eval "${1/2s/1ms}" >/dev/null && asks order-8 ;;
  esac
}
