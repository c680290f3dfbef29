/*
 * Finding rows by key: see key_lookup.h.
 */
#include "store/postgres/key_lookup.h"

bool postgres_has_full_index(enum record_kind kind) {
  for (unsigned index = 0; index < INDEX_COUNT; index++) {
    const struct index_info *info = &index_infos[index];
    if (info->kind != kind || info->when != INDEX_ALWAYS) continue;
    if (!postgres_index_is_aside((enum index_id)index)) return true;
  }
  return false;
}

static void append_comparison(const struct field *f, bool as_list, struct buffer *out) {
  if (as_list) buffer_printf(out, "t.\"%s\"=ANY(ARRAY[k.\"%s\"])", f->name, f->name);
  else buffer_printf(out, "t.\"%s\"=k.\"%s\"", f->name, f->name);
}

static void append_key_condition(enum record_kind kind, bool starts_with_list, struct buffer *out) {
  const struct record_info *info = &record_infos[kind];
  for (unsigned i = 0; i < info->key_count; i++) {
    if (i) buffer_append_c(out, " AND ");
    append_comparison(&info->fields[i], starts_with_list && i == 0, out);
  }
}

void postgres_key_lookup(const char *schema, enum record_kind kind, struct buffer *out) {
  bool needs_order = postgres_has_full_index(kind);
  buffer_append_c(out, " FROM ");
  postgres_table(out, schema, record_infos[kind].name, "");
  buffer_append_c(out, " AS t WHERE ");
  append_key_condition(kind, needs_order, out);
  if (needs_order) buffer_printf(out, " ORDER BY t.\"%s\"", record_infos[kind].fields[0].name);
  /* Equal entries are ordered by position in the table, so a reused key's live version usually comes last. */
  if (needs_order && kind == RECORD_KIND_kind_key) buffer_append_c(out, " DESC");
  buffer_append_c(out, " LIMIT 1");
}

/* A concurrent update moves the row, so the statement must also check its version. */
void postgres_key_match(const char *schema, enum record_kind kind, struct buffer *out) {
  if (!postgres_has_full_index(kind)) {
    append_key_condition(kind, true, out);
    return;
  }
  buffer_append_c(out, "t.ctid=(SELECT t.ctid");
  postgres_key_lookup(schema, kind, out);
  buffer_append_char(out, ')');
}

void postgres_delete_aside(const char *schema, struct buffer *out) {
  const struct index_info *index = &index_infos[INDEX_execution_created];
  const char *table = record_infos[POSTGRES_ASIDE_KIND].name;
  buffer_append_c(out, "DELETE FROM ");
  postgres_table(out, schema, table, "_fixed");
  buffer_append_c(out, " WHERE ctid=ANY(ARRAY(SELECT f.place FROM u k,LATERAL (SELECT ctid FROM ");
  postgres_table(out, schema, table, "_fixed");
  for (unsigned i = 0; i < index->part_count; i++) {
    buffer_append_c(out, i ? " AND " : " AS t WHERE ");
    append_comparison(index->parts[i].field, i == 0, out);
  }
  buffer_printf(out, " ORDER BY t.\"%s\") f(place)))", index->parts[0].field->name);
}
