/*
 * The SQL function `submit`: submits a run inside the application's own transaction, so that the run exists if, and
 * only if, that transaction commits (doc/reference/stores.md).
 *
 * The function inserts a `submission` row, which an engine turns into the run (op/create/submission.c). It runs with
 * the privileges of its owner, so callers need none on the tables. It has a revision of its own and is replaced without
 * a change of format, because engines of every revision understand the rows of every other.
 *
 * An SDK puts `"reply":"json"` in the policy, which earlier revisions ignore. The result may then be a JSON object
 * instead of an ID: {"error"} for an invalid argument, because raising it would abort the caller's transaction, or
 * {"id", "previous"} if a lookup of the key still finds a previous run.
 *
 * Earlier revisions would ignore unique_until. An SDK therefore sends `"dedup_window_ms":"unique_until"` with it, which
 * they reject.
 */
#include "store/mark.h"
#include "store/postgres/connection.h"
#include "store/postgres/submit_checks.h"

#define REVISION "14" /* count it up with every change of the text */

#define RAISE(text, code) "RAISE EXCEPTION " text " USING ERRCODE='" code "';\n"
#define REJECT(text) RAISE(text, "invalid_parameter_value")

/* @schema, @engine (the lock that engines share) and @listen (their channel), all of one length, are substituted. */
static const char declarations[] =
    "CREATE OR REPLACE FUNCTION @schema.submit(kind text,payload text DEFAULT NULL,"
    "lane text DEFAULT 'default',delay interval DEFAULT NULL,priority int4 DEFAULT 0,"
    "key text DEFAULT NULL,tags jsonb DEFAULT NULL,policy jsonb DEFAULT NULL,"
    "namespace text DEFAULT 'default') RETURNS text LANGUAGE plpgsql SECURITY DEFINER "
    "SET search_path=pg_catalog,pg_temp AS $submit$\n"
    "#variable_conflict use_variable\n"
    "-- revision " REVISION
    "\n"
    "DECLARE\n"
    /* The transaction gets its ID before the clock is read, because submission_floor.c relies on that order. */
    "  transaction_id xid8:=pg_current_xact_id();\n"
    "  at_us int8:=floor(extract(epoch FROM clock_timestamp())*1000000);\n"
    "  at int8:=at_us/1000;\n"
    "  namespaces text[]:=CASE WHEN coalesce(namespace,'') IN ('','default') "
    "THEN ARRAY['default',''] ELSE ARRAY[namespace] END;\n"
    "  partitions int4;\n  place int4;\n  id uuid;\n  key_id uuid;\n  places int4[];\n"
    "  bytes bytea;\n  crc int4;\n  mixed int4;\n  invalid text;\n  holder text;\n"
    "  arguments jsonb;\n"
    "  latest record;\n  previous text;\n"
    "  newest record;\n  high int8;\n  low int8;\n"
    "  replies_json bool:=policy->>'reply'='json';\n"
    "  unique_until text:=CASE WHEN policy#>>'{submit_options,unique_ms}' IS NULL "
    "THEN policy#>>'{submit_options,unique_until}' ELSE 'elapsed' END;\n"
    "BEGIN\n"
    "  IF unique_until IS NOT NULL AND policy->>'dedup_window_ms'='unique_until' THEN\n"
    "    policy:=policy-'dedup_window_ms';\n  END IF;\n"
    "  IF replies_json THEN\n    policy:=policy-'reply';\n  END IF;\n";

/* The lock is held until the commit, because a copy of the store would miss the row. */
static const char admit[] =
    "  IF invalid IS NOT NULL AND replies_json THEN\n"
    "    RETURN jsonb_build_object('error',invalid)::text;\n"
    "  ELSIF invalid IS NOT NULL THEN\n"
    "    " REJECT("'%',invalid")
    "  END IF;\n"
    "  SELECT jsonb_object_agg(t.key,t.value) INTO tags FROM jsonb_each_text(tags) t;\n"
    "  IF NOT pg_try_advisory_xact_lock_shared(@engine) THEN\n"
    "    " RAISE("'the store is being moved, backed up or restored; retry when that has finished'",
                 "object_in_use")
    "  ELSIF EXISTS (SELECT 1 FROM @schema.setting s WHERE s.name LIKE '" MARK_PREFIX "%') THEN\n"
    "    " RAISE("'the store has moved, or a move or restore is incomplete; run `ff doctor` on it "
                 "for details'", "object_not_in_prerequisite_state")
    "  END IF;\n";

/* Without a key, or with unique_until, the id is a UUIDv7, like those of an engine. Otherwise it is first the id that
 * format 5 was released with, so that a run stored under that id is still a duplicate.
 *
 * Engines of 0.5.0 ignore unique_until. The window keeps them from holding the key for longer than its rule allows.
 *
 * Further options travel inside the policy, because a function with more arguments would not inherit the grants.
 * The microsecond of the call (op/create/sql_order.h) travels as `input_payload`, which every engine overwrites. */
static const char choose_id[] =
    "  IF unique_until IS NOT NULL THEN\n"
    "    policy:=policy||jsonb_build_object('dedup_window_ms',"
    "coalesce(policy#>>'{submit_options,unique_ms}','1')::int8);\n"
    "  END IF;\n"
    "  IF key IS NULL OR unique_until IS NOT NULL THEN\n"
    "    id:=gen_random_uuid();\n"
    "    id:=encode(set_byte(overlay(uuid_send(id) PLACING substring(int8send(at) FROM 3) FROM 1 "
    "FOR 6),6,get_byte(uuid_send(id),6)&15|112),'hex')::uuid;\n"
    "  ELSE\n"
    "    id:=md5(jsonb_build_array(namespace,lane,kind,key)::text)::uuid;\n"
    "  END IF;\n"
    "  SELECT s.value::int4 INTO STRICT partitions FROM @schema.setting s "
    "WHERE s.name='num_flow_partitions';\n"
    "  place:=(get_byte(uuid_send(id),14)*256+get_byte(uuid_send(id),15))%partitions;\n"
    "  arguments:=jsonb_strip_nulls(jsonb_build_object('namespace',namespace,'lane_id',lane,"
    "'execution_kind',kind,'priority',priority,'tags',tags,"
    "'policy',(policy-'submit_options')::text,'submit_options',policy->'submit_options',"
    "'input_payload',encode(int2send((at_us%1000)::int2),'base64'),"
    "'delay_until',at+floor(extract(epoch FROM delay)*1000)::int8));\n";

/* Of the run x. jsonb rejects a NUL, which any text field may contain. */
#define COLD_FIELDS "replace(x.cold,chr(92)||'u0000',chr(92)||'u0001')::jsonb"
#define IS_UNFINISHED "x.lifecycle_phase<>4"
#define IS_UNSTARTED IS_UNFINISHED " AND x.total_attempt_count=0"
#define IS_UNRESOLVED                                                              \
  IS_UNFINISHED " OR x.terminal_outcome IN (2,4) AND NOT coalesce(" COLD_FIELDS \
                " ?| ARRAY['dismissal','replaced','cancel_asked','erasing'],false)"

/* Returns the run that holds the key, by the rule of key_holds. The partitions of the key and of the
 * lane are their CRC-16 (partition_of_lane). The lookup takes no locks: the engine checks the key again.
 * It skips the key's copy under "default" as is_copy does in op/create/submission.c. */
static const char find_holder[] =
    "  IF octet_length(key) BETWEEN 1 AND 256 AND NOT EXISTS (SELECT 1 FROM @schema.execution x "
    "WHERE x.partition=place AND x.id=id UNION ALL SELECT 1 FROM @schema.submission s "
    "WHERE s.partition=place AND s.execution_id=id) THEN\n"
    "    FOREACH bytes IN ARRAY ARRAY[convert_to(key,'UTF8'),convert_to(lane,'UTF8')] LOOP\n"
    "      crc:=0;\n"
    "      FOR i IN 0..length(bytes)-1 LOOP\n"
    "        mixed:=(crc>>8)#get_byte(bytes,i);\n"
    "        mixed:=mixed#(mixed>>4);\n"
    "        crc:=((crc<<8)#(mixed<<12)#(mixed<<5)#mixed)&65535;\n"
    "      END LOOP;\n"
    "      places:=places||crc%partitions;\n"
    "    END LOOP;\n"
    "    key_id:=md5(jsonb_build_array(namespaces[1],kind,key)::text)::uuid;\n"
    "    SELECT k.namespace,k.execution_id,k.expires_at,k.unique_until INTO latest "
    "FROM @schema.kind_key k "
    "WHERE k.partition=places[1] AND k.namespace=ANY(namespaces) AND k.idempotency_key=key AND "
    "k.execution_kind=kind ORDER BY k.namespace LIMIT 1;\n"
    "    SELECT '{fp:'||h.partition||'}:'||h.execution_id INTO holder FROM ("
    "SELECT 1 AS rank,k.namespace AS space,k.partition,k.execution_id,k.expires_at,k.unique_until,"
    "k.unique_at FROM @schema.kind_key k "
    "WHERE k.partition=places[1] AND k.namespace=ANY(namespaces) AND k.idempotency_key=key AND "
    "k.execution_kind=kind AND (k.namespace=latest.namespace OR k.unique_until>0 OR "
    "coalesce(latest.unique_until,0)=0 AND at>=coalesce(latest.expires_at,0)) UNION ALL "
    "SELECT 2,k.namespace,k.partition,k.execution_id,k.expires_at,NULL,NULL "
    "FROM @schema.idempotency k "
    "WHERE k.partition=places[2] AND k.namespace=ANY(namespaces) AND k.idempotency_key=key) h "
    "LEFT JOIN @schema.execution x ON x.partition=h.partition AND x.id=h.execution_id "
    "LEFT JOIN @schema.policy p ON p.partition=h.partition AND p.execution_id=h.execution_id "
    "WHERE (x.id IS NULL OR x.execution_kind=kind AND (x.id<>key_id OR h.unique_until>0)) "
    "AND (h.rank=2 OR h.space=coalesce(latest.namespace,h.space) OR " COLD_FIELDS
    "->>'key_from_sql' IS NULL) "
    "AND CASE h.unique_until "
    "WHEN 1 THEN " IS_UNSTARTED " WHEN 2 THEN " IS_UNFINISHED
    " WHEN 3 THEN at<h.unique_at "
    "WHEN 4 THEN " IS_UNRESOLVED
    " "
    "ELSE at<h.expires_at OR (x.lifecycle_phase<>4 OR h.rank=1 AND at-x.completed_at<86400000) "
    "AND coalesce(p.json,'')!~'\"dedup_window_ms\"[[:space:]]*:[[:space:]]*[1-9]' END "
    "ORDER BY h.rank,h.space LIMIT 1;\n"
    "    IF FOUND AND unique_until IS NULL THEN\n      RETURN holder;\n    END IF;\n";
static_assert(FF_lifecycle_phase_terminal == 4 && FF_unique_until_started == 1 &&
                  FF_unique_until_finished == 2 && FF_unique_until_elapsed == 3 &&
                  FF_unique_until_resolved == 4 && FF_terminal_outcome_failed == 2 &&
                  FF_terminal_outcome_expired == 4,
              "find_holder compares these words by number");

/* No run holds the key, but its newest run may still be stored. The key's record names that run. After the record has
 * expired, key_mark finds the run. The mark is an FNV-1a hash, which is computed here in two halves.
 *
 * If SQL submitted that run, it is a duplicate for as long as it is retained. Before format 9, only the key's own ID
 * shows this. Otherwise that ID may belong to a run that has lost the key. The next run's ID then derives from the
 * key's record (successor_id), on which concurrent transactions still agree.
 *
 * With unique_until, every call inserts a row, and only the engine decides. The holder may release the key before the
 * commit, without having seen the transaction's data. */
static const char find_newest[] =
    "    bytes:=convert_to(key,'UTF8');\n    high:=3421674724;\n    low:=2216829733;\n"
    "    FOR i IN 0..length(bytes)-1 LOOP\n"
    "      low:=low#get_byte(bytes,i);\n"
    "      high:=(high*435+((low*435)>>32)+(low<<8))&4294967295;\n"
    "      low:=(low*435)&4294967295;\n"
    "    END LOOP;\n"
    "    SELECT x.partition,x.id,c.fields->>'key_from_sql' IS NOT NULL AS from_sql INTO newest "
    "FROM @schema.execution x,"
    "LATERAL (SELECT " COLD_FIELDS " AS fields) c "
    "WHERE x.key_mark=((high<<31)|(low>>1)|1) AND x.id=coalesce(latest.execution_id,x.id) AND "
    "x.execution_kind=kind AND coalesce(x.namespace,'')=ANY(namespaces) AND "
    "coalesce(c.fields->>'k',c.fields->>'idempotency_key')="
    "replace(key,chr(92)||'u0000',chr(92)||'u0001') AND c.fields->>'erasing' IS NULL "
    "ORDER BY x.created_at DESC,x.partition DESC,x.id DESC LIMIT 1;\n"
    "    IF unique_until IS NOT NULL THEN\n"
    "      SELECT '{fp:'||x.partition||'}:'||x.id INTO previous FROM @schema.execution x "
    "WHERE x.partition=newest.partition AND x.id=newest.id AND NOT (CASE unique_until "
    "WHEN 'started' THEN " IS_UNSTARTED " WHEN 'finished' THEN " IS_UNFINISHED
    " WHEN 'resolved' THEN " IS_UNRESOLVED
    " ELSE at<x.created_at+(policy->>'dedup_window_ms')::int8 END);\n"
    "      key_id:=id;\n"
    "    ELSIF newest.from_sql THEN\n"
    "      key_id:=newest.id;\n"
    "    ELSIF latest.execution_id IS NULL THEN\n"
    "      previous:='{fp:'||newest.partition||'}:'||newest.id;\n"
    "    ELSIF latest.execution_id<>key_id THEN\n"
    "      previous:='{fp:'||places[1]||'}:'||latest.execution_id;\n"
    "      IF EXISTS (SELECT 1 FROM @schema.execution x WHERE x.partition=places[1] AND "
    "x.id=key_id) THEN\n"
    "        "
    "key_id:=md5(jsonb_build_array(latest.execution_id,latest.expires_at::text)::text)::uuid;\n"
    "      END IF;\n"
    "    END IF;\n";

#define RETURN_ID(id)                                                                   \
  "RETURN CASE WHEN replies_json AND previous IS NOT NULL THEN jsonb_build_object('id'," id \
  ",'previous',previous)::text ELSE " id " END;\n"

#define INSERT_KEY_ROW                                                                          \
  "INSERT INTO @schema.submission (partition,execution_id,version,submitted_at,arguments,"      \
  "payload,due_at) VALUES (places[1],key_id,1,at,(arguments||jsonb_build_object('execution_id'," \
  "'key:'||key))::text,convert_to(payload,'UTF8'),at) ON CONFLICT DO NOTHING;\n"

/* A run with a shared key lives in the partition of that key. As released, SQL submissions of one key to two lanes are
 * two runs: the second keeps the first kind of id and does not share its key. The second pass sees a row that a
 * concurrent transaction committed while the INSERT waited. Under REPEATABLE READ such a row is an error instead, which
 * must not abort the caller's transaction.
 *
 * The key travels as `execution_id`, which engines of 6aa13a2f overwrite. They would reject an unknown field, and would
 * take `idempotency_key` for a key of all kinds. */
static const char choose_key_id[] =
    "    FOR pass IN 1..2 LOOP\n"
    "      IF EXISTS (SELECT 1 FROM (SELECT x.lane_id,x.namespace FROM @schema.execution x "
    "WHERE x.partition=places[1] AND x.id=key_id UNION ALL SELECT s.arguments::jsonb->>'lane_id',"
    "s.arguments::jsonb->>'namespace' FROM @schema.submission s WHERE s.partition=places[1] AND "
    "s.execution_id=key_id AND s.due_at IS NOT NULL) o "
    "WHERE (o.lane_id,coalesce(o.namespace,''))<>(lane,coalesce(namespace,''))) THEN\n"
    "        RAISE WARNING 'the task \"%\" has a run with this key outside the queue \"%\", "
    "so the key has two runs; submit a key to only one queue',kind,lane;\n"
    "        EXIT;\n"
    "      END IF;\n"
    "      IF pass=1 THEN\n"
    "        IF current_setting('transaction_isolation')<>'repeatable read' THEN\n"
    "          " INSERT_KEY_ROW
    "        ELSE\n"
    "          BEGIN\n"
    "            " INSERT_KEY_ROW
    "          EXCEPTION WHEN serialization_failure THEN\n"
    "            " RETURN_ID("'{fp:'||places[1]||'}:'||key_id")
    "          END;\n"
    "        END IF;\n"
    "        CONTINUE WHEN NOT FOUND;\n"
    "      END IF;\n"
    "      place:=places[1];\n      id:=key_id;\n"
    "      arguments:=arguments||jsonb_build_object('execution_id','key:'||key);\n"
    "      EXIT;\n"
    "    END LOOP;\n"
    "  END IF;\n";

/* A waiting row is not locked, because engines would wait for it. A rejected row is replaced. */
static const char insert_row[] =
    "  INSERT INTO @schema.submission (partition,execution_id,version,submitted_at,arguments,"
    "payload,due_at) VALUES (place,id,1,at,arguments::text,convert_to(payload,'UTF8'),at) "
    "ON CONFLICT DO NOTHING;\n"
    "  IF NOT FOUND THEN\n"
    "    UPDATE @schema.submission s SET version=s.version+1,submitted_at=at,"
    "arguments=arguments::text,payload=convert_to(submit.payload,'UTF8'),due_at=at,refused_at=NULL,"
    "problem=NULL WHERE s.partition=place AND s.execution_id=id AND s.due_at IS NULL;\n"
    "  END IF;\n"
    "  PERFORM pg_notify('@listen','0 " HINTS_SUBMITTED "');\n"
    "  " RETURN_ID("'{fp:'||place||'}:'||id")
    "END $submit$;\n"
    "REVOKE EXECUTE ON FUNCTION @schema.submit(text,text,text,interval,int4,text,jsonb,jsonb,text) "
    "FROM PUBLIC;\n";

/* An @ without a name belongs to an SQL/JSON path. */
static const char *next_placeholder(const char *text) {
  while ((text = strchr(text, '@')) && (text[1] < 'a' || text[1] > 'z')) text++;
  return text;
}

static void substitute(const char *schema, const char *text, struct buffer *out) {
  char channel[32];
  hints_channel(schema, channel);
  for (const char *mark; (mark = next_placeholder(text)); text = mark + strlen("@schema")) {
    buffer_append(out, text, (size_t)(mark - text));
    if (mark[1] == 's') postgres_name(out, schema);
    else if (mark[1] == 'l') buffer_append_c(out, channel);
    else buffer_append_i64(out, postgres_lock_key(schema, "engines"));
  }
  buffer_append_c(out, text);
}

void postgres_submit_ddl(const char *schema, struct buffer *out) {
  struct buffer checks;
  buffer_init(&checks);
  postgres_submit_checks(&checks);
  const char *parts[] = {declarations, checks.ptr,  admit,         choose_id,
                         find_holder,  find_newest, choose_key_id, insert_row};
  for (size_t i = 0; i < ARRAY_LEN(parts); i++) substitute(schema, parts[i], out);
  buffer_fini(&checks);
}

const char postgres_outdated_submit_sql[] =
    "SELECT 1 FROM pg_proc p JOIN pg_namespace n ON n.oid=p.pronamespace WHERE n.nspname=$1 AND "
    "p.proname='submit' AND p.prosrc LIKE '%num_flow_partitions%' AND "
    "coalesce(substring(p.prosrc FROM '-- revision ([0-9]+)')::int4,1)<" REVISION;

static bool is_outdated(const struct postgres_store *s, PGconn *conn) {
  const char *params[] = {s->target.schema};
  PGresult *r = PQexecParams(conn, postgres_outdated_submit_sql, 1, NULL, params, NULL, NULL, 0);
  bool outdated = PQresultStatus(r) == PGRES_TUPLES_OK && PQntuples(r) > 0;
  PQclear(r);
  return outdated;
}

/* Replacing a function keeps its grants and waits for none of its callers. Only its owner may do it, and the store
 * works with the old one, so a failure is a warning. */
bool postgres_submit_upgrade(struct postgres_store *s, PGconn *conn) {
  struct buffer sql;
  struct ff_error why;
  if (!is_outdated(s, conn)) return false;
  buffer_init(&sql);
  buffer_printf(&sql, "SET LOCAL synchronous_commit=local;SELECT pg_advisory_xact_lock(%lld);",
                (long long)postgres_lock_key(s->target.schema, "migrate"));
  postgres_submit_ddl(s->target.schema, &sql);
  enum ff_rc rc = postgres_run(s, conn, sql.ptr, "replace the function", NULL, &why);
  buffer_clear(&sql);
  if (rc && s->warn) {
    buffer_printf(&sql,
                  "the SQL function %s.submit is out of date and can lose submissions; "
                  "run `ff schema upgrade` as the owner of the schema (%s)",
                  s->target.schema, why.detail);
    s->warn(s->warn_user, sql.ptr);
  }
  buffer_fini(&sql);
  return rc == FF_OK;
}
