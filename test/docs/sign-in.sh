# shellcheck shell=bash
printf 'silent\nshow-error\nfail\n' >"$HOME/.curlrc"
before() { # starts a server with the page's access file, and a run that waits for an approval
  [[ $1 = curl* ]] || return 0
  local origin=${1#*Origin: } secret
  secret=$(sha256sum proxy-secret | cut -c1-64)
  sed -n '/^...json$/,/^}$/p; /^}$/q' "$PAGE" | tail -n +2 |
    sed "s|HASH_OF_THE_SECRET|$secret|; s|https://runs.example.com|${origin%%\'*}|" >access.json
  export FF_API_TOKEN=docs FF_URL=http://$FF_LISTEN_ADDR
  FF_ACCESS_FILE=access.json ff-server --store-url sqlite:app.db 2>/dev/null &
  until curl "$FF_URL/readyz" >/dev/null 2>&1; do sleep 0.1; done
  ff submit billing.refund --key refund-17 >/dev/null
  ff work billing.refund -- ff ask refund 'Refund the order?' >/dev/null 2>&1 &
  until ff why refund-17 | grep -q 'Refund the order'; do sleep 0.1; done
}
