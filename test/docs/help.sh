# shellcheck shell=bash disable=SC2034
# What the examples of `ff help $VERB` take for granted: RUN and FLOW, the files they name, the servers they talk to.
claim() { ff call claim_task "lane_ids=$1" worker_id=resizer worker_instance_id=host7-4711 lease_ttl_ms=600000 >claimed.json; }
held() { jq -c .task.handle claimed.json; }
# Suspends a run until the given number of different people have responded.
suspend() {
  claim default
  jq --argjson n "$1" '{handle: .task.handle, suspension_id: "00000000-0000-4000-8000-0000000000a3",
    waitpoints: [{waitpoint_id: "00000000-0000-4000-8000-0000000000b3", waitpoint_key: "k"}],
    resume_condition: ({Composite: {kind: "Count", n: $n, count_kind: "DistinctSources", waitpoints: ["k"]}} | tojson),
    reason_code: "waiting_for_approval"}' claimed.json | ff call suspend - >/dev/null
}
scripts() { for name; do printf '#!/bin/sh\necho 7\n' >"$name.sh" && chmod +x "$name.sh"; done; }
serve() {
  ff-server --listen 127.0.0.1:9090 --store-url memory: >/dev/null 2>&1 &
  for _ in $(seq 600); do curl -sf http://127.0.0.1:9090/readyz >/dev/null && return; sleep 0.05; done
}
echo 'echo hello' >jobs.txt
echo 'a,b' >rows.csv
echo photo >photo.jpg
lane=default
case $VERB in
reclaim | claim-test) lane=images ;;
run | list | doctor) ff run jobs.txt ;;
compact) ff --url sqlite:app.db submit resize ;;
flow)
  printf 'steps:\n  build: {run: echo built}\n  ship: {needs: build, run: echo shipped}\n' | tee release.yaml >nightly.yaml
  command -v dot || dot() { grep '^digraph'; }
  FLOW=$(ff flow create nightly) ;;
schema)
  . "$DOCS/servers.sh"
  ff --url postgres://127.0.0.1:5432/jobs submit resize ;;
backup | restore | move)
  . "$DOCS/servers.sh"
  ff --url sqlite:app.db submit resize
  ff backup --url sqlite:app.db "$([ "$VERB" = restore ] && echo monday.db || echo other.db)"
  ff backup --url sqlite:app.db --portable "$([ "$VERB" = restore ] && echo monday.ffdump || echo other.ffdump)"
  if [ "$VERB" = backup ]; then ff --url postgres://ff@127.0.0.1:5432/ff submit resize; fi
  before() { # an unfinished move, because the target rejects the run
    [[ $1 = *--cancel* ]] || return 0
    rm app.db* && ff --url sqlite:app.db submit resize
    sql ff <<<'DROP SCHEMA flowfabric CASCADE' && ff schema upgrade --url postgres://ff@127.0.0.1:5432/ff
    sql ff <<<'ALTER TABLE flowfabric.execution ADD CHECK (false)'
    ! ff move sqlite:app.db postgres://ff@127.0.0.1:5432/ff
  } ;;
bench) . "$DOCS/benchmarks.sh" ;;
completion) source() { fish -c 'source; complete -C "ff subm"' | grep ^submit; } ;; # that line is for fish
init) # the library of this build, as pkg-config shows an installed one
  build=$(dirname "$(realpath "$(command -v ff)")")
  sanitize=$(sed -n 's/^FF_SANITIZE:[A-Z]*=\(..*\)/-fsanitize=\1/p' "$build/CMakeCache.txt")
  printf '%s\n' 'Name: flowfabric' 'Description: built' 'Version: 0' "Cflags: -I$DOCS/../../include" \
    "Libs: -L$build -lflowfabric $sanitize" >flowfabric.pc
  export PKG_CONFIG_PATH=$PWD ;;
scanners | capabilities | top | ready) serve ;;
open) serve && export FF_URL=http://127.0.0.1:9090 ;;
profiles)
  mkdir -p ../home/.config/flowfabric
  (umask 077 && echo "prod: {url: 'sqlite:$PWD/prod.db'}" >../home/.config/flowfabric/profiles.yaml)
  ff --profile prod submit kind ;;
step) # the examples must run inside a task, so this shell stands in for a waiting command
  echo 'export -p >task; sleep 600' >jobs.txt
  ff run jobs.txt >/dev/null 2>&1 &
  for _ in $(seq 600); do if [ -s task ]; then break; else sleep 0.05; fi; done
  eval "$(cat task)"
  scripts order pay card invoice mail
  echo ann@example >list ;;
sleep | ask | receive) scripts order remind deploy ;;
send) echo '{}' >parcel.json ;;
workers) ff call register_worker worker_id=w worker_instance_id=host7-4711 lanes=images liveness_ttl_ms=600000 ;;
secret) printf '%064d\n' 7 >secret.hex ;;
work)
  serve
  printf '#!/bin/sh\ncat\n' >train.sh && chmod +x train.sh
  echo 'import sys; sys.stdout.write(sys.stdin.read())' >thumb.py
  ff work thumbs -- cat >/dev/null 2>&1 & ;;
call)
  ff submit resize
  claim default
  echo '{"lane_id": "images", "execution_kind": "resize"}' >arguments.json ;;
esac
RUN=$(ff submit resize --lane $lane --payload '{"id":7}' --policy '{"auto_reclaim_delay_ms":"off"}')
case $VERB in
approve | signal) suspend 3 ;;
token | resume | suspended) suspend 1 ;;
retry) claim default && ff call fail "handle=$(held)" reason=down ;;
revoke | leases) claim default ;;
reclaim) claim images && ff revoke "$RUN" ;;
attempts | result | wait | tail | logs | stream | summary | replay | rerun | events | state)
  claim default
  ff call append_frame "handle=$(held)" bytes='{"at":1}' mode=summary patch_kind=json-merge-patch
  ff call complete "handle=$(held)" result_payload=done ;;
value | request)
  ff call send_request "execution_id=$RUN" name=add idempotency_key=click-7
  claim default
  jq '.task.handle as $handle | {commands: [{type: "expose", name: "total"}, {type: "take_request", name: "take",
    signal: "add"}, {type: "reply", name: "reply", id: "take"}] | map(. + {$handle, value: "450" | @base64})}' \
    claimed.json | ff call apply_commands - ;;
release-hold) ff hold "$RUN" ;;
unblock) ff block "$RUN" ;;
import) ff export "$RUN" case.jsonl ;;
esac
case $VERB in
signal) ff token "$RUN" 00000000-0000-4000-8000-0000000000b3 >./token ;;
events)
  ff submit resize && claim default && ff call complete "handle=$(held)" # creates events after the cursor
  CURSOR=$(ff events --family completion -o jsonl | jq -r .cursor | head -n 1) ;;
esac
