/*
 * Views for operators: `v_<kind>` shows a record with words for numbers, ids and times as text,
 * cold fields as columns.
 *
 * Generated from the record tables; the engine itself never reads a view. Secret fields are left
 * out. Every connection holds the views in memory, parsed, so they are short, and what only the engine
 * understands has none.
 */
#include "record/worker_instance.h"
#include "store/sql.h"
#include "store/sqlite/connection.h"

bool sqlite_has_view(enum record_kind kind) {
  switch (kind) {
    case RECORD_KIND_payload:
    case RECORD_KIND_result:
    case RECORD_KIND_step_result:
    case RECORD_KIND_policy:
    case RECORD_KIND_shared_policy:
    case RECORD_KIND_idempotency:
    case RECORD_KIND_kind_key:
    case RECORD_KIND_tag_row:
    case RECORD_KIND_requirement_set:
    case RECORD_KIND_setting:
    case RECORD_KIND_token_key:
    case RECORD_KIND_audit_entry:
    case RECORD_KIND_signal_dedup:
    case RECORD_KIND_suspend_replay:
    case RECORD_KIND_cascade_backlog:
    case RECORD_KIND_pending_cancel_group:
    case RECORD_KIND_cancel_backlog:
    case RECORD_KIND_pending_cancel:
    case RECORD_KIND_budget_dedup:
    case RECORD_KIND_erasure:
    case RECORD_KIND_deleted_parent:
    case RECORD_KIND_incomplete_undo:
    case RECORD_KIND_submission:
    case RECORD_KIND_published_event:
    case RECORD_KIND_event_topic:
    case RECORD_KIND_event_delivery:
    case RECORD_KIND_event_relay:
    case RECORD_KIND_event_receipt:
    case RECORD_KIND_event_listener:
    case RECORD_KIND_subject_run:
    case RECORD_KIND_event_subscription:
    case RECORD_KIND_shard_notice:
    case RECORD_KIND_quota_window:
    case RECORD_KIND_quota_admission: return false;
    default: return true;
  }
}

static const char *source(enum record_kind kind, const struct field *f, char out[128]) {
  const char *key = record_short_key(kind, f);
  if (key)
    snprintf(out, 128, "ifnull(json_extract(cold,'$.%s'),json_extract(cold,'$.%s'))", f->name, key);
  else if (f->flags & FIELD_COLD) snprintf(out, 128, "json_extract(cold,'$.%s')", f->name);
  else snprintf(out, 128, "%s", f->name);
  return out;
}

static void append_uuid(const char *column, struct buffer *out) {
  /* 8-4-4-4-12 from the 32 hex digits */
  static const int starts[] = {1, 9, 13, 17, 21}, lengths[] = {8, 4, 4, 4, 12};
  buffer_printf(out, "CASE WHEN %s IS NOT NULL THEN lower(printf('%%s-%%s-%%s-%%s-%%s'", column);
  for (int i = 0; i < 5; i++)
    buffer_printf(out, ",substr(hex(%s),%d,%d)", column, starts[i], lengths[i]);
  buffer_append_c(out, ")) END");
}

static void append_field(enum record_kind kind, const struct field *f, struct buffer *out) {
  char column[128];
  source(kind, f, column);
  bool cold = (f->flags & FIELD_COLD) != 0;
  if (f->type == FIELD_UUID && !cold) append_uuid(column, out);
  else if (f->type == FIELD_ENUM && !cold) sql_append_words(column, f->words, out);
  else if (sql_is_time(f))
    buffer_printf(out, "strftime('%%Y-%%m-%%dT%%H:%%M:%%fZ',nullif(%s,0)/1000.0,'unixepoch')",
                  column);
  else if (field_is_worker_instance(f))
    buffer_append_c(out, "CAST(" SQL_WORKER_INSTANCE_ID " AS TEXT)"); /* keeps the affinity */
  else buffer_append_c(out, column);
  buffer_printf(out, " AS %s", f->name);
}

/* The execution a record belongs to, as the product spells it: `{fp:N}:uuid`. */
static void append_execution_id(const char *partition, const struct field *f, struct buffer *out) {
  buffer_printf(out, "'{fp:'||%s||'}:'||", partition);
  append_uuid(f->name, out);
  buffer_printf(out, " AS %s", f->name);
}

static void append_all_steps(struct buffer *out) {
  static const struct sql_pack_dialect dialect = {
      {"json_extract(p.value,'$[", "]')"},
      {"CAST(json_extract(p.value,'$[", "]')AS INTEGER)"},
      {"CAST(json_extract(p.value,'$[", "]')AS BLOB)"}};
  const struct sqlite_layout *layout = sqlite_layout(RECORD_KIND_step);
  buffer_append_c(out, "(SELECT ");
  for (unsigned i = 0; i < layout->hot_count; i++) buffer_printf(out, "%s,", layout->hot[i]->name);
  buffer_append_c(out, "version,cold FROM step UNION ALL SELECT ");
  for (unsigned i = 0; i < layout->hot_count; i++) {
    sql_append_packed_step(layout->hot[i], &dialect, out);
    buffer_append_char(out, ',');
  }
  buffer_append_c(out, SQL_PACKED_STEP_VERSION_AND_COLD);
  buffer_append_c(out, " FROM execution x,json_each(x.packed_steps) p)");
}

void sqlite_view_ddl(enum record_kind kind, struct buffer *out) {
  const struct record_info *info = &record_infos[kind];
  const struct field *partition = record_field(kind, TEXT_LIT("partition"));
  buffer_printf(out, "CREATE VIEW v_%s AS SELECT ", info->name);
  const char *glue = "";
  for (unsigned i = 0; i < info->field_count; i++) {
    const struct field *f = &info->fields[i];
    if (f == partition || (f->flags & FIELD_SECRET)) continue;
    buffer_append_c(out, glue);
    glue = ",\n  ";
    bool execution =
        f->type == FIELD_UUID && (strcmp(f->name, "execution_id") == 0 ||
                                  (kind == RECORD_KIND_execution && strcmp(f->name, "id") == 0));
    if (execution && partition) append_execution_id(partition->name, f, out);
    else append_field(kind, f, out);
    if (execution && kind == RECORD_KIND_execution) {
      buffer_append_c(out, glue);
      sql_append_public_state("queue", out);
    }
  }
  if (info->tag != RECORD_TAG_LOG) buffer_append_c(out, ",\n  version");
  buffer_append_c(out, " FROM ");
  if (kind == RECORD_KIND_step) append_all_steps(out);
  else buffer_append_c(out, info->name);
  buffer_append_c(out, ";\n");
}
