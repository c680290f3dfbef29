#!/usr/bin/env bash
# Copies all primaries of a Valkey Cluster at one instant, by briefly pausing writes.
# Read doc/guides/backups.md first.
# Usage: backup-cluster.sh HOST:PORT FOLDER
set -euo pipefail
umask 077
max_pause_s=${MAX_PAUSE_S:-15}
cli() { valkey-cli -e -h "${1%:*}" -p "${1##*:}" "${@:2}"; }
fail() { echo "Backup failed: $1" >&2; exit 1; }
resume() { for node in $primaries; do cli "$node" CLIENT UNPAUSE || true; done; }
describe() { cli "$1" CLUSTER NODES | grep myself; }
read_slots() { for node in $primaries; do describe "$node" | cut -d' ' -f3,9-; done; }

[ ! -e "$2" ] || fail "$2 already exists"
mkdir "$2.partial"
primaries=$(cli "$1" CLUSTER NODES | awk '$3 ~ /master/ && NF > 8 { sub(/@.*/, "", $2); print $2 }')
slots=$(read_slots)
[[ $slots != *[* && $slots != *slave* ]] || fail "a slot migration or failover is in progress"

trap resume EXIT
SECONDS=0
for node in $primaries; do cli "$node" CLIENT PAUSE $((max_pause_s * 1000)) WRITE; done
count=0
for node in $primaries; do
  file=$2.partial/$((++count))
  describe "$node" >"$file.node"
  cli "$node" DBSIZE >"$file.keys"
  cli "$node" --rdb "$file.rdb" &
  downloads+=($!)
done
for n in $(seq $count); do
  until [ -s "$2.partial/$n.rdb" ] || ((SECONDS >= max_pause_s)); do sleep 0.05; done
done
((SECONDS < max_pause_s)) || fail "a snapshot did not start within $max_pause_s seconds"
[ "$(read_slots)" = "$slots" ] || fail "the cluster's slots have moved"
resume
trap - EXIT

for download in "${downloads[@]}"; do wait "$download"; done
mv "$2.partial" "$2"
