# shellcheck shell=bash
before() { # the embedded server exits sooner than a reader can type
  [[ $1 = 'ff '* ]] || return 0
  while [ -e newsletter.db-redo0 ]; do sleep 0.05; done
}
