/*
 * Views for operators: `v_<kind>` shows a record with words for numbers and times as timestamps, cold
 * fields as columns.
 *
 * Generated from the record tables; the engine itself never reads a view. Secret fields are left
 * out.
 */
#include "record/worker_instance.h"
#include "store/postgres/sql.h"
#include "store/sql.h"

static void append_field(enum record_kind kind, const struct field *f, struct buffer *out) {
  char column[160];
  bool cold = (f->flags & FIELD_COLD) != 0;
  bool time = sql_is_time(f);
  const char *key = record_short_key(kind, f);
  if (key)
    snprintf(column, sizeof column, "coalesce(cold::jsonb->>'%s',cold::jsonb->>'%s')%s", f->name,
             key, time ? "::int8" : "");
  else if (cold)
    snprintf(column, sizeof column, "(cold::jsonb->>'%s')%s", f->name, time ? "::int8" : "");
  else if (strcmp(f->name, "packed_steps") == 0) /* see put_aligned_steps */
    snprintf(column, sizeof column, "ltrim(packed_steps)");
  else
    snprintf(column, sizeof column, "\"%s\"", f->name);
  if (f->type == FIELD_ENUM && !cold) sql_append_words(column, f->words, out);
  else if (time) buffer_printf(out, "to_timestamp(nullif(%s,0)/1000.0)", column);
  else buffer_append_c(out, field_is_worker_instance(f) ? SQL_WORKER_INSTANCE_ID : column);
  buffer_printf(out, " AS \"%s\"", f->name);
}

/* The execution a record belongs to, as the product spells it: `{fp:N}:uuid`. */
static void append_execution_id(const struct field *f, struct buffer *out) {
  buffer_printf(out, "'{fp:'||\"partition\"||'}:'||\"%s\" AS \"%s\"", f->name, f->name);
}

static void append_all_policies(const char *schema, struct buffer *out) {
  const struct field *id = record_field(RECORD_KIND_execution, TEXT_LIT("shared_policy"));
  buffer_append_c(out, "(SELECT \"partition\",execution_id,\"json\",\"version\" FROM ");
  postgres_table(out, schema, "policy", "");
  buffer_append_c(out, " UNION ALL SELECT x.\"partition\",x.id,p.\"json\",p.\"version\" FROM ");
  postgres_table(out, schema, "execution", "");
  buffer_append_c(out, " x JOIN ");
  postgres_table(out, schema, "shared_policy", "");
  buffer_printf(out, " p ON p.id=(x.cold::jsonb->>'%s')::int8) policies",
                record_short_key(RECORD_KIND_execution, id));
}

static void append_all_steps(const char *schema, struct buffer *out) {
  static const struct sql_pack_dialect dialect = {
      {"(p->>", ")"}, {"(p->>", ")::int8"}, {"convert_to(p->>", ",'UTF8')"}};
  const struct postgres_layout *l = postgres_layout(RECORD_KIND_step);
  buffer_append_c(out, "(SELECT ");
  for (unsigned i = 0; i < l->hot_count; i++) buffer_printf(out, "\"%s\",", l->hot[i]->name);
  buffer_append_c(out, "\"version\",cold FROM ");
  postgres_table(out, schema, "step", "");
  buffer_append_c(out, " UNION ALL SELECT ");
  for (unsigned i = 0; i < l->hot_count; i++) {
    sql_append_packed_step(l->hot[i], &dialect, out);
    buffer_append_char(out, ',');
  }
  buffer_append_c(out, SQL_PACKED_STEP_VERSION_AND_COLD " FROM ");
  postgres_table(out, schema, "execution", "");
  buffer_append_c(out, " x,jsonb_array_elements(x.packed_steps::jsonb) p) steps");
}

void postgres_view_ddl(const char *schema, enum record_kind kind, struct buffer *out) {
  const struct record_info *info = &record_infos[kind];
  const struct field *partition = record_field(kind, TEXT_LIT("partition"));
  buffer_append_c(out, "CREATE VIEW ");
  postgres_name(out, schema);
  buffer_printf(out, ".\"v_%s\" AS SELECT ", info->name);
  const char *glue = "";
  for (unsigned i = 0; i < info->field_count; i++) {
    const struct field *f = &info->fields[i];
    if (f == partition || (f->flags & FIELD_SECRET)) continue;
    buffer_append_c(out, glue);
    glue = ",\n  ";
    bool execution =
        f->type == FIELD_UUID && (strcmp(f->name, "execution_id") == 0 ||
                                  (kind == RECORD_KIND_execution && strcmp(f->name, "id") == 0));
    if (execution && partition) append_execution_id(f, out);
    else append_field(kind, f, out);
    if (execution && kind == RECORD_KIND_execution) {
      buffer_append_c(out, glue);
      struct buffer queues;
      buffer_init(&queues);
      postgres_table(&queues, schema, "queue", "");
      sql_append_public_state((const char *)queues.ptr, out);
      buffer_fini(&queues);
    }
  }
  if (info->tag != RECORD_TAG_LOG) buffer_append_c(out, ",\n  \"version\"");
  buffer_append_c(out, " FROM ");
  if (kind == RECORD_KIND_policy) append_all_policies(schema, out);
  else if (kind == RECORD_KIND_step) append_all_steps(schema, out);
  else if (kind == RECORD_KIND_event) postgres_tag_events_source(schema, out);
  else postgres_read_source(out, schema, kind);
  if (kind == RECORD_KIND_named_limit) buffer_append_c(out, " limits");
  buffer_append_c(out, ";\n");
}
