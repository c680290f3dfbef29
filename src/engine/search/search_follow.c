/*
 * Updates the search index from the store. New runs are read in order of creation, and changed runs are found through
 * the event log. Each step handles a page of both, with one or two loads.
 *
 * A run that is already indexed in the same version is skipped, so repeating work is cheap. The saved positions may
 * therefore lag behind the index, but must never be ahead of it. Purges produce no events, so runs whose retention may
 * have expired are looked up in the store.
 */
#include "engine/common/counts.h"
#include "engine/executor/read.h"
#include "engine/search/search.h"
#include "op/values/encrypted.h"
#include "op/step/cause.h"
#include "op/values/secret_tag.h"
#include "store/calls.h"
#include "store/log_cursor.h"

#include <stdlib.h>

enum {
  EVENTS = 512,
  ROWS = 64, /* new runs from each part */
  PURGES = 256,
  TEXT_MAX = 65536 /* bytes of a payload that are indexed */
};
#define LATE_MS 2000 /* another engine's run may become visible this long after its creation time */
#define PURGES_EACH_MS 5000

/* ---- positions ---- */

static enum ff_rc load_position(struct search_follower *f, struct ff_error *e) {
  struct arena arena;
  struct ff_bytes there;
  arena_init(&arena);
  enum ff_rc rc = search_position(f->file, &arena, &there, e);
  if (rc == FF_OK && there.len >= sizeof f->created) {
    memcpy(f->created, there.ptr, sizeof f->created);
    buffer_append(&f->log, (const char *)there.ptr + sizeof f->created,
                  there.len - sizeof f->created);
  }
  arena_fini(&arena);
  return rc;
}

static enum ff_rc save_position(struct search_follower *f, struct ff_error *e) {
  struct buffer b;
  buffer_init(&b);
  buffer_append(&b, f->created, sizeof f->created);
  buffer_append(&b, f->log.ptr, f->log.len);
  enum ff_rc rc = search_set_position(f->file, (struct ff_bytes){b.ptr, b.len}, e);
  buffer_fini(&b);
  return rc;
}

static void start_over(struct search_follower *f) { memset(f->created, 0, sizeof f->created); }

/* ---- documents ---- */

/* Ciphertext would fill the index with random words. */
static void put_unless_encrypted(struct ff_str text, struct buffer *out) {
  if (!value_is_encrypted(text)) words_fold(text, out);
}

static void put_payload(struct ff_bytes payload, struct buffer *out) {
  put_unless_encrypted(text_cut(text_of(payload.ptr, payload.len), TEXT_MAX), out);
}

/* Inputs and results that are stored in separate records, in the order of their runs. */
struct large {
  struct record_get *gets;
  uint32_t count, next;
};

static struct ff_bytes large_next(struct large *l) {
  const struct record_get *g = &l->gets[l->next++];
  if (!g->record) return (struct ff_bytes){0};
  return g->kind == RECORD_KIND_payload ? ((const struct payload *)g->record)->data
                                        : ((const struct result *)g->record)->data;
}

static void write_doc(const struct search_follower *f, const struct execution *x,
                      struct large *large, struct arena *arena, struct buffer *out) {
  struct ff_pairs tags = tags_decode(arena, x->tags);
  const struct ff_str texts[] = {
      x->execution_kind,   x->lane_id,         x->namespace_,          x->failure_reason,
      x->failure_category, x->idempotency_key, x->cancellation_reason, x->attempt_failure_reason};
  struct ff_bytes input = x->payload_external && large ? large_next(large) : x->payload;
  struct ff_bytes result = x->result_external && large ? large_next(large) : x->result;
  char end = (char)('0' + x->terminal_outcome);
  buffer_clear(out);
  words_mark(WORDS_LANE, x->lane_id, out);
  words_mark(WORDS_KIND, x->execution_kind, out);
  words_mark(WORDS_END, text_of(&end, 1), out);
  words_mark(WORDS_ID_TAIL,
             text_of((const char *)x->id.b + sizeof x->id.b - ID_TAIL_BYTES, ID_TAIL_BYTES), out);
  for (size_t i = 0; i < ARRAY_LEN(texts); i++) put_unless_encrypted(texts[i], out);
  if (cause_applies(x)) {
    words_fold(x->cause_type, out);
    words_fold(x->cause_message, out);
  }
  for (size_t i = 0; i < tags.count; i++) {
    words_fold(tags.items[i].key, out);
    words_fold(tags.items[i].value, out);
  }
  if (!f->payloads || tags_mark_secret(tags)) return;
  put_payload(input, out);
  put_payload(result, out);
}

static enum ff_rc load_large(struct search_follower *f, struct store_session *session,
                             const struct execution **rows, uint32_t count, struct arena *arena,
                             struct large *out, struct ff_error *e) {
  int64_t now;
  *out = (struct large){.gets = ARENA_ARRAY(arena, struct record_get, 2 * count + 1)};
  if (!f->payloads) return FF_OK;
  for (uint32_t i = 0; i < count; i++) {
    const struct execution *x = rows[i];
    struct payload *p = ARENA_NEW(arena, struct payload);
    struct result *r = ARENA_NEW(arena, struct result);
    p->partition = r->partition = x->partition;
    p->execution_id = r->execution_id = x->id;
    if (x->payload_external)
      out->gets[out->count++] = (struct record_get){.kind = RECORD_KIND_payload, .key = p};
    if (x->result_external)
      out->gets[out->count++] = (struct record_get){.kind = RECORD_KIND_result, .key = r};
  }
  return out->count ? store_fetch(session, arena, out->gets, out->count, NULL, 0, &now, e) : FF_OK;
}

/* Selects the rows whose current version is not indexed. */
static enum ff_rc pick_new(struct search_follower *f, const struct execution **rows,
                           uint32_t *count, struct ff_error *e) {
  uint32_t kept = 0;
  for (uint32_t i = 0; i < *count; i++) {
    uint64_t version;
    TRY(search_version(f->file, rows[i]->id, &version, e));
    if (rows[i]->erasing) TRY(search_remove(f->file, rows[i]->id, e));
    else if (version != rows[i]->head.version) rows[kept++] = rows[i];
  }
  *count = kept;
  return FF_OK;
}

static enum ff_rc put_rows(struct search_follower *f, const struct execution **rows, uint32_t count,
                           struct large *large, struct arena *arena, struct ff_error *e) {
  struct buffer text;
  enum ff_rc rc = FF_OK;
  buffer_init(&text);
  for (uint32_t i = 0; i < count && rc == FF_OK; i++) {
    const struct execution *x = rows[i];
    bool ended = x->lifecycle_phase == FF_lifecycle_phase_terminal;
    write_doc(f, x, f->payloads ? large : NULL, arena, &text);
    struct search_doc doc = {.id = x->id,
                             .partition = x->partition,
                             .created_at = x->created_at,
                             .version = x->head.version,
                             .purge_at = ended ? execution_purge_at(x, &f->engine->config) : 0,
                             .text = buffer_text(&text)};
    rc = search_put(f->file, &doc, e);
  }
  buffer_fini(&text);
  return rc;
}

/* ---- a page ---- */

struct page {
  struct arena arena;
  struct store_session *session;
  struct record_get *gets; /* the executions that the events refer to */
  struct record_scan scans[KIND_PARTS];
  uint32_t get_count;
  struct ff_bytes next; /* the cursor after the events */
  int64_t now, oldest;  /* `oldest` is the time of the oldest change after this page */
  bool more;
};

/* An attempt that failed or timed out stores its error, although the execution continues. */
static bool is_retry_event(const struct event *event) {
  return text_equal_c(event->reason, "failed_retry_scheduled") ||
         text_equal_c(event->reason, "worker_delay") || /* for example, until a step is retried */
         text_equal_c(event->reason, "expired:attempt_timeout");
}

/* Renewals change no words. Claims count on a shared store, because the creation scan may have
 * missed another engine's run. */
static bool may_change_words(const struct search_follower *f, const struct event *event) {
  return event->completion != FF_terminal_outcome_none || text_present(event->tag_key) ||
         event->lease_event == FF_lease_event_replay_initiated || is_retry_event(event) ||
         text_equal_c(event->reason, EVENT_REASON_ERASED) ||
         (event->lease_event == FF_lease_event_acquired && f->engine->store->traits.shared);
}

static int by_key(const void *a, const void *b) {
  const struct execution *x = ((const struct record_get *)a)->key;
  const struct execution *y = ((const struct record_get *)b)->key;
  return uuid_compare(x->id, y->id);
}

/* Removes duplicate keys. */
static void drop_duplicates(struct page *p) {
  uint32_t kept = 0;
  qsort(p->gets, p->get_count, sizeof *p->gets, by_key);
  for (uint32_t i = 0; i < p->get_count; i++)
    if (!kept || by_key(&p->gets[kept - 1], &p->gets[i]) != 0) p->gets[kept++] = p->gets[i];
  p->get_count = kept;
}

static enum ff_rc read_events(struct search_follower *f, struct page *p, struct ff_error *e) {
  struct ff_bytes cursor = {f->log.ptr, f->log.len};
  const struct event **events;
  uint32_t count;
  bool dropped;
  p->gets = ARENA_ARRAY(&p->arena, struct record_get, EVENTS);
  if (!f->follows) return FF_OK;
  enum ff_rc rc =
      store_read_log(p->session, &p->arena, cursor, EVENTS, &events, &count, &p->next, &dropped, e);
  if (rc != FF_OK && e->code == FF_CODE_store_read_only) f->follows = false;
  if (rc != FF_OK) return f->follows ? rc : FF_OK;
  if (dropped) start_over(f);
  for (uint32_t i = 0; i < count; i++) {
    struct execution *key = ARENA_NEW(&p->arena, struct execution);
    if (!may_change_words(f, events[i])) continue;
    key->partition = events[i]->partition;
    key->id = events[i]->execution_id;
    p->gets[p->get_count++] = (struct record_get){.kind = RECORD_KIND_execution, .key = key};
  }
  drop_duplicates(p);
  if (count == EVENTS) p->more = true, p->oldest = events[count - 1]->at;
  return FF_OK;
}

static void ask_for_created(struct search_follower *f, struct page *p) {
  for (uint32_t i = 0; i < KIND_PARTS; i++) {
    const struct created_position *at = &f->created[i];
    struct execution *from = ARENA_NEW(&p->arena, struct execution);
    from->kind_part = (uint8_t)i;
    from->created_at = at->created_at;
    from->partition = at->partition;
    from->id = at->id;
    p->scans[i] = (struct record_scan){.index = INDEX_execution_created,
                                       .from = from,
                                       .after = at->created_at != 0,
                                       .limit = ROWS};
  }
}

/* Advances the positions, but not into the period in which earlier runs may still appear. */
static void advance_positions(struct search_follower *f, struct page *p) {
  bool shared = f->engine->store->traits.shared;
  for (uint32_t i = 0; i < KIND_PARTS; i++) {
    const struct record_scan *s = &p->scans[i];
    bool full = s->count == ROWS && !s->complete;
    for (uint32_t k = 0; k < s->count; k++) {
      const struct execution *x = s->records[k];
      if (shared && !full && x->created_at > p->now - LATE_MS) break;
      f->created[i] = (struct created_position){x->created_at, x->id, x->partition};
    }
    if (!full) continue;
    int64_t at = f->created[i].created_at;
    if (!p->more || at < p->oldest) p->oldest = at;
    p->more = true;
  }
  if (!f->follows) return;
  buffer_clear(&f->log);
  buffer_append(&f->log, p->next.ptr, p->next.len);
}

static enum ff_rc write_page(struct search_follower *f, struct page *p, struct ff_error *e) {
  uint32_t count = 0, room = p->get_count;
  struct large large;
  for (uint32_t i = 0; i < KIND_PARTS; i++) room += p->scans[i].count;
  const struct execution **rows = ARENA_ARRAY(&p->arena, const struct execution *, room + 1);
  for (uint32_t i = 0; i < p->get_count; i++) {
    const struct record_get *g = &p->gets[i];
    if (g->record) rows[count++] = g->record;
    else if (!g->unreadable) TRY(search_remove(f->file, ((const struct execution *)g->key)->id, e));
  }
  for (uint32_t i = 0; i < KIND_PARTS; i++)
    for (uint32_t k = 0; k < p->scans[i].count; k++) rows[count++] = p->scans[i].records[k];
  TRY(pick_new(f, rows, &count, e));
  TRY(load_large(f, p->session, rows, count, &p->arena, &large, e));
  TRY(put_rows(f, rows, count, &large, &p->arena, e));
  advance_positions(f, p);
  return save_position(f, e);
}

static enum ff_rc read_page(struct search_follower *f, struct page *p, struct ff_error *e) {
  TRY(read_events(f, p, e));
  ask_for_created(f, p);
  TRY(store_fetch(p->session, &p->arena, p->gets, p->get_count, p->scans, KIND_PARTS, &p->now, e));
  TRY(search_begin(f->file, e));
  enum ff_rc rc = write_page(f, p, e), end = search_end(f->file, rc == FF_OK ? e : NULL);
  return rc == FF_OK ? end : rc;
}

/* ---- purged runs ---- */

static struct record_get *runs_of_hits(struct arena *arena, const struct search_hit *hits,
                                       uint32_t count) {
  struct record_get *gets = ARENA_ARRAY(arena, struct record_get, count);
  for (uint32_t i = 0; i < count; i++) {
    struct execution *key = ARENA_NEW(arena, struct execution);
    key->partition = hits[i].partition;
    key->id = hits[i].id;
    gets[i] = (struct record_get){.kind = RECORD_KIND_execution, .key = key};
  }
  return gets;
}

static enum ff_rc forget_purged(struct search_follower *f, struct page *p, struct ff_error *e) {
  struct search_hit *old = ARENA_ARRAY(&p->arena, struct search_hit, PURGES);
  uint32_t count;
  if (p->now - f->purged_at < PURGES_EACH_MS) return FF_OK;
  TRY(search_find_old(f->file, p->now, PURGES, old, &count, e));
  if (count < PURGES) f->purged_at = p->now;
  if (!count) return FF_OK;
  struct record_get *gets = runs_of_hits(&p->arena, old, count);
  TRY(store_fetch(p->session, &p->arena, gets, count, NULL, 0, &p->now, e));
  TRY(search_begin(f->file, e));
  enum ff_rc rc = FF_OK;
  for (uint32_t i = 0; i < count && rc == FF_OK; i++)
    rc = gets[i].record ? search_keep(f->file, old[i].id, p->now + 2 * PURGES_EACH_MS, e)
                        : search_remove(f->file, old[i].id, e);
  enum ff_rc end = search_end(f->file, rc == FF_OK ? e : NULL);
  return rc == FF_OK ? end : rc;
}

/* Sets *after to 0 after the last page. */
static enum ff_rc remove_deleted_page(struct search_follower *f, int64_t *after,
                                      struct arena *arena, struct ff_error *e) {
  struct search_hit *hits = ARENA_ARRAY(arena, struct search_hit, PURGES);
  struct read_loads loads = {.get_count = 0};
  int64_t now;
  TRY(search_list(f->file, *after, PURGES, hits, &loads.get_count, e));
  *after = loads.get_count ? hits[loads.get_count - 1].place : 0;
  if (!loads.get_count) return FF_OK;
  loads.gets = runs_of_hits(arena, hits, loads.get_count);
  TRY(reader_fetch(f->engine, &loads, arena, &now, e));
  for (uint32_t i = 0; i < loads.get_count; i++)
    if (!loads.gets[i].record) TRY(search_remove(f->file, hits[i].id, e));
  return FF_OK;
}

enum ff_rc follower_remove_deleted(struct search_follower *f, struct ff_error *e) {
  enum ff_rc rc = FF_OK;
  TRY(search_begin(f->file, e));
  for (int64_t after = -1; after && rc == FF_OK;) {
    struct arena arena;
    arena_init(&arena);
    rc = remove_deleted_page(f, &after, &arena, e);
    arena_fini(&arena);
  }
  enum ff_rc end = search_end(f->file, rc == FF_OK ? e : NULL);
  return rc == FF_OK ? end : rc;
}

/* ---- the follower ---- */

enum ff_rc follower_step(struct search_follower *f, bool *more, struct ff_error *e) {
  struct page *p = heap_zalloc(sizeof *p);
  struct ff_error why;
  arena_init(&p->arena);
  enum ff_rc rc = reader_take(f->engine, &p->session, &why);
  if (rc == FF_OK) {
    rc = read_page(f, p, &why);
    if (rc == FF_OK) rc = forget_purged(f, p, &why);
    reader_give(f->engine, p->session);
    f->engine->counts->reads++;
  }
  *more = rc == FF_OK && p->more;
  if (rc == FF_OK) f->behind_ms = p->more && p->now > p->oldest ? p->now - p->oldest : 0;
  else if (e) *e = why;
  arena_fini(&p->arena);
  free(p);
  return rc;
}

enum ff_rc follower_open(struct search_follower *f, struct engine *engine, const char *path,
                         bool payloads, struct ff_error *e) {
  bool fresh;
  *f = (struct search_follower){.engine = engine, .payloads = payloads, .follows = true};
  TRY(search_file_open(path, payloads, &f->file, &fresh, e));
  enum ff_rc rc = fresh ? FF_OK : load_position(f, e);
  if (!f->log.len) start_over(f); /* an empty cursor starts at the end of the log */
  if (rc != FF_OK) follower_close(f);
  return rc;
}

void follower_close(struct search_follower *f) {
  search_file_close(f->file);
  buffer_fini(&f->log);
  *f = (struct search_follower){0};
}
