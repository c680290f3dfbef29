# shellcheck shell=bash
export PYTEST_DISABLE_PLUGIN_AUTOLOAD=1 PYTEST_PLUGINS=flowfabric.pytest_plugin # pip registers it for a reader
before() { # the clock waits a second for the first worker, which may take longer to start
  [[ $1 = *advance_clock* ]] || return 0
  until [ -s attempts.txt ]; do sleep 0.05; done
}
