-- Merges a transaction's changes into the admission tree, just before its COMMIT. doc/internals/admission-tree.md gives
-- the rules. Each change has the row that the engine loaded (`base`, with version 0 if there was none) and the row that it
-- wants (`ours`). admission_sql.c replaces the words between at signs. memory/merge_rules.c is the reference.

-- Counts the commits that change the tree (tree_owner.c). Unlike a row, a sequence makes no commit wait for another.
CREATE SEQUENCE IF NOT EXISTS @schema@.queue_version;

-- Adds the starts that `ours` has beyond `base` to the stored rate windows. Returns NULL if they don't fit.
-- A window has 148 bytes: its duration, the number of its newest slice, and 33 counts (op/limit/window.c).
CREATE OR REPLACE FUNCTION @schema@.merge_starts(base bytea, ours bytea, stored bytea, per text) RETURNS bytea
LANGUAGE plpgsql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
DECLARE
  merged bytea := '';
  rate text;
  pos int := 1;
  added int; our_slice int8; slice int8; counts bytea; total int8;
BEGIN
  IF length(stored) <> length(ours) OR per IS NULL THEN RETURN NULL; END IF;
  FOREACH rate IN ARRAY string_to_array(per, ' ') LOOP
    IF substr(ours, pos, 8) <> int8send(split_part(rate, '=', 1)::int8) OR substr(ours, pos, 8) <> substr(stored, pos, 8)
    THEN
      RETURN NULL; -- the rate has been redefined
    END IF;
    added := ('x' || encode(substr(ours, pos + 16, 4), 'hex'))::bit(32)::int;
    IF substr(base, pos, 16) = substr(ours, pos, 16) THEN
      added := added - ('x' || encode(substr(base, pos + 16, 4), 'hex'))::bit(32)::int;
    END IF;
    our_slice := ('x' || encode(substr(ours, pos + 8, 8), 'hex'))::bit(64)::int8;
    slice := ('x' || encode(substr(stored, pos + 8, 8), 'hex'))::bit(64)::int8;
    counts := substr(decode(repeat('00000000', least(greatest(our_slice - slice, 0), 33)::int), 'hex') ||
                     substr(stored, pos + 16, 132), 1, 132);
    total := added;
    FOR i IN 0..32 LOOP
      total := total + ('x' || encode(substr(counts, 4 * i + 1, 4), 'hex'))::bit(32)::int8;
    END LOOP;
    IF total > split_part(rate, '=', 2)::int8 THEN RETURN NULL; END IF;
    merged := merged || substr(ours, pos, 8) || int8send(greatest(our_slice, slice)) ||
              int4send(('x' || encode(substr(counts, 1, 4), 'hex'))::bit(32)::int + added) || substr(counts, 5);
    pos := pos + 148;
  END LOOP;
  RETURN merged;
END $$;

-- The lock of a node's branch, which is named by the part after the share. Returns NULL for a node of the trunk.
-- The keys below 64 belong to lanes and limits.
CREATE OR REPLACE FUNCTION @schema@.branch_lock(place text) RETURNS int LANGUAGE sql IMMUTABLE
RETURN hashtext(nullif(split_part(split_part(' ' || place, ' /', 2), ' ', 2), '')) & 2147483647 | 64;

-- Turns add up, but a jump to the current round counts once.
CREATE OR REPLACE FUNCTION @schema@.merge_shares(shares jsonb, claims int8, stamp int8) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, @schema@, pg_temp AS $$
DECLARE
  share_base lane_share; share_ours lane_share;
BEGIN
  FOR i IN 0..jsonb_array_length(shares) - 1 LOOP
    share_base := jsonb_populate_record(NULL::lane_share, shares -> i -> 0);
    share_ours := jsonb_populate_record(NULL::lane_share, shares -> i -> 1);
    IF share_ours.version = 0 THEN -- a share that still has nodes is deleted together with the last one
      DELETE FROM lane_share WHERE lane_id = share_ours.lane_id AND name = share_ours.name AND queues = 0 AND weight = 0;
      CONTINUE;
    END IF;
    INSERT INTO lane_share AS s (lane_id, name, version, turn, latest, weight)
    VALUES (share_ours.lane_id, share_ours.name, stamp, share_ours.turn, share_ours.latest,
            CASE WHEN share_ours.weight <> share_base.weight THEN share_ours.weight ELSE 0 END)
    ON CONFLICT (lane_id, name) DO UPDATE SET
      version = stamp,
      turn = CASE WHEN s.turn = share_base.turn THEN share_ours.turn
                  ELSE greatest(s.turn, share_ours.turn) +
                       greatest(0, least(s.turn - share_base.turn, share_ours.turn - share_base.turn,
                                         claims * 1048576 / greatest(s.weight, 1))) END,
      latest = greatest(s.latest, share_ours.latest),
      weight = CASE WHEN share_ours.weight <> share_base.weight THEN share_ours.weight ELSE s.weight END;
  END LOOP;
END $$;

-- The engine's changes apply only as far as each node's current contents allow. Without `owns_trunk`, this stops and
-- returns false at the first node of the trunk that has to change.
CREATE OR REPLACE FUNCTION @schema@.merge_nodes(node_bases @schema@.queue[], our_nodes @schema@.queue[], owns_trunk bool,
                                                stamp int8) RETURNS bool
LANGUAGE plpgsql SET search_path = pg_catalog, @schema@, pg_temp AS $$
DECLARE
  node_base queue; node_ours queue; node_stored queue; node queue; seen record;
  deleted bool; may_write bool; part text; run_turn int8; child_turn int8; in_share bool;
BEGIN
  FOR i IN 1..coalesce(cardinality(our_nodes), 0) LOOP
    node_base := node_bases[i];
    node_ours := our_nodes[i];
    deleted := node_ours.version = 0;
    IF deleted THEN node_ours := node_base; END IF;
    may_write := owns_trunk OR branch_lock(node_ours.place) IS NOT NULL;
    -- Deleting is optional. The holder of the lock is usually deleting the same node, and otherwise a later claim will.
    CONTINUE WHEN deleted AND NOT owns_trunk AND NOT pg_try_advisory_xact_lock(@lock_class@, branch_lock(node_ours.place));
    SELECT (SELECT q FROM queue q WHERE id = node_ours.id) AS node, run.priority AS run_priority,
           run.created_at AS run_created_at, child.* INTO seen
    FROM (SELECT) one
    LEFT JOIN (SELECT priority, created_at FROM execution
               WHERE queue_id = node_ours.id AND eligibility_state = @queued@ AND grant_expires_at IS NULL
               ORDER BY priority DESC, created_at LIMIT 1) run ON true
    LEFT JOIN (SELECT shut, turn, priority, created_at FROM queue WHERE around = node_ours.id
               ORDER BY shut, turn, priority DESC, created_at LIMIT 1) child ON true;
    node_stored := seen.node;
    part := split_part(node_ours.place, ' ', -1);

    IF seen.run_priority IS NULL AND seen.shut IS NULL THEN
      CONTINUE WHEN node_stored.id IS NULL AND node_base.version > 0;
      IF deleted THEN
        IF NOT may_write THEN RETURN false; END IF;
        DELETE FROM queue WHERE id = node_ours.id;
        CONTINUE WHEN part NOT LIKE '/_%';
        DELETE FROM lane_share WHERE lane_id = node_ours.lane_id AND name = substr(part, 2) AND queues <= 1 AND weight = 0;
        UPDATE lane_share SET queues = queues - 1, version = stamp
        WHERE lane_id = node_ours.lane_id AND name = substr(part, 2) AND queues > 0;
        CONTINUE;
      END IF;
    END IF;

    node := CASE WHEN node_stored.id IS NULL THEN node_ours ELSE node_stored END;
    IF (node_ours.closed_by, node_ours.closed_at) IS DISTINCT FROM (node_base.closed_by, node_base.closed_at) THEN
      node.closed_by := node_ours.closed_by;
      node.closed_at := node_ours.closed_at;
    ELSE
      node.closed_by := node_stored.closed_by;
    END IF;
    IF node_ours.idle <> node_base.idle THEN node.idle := node_ours.idle; END IF;
    IF (node_ours.turn, node_ours.priority, node_ours.created_at) <>
       (node_base.turn, node_base.priority, node_base.created_at) THEN
      node.turn := node_ours.turn; node.priority := node_ours.priority; node.created_at := node_ours.created_at;
    END IF;

    -- The runs of one share all have the same turn, so only their priority and age can make the rank earlier.
    in_share := strpos(' ' || node.place, ' /') > 0;
    IF seen.run_priority IS NOT NULL THEN
      node.idle := 0;
      run_turn := node.turn;
      IF part LIKE '$%~%' THEN seen.run_created_at := split_part(part, '~', 2)::int8; END IF; -- requeued runs
      IF NOT in_share AND node.turn > 0 THEN
        run_turn := coalesce((SELECT turn FROM lane_share WHERE lane_id = node.lane_id AND name = ''), 0);
      END IF;
      IF (run_turn, -seen.run_priority, seen.run_created_at) < (node.turn, -node.priority, node.created_at) THEN
        node.turn := run_turn; node.priority := seen.run_priority; node.created_at := seen.run_created_at;
      END IF;
    END IF;
    IF seen.shut = 0 THEN
      node.idle := 0;
      child_turn := CASE WHEN in_share THEN node.turn ELSE seen.turn END;
      IF (child_turn, -seen.priority, seen.created_at) < (node.turn, -node.priority, node.created_at) THEN
        node.turn := child_turn; node.priority := seen.priority; node.created_at := seen.created_at;
      END IF;
    END IF;
    node.shut := (node.idle = 1 OR node.closed_by IS NOT NULL)::int;

    CONTINUE WHEN node IS NOT DISTINCT FROM node_stored;
    IF NOT may_write THEN RETURN false; END IF;
    IF node_stored.id IS NULL THEN
      node.version := stamp;
      INSERT INTO queue VALUES (node.*);
      CONTINUE WHEN part NOT LIKE '/_%';
      INSERT INTO lane_share AS s (lane_id, name, version, queues, turn)
      VALUES (node.lane_id, substr(part, 2), stamp, 1, node.turn)
      ON CONFLICT (lane_id, name) DO UPDATE SET queues = s.queues + 1, version = stamp;
    ELSE
      UPDATE queue SET (version, closed_by, closed_at, idle, shut, turn, priority, created_at) =
        (stamp, node.closed_by, node.closed_at, node.idle, node.shut, node.turn, node.priority, node.created_at)
      WHERE id = node.id;
    END IF;
  END LOOP;
  RETURN true;
END $$;

-- Adds to the counters of all keys together (limit_stripes.c). The caller has a shared lock on each limit, so no other
-- transaction can define or delete it. Lock keys from -65 downwards belong to stripes, and those below -2^30 to keys.
CREATE OR REPLACE FUNCTION @schema@.add_to_stripes(totals jsonb, stamp int8) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, @schema@, pg_temp AS $$
DECLARE
  our_stripe int := 0; total record;
BEGIN
  WHILE NOT pg_try_advisory_xact_lock(@lock_class@, -65 - our_stripe) LOOP our_stripe := our_stripe + 1; END LOOP;
  FOR total IN SELECT key AS name, (value -> 0)::int8 AS running, (value -> 1)::int8 AS open,
                      (SELECT defined_at IS NOT NULL FROM named_limit WHERE name = key) AS is_defined
               FROM jsonb_each(totals) LOOP
    IF total.is_defined THEN
      PERFORM raise_conflict(format('another transaction defined the limit %s', total.name));
    ELSIF total.is_defined IS NULL THEN -- another transaction has deleted the row, because its counters were zero
      INSERT INTO named_limit (name, version) VALUES (total.name, stamp) ON CONFLICT DO NOTHING;
    END IF;
    CONTINUE WHEN total.running = 0 AND total.open = 0;
    INSERT INTO limit_stripe AS s VALUES (total.name, our_stripe, total.running, total.open)
    ON CONFLICT (name, stripe) DO UPDATE SET running = s.running + total.running, open = s.open + total.open;
  END LOOP;
END $$;

-- `nodes` lists children before their parents. `claims` is at least the number of runs that the transaction claims.
-- Unless `totals` is NULL, it has the changes for add_to_stripes, and `limits` has only keys.
-- Returns true if a limit has become due, and raises a serialization failure if a limit would be exceeded.
CREATE OR REPLACE FUNCTION @schema@.merge_admission(lane_locks int[], limit_locks int[], shares jsonb, nodes jsonb,
                                                    limits jsonb, totals jsonb, claims int8, now_ms int8) RETURNS bool
LANGUAGE plpgsql SET search_path = pg_catalog, @schema@, pg_temp AS $$
DECLARE
  -- Rows are deleted and recreated all the time, so a version that counts from 1 could hide a change.
  stamp int8 := pg_current_xact_id()::text::int8;
  max_branch_locks CONSTANT int := 32; -- half of the default max_locks_per_transaction
  base named_limit; ours named_limit; stored named_limit; bounds named_limit;
  node_base queue; node_ours queue; node_bases queue[]; our_nodes queue[];
  branch int; branch_nodes int := 0; branch_locks int[] := '{}'; needs_trunk bool := shares <> '[]';
  contended bool; hidden bool; became_due bool := false;
BEGIN
  FOR i IN 0..jsonb_array_length(nodes) - 1 LOOP
    node_base := jsonb_populate_record(NULL::queue, nodes -> i -> 0);
    node_ours := jsonb_populate_record(NULL::queue, nodes -> i -> 1);
    IF node_ours.version = 0 THEN
      -- Concurrent claims find the same empty nodes. Drop the deletions that others have done, before taking any lock.
      CONTINUE WHEN NOT EXISTS (SELECT FROM queue WHERE id = node_ours.id);
    END IF;
    node_bases := node_bases || node_base;
    our_nodes := our_nodes || node_ours;
    CONTINUE WHEN needs_trunk;
    branch := branch_lock(CASE WHEN node_ours.version = 0 THEN node_base.place ELSE node_ours.place END);
    IF branch IS NULL THEN
      node_ours.version := node_base.version;
      needs_trunk := node_ours IS DISTINCT FROM node_base;
    ELSE
      IF node_ours.version > 0 THEN branch_locks := branch_locks || branch; END IF;
      branch_nodes := branch_nodes + 1;
      needs_trunk := branch_nodes > max_branch_locks;
    END IF;
  END LOOP;

  -- Transactions that change only branches share their lanes, so that their commits can overlap.
  IF our_nodes IS NOT NULL AND NOT needs_trunk THEN
    BEGIN
      PERFORM pg_advisory_xact_lock_shared(@tree_lock@), pg_advisory_xact_lock_shared(@lock_class@, key)
      FROM unnest(lane_locks) key;
      PERFORM pg_advisory_xact_lock(@lock_class@, key) FROM unnest(branch_locks) key ORDER BY key;
      IF NOT merge_nodes(node_bases, our_nodes, false, stamp) THEN RAISE object_in_use; END IF;
    EXCEPTION WHEN object_in_use THEN
      needs_trunk := true; -- the rollback has released the locks, because upgrading them could deadlock
    END;
  END IF;
  IF needs_trunk THEN
    PERFORM pg_advisory_xact_lock_shared(@tree_lock@), pg_advisory_xact_lock(@lock_class@, key) FROM unnest(lane_locks) key;
    PERFORM merge_shares(shares, claims, stamp);
    PERFORM merge_nodes(node_bases, our_nodes, true, stamp);
  END IF;

  -- Limits. Counters are increments, guarded by the limit's bounds.
  IF limits = '[]' THEN RETURN false; END IF;
  IF totals IS NULL THEN
    PERFORM pg_advisory_xact_lock_shared(@tree_lock@), pg_advisory_xact_lock(@lock_class@, -1 - key)
    FROM unnest(limit_locks) key;
  ELSE
    PERFORM pg_advisory_xact_lock_shared(@tree_lock@), pg_advisory_xact_lock_shared(@lock_class@, -1 - key)
    FROM unnest(limit_locks) key;
    PERFORM pg_advisory_xact_lock(@lock_class@, key)
    FROM (SELECT ~(hashtext(change -> 1 ->> 'name') & 2147483647 | 1073741824) AS key
          FROM jsonb_array_elements(limits) change) keys ORDER BY key;
    PERFORM add_to_stripes(totals, stamp);
  END IF;
  FOR i IN 0..jsonb_array_length(limits) - 1 LOOP
    base := jsonb_populate_record(NULL::named_limit, limits -> i -> 0);
    ours := jsonb_populate_record(NULL::named_limit, limits -> i -> 1);
    SELECT * INTO stored FROM named_limit WHERE name = ours.name;
    IF NOT FOUND THEN stored.version := 0; stored.running := 0; stored.open := 0; stored.closes := 0; END IF;
    IF strpos(stored.name, ':') = 0 AND stored.defined_at IS NULL THEN
      WITH stripes AS (DELETE FROM limit_stripe WHERE name = stored.name RETURNING running, open)
      SELECT greatest(0, stored.running + coalesce(sum(running), 0)), greatest(0, stored.open + coalesce(sum(open), 0))
      INTO stored.running, stored.open FROM stripes;
    END IF;
    -- The tree's owner counts versions from 1, so a row that it has recreated can have the same version.
    contended := stored.version <> base.version OR (stored.version > 0 AND stored IS DISTINCT FROM base) OR
                 ours.running < 0 OR ours.open < 0;
    ours.running := greatest(0, stored.running + ours.running - base.running);
    ours.open := greatest(0, stored.open + ours.open - base.open);

    IF contended THEN
      bounds := ours;
      IF ours.defined_at IS NULL AND strpos(ours.name, ':') > 0 THEN
        SELECT * INTO bounds FROM named_limit WHERE name = split_part(ours.name, ':', 1) || ':*';
      END IF;
      IF ours.starts IS NOT DISTINCT FROM base.starts OR (ours.starts IS NULL AND stored.starts <> base.starts) THEN
        ours.starts := stored.starts;
      ELSIF stored.starts <> coalesce(base.starts, '') THEN
        ours.starts := coalesce(merge_starts(base.starts, ours.starts, stored.starts, bounds.per), '');
      END IF;
      IF ours.turns IS NOT DISTINCT FROM base.turns THEN ours.turns := stored.turns; END IF;
      IF ours.running > greatest(stored.running, coalesce(bounds.max_running, ours.running)) OR
         ours.open > greatest(stored.open, coalesce(bounds.max_open, ours.open)) OR ours.starts = '' OR
         (stored.turns IS DISTINCT FROM base.turns AND stored.turns IS DISTINCT FROM ours.turns) OR
         (stored.defined_at, stored.max_running, stored.max_open, stored.per, stored.settled_to, stored.definitions)
         IS DISTINCT FROM (base.defined_at, base.max_running, base.max_open, base.per, base.settled_to, base.definitions)
      THEN
        RAISE serialization_failure USING MESSAGE =
          format('another transaction filled or changed the limit %s; FlowFabric retries automatically', ours.name);
      END IF;
      IF stored.next_due_at IS DISTINCT FROM base.next_due_at THEN
        ours.next_due_at := least(stored.next_due_at, nullif(ours.next_due_at, base.next_due_at));
      END IF;
      IF 1 IN (ours.steps_wait, stored.steps_wait) THEN
        ours.steps_wait := (SELECT 1 FROM step WHERE throttled_by = ours.name LIMIT 1);
      END IF;
    END IF;

    hidden := false;
    IF (contended OR ours.closes = 0) AND 1 IN (ours.closes, stored.closes) THEN
      ours.closes := EXISTS (SELECT FROM queue WHERE closed_by = ours.name)::int;
      hidden := ours.closes = 1 AND (NOT contended OR ours.running < coalesce(bounds.max_running, ours.running + 1));
    END IF;
    -- Neither transaction saw the other's change, so background work decides what to reopen, invite or clean up.
    IF hidden OR (contended AND (ours.steps_wait = 1 OR (ours.defined_at IS NULL AND ours.running = 0 AND
                                                         ours.starts IS NOT NULL AND ours.next_due_at IS NULL))) THEN
      ours.next_due_at := least(ours.next_due_at, now_ms);
      became_due := true;
    END IF;

    IF (ours.version = 0 OR contended) AND ours.running + ours.open + ours.closes = 0 AND
       num_nonnulls(ours.defined_at, ours.starts, ours.steps_wait, ours.settled_to, ours.next_due_at, ours.definitions) = 0
    THEN
      DELETE FROM named_limit WHERE name = ours.name;
    ELSIF stored.version = 0 THEN
      ours.version := stamp;
      INSERT INTO named_limit VALUES (ours.*);
    ELSE
      UPDATE named_limit SET (version, defined_at, max_running, max_open, per, running, open, starts, closes, steps_wait,
                              settled_to, next_due_at, definitions, turns) =
        (stamp, ours.defined_at, ours.max_running, ours.max_open, ours.per, ours.running, ours.open, ours.starts,
         ours.closes, ours.steps_wait, ours.settled_to, ours.next_due_at, ours.definitions, ours.turns)
      WHERE name = ours.name;
    END IF;
  END LOOP;
  RETURN became_due;
END $$;
