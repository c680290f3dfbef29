# shellcheck shell=bash
before() { # the embedded server exits sooner than a reader can type
  [[ $1 = 'ff list'* ]] || return 0
  while [ -e billing.db-redo0 ] || ff list 2>&1 | grep -q read-only; do sleep 0.05; done
}
