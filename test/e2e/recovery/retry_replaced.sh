#!/bin/sh
# A retry by filter skips replaced runs, and a retry by ID with --force doesn't (RN-19).
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
ff() { "$FF" --url "sqlite:$folder/a.db" "$@"; }

first=$(ff -q submit publish --key page)
ff call submit execution_kind=publish idempotency_key=page on_conflict=replace
handle=$(ff -o json call claim_task kinds=publish lane_ids=default worker_id=w worker_instance_id=w lease_ttl_ms=60000 |
  jq -c .task.handle)
ff call fail "handle=$handle" reason=down
ff retry --task publish --dry-run 2>&1 | grep '1 skipped: newer runs have replaced them'
ff retry --task publish --yes 2>&1 | grep '1 of 2 retried'
ff retry --force "$first" 2>&1 | grep "now has this run's key"
ff cancel --task publish --yes
ff retry --force "$first"
