# shellcheck shell=bash
# The workloads of an example with little work: later options win. ./dev, which builds first, leads to the ff of this build.
ff() { if [ "$1" = bench ]; then command ff "$@" -n 20 -s 1 --runs 1 --stored 1000 --floor none; else command ff "$@"; fi; }
export -f ff
cat >dev <<'END' && chmod +x dev
#!/bin/bash
[ "$2" != python ] || FF=$(type -P ff) exec python3 -B "$DOCS/../../sdk/python/bench" -n 20 --rounds 1
ff "$@"
END
