# shellcheck shell=bash
# One execution in the namespace shop has completed, and another has failed.
work() {
  ff submit k --namespace "$1" --policy '{"retry_policy":{"max_retries":0}}'
  ff call claim_task lane_ids=default worker_id=w worker_instance_id=w-1 lease_ttl_ms=60000 >claimed
  ff call "$2" "handle=$(jq -c .task.handle claimed)"
}
work shop complete && work mail fail
