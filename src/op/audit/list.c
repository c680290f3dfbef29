/*
 * list_audit_entries: pages through the audit log, newest first.
 */
#include "base/caller.h"
#include "op/execution/execution.h"

enum { PAGE_DEFAULT = 100, PAGE_MAX = 1000, EXAMINED_MAX = 5000 };

struct query {
  struct exec_id run;
  struct uuid cursor;
  uint32_t limit;
};

static enum ff_rc prepare(const struct op_config *config, const void *args, void *prep,
                          struct arena *arena, struct ff_error *e) {
  const struct ff_list_audit_entries_args *a = args;
  struct query *query = prep;
  (void)arena;
  if (text_present(a->execution_id))
    TRY(exec_id_parse(a->execution_id, "execution_id", config->flow_partitions, &query->run, e));
  if (a->cursor.len) TRY(uuid_parse_field(a->cursor, "cursor", &query->cursor, e));
  if (a->limit > PAGE_MAX)
    return error_field(e, FF_CODE_invalid_input, "limit", "must be at most %d, got %u", PAGE_MAX,
                       a->limit);
  query->limit = a->limit ? a->limit : PAGE_DEFAULT;
  return text_check(a->actor, "actor", ACTOR_MAX_BYTES, e);
}

static struct ff_audit_entry view_entry(struct tx *tx, const struct audit_entry *entry) {
  struct ff_audit_entry view = {.at = entry->recorded_at,
                                .actor = entry->actor,
                                .action = entry->operation,
                                .subject = entry->subject,
                                .details = tags_decode(tx_arena(tx), entry->details)};
  uuid_format_id(entry->id, &view.id);
  if (!uuid_is_nil(entry->run_id))
    exec_id_format((struct exec_id){entry->run_partition, entry->run_id}, &view.execution_id);
  return view;
}

static enum index_id choose_index(const struct ff_list_audit_entries_args *a) {
  if (a->execution_id.len) return INDEX_audit_by_run;
  return a->actor.len ? INDEX_audit_by_actor : INDEX_audit_by_time;
}

static enum ff_rc run(struct tx *tx, const void *args, const void *prep, void *result,
                      struct ff_error *e) {
  const struct ff_list_audit_entries_args *a = args;
  const struct query *query = prep;
  struct ff_list_audit_entries_result *out = result;
  struct audit_entry from = {.id = query->cursor, .actor = a->actor, .run_id = query->run.uuid};
  struct ff_audit_entry *items = ARENA_ARRAY(tx_arena(tx), struct ff_audit_entry, query->limit);
  struct uuid last = query->cursor;
  struct tx_scan scan;
  (void)e;
  out->entries.items = items;
  TRY(tx_scan_open_backwards(tx, choose_index(a), &from, a->cursor.len > 0, query->limit + 1,
                             &scan));
  for (uint32_t examined = 0;; examined++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct audit_entry *entry = record;
    if (!entry) return FF_OK;
    if (out->entries.count == query->limit || examined == EXAMINED_MAX) break;
    last = entry->id;
    if (a->execution_id.len && entry->run_partition != query->run.partition) continue;
    if (a->actor.len && !text_equal(a->actor, entry->actor)) continue;
    items[out->entries.count++] = view_entry(tx, entry);
  }
  struct ff_id cursor;
  uuid_format_id(last, &cursor);
  out->next_cursor = arena_text(tx_arena(tx), ff_text(cursor.text));
  return FF_OK;
}

const struct op_code op_code_list_audit_entries = {sizeof(struct query), prepare, NULL, run};
