/*
 * Marks of copies, as settings: see mark.h.
 */
#include "store/mark.h"

#include "base/error.h"
#include "store/calls.h"
#include "store/shard_layout.h"

static bool has_prefix(struct ff_str name, const char *prefix) {
  return name.len >= strlen(prefix) && memcmp(name.ptr, prefix, strlen(prefix)) == 0;
}

bool mark_is(enum record_kind kind, const void *record) {
  if (kind != RECORD_KIND_setting) return false;
  struct ff_str name = ((const struct setting *)record)->name;
  return has_prefix(name, MARK_PREFIX) || has_prefix(name, ENGINE_ROW_PREFIX) ||
         text_equal_c(name, SHARD_LAYOUT_SETTING);
}

static enum ff_rc load(struct store_session *session, enum mark_place place, struct arena *arena,
                       const struct setting **out, struct ff_error *e) {
  struct setting key;
  int64_t now;
  record_init(RECORD_KIND_setting, &key);
  key.name = ff_text(mark_names[place]);
  struct record_get get = {.kind = RECORD_KIND_setting, .key = &key};
  TRY(store_fetch(session, arena, &get, 1, NULL, 0, &now, e));
  *out = get.record;
  if (!get.unreadable) return FF_OK;
  if (e) *e = *get.unreadable;
  return get.unreadable->rc;
}

enum ff_rc mark_read(struct store_session *session, enum mark_place place, struct mark *out,
                     struct ff_error *e) {
  const struct setting *setting;
  struct arena arena;
  arena_init(&arena);
  enum ff_rc rc = load(session, place, &arena, &setting, e);
  *out = (struct mark){.state = MARK_NONE};
  if (!rc && setting) rc = mark_parse(setting->value, out, e);
  arena_fini(&arena);
  return rc;
}

static enum ff_rc put(struct store_session *writer, enum mark_place place,
                      const struct setting *stored, const struct mark *mark, struct ff_error *e) {
  struct setting next;
  char value[MARK_VALUE_MAX];
  record_init(RECORD_KIND_setting, &next);
  if (stored) next = *stored;
  uint64_t base = next.head.version;
  next.name = ff_text(mark_names[place]);
  mark_format(mark, value);
  next.value = ff_text(value);
  next.head.version++;
  struct record_write write = {mark->state == MARK_NONE ? RECORD_DELETE
                              : stored                 ? RECORD_UPDATE
                                                       : RECORD_INSERT,
                              RECORD_KIND_setting, &next, base};
  struct store_group group = {
      .changes.writes = &write, .changes.write_count = 1, .changes.valid_until = INT64_MAX};
  bool nothing = mark->state == MARK_NONE && !stored;
  TRY(store_apply(writer, &group, nothing ? 0 : 1, e));
  if (nothing || group.outcome == STORE_APPLIED) return FF_OK;
  return error_set(e, FF_CODE_store_busy,
                   "another move is in progress on this store; wait for it to finish");
}

enum ff_rc mark_write(struct store_session *writer, enum mark_place place, const struct mark *mark,
                      struct ff_error *e) {
  const struct setting *stored;
  struct arena arena;
  arena_init(&arena);
  enum ff_rc rc = load(writer, place, &arena, &stored, e);
  if (!rc) rc = put(writer, place, stored, mark, e);
  enum ff_rc ended = rc ? store_apply(writer, NULL, 0, NULL) : FF_OK;
  (void)ended; /* what went wrong first is what is told */
  arena_fini(&arena);
  return rc;
}

enum ff_rc mark_check(struct store_session *session, struct ff_error *e) {
  for (unsigned place = 0; place < MARK_PLACES; place++) {
    struct mark mark;
    TRY(mark_read(session, (enum mark_place)place, &mark, e));
    TRY(mark_reject(&mark, e));
  }
  return FF_OK;
}
