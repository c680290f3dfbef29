#!/usr/bin/env bash
# Joins the nodes that have loaded a backup, assigns their slots and turns on the append-only file.
# Read doc/guides/backups.md first.
# Usage: restore-cluster.sh FOLDER IP:PORT...
# shellcheck disable=SC2013,SC2015 # slot ranges are words, and either failed test must stop the restore
set -euo pipefail
cli() { valkey-cli -e -h "${1%:*}" -p "${1##*:}" "${@:2}"; }
fail() { echo "Restore failed: $1" >&2; exit 1; }
describe() { cli "$1" CLUSTER NODES | grep myself; }
list_slots() { for range in $(cut -d' ' -f9-); do seq "${range%-*}" "${range#*-}"; done | sort; }
compare_slots() { comm "$1" <(list_slots <"$folder/$n.node") <(describe "${nodes[n]}" | list_slots); }

folder=$1 nodes=("$@")
shift
[ -e "$folder/$#.node" ] && [ ! -e "$folder/$(($# + 1)).node" ] || fail "pass one node for each snapshot"
for n in $(seq $#); do
  keys=$(cli "${nodes[n]}" DBSIZE)
  ((keys > 0 || $(<"$folder/$n.keys") == 0)) && [ -z "$(compare_slots -13)" ] ||
    fail "${nodes[n]} has not loaded $n.rdb"
done
bus_port=$(describe "$1" | sed -E 's/.*@([0-9]+).*/\1/')
for n in $(seq $#); do
  unassigned=$(compare_slots -23)   # a node already has the slots of its keys
  # shellcheck disable=SC2086 # each slot is an argument
  [ -z "$unassigned" ] || cli "${nodes[n]}" CLUSTER ADDSLOTS $unassigned
  cli "${nodes[n]}" CONFIG SET appendonly yes
  ((n == 1)) || cli "${nodes[n]}" CLUSTER MEET "${1%:*}" "${1##*:}" "$bus_port"
done
