# shellcheck shell=bash disable=SC2034
printf 'echo %s\n' one two >jobs.txt
echo '{}' >photo.json
FLOW=$(ff flow create)
printf '#!/bin/sh\ncat\n' >resize.sh && chmod +x resize.sh
