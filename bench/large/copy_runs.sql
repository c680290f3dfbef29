-- Adds {copies} copies of every run, with its steps and history. Each copy is a minute older than the previous one.
SET search_path = flowfabric;

CREATE FUNCTION pg_temp.older_id(id uuid, ms bigint) RETURNS uuid LANGUAGE sql IMMUTABLE AS $$
  SELECT encode(overlay(uuid_send(id) PLACING substr(int8send(ms), 3) FROM 1), 'hex')::uuid
$$;

-- Only ordinary history entries are copied, so unpack the others first.
WITH packs AS (DELETE FROM event_pack RETURNING *)
INSERT INTO event (event_id, partition, execution_id, execution_created_at, tags, lease_id, attempt_id, at, namespace,
                   lease_event, completion, revoked_by, lease_epoch, worker_id, worker_instance_id, reason, expires_at)
SELECT slot.*, at, namespace, lease_event, completion, revoked_by, lease_epoch, worker_id, worker_instance_id, reason,
       expires_at
FROM packs, unnest(ARRAY[id_1, id_2, id_3, id_4, id_5, id_6, id_7, id_8], partition, execution_id, execution_created_at,
                   tags, lease_id, attempt_id) slot (id, part, run)
WHERE run IS NOT NULL;

DO $$
DECLARE
  name text;
  run_id text;
  columns text;
  last_event bigint := (SELECT max(event_id) FROM event);
BEGIN
  FOREACH name IN ARRAY ARRAY['execution', 'execution_fixed', 'step', 'event'] LOOP
    run_id := CASE WHEN name LIKE 'execution%' THEN 'id' ELSE 'execution_id' END;
    SELECT string_agg(CASE
        WHEN attname = run_id THEN format('pg_temp.older_id(%I, id_ms - $1 * 60000)', attname)
        WHEN attname LIKE '%created_at' THEN format('%I - $1 * 60000', attname)
        WHEN attname = 'event_id' THEN format('event_id + $1 * %s', last_event)
        ELSE quote_ident(attname) END, ',' ORDER BY attnum)
      INTO columns FROM pg_attribute WHERE attrelid = name::regclass AND attnum > 0 AND NOT attisdropped;
    EXECUTE format('CREATE TEMP TABLE seed AS SELECT *, (''x'' || encode(uuid_send(%I), ''hex''))::bit(48)::bigint id_ms
                    FROM %I ORDER BY %1$I', run_id, name);
    FOR number IN 1..{copies} LOOP
      EXECUTE format('INSERT INTO %I SELECT %s FROM seed', name, columns) USING number::bigint;
    END LOOP;
    DROP TABLE seed;
  END LOOP;
  PERFORM setval(sequencename::text, (SELECT max(event_id) FROM event)) FROM pg_sequences WHERE sequencename LIKE 'event%';
END $$;
