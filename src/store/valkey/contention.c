/*
 * Calls of the functions in contention.lua: see contention.h.
 */
#include "store/valkey/contention.h"

enum { CONTENTION_LASTS_US = 5000000 };
enum { SMALL_FETCH_ROWS = 64, SLOW_FETCH_US = 1500, SLOW_FETCHES_IF_DISTANT = 8 };
#define EXACT_IN_LUA (INT64_C(1) << 51)

static void note_contention(struct valkey_store *s) {
  s->contended_until_us = clock_monotonic_us() + CONTENTION_LASTS_US;
}

static void put_text(struct valkey_session *c, struct ff_str text) {
  valkey_word(&c->words, text.len ? text.ptr : "", text.len);
}

static void put_row_key(struct valkey_session *c, enum record_kind kind, const void *record) {
  size_t prefix = c->store->names.kinds[kind].len;
  struct ff_str key = valkey_row_key(&c->store->names, kind, record, &c->scratch);
  valkey_word(&c->words, key.ptr + prefix, key.len - prefix);
}

/* ---- the schema, as JSON for records.lua ---- */

static const char *lua_type(const struct field *f) {
  switch (f->type) {
    case FIELD_U8: return "u1";
    case FIELD_I32: return "i4";
    case FIELD_I64: return "i8";
    case FIELD_IDX: return "x";
    case FIELD_UUID: return "id";
    case FIELD_TEXT:
    case FIELD_BYTES: return "s";
    default: return "u4";
  }
}

static void describe_index(struct ff_str key, const struct index_info *info, struct buffer *out) {
  buffer_printf(out, "{\"key\":\"" TEXT_FMT "\",", TEXT_ARG(key));
  if (info->when == INDEX_SET) buffer_printf(out, "\"when\":\"%s\",", info->when_field->name);
  buffer_append_c(out, "\"parts\":[");
  for (unsigned i = 0; i < info->part_count; i++)
    buffer_printf(out, "%s[\"%s\",\"%s\"%s]", i ? "," : "", info->parts[i].field->name,
                  lua_type(info->parts[i].field), info->parts[i].descending ? ",1" : "");
  buffer_append_c(out, "]}");
}

/* A field that only a newer release knows is named by its number, so that it is written back. */
static void describe_kind(const struct valkey_store *s, enum record_kind kind, struct buffer *out) {
  static const char *const shapes[] = {
      [VALKEY_SHAPE_NUMBER] = "u4", [VALKEY_SHAPE_UUID] = "id", [VALKEY_SHAPE_OCTETS] = "s"};
  const struct valkey_layout *layout = &valkey_schema(s)->layouts.kinds[kind];
  const struct record_info *info = &record_infos[kind];
  INVARIANT(info->field_count <= VALKEY_OVERFLOW); /* records.lua doesn't know the wrappers */
  buffer_printf(out, "\"%s\":{\"prefix\":\"" TEXT_FMT "\",\"fields\":[", info->name,
                TEXT_ARG(s->names.kinds[kind]));
  for (unsigned number = 0; number < layout->field_count; number++) {
    unsigned at = layout->field_of[number];
    if (number) buffer_append_char(out, ',');
    if (at >= VALKEY_FIELDS_MAX)
      buffer_printf(out, "[\"%u\",\"%s\"]", number, shapes[at - VALKEY_FIELDS_MAX]);
    else buffer_printf(out, "[\"%s\",\"%s\"]", info->fields[at].name, lua_type(&info->fields[at]));
  }
  buffer_append_c(out, "],\"indexes\":[");
  for (unsigned i = 0; i < s->names.index_counts[kind]; i++) {
    enum index_id index = s->names.indexes_of[kind][i];
    if (i) buffer_append_char(out, ',');
    describe_index(s->names.indexes[index], &index_infos[index], out);
  }
  buffer_append_c(out, "]},");
}

static void put_schema(struct valkey_session *c) {
  const struct valkey_names *names = &c->store->names;
  buffer_clear(&c->body);
  buffer_append_char(&c->body, '{');
  for (unsigned kind = 0; kind < RECORD_KIND_COUNT; kind++)
    if (record_is_of_admission(kind)) describe_kind(c->store, kind, &c->body);
  buffer_printf(&c->body,
                "\"runs\":\"%s\",\"queued\":\"%s\",\"children\":\"%s\",\"closed\":\"%s\","
                "\"throttled\":\"%s\"}",
                names->kinds[RECORD_KIND_execution].ptr, names->indexes[INDEX_execution_queued].ptr,
                names->indexes[INDEX_queue_inside].ptr, names->indexes[INDEX_queue_closed].ptr,
                names->indexes[INDEX_step_throttled].ptr);
  put_text(c, buffer_text(&c->body));
}

/* ---- loading ---- */

bool valkey_scan_contends(const struct valkey_session *c, const struct record_scan *s) {
  bool offers_runs = s->index == INDEX_execution_eligible || s->index == INDEX_execution_ready;
  return s->subtrees || s->reservation || (c->contends && offers_runs);
}

static void ask_for_subtrees(struct valkey_session *c, const struct record_subtrees *request) {
  valkey_call(c->store, VALKEY_READ_SUBTREES, 1, &c->words);
  put_text(c, c->store->names.fixed[VALKEY_MARK]);
  put_schema(c);
  for (uint32_t i = 0; i < request->root_count; i++) {
    valkey_word(&c->words, &request->roots[i].id, sizeof(struct uuid));
    put_text(c, request->roots[i].only);
    valkey_word_number(&c->words, request->roots[i].runs);
  }
}

static void ask_to_reserve(struct valkey_session *c, const struct record_scan *s, uint32_t limit) {
  const struct valkey_names *names = &c->store->names;
  const struct record_reservation *r = s->reservation;
  valkey_call(c->store, r ? VALKEY_RESERVE_RUNS : VALKEY_RESERVE_RANGE, r ? 1 : 2, &c->words);
  put_text(c, names->fixed[VALKEY_RESERVED]);
  if (!r) put_text(c, names->indexes[s->index]);
  valkey_word_id(&c->words, c->store->token);
  put_text(c, names->kinds[RECORD_KIND_execution]);
  valkey_word_number(&c->words, r ? r->wanted : limit);
  for (uint32_t i = 0; r && i < r->count; i++) {
    put_row_key(c, RECORD_KIND_execution, r->candidates[i]);
    valkey_word_id(&c->words, r->candidates[i]->head.version);
  }
  if (r) return;
  buffer_clear(&c->low);
  buffer_clear(&c->high);
  valkey_range(s, &c->low, &c->high);
  put_text(c, buffer_text(&c->low));
  put_text(c, buffer_text(&c->high));
}

void valkey_contention_ask(struct valkey_session *c, const struct record_scan *s, uint32_t limit) {
  if (s->subtrees) ask_for_subtrees(c, s->subtrees);
  else ask_to_reserve(c, s, limit);
  valkey_words_flush(&c->words, &c->request);
}

static int64_t integer_at(const struct valkey_reply *list, uint32_t position) {
  const struct valkey_reply *item = valkey_item(list, position);
  return valkey_is(item, VALKEY_INTEGER, 0) ? item->integer : -1;
}

/* An answer has its type, its limit, its rows and its key. One that can't be read is left to the walk's own loads. */
static void read_answer(const struct valkey_reply *answer, const struct valkey_range_reader *reader,
                        struct record_subtrees *out) {
  static const enum index_id indexes[] = {INDEX_queue_inside, INDEX_execution_queued,
                                          INDEX_walk_named_limit, INDEX_walk_lane_share};
  int64_t type = integer_at(answer, 0);
  const struct valkey_reply *rows = valkey_item(answer, 2);
  if (type < 0 || type >= (int64_t)ARRAY_LEN(indexes) || !valkey_is(rows, VALKEY_ARRAY, 0)) return;
  struct record_scan scan = {.index = indexes[type], .limit = (uint32_t)integer_at(answer, 1)};
  struct ff_str name = arena_text(reader->arena, valkey_text(valkey_item(answer, 3)));
  struct ff_str lane = arena_text(reader->arena, valkey_text(valkey_item(answer, 4)));
  struct uuid id = {{0}};
  if (name.len == sizeof id) memcpy(&id, name.ptr, sizeof id);
  const void *keys[] = {&(struct queue){.around = id}, &(struct execution){.queue_id = id},
                        &(struct named_limit){.name = name},
                        &(struct lane_share){.lane_id = lane, .name = name}};
  enum record_kind kind = index_infos[scan.index].kind;
  scan.from = record_clone(kind, keys[type], reader->arena);
  struct ff_error ignored;
  if (reader->read(reader->user, &scan, scan.limit, rows, &ignored) || scan.unreadable_count)
    return;
  if (scan.index != INDEX_WALK(kind)) out->scans[out->scan_count++] = scan;
  else
    out->gets[out->get_count++] =
        (struct record_get){kind, scan.from, scan.count ? scan.records[0] : NULL};
}

enum ff_rc valkey_contention_read(struct valkey_session *c, struct record_scan *s, uint32_t limit,
                                  const struct valkey_reply *reply,
                                  const struct valkey_range_reader *reader, struct ff_error *e) {
  const struct valkey_reply *list = valkey_item(reply, 1);
  if (!valkey_is(list, VALKEY_ARRAY, 0)) return valkey_strange(c->store, "read", e);
  if (integer_at(reply, 0) > 0) note_contention(c->store);
  c->reserved |= !s->subtrees && list->count;
  if (!s->subtrees && !s->reservation) return reader->read(reader->user, s, limit, list, e);
  store_scan_reset(s);
  s->complete = true;
  if (s->subtrees) {
    s->subtrees->gets = ARENA_ARRAY(reader->arena, struct record_get, list->count + 1);
    s->subtrees->scans = ARENA_ARRAY(reader->arena, struct record_scan, list->count + 1);
    s->subtrees->get_count = s->subtrees->scan_count = 0;
    for (uint32_t i = 0; i < list->count; i++) read_answer(list->items[i], reader, s->subtrees);
    return FF_OK;
  }
  for (uint32_t i = 0; i < list->count; i++) {
    int64_t position = integer_at(list, i);
    if (position >= 0 && position < s->reservation->count)
      s->reservation->reserved[position] = true;
  }
  return FF_OK;
}

/* ---- committing ---- */

static bool fits_in_lua(enum record_kind kind, const char *record) {
  const struct record_info *info = &record_infos[kind];
  for (unsigned i = 0; record && i < info->field_count; i++) {
    int64_t value = 0;
    if (info->fields[i].type == FIELD_I64)
      memcpy(&value, record + info->fields[i].offset, sizeof value);
    if (value >= EXACT_IN_LUA || value <= -EXACT_IN_LUA) return false;
  }
  return true;
}

bool valkey_merges_fit(struct valkey_store *s, const struct record_changes *changes) {
  for (uint32_t i = 0; i < changes->merge_count; i++) {
    const struct record_merge *m = &changes->merges[i];
    if (!fits_in_lua(m->kind, m->base) || !fits_in_lua(m->kind, m->record)) s->cannot_merge = true;
  }
  return !changes->merge_count || !s->cannot_merge;
}

/* The header of a base row lets the server tell whether the row has changed. If the session has loaded a later state of
 * the row since, the header is made up, and the row counts as changed. */
static void put_row(struct valkey_session *c, enum record_kind kind, const void *record) {
  static const char made_up[VALKEY_HEADER] = {[7] = 1};
  buffer_clear(&c->body);
  if (record) {
    struct ff_str key = valkey_row_key(&c->store->names, kind, record, &c->scratch);
    const struct valkey_row *row = valkey_rows_at(&c->rows, kind, key);
    const struct record_head *loaded = row->loaded, *head = record;
    bool is_current = loaded && row->value.len >= VALKEY_HEADER &&
                      loaded->version == head->version && record_equal(kind, loaded, record);
    buffer_append(&c->body, is_current ? row->value.ptr : made_up, VALKEY_HEADER);
    valkey_row_encode(&valkey_schema(c->store)->layouts, kind, record, VALKEY_ORDINARY, &c->body);
  }
  put_text(c, buffer_text(&c->body));
}

void valkey_merges_put(struct valkey_session *c, const struct record_changes *changes) {
  for (uint32_t i = changes->merge_count; i-- > 0;) {
    const struct record_merge *m = &changes->merges[i];
    valkey_word_c(&c->words, record_infos[m->kind].name);
    put_row_key(c, m->kind, record_merge_row(m));
    put_row(c, m->kind, m->base);
    put_row(c, m->kind, m->record);
  }
  valkey_word_number(&c->words, changes->merge_count);
  if (changes->merge_count) put_schema(c);
  else valkey_word_c(&c->words, "{}");
  valkey_word_number(&c->words, changes->merged_at);
  valkey_word_number(&c->words, record_changes_count_runs(changes));
  valkey_word_id(&c->words, c->stamp);
  valkey_word_id(&c->words, c->store->token);
  put_text(c, c->store->names.fixed[VALKEY_RESERVED]);
  c->reserved = false;
}

void valkey_merges_read(struct valkey_session *c, struct store_group *g,
                        const struct valkey_reply *reply) {
  g->limit_due = integer_at(reply, 2) > 0;
  if (integer_at(reply, 3) > 0) note_contention(c->store);
}

static void release_reservations(struct valkey_session *c) {
  const struct valkey_reply *ignored;
  c->reserved = false;
  if (!c->has_line || !c->link.wire) return; /* they expire */
  valkey_word_c(&c->words, "HDEL");
  put_text(c, c->store->names.fixed[VALKEY_RESERVED]);
  valkey_word_id(&c->words, c->store->token);
  buffer_clear(&c->request);
  valkey_words_flush(&c->words, &c->request);
  if (!valkey_session_exchange(c, &c->scratch, &ignored, 1)) valkey_session_drop(c);
}

void valkey_note_fetch_time(struct valkey_store *s, uint32_t rows, int64_t took_us) {
  /* With an injected clock, the engine's behavior must not depend on real time. */
  if (took_us < SLOW_FETCH_US || s->clock_ms) s->slow_fetches = 0;
  else if (rows <= SMALL_FETCH_ROWS && s->slow_fetches < SLOW_FETCHES_IF_DISTANT) s->slow_fetches++;
}

static bool changes_tree(const struct record_changes *changes) {
  for (uint32_t i = 0; i < changes->write_count; i++)
    if (record_is_of_admission(changes->writes[i].record_kind)) return true;
  return changes->merge_count > 0;
}

void valkey_contention_end_batch(struct valkey_session *c, const struct store_group *g) {
  struct valkey_store *s = c->store;
  if (c->reserved) release_reservations(c);
  bool is_distant = s->slow_fetches >= SLOW_FETCHES_IF_DISTANT;
  if (((c->lost_race || is_distant) && changes_tree(&g->changes)) ||
      (c->lost_race && record_changes_count_runs(&g->changes)))
    note_contention(s);
  c->lost_race = false;
  s->base.traits.merges = !s->cannot_merge && clock_monotonic_us() < s->contended_until_us;
}
