# shellcheck shell=bash
before() { # the worker reaches the approval sooner than a reader can type
  [[ $1 = 'ff why'* ]] || return 0
  until $1 | grep -q 'Refund 25000'; do sleep 0.05; done
}
