# shellcheck shell=bash disable=SC2034
printf 'echo %s\n' one two >jobs.txt
echo '{}' >photo.json
FLOW=$(ff flow create)
printf '#!/bin/sh\ncat\n' >resize.sh && chmod +x resize.sh
before() { # what the script that waits has as steps
  [[ $1 = *'ff ask'* ]] || return 0
  printf '#!/bin/sh\n' | tee order.sh deploy.sh >refund.sh && chmod +x order.sh deploy.sh refund.sh
}
