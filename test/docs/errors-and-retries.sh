# shellcheck shell=bash
before() { # "a moment later"
  [[ $1 = 'ff result'* ]] || return 0
  until $1 >/dev/null 2>&1; do sleep 0.05; done
}
