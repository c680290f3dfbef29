/*
 * The SQL for rows that stand for the events of several tags (record/tag_events.h).
 */
#include "record/tag_events.h"

#include "store/postgres/event_pack.h"

/* Concurrent writers can interleave their IDs. Every event then gets its own row, so that rows stay in event order. */
void postgres_tag_events_insert(const char *schema, struct buffer *out) {
  const struct postgres_shape *shape = &postgres_layout(RECORD_KIND_event)->shapes[POSTGRES_ROW];
  char type[POSTGRES_NAME_MAX + 1];
  postgres_type_name(RECORD_KIND_event, POSTGRES_ROW, type);
  buffer_append_c(out, "WITH l AS MATERIALIZED (");
  postgres_horizon_hold(schema, out);
  buffer_append_c(out, "),numbered AS MATERIALIZED (SELECT r.*,nextval(");
  postgres_event_sequence(schema, out);
  buffer_append_c(out, ") AS id FROM l,unnest($1::int2[],$2::");
  postgres_table(out, schema, type, "");
  buffer_append_c(out,
                  "[]) r(earlier)),ids AS MATERIALIZED (SELECT max(id)-min(id)<count(*) "
                  "AS consecutive FROM numbered) INSERT INTO ");
  postgres_table(out, schema, "event", "");
  buffer_append_c(out, "(event_id," POSTGRES_EARLIER_TAGS);
  for (unsigned i = 0; i < shape->count; i++) buffer_printf(out, ",\"%s\"", shape->fields[i]->name);
  buffer_append_c(out, ") SELECT id,CASE WHEN consecutive AND earlier>0 THEN earlier END");
  for (unsigned i = 0; i < shape->count; i++) buffer_printf(out, ",\"%s\"", shape->fields[i]->name);
  buffer_append_c(out, " FROM ids,numbered WHERE earlier>=0 OR NOT consecutive");
}

static void append_earlier_column(const struct field *f, unsigned distance, struct buffer *out) {
  bool is_key = f->offset == offsetof(struct event, tag_key);
  if (f->offset == offsetof(struct event, event_id)) buffer_printf(out, "event_id-%u,", distance);
  else if (is_key || f->offset == offsetof(struct event, tag_value))
    buffer_printf(out,
                  "(SELECT %s COLLATE \"C\" FROM json_each_text(tags::json) WHERE key<tag_key "
                  "ORDER BY key COLLATE \"C\" DESC OFFSET %u LIMIT 1),",
                  is_key ? "key" : "value", distance - 1);
  else buffer_printf(out, "\"%s\",", f->name);
}

/* Users follow the log by event_id, so each branch of the union has an index on its IDs. The planner merges those
 * indexes in order only if the branches have no WHERE of their own. */
void postgres_tag_events_source(const char *schema, struct buffer *out) {
  const struct postgres_layout *layout = postgres_layout(RECORD_KIND_event);
  buffer_append_c(out, "(SELECT ");
  for (unsigned i = 0; i < layout->hot_count; i++)
    buffer_printf(out, "\"%s\",", layout->hot[i]->name);
  buffer_append_c(out, "true AS present FROM ");
  postgres_table(out, schema, "event", "");
  for (unsigned distance = 1; distance <= TAG_EVENTS_EARLIER_MAX; distance++) {
    buffer_append_c(out, " UNION ALL SELECT ");
    for (unsigned i = 0; i < layout->hot_count; i++)
      append_earlier_column(layout->hot[i], distance, out);
    buffer_printf(out, POSTGRES_EARLIER_TAGS ">=%u FROM ", distance);
    postgres_table(out, schema, "event", "");
  }
  postgres_pack_branches(schema, "", out);
  buffer_append_c(out, ") events WHERE present");
}
