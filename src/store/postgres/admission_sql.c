/*
 * The SQL for prefetching, reserving and merging in the admission tree (record/admission.h).
 */
#include "postgres_admission.h" /* generated from admission.sql: postgres_admission_text */
#include "store/postgres/sql.h"

#define COUNT_FIELD(type, name, flags, words) +1 /* NOLINT(bugprone-macro-parentheses) */
/* The exception is named_limit.permits, which only sharded stores set. */
_Static_assert(0 RECORD_named_limit(COUNT_FIELD) RECORD_queue(COUNT_FIELD)
                       RECORD_lane_share(COUNT_FIELD) == 35,
               "admission.sql must merge every field of limits, nodes and shares");

/* A word that is not listed here names the alias of a record in subtrees_columns. */
static void append_placeholder(const char *schema, struct ff_str word, struct buffer *out) {
  if (text_equal_c(word, "schema")) postgres_name(out, schema);
  else if (text_equal_c(word, "queued"))
    buffer_append_u64(out, FF_eligibility_state_eligible_in_turn);
  else if (text_equal_c(word, "tree_lock"))
    buffer_append_i64(out, postgres_lock_key(schema, "queues"));
  else if (text_equal_c(word, "lock_class"))
    buffer_append_i64(out, postgres_lock_key(schema, "merges") & INT32_MAX);
  else if (text_equal_c(word, "version")) postgres_sequence(schema, "queue_version", out);
  else if (text_equal_c(word, "limits")) postgres_read_source(out, schema, RECORD_KIND_named_limit);
  else if (text_equal_c(word, "node")) postgres_columns(out, RECORD_KIND_queue, "(n.node)");
  else if (text_equal_c(word, "own")) postgres_columns(out, RECORD_KIND_named_limit, "own");
  else if (text_equal_c(word, "keys")) postgres_columns(out, RECORD_KIND_named_limit, "keys");
  else if (text_equal_c(word, "share")) postgres_columns(out, RECORD_KIND_lane_share, "share");
  else postgres_columns(out, RECORD_KIND_execution, "run");
}

static void expand(const char *schema, const char *text, struct buffer *out) {
  for (const char *start; (start = strchr(text, '@'));) {
    const char *end = strchr(start + 1, '@');
    buffer_append(out, text, (size_t)(start - text));
    append_placeholder(schema, text_of(start + 1, (size_t)(end - start - 1)), out);
    text = end + 1;
  }
  buffer_append_c(out, text);
}

void postgres_admission_ddl(const char *schema, struct buffer *out) {
  expand(schema, (const char *)postgres_admission_text, out);
}

/* Returns the nodes breadth first, each in one row for each of its runs. The i-th open child of a node gets 1/i of the
 * node's runs. That is enough both if the first child supplies all runs and if the children take turns.
 * A node with 0 runs is listed but not entered. Parameters: root IDs, filters, numbers of runs, the most nodes. */
static const char subtrees_columns[] =
    "WITH RECURSIVE tree(id,node,wanted,runs,width) AS ("
    "SELECT id,NULL::@schema@.queue,wanted,runs,2*runs+CASE WHEN wanted='' THEN 4 ELSE 64 END "
    "FROM unnest($1::uuid[],$2::text[],$3::int8[]) root(id,wanted,runs) "
    "UNION ALL SELECT (c.node).id,c.node,'',c.runs,2*c.runs+2 FROM tree p,LATERAL ("
    "SELECT node,CASE WHEN enters THEN "
    "1+(p.runs-1)/sum(enters::int) OVER (ROWS UNBOUNDED PRECEDING) ELSE 0 END AS runs FROM ("
    "SELECT q AS node,shut=0 AND (p.wanted='' OR strpos(p.wanted,place)>0) AS enters "
    "FROM @schema@.queue q WHERE around=p.id "
    "ORDER BY shut,turn,priority DESC,created_at,id LIMIT p.width) q) c WHERE p.runs>0) "
    "SELECT n.id,n.runs,n.width,names.*,@node@,@own@,@keys@,@share@,@run@";
static const char subtrees_from[] =
    " FROM (SELECT *,CASE WHEN runs>0 THEN ltrim(split_part((node).place,' ',-1),'^') END AS part "
    "FROM tree LIMIT $4::int8) n CROSS JOIN LATERAL (SELECT "
    "CASE WHEN left(part,1) NOT IN ('/','=','$') THEN part END AS own_name,"
    "CASE WHEN left(part,1) NOT IN ('/','=','$') AND strpos(part,':')=0 THEN part||':*' END "
    "AS keys_name,CASE WHEN left(part,1)='/' THEN substr(part,2) END AS share_name) names "
    "LEFT JOIN LATERAL (SELECT * FROM @limits@ l WHERE name=own_name LIMIT 1) own "
    "ON true LEFT JOIN LATERAL (SELECT * FROM @schema@.named_limit WHERE name=keys_name LIMIT 1) "
    "keys ON true LEFT JOIN LATERAL (SELECT * FROM @schema@.lane_share "
    "WHERE lane_id=(n.node).lane_id AND name=share_name LIMIT 1) share ON true "
    "LEFT JOIN LATERAL (SELECT * FROM @schema@.execution WHERE part IS NOT NULL AND "
    "queue_id=n.id AND eligibility_state=@queued@ "
    "ORDER BY priority DESC,created_at,partition,id LIMIT n.runs+1) run ON true";

/* With `reserves`, it also locks the first $5 free runs (early_reserve.c). */
static void subtrees_sql(const char *schema, bool reserves, struct buffer *out) {
  if (reserves) buffer_append_c(out, "WITH found AS MATERIALIZED (");
  expand(schema, subtrees_columns, out);
  if (reserves)
    buffer_append_c(out,
                    ",run.priority AS run_priority,"
                    "CASE WHEN part LIKE '$%~%' THEN split_part(part,'~',2)::int8 "
                    "ELSE run.created_at END AS run_created_at,"
                    "run.partition AS run_partition,run.id AS run_id,run.version AS run_version");
  expand(schema, subtrees_from, out);
  if (!reserves) return;
  expand(schema,
         ") SELECT *,(run_partition,run_id) IN (SELECT k.run_partition,k.run_id FROM ("
         "SELECT run_partition,run_id,run_version FROM found WHERE run_id IS NOT NULL "
         "ORDER BY run_priority DESC,run_created_at,run_partition,run_id) k,LATERAL ("
         "SELECT FROM @schema@.execution t WHERE t.partition=k.run_partition AND t.id=k.run_id "
         "AND t.version=k.run_version FOR NO KEY UPDATE SKIP LOCKED) t LIMIT $5::int8) FROM found",
         out);
}

/* Parameters: the partitions, IDs and versions of the candidates, and how many to reserve. */
static const char reserve_template[] =
    "SELECT k.ord FROM unnest($1::int4[],$2::uuid[],$3::int8[]) WITH ORDINALITY "
    "k(partition,id,version,ord),LATERAL (SELECT FROM @schema@.execution t WHERE "
    "t.partition=k.partition AND t.id=k.id AND t.version=k.version "
    "FOR NO KEY UPDATE SKIP LOCKED) t LIMIT $4::int8";

static const char merge_template[] =
    "SELECT @schema@.merge_admission($1::int4[],$2::int4[],$3::jsonb,$4::jsonb,$5::jsonb,"
    "$6::jsonb,$7::int8,$8::int8)";

#define UNLESS_TREE_CHANGED \
  " THEN true ELSE @schema@.raise_conflict('another engine changed the cached limits') END"

static const char *const templates[] = {
    [POSTGRES_RESERVE] = reserve_template,
    [POSTGRES_TREE_ADVANCE] =
        "SELECT nextval(@version@) FROM pg_advisory_xact_lock_shared(@tree_lock@)",
    [POSTGRES_TREE_START] =
        "SELECT nextval(@version@) FROM pg_try_advisory_xact_lock(@tree_lock@) got WHERE got",
    [POSTGRES_TREE_ADVANCE_OWNED] =
        ("SELECT CASE WHEN got AND nextval(@version@)=$1::int8+1" UNLESS_TREE_CHANGED
         " FROM pg_try_advisory_xact_lock(@tree_lock@) got"),
    [POSTGRES_TREE_VERIFY] =
        ("SELECT CASE WHEN pg_sequence_last_value(@version@)=$1::int8" UNLESS_TREE_CHANGED),
    [POSTGRES_MERGE] = merge_template,
};

void postgres_admission_sql(const char *schema, enum postgres_fixed_statement which,
                            struct buffer *out) {
  if (templates[which]) expand(schema, templates[which], out);
  else subtrees_sql(schema, which == POSTGRES_SUBTREES_RESERVING, out);
}
