/*
 * The SQL for packed events (event_pack.h).
 */
#include "store/postgres/event_pack.h"

#define EVENT_INFO record_infos[RECORD_KIND_event]
#define FIRST_FIELD (EVENT_INFO.fields + 1) /* after event_id */
#define FIELDS_END (EVENT_INFO.fields + EVENT_INFO.field_count)

enum event_pack_role postgres_pack_role(const struct field *f) {
  switch (f->offset) {
    case offsetof(struct event, partition):
    case offsetof(struct event, execution_id):
    case offsetof(struct event, execution_created_at):
    case offsetof(struct event, tags):
    case offsetof(struct event, lease_id):
    case offsetof(struct event, attempt_id): return PACK_LISTS;
    case offsetof(struct event, at):
    case offsetof(struct event, namespace_):
    case offsetof(struct event, lease_event):
    case offsetof(struct event, completion):
    case offsetof(struct event, revoked_by):
    case offsetof(struct event, lease_epoch):
    case offsetof(struct event, worker_id):
    case offsetof(struct event, worker_instance_id):
    case offsetof(struct event, reason):
    case offsetof(struct event, expires_at): return PACK_SHARES;
    default: return PACK_OMITS;
  }
}

static void append_table(const char *before, const char *schema, struct buffer *out) {
  buffer_append_c(out, before);
  postgres_table(out, schema, EVENT_PACK_TABLE, "");
}

static void append_id_columns(struct buffer *out) {
  for (unsigned slot = 1; slot <= EVENT_PACK_SLOTS; slot++)
    buffer_printf(out, "%sid_%u", slot > 1 ? "," : "", slot);
}

static const char *collation_of(const struct field *f) {
  return f->type == FIELD_TEXT ? " COLLATE \"C\"" : "";
}

void postgres_pack_ddl(const char *schema, struct buffer *out) {
  append_table("CREATE TABLE IF NOT EXISTS ", schema, out);
  buffer_append_c(out, "(created_from int8 NOT NULL,created_to int8 NOT NULL,");
  for (unsigned slot = 1; slot <= EVENT_PACK_SLOTS; slot++) buffer_printf(out, "id_%u int8,", slot);
  for (const struct field *f = FIRST_FIELD; f < FIELDS_END; f++)
    if (postgres_pack_role(f) != PACK_OMITS)
      buffer_printf(out, "\"%s\" %s%s%s,", f->name, postgres_type(f),
                    postgres_pack_role(f) == PACK_LISTS ? "[]" : "", collation_of(f));
  buffer_append_c(out, "PRIMARY KEY(id_1)) WITH (autovacuum_vacuum_scale_factor=0.02);\n");
  append_table("CREATE INDEX IF NOT EXISTS event_pack_created ON ", schema, out);
  buffer_append_c(out, "(created_from,created_to);\n");
  for (unsigned slot = 2; slot <= EVENT_PACK_SLOTS; slot++) {
    buffer_printf(out, "CREATE INDEX IF NOT EXISTS event_pack_id_%u", slot);
    append_table(" ON ", schema, out);
    buffer_printf(out, "(id_%u) WHERE id_%u IS NOT NULL;\n", slot, slot);
  }
}

/* ---- reading ---- */

/* The planner flattens a union only if its branches have exactly the same types. */
static void append_event_fields(const char *slot, struct buffer *out) {
  for (const struct field *f = FIRST_FIELD; f < FIELDS_END; f++) {
    enum event_pack_role role = postgres_pack_role(f);
    buffer_append_char(out, ',');
    if (role != PACK_OMITS) postgres_name(out, f->name);
    else if (postgres_default_is_null(f)) buffer_append_c(out, "NULL");
    else postgres_default(out, f);
    if (role == PACK_LISTS) buffer_printf(out, "[%s]", slot);
    if (role == PACK_OMITS)
      buffer_printf(out, "::%s%s AS \"%s\"", postgres_type(f), collation_of(f), f->name);
  }
}

/* The planner merges the indexes in order only if the branches have no WHERE of their own. */
void postgres_pack_branches(const char *schema, const char *extra_columns, struct buffer *out) {
  for (char slot[] = "1"; *slot <= '0' + EVENT_PACK_SLOTS; ++*slot) {
    buffer_printf(out, " UNION ALL SELECT id_%s", slot);
    append_event_fields(slot, out);
    buffer_printf(out, "%s,id_%s IS NOT NULL AND execution_id[%s] IS NOT NULL", extra_columns, slot,
                  slot);
    append_table(" FROM ", schema, out);
  }
}

void postgres_all_events_source(const char *schema, struct buffer *out) {
  buffer_append_c(out, "(SELECT * FROM (SELECT ");
  postgres_columns(out, RECORD_KIND_event, "event");
  buffer_append_c(out, ",true AS present FROM ");
  postgres_table(out, schema, "event", "");
  postgres_pack_branches(schema, ",NULL::int2", out);
  buffer_append_c(out, ") events WHERE present)");
}

void postgres_packed_run_source(const char *schema, const char *created_at, const char *run_id,
                                struct buffer *out) {
  buffer_append_c(out, "(SELECT (ARRAY[");
  append_id_columns(out);
  buffer_append_c(out, "])[slot] AS event_id");
  append_event_fields("slot", out);
  append_table(",NULL::int2 AS " POSTGRES_EARLIER_TAGS " FROM ", schema, out);
  /* `greatest` prevents an overflow. No pack has a negative time. */
  buffer_printf(out,
                ",unnest(array_positions(execution_id,%s)) slot WHERE %s=ANY(execution_id) AND "
                "created_from BETWEEN greatest(%s,0)-%d AND %s AND created_to>=%s OFFSET 0)",
                run_id, run_id, created_at, EVENT_PACK_SPAN_MS, created_at, created_at);
}

/* ---- writing ---- */

static void insert_sql(const char *schema, struct buffer *out) {
  struct buffer values, packs;
  unsigned param = PACK_BOUNDS;
  buffer_init(&values);
  buffer_init(&packs);
  buffer_append_c(out, "WITH l AS MATERIALIZED (");
  postgres_horizon_hold(schema, out);
  append_table(") INSERT INTO ", schema, out);
  buffer_append_c(out, "(created_from,created_to,");
  append_id_columns(out);
  for (unsigned slot = 0; slot < EVENT_PACK_SLOTS; slot++) {
    buffer_printf(&values, ",CASE WHEN first+%u<=last THEN nextval(", slot);
    postgres_event_sequence(schema, &values);
    buffer_append_c(&values, ") END");
  }
  for (const struct field *f = FIRST_FIELD; f < FIELDS_END; f++) {
    if (postgres_pack_role(f) == PACK_OMITS) continue;
    buffer_printf(out, ",\"%s\"", f->name);
    if (postgres_pack_role(f) == PACK_LISTS) {
      buffer_printf(&values, ",($%u::%s[])[first:last]", ++param, postgres_type(f));
    } else {
      buffer_printf(&values, ",\"%s\"", f->name);
      buffer_printf(&packs, ",unnest($%u::%s[]) AS \"%s\"", ++param, postgres_type(f), f->name);
    }
  }
  buffer_printf(out,
                ") SELECT created_from,created_to%s FROM l,(SELECT unnest($1::int8[]) AS first,"
                "unnest($2::int8[]) AS last,unnest($3::int8[]) AS created_from,"
                "unnest($4::int8[]) AS created_to%s) packs",
                values.ptr, packs.ptr);
  buffer_fini(&values);
  buffer_fini(&packs);
}

/* An UPDATE, without its WHERE, that keeps only the slots whose ID satisfies the comparison. */
static void append_keep_slots(const char *schema, const char *comparison, const char *operand,
                              struct buffer *out) {
  const char *separator = " SET ";
  append_table("UPDATE ", schema, out);
  for (const struct field *f = FIRST_FIELD; f < FIELDS_END; f++) {
    if (postgres_pack_role(f) != PACK_LISTS) continue;
    buffer_printf(out, "%s\"%s\"=ARRAY[", separator, f->name);
    for (unsigned slot = 1; slot <= EVENT_PACK_SLOTS; slot++)
      buffer_printf(out, "CASE WHEN id_%u%s%s THEN \"%s\"[%u] END%c", slot, comparison, operand,
                    f->name, slot, slot < EVENT_PACK_SLOTS ? ',' : ']');
    separator = ",";
  }
}

/* Selects the packs that have any of the IDs in $1. */
static void append_where_has_ids(const char *schema, struct buffer *out) {
  buffer_append_c(out, " WHERE id_1=ANY($1::int8[]");
  for (unsigned slot = 2; slot <= EVENT_PACK_SLOTS; slot++) {
    append_table("||ARRAY(SELECT id_1 FROM ", schema, out);
    buffer_printf(out, " WHERE id_%u=ANY($1::int8[]) AND id_%u IS NOT NULL)", slot, slot);
  }
  buffer_append_char(out, ')');
}

void postgres_pack_sql(const char *schema, enum postgres_fixed_statement which,
                       struct buffer *out) {
  if (which == POSTGRES_PACK_INSERT) {
    insert_sql(schema, out);
  } else if (which == POSTGRES_PACK_ERASE) {
    append_keep_slots(schema, "<>", "ALL($1::int8[])", out);
    append_where_has_ids(schema, out);
  } else {
    append_table("DELETE FROM ", schema, out);
    append_where_has_ids(schema, out);
    buffer_append_c(out, " AND array_remove(execution_id,NULL)='{}'");
  }
}

void postgres_pack_trim_sql(const char *schema, const char *last_id, struct buffer *out) {
  append_table("whole_packs AS (DELETE FROM ", schema, out);
  buffer_printf(out, " WHERE id_1<=%s AND %s>=greatest(", last_id, last_id);
  append_id_columns(out);
  buffer_append_c(out, ")),partial_packs AS (");
  append_keep_slots(schema, ">", "cut.id", out);
  buffer_printf(out, " FROM %s cut(id) WHERE id_1<=%s AND cut.id<greatest(", last_id, last_id);
  append_id_columns(out);
  buffer_append_c(out, "))");
}
