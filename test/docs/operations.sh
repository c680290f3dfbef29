# shellcheck shell=bash
# The runbook pauses a task that a worker has registered. test/staging/backlog.py executes it on a real backlog.
before() {
  case $1 in
    'ff tasks pause sync_crm'*)
      ff call register_tasks worker_id=crm worker_instance_id=crm-1 liveness_ttl_ms=600000 \
        tasks='[{"name":"sync_crm","lane_id":"crm"}]' ;;
  esac
}
