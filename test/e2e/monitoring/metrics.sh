#!/bin/sh
# The metrics of a working server: operations, runs by namespace, kind and lane, and the store's capacity. The dashboard
# and alerts in packaging/ must use only metrics that exist.
. "$(dirname "$0")/../lib.inc"
: "${FFSERVER:?FFSERVER must be the path of ff-server}"
packaging=$SOURCE_DIR/packaging

start_server --store-url sqlite:a.db
url=http://127.0.0.1:$port
export FF_URL="$url"
# post OPERATION ARGUMENTS: writes the response to ./out
post() { curl -sS -H 'Content-Type: application/json' -d "$2" "$url/v1/ops/$1" >out || fail "$1 was not answered"; }
# told SAMPLE VALUE
told() { grep -qxF -e "$1 $2" told || fail "$1 is not $2 but: $(grep -F -e "${1%%\{*}" told | grep -v _bucket | head -n 20)"; }

# ---- a finished run, an unclaimed run, waits that time out, and an error ----
work='"lane_id":"mail","execution_kind":"say \"hi\"","namespace":"acme"'
post submit "{$work}"
post claim_task '{"lane_ids":["mail"],"worker_id":"w","worker_instance_id":"w1","lease_ttl_ms":60000,"max_wait_ms":10000}'
post complete "$(jq -c "{handle: .Claimed.task.handle}" out)"
post submit "{$work}"
id=$(json out '["Created"]["execution_id"]')
post wait_execution "{\"execution_id\":\"$id\",\"timeout_ms\":1}"
has out TimedOut
equal "$(curl -sS -o out -w '%{http_code}' "$url/v1/executions/$(printf %s "$id" | sed 's/{/%7B/; s/}/%7D/')/wait?timeout_ms=1")" 504
post complete '{"handle":"none"}'
budget=11111111-1111-4111-8111-111111111111
expect 0 budget create $budget --limit tokens=1
post report_usage_admin "{\"budget_id\":\"$budget\",\"deltas\":[{\"dimension\":\"tokens\",\"amount\":9}],\"dedup_key\":\"a\"}"
expect 0 stats # stores the latest outcomes
curl -sS "$url/metrics" >told || fail 'no metrics'

labels='namespace="acme",kind="say \"hi\"",lane="mail"'
told "ff_work_outcome_total{$labels,outcome=\"ok\"}" 1
told "ff_work_wait_seconds_count{$labels}" 1
told "ff_work_duration_seconds_bucket{$labels,le=\"86400\"}" 1
told "ff_work_executions{$labels,state=\"waiting\"}" 1
told 'ff_operation_duration_seconds_count{operation="submit",wait="no"}' 2
told 'ff_operation_duration_seconds_count{operation="claim_task",wait="yes"}' 1
told 'ff_operation_duration_seconds_count{operation="wait_execution",wait="yes"}' 2
hasnt told 'ff_operation_errors_total{operation="wait_execution"'
grep '^ff_operation_errors_total{operation="complete",code="[a-z_]*",status="4..".* 1$' told >/dev/null || fail 'the error is not counted'
hasnt log error # a wait is not logged as an error either
for gauge in size free capacity; do grep -q "^ff_store_${gauge}_bytes [1-9]" told || fail "no $gauge of the store"; done

# ---- the metrics that packaging/ uses ----
for file in grafana-dashboard.json alerts.yaml; do
  # Only Valkey reports its peak, and only a sharded store has shards.
  grep -o 'ff_[a-z0-9_]*' "$packaging/$file" | grep -v -e ff_store_peak_bytes -e ff_shard_unhealthy | sort -u >names
  [ "$(lines names)" -gt 10 ] || fail "$file asks for nothing"
  while read -r name; do grep -q "^${name}[{ ]" told || fail "$file asks for $name, which nobody tells"; done <names
done
is_json "$packaging/grafana-dashboard.json"

if ! command -v promtool >/dev/null; then
  [ "${CI:-}" = true ] && fail 'promtool is not installed'
  echo 'skipped: the rules are not tried without promtool'
  exit 77
fi
promtool check metrics <told >out 2>&1 || fail 'promtool finds fault with /metrics'
promtool check rules "$packaging/alerts.yaml" >out 2>&1 || fail 'promtool finds fault with the rules'
