# shellcheck shell=bash
# The workloads of an example with little work: later options win. ./dev, which builds first, leads to the ff of this build.
ff() { if [ "$1" = bench ]; then command ff "$@" -n 20 --runs 1 --stored 1000 --floor none; else command ff "$@"; fi; }
export -f ff
printf '#!/bin/bash\nff "$@"\n' >dev && chmod +x dev
