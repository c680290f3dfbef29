# shellcheck shell=bash
# A reader gives each worker a second to start. A busy machine needs longer, so wait for what the page describes.
ledger_reads=0
before() {
  case $1 in
  'cat ledger.txt')
    if ((ledger_reads++ == 0)); then
      until grep -qs 'started packing' ledger.txt; do sleep 0.05; done
    else
      until ff --url sqlite:shop.db why order-1 2>&1 | grep -q 'Ship this order'; do sleep 0.05; done
    fi
    ;;
  'touch packed') wait $! || [ $? = 137 ] ;; # the worker has died of SIGKILL before the step can finish
  esac
}
