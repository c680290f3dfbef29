# shellcheck shell=bash
echo 'echo hello' >jobs.txt
echo '{"photo": 7}' >photo.json
ff work resize -- cat >/dev/null 2>&1 &
# Until the worker shares the store, a command that writes finds the file busy.
for _ in $(seq 600); do ff workers 2>/dev/null | grep -q resize && break; sleep 0.1; done
