#!/bin/sh
# Named targets (ff profiles): which one a command takes, who may read the file, and tokens that go to their own server and nowhere else.
. "$(dirname "$0")/lib.inc"
: "${FFSERVER:?FFSERVER must be the path of ff-server}"

expect 0 profiles
has err 'does not exist; see `ff help profiles`'
expect 2 --profile prod list
has err "profile 'prod' was not found"
FF_PROFILE='' expect 2 submit here
has err 'FF_PROFILE is empty'
expect 0 submit here
mkdir -p .config/flowfabric
file=.config/flowfabric/profiles.yaml

token=canary-of-a-profile-$$
FF_API_TOKEN=$token start_server --store-url memory:
prod=$port
cat >$file <<YAML
prod:
  url: http://127.0.0.1:$prod
  token-file: prod.token
  output: json
  namespace: payments
other:
  url: http://127.0.0.1:$prod
  token-env: OTHER_TOKEN
laptop: {url: "sqlite:$work/laptop.db"}
db: {url: "postgres://me:hidden-word@127.0.0.1:1/x"}
YAML
printf '\357\273\277%s\r\n' "$token" >.config/flowfabric/prod.token # as Windows saves it

# ---- the files are the user's alone ----
chmod 644 $file
chmod 600 .config/flowfabric/prod.token
expect 2 --profile prod list
has err 'other users can access it; run chmod 600'
chmod 600 $file
chmod 640 .config/flowfabric/prod.token
expect 2 --profile prod list
has err 'prod.token: other users can access it'
chmod 600 .config/flowfabric/prod.token

# ---- a profile is url, token, output and namespace; the command line comes first ----
expect 0 --profile prod submit pay --lane p
id=$(json out '["execution_id"]')
expect 0 list --profile=prod
equal "$(json out '[0]["namespace"]')" payments
expect 0 list --profile prod -o table
has out "$id"
has out RUN
expect 0 list --profile prod --namespace nobody
equal "$(json out '.__len__()')" 0
expect 0 cancel --profile prod --lane p --dry-run
has out "$id"

# ---- --url, --profile, $FF_URL, $FF_PROFILE, the default: in this order ----
FF_PROFILE=prod expect 0 get "$id"
FF_PROFILE=laptop expect 0 --profile prod get "$id"
FF_URL=sqlite:$work/laptop.db expect 0 --profile prod get "$id"
expect 0 --profile laptop submit mine
mine=$(cat out)
export FF_URL="sqlite:$work/laptop.db" FF_PROFILE=prod
expect 0 get "$mine"
unset FF_URL
expect 3 --url "sqlite:$work/laptop.db" get "$id"
expect 0 completion bash
FF_PROFILE=nonsense expect 0 version
FF_PROFILE=nonsense expect 2 list
unset FF_PROFILE

# ---- where tokens go ----
expect 2 --profile other list
has err '$OTHER_TOKEN is not set'
OTHER_TOKEN=$token expect 0 --profile other get "$id"
OTHER_TOKEN=wrong expect 4 --profile other get "$id"
has err unauthorized
FF_API_TOKEN=wrong expect 0 --profile prod get "$id"
expect 4 --profile prod --url "http://127.0.0.1:$prod" get "$id" # another url, though the same: no token
has err unauthorized

# ---- commands that ff starts get no token, neither a file's nor the variables' ----
export OTHER_TOKEN="$token" FF_API_TOKEN="$token"
for profile in prod other; do
  expect 0 --profile prod submit shell --lane $profile
  last=$(json out '["execution_id"]')
  "$FF" --profile $profile -q work $profile -- env >worked 2>&1 &
  ids="$ids $!"
  expect 0 --profile prod wait "$last" --timeout 20s
  expect 0 --profile prod result "$last" -o table
  has out FF_EXECUTION_ID
  hasnt out "$token"
done
echo 'env | grep -v ^FF_CANARY >ran' >jobs # the search itself needs that one
expect 0 --profile other --url "sqlite:$work/run.db" run jobs
has ran FF_EXECUTION_ID
hasnt ran "$token"
unset OTHER_TOKEN FF_API_TOKEN

# ---- what is shown ----
expect 0 profiles
has out prod.token
has out '$OTHER_TOKEN'
has out 'postgres://me@127.0.0.1:1/x'
hasnt out hidden-word
hasnt out "$token"
FF_PROFILE=laptop expect 0 profiles -o json
equal "$(json out '[2]["used"]')" True
expect 0 profiles -o jsonl
is_jsonl out
expect 2 dev --profile prod

# ---- mistakes in the file are all named, with their place, and without what could be a token ----
cat >$file <<YAML
a: {token: $token, url: x}
b: {token-file: x, token-env: y}
c: {url: x, output: xml}
d: 7
e: {url: x, colour: blue}
f: {url: [$token]}
YAML
expect 2 --profile c list
for problem in ':1:5: tokens cannot be stored in this file' 'profile "b" has no url' 'has both token-file and token-env' 'got "xml"' '"d" expects a mapping' \
  'unknown field "colour"' '"url" expects a string'; do has err "$problem"; done
hasnt err "$token"
printf 'a: [' >$file
expect 2 profiles
: >$file
expect 0 profiles -o json
equal "$(cat out)" '[]'
echo ok
