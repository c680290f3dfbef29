#!/usr/bin/env bash
# Deletes and prints a PostgreSQL table's duplicate rows, and adds its primary key.
# Read doc/guides/backups.md first.
# Usage: repair-key.sh URL TABLE 'COLUMN, ...'
psql --set=ON_ERROR_STOP=1 --single-transaction --file=- "$1" <<END
DELETE FROM flowfabric.$2 WHERE ctid IN (
  SELECT ctid FROM (SELECT ctid, row_number() OVER (PARTITION BY $3) AS n FROM flowfabric.$2) copies WHERE n > 1
) RETURNING *;
ALTER TABLE flowfabric.$2 ADD CONSTRAINT $2_key PRIMARY KEY ($3);
END
