#!/bin/sh
# ff run --console: pages for a browser, of the run alone and for as long as it lasts.
. "$(dirname "$0")/../lib.inc"

runs_now() { curl -s "${url}v1/overview" | grep -q '"public_state":"active"'; }

echo 'until [ -e seen ]; do sleep 0.1; done' >jobs.txt
"$FF" run jobs.txt --console >out 2>noted &
run=$!
until_true 60 grep -q 'console: http' noted || fail "no address: $(cat noted)"
url=$(sed -n 's/^.*console: //p' noted)
curl -s "$url" | grep -q '<title>FlowFabric' || fail 'no page'
until_true 60 runs_now || fail "it does not show what runs: $(curl -s "${url}v1/overview")"
status=$(curl -s -o /dev/null -w '%{http_code}' -H 'Host: elsewhere.example' "$url")
[ "$status" = 403 ] || fail "another name of this machine got $status"
touch seen
wait "$run" || fail "the run failed: $(cat noted)"
! curl -s -m 5 "$url" >page || fail 'the page has outlived the run'
