/*
 * Stores and finds record layout descriptions in the meta table, and converts entries record by record.
 *
 * Runs only while a store is being opened. Entries of this program's own layout are never touched.
 */
#include "store/sqlite/entry_upgrade.h"

#include "store/sqlite/entry.h"

#include <inttypes.h>

/* ---- descriptions in the meta table ---- */

static int prepare_for_layout(sqlite3 *db, const char *sql, uint64_t id, sqlite3_stmt **out) {
  char name[32];
  snprintf(name, sizeof name, "redo_layout_%016" PRIx64, id);
  int code = sqlite3_prepare_v2(db, sql, -1, out, NULL);
  return code ? code : sqlite3_bind_text(*out, 1, name, -1, SQLITE_TRANSIENT);
}

/* The description is absent if the database lacks it. */
static enum ff_rc load_description(struct sqlite_store *s, uint64_t id, struct arena *arena,
                                   struct ff_str *out, struct ff_error *e) {
  sqlite3_stmt *st = NULL;
  *out = (struct ff_str){0};
  int code = prepare_for_layout(s->db, "SELECT value FROM meta WHERE name=?1", id, &st);
  if (!code && sqlite3_step(st) == SQLITE_ROW)
    *out = arena_text(arena, ff_text((const char *)sqlite3_column_text(st, 0)));
  int last = sqlite3_finalize(st);
  if (!code) code = last;
  return code ? sqlite_error(s, s->db, code, "read the layout of the redo log", e) : FF_OK;
}

static int insert_own_description(sqlite3 *db) {
  struct buffer description;
  sqlite3_stmt *st = NULL;
  buffer_init(&description);
  entry_layout_describe(&description);
  int code =
      prepare_for_layout(db, "INSERT OR REPLACE INTO meta VALUES(?1,?2)", entry_layout_id(), &st);
  if (!code) code = sqlite3_bind_text(st, 2, description.ptr, (int)description.len, SQLITE_STATIC);
  if (!code) (void)sqlite3_step(st);
  int last = sqlite3_finalize(st);
  buffer_fini(&description);
  return code ? code : last;
}

static bool describes(struct ff_str description, uint64_t id) {
  return text_present(description) && hash_fnv1a64(description.ptr, description.len) == id;
}

enum ff_rc entry_layout_save(struct sqlite_session *session, struct ff_error *e) {
  struct arena arena;
  struct ff_str stored;
  arena_init(&arena);
  enum ff_rc rc = load_description(session->store, entry_layout_id(), &arena, &stored, e);
  bool is_saved = describes(stored, entry_layout_id());
  arena_fini(&arena);
  if (rc || is_saved) return rc;
  int code = sqlite_write_beside(session, insert_own_description);
  return code
             ? sqlite_error(session->store, session->db, code, "save the layout of the redo log", e)
             : FF_OK;
}

/* ---- converting ---- */

static bool read_bytes(struct ff_bytes *rest, void *out, size_t size) {
  if (rest->len < size) return false;
  memcpy(out, rest->ptr, size);
  *rest = (struct ff_bytes){(const char *)rest->ptr + size, rest->len - size};
  return true;
}

static size_t padded_size(uint32_t size) { return ((size_t)size + 7) / 8 * 8; }

static bool convert_record(const struct entry_layout *layout, enum record_kind kind,
                           struct ff_bytes *rest, struct arena *arena, struct buffer *out) {
  struct packed head;
  struct ff_bytes peek = *rest;
  if (!read_bytes(&peek, &head, sizeof head) || head.size < sizeof head) return false;
  if (padded_size(head.size) > rest->len) return false;
  struct packed *stored = arena_alloc(arena, padded_size(head.size));
  (void)read_bytes(rest, stored, padded_size(head.size));
  const void *record = entry_layout_unpack(layout, kind, stored, arena);
  if (!record) return false;
  struct pack_plan plan;
  pack_measure(kind, record, &plan);
  struct packed *packed = arena_zalloc(arena, padded_size(plan.size));
  pack_write(kind, record, &plan, packed);
  buffer_append(out, packed, padded_size(plan.size));
  arena_reset(arena);
  return true;
}

static bool convert_write(const struct entry_layout *layout, struct ff_bytes *rest,
                          struct arena *arena, struct buffer *out) {
  struct entry_write write;
  if (!read_bytes(rest, &write, sizeof write) || write.kind > RECORD_DELETE) return false;
  enum record_kind kind = entry_layout_kind(layout, write.record_kind);
  if (kind == RECORD_KIND_COUNT) return false;
  write.record_kind = (uint8_t)kind;
  buffer_append(out, &write, sizeof write);
  return convert_record(layout, kind, rest, arena, out);
}

bool entry_convert(const struct entry_layout *layout, struct ff_bytes entry, struct buffer *out) {
  struct entry_head head;
  if (!read_bytes(&entry, &head, sizeof head)) return false;
  head.layout = entry_layout_id();
  buffer_append(out, &head, sizeof head);
  struct arena arena;
  arena_init(&arena);
  bool ok = true;
  for (uint32_t i = 0; ok && i < head.write_count; i++)
    ok = convert_write(layout, &entry, &arena, out);
  for (uint32_t i = 0; ok && i < head.event_count; i++)
    ok = convert_record(layout, RECORD_KIND_event, &entry, &arena, out);
  arena_fini(&arena);
  return ok && entry.len == 0;
}

/* ---- the upgrader ---- */

void entry_upgrader_init(struct entry_upgrader *upgrader, struct sqlite_store *store) {
  *upgrader = (struct entry_upgrader){.store = store};
  arena_init(&upgrader->arena);
  buffer_init(&upgrader->converted);
}

void entry_upgrader_fini(struct entry_upgrader *upgrader) {
  arena_fini(&upgrader->arena);
  buffer_fini(&upgrader->converted);
}

static enum ff_rc select_layout(struct entry_upgrader *upgrader, uint64_t id, struct ff_error *e) {
  if (upgrader->layout && upgrader->layout_id == id) return FF_OK;
  struct ff_str description;
  TRY(load_description(upgrader->store, id, &upgrader->arena, &description, e));
  if (!describes(description, id)) description = entry_layout_released(id);
  if (!text_present(description))
    return error_set(e, FF_CODE_unavailable,
                     "%s: the redo log has writes from an unknown build of FlowFabric (record "
                     "layout %016" PRIx64 "); open the store once with that build to recover them",
                     upgrader->store->target.path, id);
  upgrader->layout_id = id;
  return entry_layout_parse(description, &upgrader->arena, &upgrader->layout, e);
}

enum ff_rc entry_upgrade(struct entry_upgrader *upgrader, struct ff_bytes *entry,
                         struct ff_error *e) {
  struct entry_head head = {0};
  struct ff_bytes peek = *entry;
  if (read_bytes(&peek, &head, sizeof head) && head.layout == entry_layout_id()) return FF_OK;
  TRY(select_layout(upgrader, head.layout, e));
  buffer_clear(&upgrader->converted);
  if (!entry_convert(upgrader->layout, *entry, &upgrader->converted))
    return error_set(e, FF_CODE_corruption,
                     "%s: an entry of the redo log is corrupt; restore the store from a backup",
                     upgrader->store->target.path);
  *entry = (struct ff_bytes){upgrader->converted.ptr, upgrader->converted.len};
  return FF_OK;
}
