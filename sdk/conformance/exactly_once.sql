-- The statements of exactly_once. Every SDK sends these, and test/exactly_once checks that PostgreSQL receives them.
-- $1 is the step's idempotency key. Outside a step, it is the key of a step with an empty name.

CREATE TABLE flowfabric_writes (key text PRIMARY KEY, result text NOT NULL,
  created_at timestamptz NOT NULL DEFAULT now());

-- Waits for an open transaction of an earlier attempt. Returns the transaction's ID, or '' if the table is missing.
SELECT CASE WHEN to_regclass('flowfabric_writes') IS NULL THEN '' ELSE txid_current()::text END AS value
  FROM pg_advisory_xact_lock(hashtextextended(CAST($1 AS text), 0));

-- This is a separate statement, so that its snapshot is taken after the wait. Another ID reveals autocommit.
SELECT txid_current()::text || ' ' ||
  coalesce((SELECT result FROM flowfabric_writes WHERE key = CAST($1 AS text)), '') AS value;

-- $2 is the function's result, and $3 is the ID from above. Nothing is saved if the function ended the transaction.
WITH saved AS (INSERT INTO flowfabric_writes (key, result) SELECT CAST($1 AS text), CAST($2 AS text)
  WHERE txid_current()::text = CAST($3 AS text)) SELECT txid_current()::text AS value;
