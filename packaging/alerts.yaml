# Prometheus alert rules for the metrics that ff-server serves at GET /metrics.
#
# `runbook` names the section of the docs that says what to do. While FlowFabricStoreFails is firing, the rules for its
# symptoms stay silent on that instance. Keep their windows shorter than `for`, or they fire after the recovery.
#
# Every server reports the runs and workers of the whole store, so those rules take the `max` across servers.
groups:
  - name: flowfabric
    rules:
      - alert: FlowFabricAbsent
        expr: absent(ff_build_info)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: No ff-server is responding.
          runbook: doc/reference/metrics.md#a-server-is-down
      - alert: FlowFabricServerDown # a pod that a deploy has replaced is no longer a target, so it has no `up`
        expr: up == 0 and on (job, instance) last_over_time(ff_build_info[1w])
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not responded for 5 minutes."
          runbook: doc/reference/metrics.md#a-server-is-down
      # Unlike increase(), the offset also works with one scrape a minute. An outage is over once there were commits,
      # but no errors, between two scrapes. The last part detects errors that keep returning, which is also how an outage
      # looks if scrapes are minutes apart.
      - alert: FlowFabricStoreFails
        expr: >-
          sum by (instance, kind) (ff_store_errors_total - ff_store_errors_total offset 1m) > 0
          unless on (instance, kind) (
          irate(ff_store_errors_total{kind="transport"}[3m]) == 0
          and on (instance) irate(ff_store_call_seconds_count{op="apply"}[3m]) > 0)
          or sum by (instance, kind) (
          increase(ff_store_errors_total[5m]) > 0
          and resets((ff_store_errors_total > bool ff_store_errors_total offset 1m)[16m:1m]) >= 3)
        for: 90s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: calls to the store are failing ({{ $labels.kind }}). Run `ff doctor`."
          runbook: doc/reference/metrics.md#the-store-is-failing
      - alert: FlowFabricStoreFull
        expr: min by (instance) (ff_store_free_bytes / ff_store_capacity_bytes) < 0.05
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: less than 5% of the store's disk or memory is free. A full store rejects new runs and events first, and can then stop running work."
          runbook: doc/reference/metrics.md#the-store-is-failing
      - alert: FlowFabricShardUnhealthy
        expr: max by (shard, cause) (ff_shard_unhealthy) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Shard {{ $labels.shard }} is unhealthy ({{ $labels.cause }}). Run `ff doctor`."
          runbook: doc/reference/metrics.md#the-store-is-failing
      - alert: FlowFabricUnreadableEvents
        expr: increase(ff_subscription_decode_errors_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} skipped stored events that it could not read. Run `ff doctor`."
          runbook: doc/reference/metrics.md#the-store-is-failing
      - alert: FlowFabricErrors # a wait that times out does not count as an error
        expr: >-
          sum by (instance, operation) (rate(ff_operation_errors_total{status=~"5.."}[3m]))
          > 0.01 * sum by (instance, operation) (rate(ff_operation_duration_seconds_count[3m]))
          unless on (instance) ALERTS{alertname="FlowFabricStoreFails",alertstate="firing"}
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: more than 1% of {{ $labels.operation }} calls fail with a server error."
          runbook: doc/reference/metrics.md#calls-fail-or-are-slow
      - alert: FlowFabricFull
        expr: sum by (instance) (rate(ff_http_requests_total{status="429"}[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has been rejecting requests with 429 for 10 minutes because a limit was reached."
          runbook: doc/reference/metrics.md#calls-fail-or-are-slow
      - alert: FlowFabricSlow # only the operations that every run needs, because others can be slow
        expr: >-
          histogram_quantile(0.99, sum by (instance, operation, le) (rate(ff_operation_duration_seconds_bucket{
          wait="no",operation=~"submit|create_execution|claim|claim_task|renew|complete|fail"}[3m]))) > 1
          unless on (instance) ALERTS{alertname="FlowFabricStoreFails",alertstate="firing"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: {{ $labels.operation }} takes more than a second (p99)."
          runbook: doc/reference/metrics.md#calls-fail-or-are-slow
      - alert: FlowFabricClaimsSlow # excludes the time spent waiting for a run
        expr: >-
          histogram_quantile(0.99, sum by (instance, lane, le) (rate(ff_claim_from_grant_duration_seconds_bucket[3m]))) > 1
          unless on (instance) ALERTS{alertname="FlowFabricStoreFails",alertstate="firing"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: claims in queue {{ $labels.lane }} take more than a second (p99)."
          runbook: doc/reference/metrics.md#calls-fail-or-are-slow
      - alert: FlowFabricWorkWaits # set the threshold above the longest wait that you expect
        expr: max by (namespace, kind, lane) (ff_work_oldest_waiting_seconds) > 900
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A run of task {{ $labels.kind }} (stored in queue {{ $labels.lane }}, namespace {{ $labels.namespace }}) has waited more than 15 minutes for a worker. Run `ff why RUN`."
          runbook: doc/reference/metrics.md#runs-wait-fail-or-crash
      - alert: FlowFabricRunsStuck # exclude cause="no_slot" for queues whose runs normally wait for long jobs
        expr: max by (cause, task, queue, needs) (ff_stuck_runs) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Runs of task {{ $labels.task }} in queue {{ $labels.queue }} are stuck ({{ $labels.cause }}{{ with $labels.needs }}: {{ . }}{{ end }}). Run `ff doctor`."
          runbook: doc/reference/metrics.md#runs-wait-fail-or-crash
      - alert: FlowFabricWorkFails # a run counts as failed only after its last retry
        expr: >-
          sum by (namespace, kind, lane) (
          max by (namespace, kind, lane, outcome) (rate(ff_work_outcome_total{outcome=~"error|timeout"}[15m])))
          > 0.5 * sum by (namespace, kind, lane) (
          max by (namespace, kind, lane, outcome) (rate(ff_work_outcome_total{outcome!="retry"}[15m])))
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "More than half of the runs of task {{ $labels.kind }} (stored in queue {{ $labels.lane }}, namespace {{ $labels.namespace }}) are failing. Run `ff list --state failed`."
          runbook: doc/reference/metrics.md#runs-wait-fail-or-crash
      - alert: FlowFabricWorkExpires # `for` exceeds the window, so a single expiry does not fire it
        expr: max by (namespace, kind, lane) (increase(ff_work_expired_total[15m])) > 0
        for: 20m
        labels: {severity: warning}
        annotations:
          summary: "Runs of task {{ $labels.kind }} (stored in queue {{ $labels.lane }}, namespace {{ $labels.namespace }}) keep expiring before they start. Run `ff list --status timed_out`."
          runbook: doc/reference/metrics.md#runs-wait-fail-or-crash
      - alert: FlowFabricWorkRetries # the window covers a backoff of 15 minutes
        expr: >-
          max by (lane) (rate(ff_step_outcome_total{outcome="retry"}[16m]))
          > 0.25 * sum by (lane) (max by (lane, outcome) (rate(ff_step_outcome_total[16m])))
          or max by (lane) (rate(ff_attempt_outcome_total{outcome="retry"}[16m]))
          > 0.25 * sum by (lane) (max by (lane, outcome) (rate(ff_attempt_outcome_total[16m])))
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Runs stored in queue {{ $labels.lane }} keep retrying, so a service may be down. Run `ff list --status retrying`."
          runbook: doc/reference/metrics.md#runs-wait-fail-or-crash
      - alert: FlowFabricWorkersCrash # a single crash does not fire it
        expr: max by (namespace, kind, lane) (increase(ff_work_worker_lost_total[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Runs of task {{ $labels.kind }} (stored in queue {{ $labels.lane }}, namespace {{ $labels.namespace }}) keep losing their workers. Check the workers' logs and memory."
          runbook: doc/reference/metrics.md#runs-wait-fail-or-crash
      - alert: FlowFabricScannersFail
        expr: >-
          sum by (instance, scanner) (increase(ff_scanner_errors_total[3m])) > 0
          unless on (instance) ALERTS{alertname="FlowFabricStoreFails",alertstate="firing"}
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: the {{ $labels.scanner }} scanner is reporting errors. Check the server log."
          runbook: doc/reference/metrics.md#background-work-has-stopped
      - alert: FlowFabricScannersStand # this scanner runs every minute, even when idle
        expr: >-
          sum by (instance) (increase(ff_scanner_cycle_total{scanner="dedup_sweep"}[10m])) == 0
          and on (instance) ff_build_info
          unless on (instance) ALERTS{alertname="FlowFabricStoreFails",alertstate="firing"}
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: background processing has stopped."
          runbook: doc/reference/metrics.md#background-work-has-stopped
      - alert: FlowFabricCancelsOwed
        expr: max(ff_cancel_backlog_depth) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: Runs in cancelled flows have been waiting to be cancelled for 30 minutes.
          runbook: doc/reference/metrics.md#background-work-has-stopped
