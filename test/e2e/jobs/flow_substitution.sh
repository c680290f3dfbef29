#!/bin/sh
# A failed command inside $(...) fails a flow's step, and a bash without inherit_errexit still runs flows.
# shellcheck disable=SC2016
# shellcheck source=../lib.inc
. "$(dirname "$0")/../lib.inc"

printf 'steps:\n  dump:\n    run: x=$(false; echo tail)\n' >flow.yaml
expect 1 flow run flow.yaml --retries 0
has err 'failed: exit 1'

mkdir old
printf '#!/bin/sh\ncase $* in *inherit_errexit*) exit 2;; esac\nexec %s "$@"\n' "$(command -v bash)" >old/bash
chmod +x old/bash
expect 0 flow run flow.yaml --retries 0 --key old --shell "$PWD/old/bash"
