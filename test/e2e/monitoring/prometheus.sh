#!/bin/sh
# The dashboard and the alert rules of packaging/ in a Prometheus that looks at a server at work, with every time in them
# shortened: minutes become seconds.
. "$(dirname "$0")/../lib.inc"
if ! command -v prometheus >/dev/null; then
  [ "${CI:-}" = true ] && fail 'prometheus is not installed'
  echo 'skipped: prometheus is not installed'
  exit 77
fi

export FF_DEDUP_SWEEP_INTERVAL_S=1
start_server --store-url sqlite:a.db
expect 0 submit letter --lane nobody --url "http://127.0.0.1:$port"

# 15 minutes are 900 s, and 3 s here
sed 's/\[[0-9]*[mh]\]/[5s]/; s/offset 1m/offset 1s/; s/for: .*/for: 1s/; s/> 900/> 3/' "$SOURCE_DIR/packaging/alerts.yaml" >rules.yaml
cat >prometheus.yaml <<EOF
global: {scrape_interval: 500ms, scrape_timeout: 500ms, evaluation_interval: 500ms}
rule_files: [rules.yaml]
scrape_configs: [{job_name: ff, static_configs: [{targets: ["127.0.0.1:$port"]}]}]
EOF
prometheus --config.file=prometheus.yaml --storage.tsdb.path=data --web.listen-address=127.0.0.1:0 2>its_log &
ids="$ids $!"
its_port() { its=$(sed -n 's/.*Listening on.*127\.0\.0\.1:\([0-9]*\).*/\1/p' its_log | head -n 1); [ -n "$its" ]; }
until_true 30 its_port || fail "no Prometheus: $(tail -n 5 its_log)"
until_true 60 curl -sfo /dev/null "http://127.0.0.1:$its/-/ready" || fail "Prometheus is not ready: $(tail -n 5 its_log)"
python3 "$(dirname "$0")/prometheus.py" "$port" "$its" "$SOURCE_DIR/packaging" >out 2>err ||
  fail 'the dashboard or an alert has no value'
