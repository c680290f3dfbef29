# shellcheck shell=bash
before() { # the embedded server exits sooner than a reader can type
  [[ $1 = 'python operate.py'* ]] || return 0
  until grep -q stopped shop.db.log; do sleep 0.05; done
}
