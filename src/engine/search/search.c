/*
 * The search operation, and the thread that keeps the index up to date (search.h).
 *
 * Indexing starts with the first search, unless $FF_SEARCH starts it earlier. A search first spends a short time on
 * indexing new data, which is enough to catch up on a store of typical size. Asynchronous searches run on this thread,
 * so that they don't block the service thread.
 */
#include "engine/search/search.h"

#include "base/thread.h"
#include "engine/executor/read.h"
#include "engine/executor/state.h"
#include "op/access/access.h"
#include "store/calls.h"

#include <stdlib.h>

enum {
  PAGE_DEFAULT = 50,
  PAGE_MAX = 1000,
  CHUNK = 128, /* hits looked up at once */
  WORDS_MAX_BYTES = 1024,
  ID_BEGINNING = 8 /* the shortest ID prefix, in hex digits */
};
#define CATCH_UP_US 25000   /* for a server, which has other requests to serve */
#define PATIENCE_US 2000000 /* for a program that has no server to index for it */
#define LOOK_US 40000 /* for scanning hits that a filter may exclude */
#define BUSY_SHARE 8 /* under load, indexing takes at most an eighth of the time */
#define REST_US 1000000
#define REST_MAX_US 60000000
#define AGAIN_US 5000000 /* after a failure */

struct search {
  char path[SEARCH_PATH_MAX]; /* of the index */
  enum { WHEN_ASKED, PAYLOADS, OFF } setting;
  pthread_mutex_t lock; /* guards the follower */
  struct search_follower follower;
  uint64_t seen; /* counts.batches when the index was last current; guarded by `lock` */
  bool knows;    /* `seen` is valid */
  bool fills;    /* the thread has a backlog, which searches don't wait for */
  /* engine.lock */
  pthread_t thread;
  bool started, stopping;
  struct call_list calls;
  struct park park;
};

/* ---- the setting ---- */

enum ff_rc search_configure(struct engine *e, struct ff_str url, struct ff_error *error) {
  const char *text = getenv("FF_SEARCH");
  struct search *s = modules_of(e)->search = heap_zalloc(sizeof *s);
  pthread_mutex_init(&s->lock, NULL);
  if (e->is_writable) search_file_place(url, s->path);
  if (!text || !*text || strcmp(text, "tags") == 0) return FF_OK;
  s->setting = strcmp(text, "off") == 0 ? OFF : PAYLOADS;
  if (s->setting == OFF || strcmp(text, "payloads") == 0) return FF_OK;
  return error_field(error, FF_CODE_config, "FF_SEARCH",
                     "must be tags, payloads or off, got \"%.64s\"", text);
}

/* ---- indexing; the lock is held ---- */

static enum ff_rc open_index(struct engine *e, struct ff_error *error) {
  struct search *s = modules_of(e)->search;
  if (s->follower.file) return FF_OK;
  return follower_open(&s->follower, e, s->path, s->setting == PAYLOADS, error);
}

/* Whether nothing was written since the index was last current. That is known only if this engine
 * is the sole writer. */
static bool is_current(const struct engine *e) {
  const struct search *s = modules_of(e)->search;
  return s->knows && !e->store->traits.shared && s->seen == atomic_load(&e->counts->batches);
}

/* A batch is counted when it starts and holds its slot until it commits, so the count is reliable
 * only if all slots are free. */
static enum ff_rc follow(struct engine *e, bool *more, struct ff_error *error) {
  struct search *s = modules_of(e)->search;
  uint64_t batches = atomic_load(&e->counts->batches);
  bool rests = slots_all_free(&executor_of(e)->slots);
  *more = false;
  if (is_current(e)) return FF_OK;
  TRY(follower_step(&s->follower, more, error));
  s->knows = rests && !*more;
  s->seen = batches;
  return FF_OK;
}

static enum ff_rc catch_up(struct engine *e, struct ff_error *error) {
  int64_t until_us = clock_monotonic_us() + (e->options.open.share ? CATCH_UP_US : PATIENCE_US);
  bool more;
  TRY(open_index(e, error));
  if (modules_of(e)->search->fills) return FF_OK;
  do TRY(follow(e, &more, error));
  while (more && (e->options.manual || clock_monotonic_us() < until_us));
  return FF_OK;
}

enum ff_rc search_erase(struct engine *e, struct ff_error *error) {
  struct search *s = modules_of(e)->search;
  if (!search_file_exists(s->path)) return FF_OK;
  pthread_mutex_lock(&s->lock);
  enum ff_rc rc = open_index(e, error);
  if (rc == FF_OK) rc = follower_remove_deleted(&s->follower, error);
  if (rc == FF_OK) rc = search_scrub(s->follower.file, error);
  pthread_mutex_unlock(&s->lock);
  return rc;
}

/* ---- parsing the query ---- */

struct question {
  struct ff_search_args args; /* empty strings become absent, because HTML forms send them */
  struct buffer words;        /* folded, with marks */
  uint32_t states, limit;
  int64_t before; /* a position in the index; INT64_MAX starts at the newest */
  uint8_t id[16]; /* an ID prefix, if id_len is set */
  size_t id_len;
};

static enum ff_rc no_such_state(struct ff_str word, struct ff_error *error) {
  struct buffer all;
  const char *name;
  buffer_init(&all);
  for (int i = 0; (name = ff_word(FF_WORD_public_state, i)); i++)
    buffer_printf(&all, "%s%s", i ? ", " : "", name);
  enum ff_rc rc = error_field(error, FF_CODE_invalid_input, "public_state",
                              "unknown state `%.*s`; use one of %s",
                              (int)(word.len < 64 ? word.len : 64), word.ptr, all.ptr);
  buffer_fini(&all);
  return rc;
}

static enum ff_rc read_states(struct ff_str words, uint32_t *states, struct ff_error *error) {
  *states = text_nonempty(words) ? 0 : UINT32_MAX;
  for (size_t at = 0; text_nonempty(words) && at <= words.len;) {
    const char *comma = memchr(words.ptr + at, ',', words.len - at);
    size_t len = comma ? (size_t)(comma - words.ptr) - at : words.len - at;
    int state = ff_word_parse(FF_WORD_public_state, text_of(words.ptr + at, len));
    if (state < 0) return no_such_state(text_of(words.ptr + at, len), error);
    *states |= UINT32_C(1) << state;
    at += len + 1;
  }
  return FF_OK;
}

/* Adds a mark for the outcome, if all requested states have the same one. */
static void mark_end(struct question *q) {
  static const uint8_t ends[FF_public_state_COUNT] = {
      [FF_public_state_completed] = FF_terminal_outcome_success,
      [FF_public_state_failed] = FF_terminal_outcome_failed,
      [FF_public_state_cancelled] = FF_terminal_outcome_cancelled,
      [FF_public_state_expired] = FF_terminal_outcome_expired,
      [FF_public_state_skipped] = FF_terminal_outcome_skipped};
  int found = -1;
  for (int i = 0; i < FF_public_state_COUNT; i++) {
    if (!(q->states >> i & 1)) continue;
    if (found >= 0 && found != ends[i]) return;
    found = ends[i];
  }
  char end = (char)('0' + found);
  if (found >= 0) words_mark(WORDS_END, text_of(&end, 1), &q->words);
}

/* Accepts whole or partial IDs in the forms that users copy: `149.01a2a08b-8d76`, `{fp:149}:01a2…` and `01a2a08b`. */
static void read_id(struct question *q) {
  struct ff_str text = q->args.words;
  uint8_t digits = 0;
  while (text.len && *text.ptr == ' ') text = text_of(text.ptr + 1, text.len - 1);
  while (text.len && text.ptr[text.len - 1] == ' ') text.len--;
  size_t skip = text.len && text.ptr[0] == '{' ? 4 : 0;
  while (skip < text.len && text.ptr[skip] >= '0' && text.ptr[skip] <= '9') skip++;
  bool part = skip < text.len && (text.ptr[skip] == '.' || text.ptr[skip] == '}');
  for (size_t i = !part ? 0 : skip + (text.ptr[skip] == '}' ? 2 : 1); i < text.len; i++) {
    int digit = hex_digit_value(text.ptr[i]);
    if (text.ptr[i] == '-') continue;
    if (digit < 0 || digits == 32) return;
    q->id[digits / 2] = (uint8_t)(digits % 2 ? q->id[digits / 2] | digit : digit << 4);
    digits++;
  }
  if (digits >= ID_BEGINNING) q->id_len = digits / 2;
}

/* A single character would merge too many words of a large index. */
static void mark_prefix(struct buffer *words) {
  const char *end = words->ptr + words->len;
  if (words->len >= 2 && end[-1] != ' ' && end[-2] != ' ') buffer_append_char(words, '*');
}

static void leave_out_empty(struct ff_str *text) {
  if (!text->len) *text = (struct ff_str){0};
}

static enum ff_rc read_question(const struct ff_search_args *args, struct question *q,
                                struct ff_error *error) {
  *q = (struct question){.args = *args, .before = INT64_MAX};
  struct ff_search_args *a = &q->args;
  leave_out_empty(&a->public_state);
  leave_out_empty(&a->execution_kind);
  leave_out_empty(&a->lane_id);
  TRY(text_check(a->words, "words", WORDS_MAX_BYTES, error));
  TRY(text_check(a->execution_kind, "execution_kind", NAME_MAX_BYTES, error));
  if (text_present(a->lane_id)) TRY(lane_check(a->lane_id, "lane_id", error));
  TRY(read_states(a->public_state, &q->states, error));
  bool is_prefix = text_equal_c(a->match, "prefix");
  if (a->match.len && !is_prefix && !text_equal_c(a->match, "words"))
    return error_field(error, FF_CODE_invalid_input, "match", "must be words or prefix");
  q->limit = !a->limit ? PAGE_DEFAULT : a->limit < PAGE_MAX ? a->limit : PAGE_MAX;
  words_fold(a->words, &q->words);
  if (text_nonempty(a->cursor) && q->words.len &&
      (!parse_i64(a->cursor, &q->before) || q->before <= 0))
    return error_field(error, FF_CODE_invalid_input, "cursor", "not a cursor returned by search");
  if (!q->words.len && a->words.len)
    return error_field(error, FF_CODE_invalid_input, "words",
                       "`%.*s` must contain a letter or digit to search for",
                       (int)(a->words.len < 64 ? a->words.len : 64), a->words.ptr);
  if (!q->words.len) return FF_OK;
  read_id(q);
  if (is_prefix) mark_prefix(&q->words);
  if (text_present(a->execution_kind)) words_mark(WORDS_KIND, a->execution_kind, &q->words);
  if (text_present(a->lane_id)) words_mark(WORDS_LANE, a->lane_id, &q->words);
  if (q->states != UINT32_MAX) mark_end(q);
  return FF_OK;
}

static void start_thread(struct engine *);

/* ---- running the query ---- */

struct answer {
  struct arena arena;
  struct ff_search_result view;
  struct ff_execution *items;
  uint32_t count, looked;
  int64_t place; /* the position of the last hit examined */
  bool over;     /* there are no more hits */
};

static bool suits(const struct question *q, const struct execution *x) {
  const struct ff_search_args *a = &q->args;
  return caller_sees_run(caller_current(), x) && !x->erasing &&
         q->states >> execution_public_state(x) & 1 &&
         (!text_present(a->lane_id) || text_equal(a->lane_id, x->lane_id)) &&
         (!text_present(a->execution_kind) || text_equal(a->execution_kind, x->execution_kind));
}

/* Loads the hits from the store, because the index may be stale. */
static enum ff_rc look_up(struct engine *e, const struct question *q, const struct search_hit *hits,
                          uint32_t count, struct answer *a, struct ff_error *error) {
  struct record_get *gets = ARENA_ARRAY(&a->arena, struct record_get, count + 1);
  struct store_session *session;
  int64_t now;
  for (uint32_t i = 0; i < count; i++) {
    struct execution *key = ARENA_NEW(&a->arena, struct execution);
    key->partition = hits[i].partition;
    key->id = hits[i].id;
    gets[i] = (struct record_get){.kind = RECORD_KIND_execution, .key = key};
  }
  TRY(reader_take(e, &session, error));
  enum ff_rc rc = store_fetch(session, &a->arena, gets, count, NULL, 0, &now, error);
  reader_give(e, session);
  e->counts->reads++;
  for (uint32_t i = 0; i < count && rc == FF_OK && a->count < q->limit; i++) {
    if (suits(q, gets[i].record)) view_execution(gets[i].record, &a->arena, &a->items[a->count++]);
    a->place = hits[i].place;
    a->looked++;
  }
  return rc;
}

static struct search_query query_of(const struct question *q) {
  return (struct search_query){buffer_text(&q->words), {q->id, q->id_len}};
}

static enum ff_rc find_page(struct engine *e, const struct question *q, struct answer *a,
                            struct ff_error *error) {
  struct search_file *file = modules_of(e)->search->follower.file;
  struct search_hit *hits = ARENA_ARRAY(&a->arena, struct search_hit, CHUNK);
  a->items = ARENA_ARRAY(&a->arena, struct ff_execution, q->limit);
  a->place = q->before;
  struct search_query query = query_of(q);
  int64_t until_us = e->options.manual ? INT64_MAX : clock_monotonic_us() + LOOK_US;
  while (!a->over && a->count < q->limit && clock_monotonic_us() < until_us) {
    uint32_t count, before = a->looked;
    TRY(search_find(file, &query, a->place, CHUNK, hits, &count, error));
    if (count) TRY(look_up(e, q, hits, count, a, error));
    a->over = count < CHUNK && a->looked - before == count;
  }
  return FF_OK;
}

/* If an ID ends with these digits, searches for its mark instead of the words. */
static enum ff_rc try_id_tail(struct engine *e, struct question *q, struct ff_error *error) {
  struct search_hit hit;
  struct buffer mark;
  uint32_t count = 0;
  buffer_init(&mark);
  words_mark(WORDS_ID_TAIL, text_of((const char *)q->id, ID_TAIL_BYTES), &mark);
  enum ff_rc rc =
      search_find(modules_of(e)->search->follower.file, &(struct search_query){buffer_text(&mark)},
                  INT64_MAX, 1, &hit, &count, error);
  if (count) {
    buffer_clear(&q->words);
    buffer_append_text(&q->words, buffer_text(&mark));
  }
  buffer_fini(&mark);
  return rc;
}

/* A number can be an ID prefix or a word, and matching IDs take precedence. */
static enum ff_rc choose_id_or_words(struct engine *e, struct question *q, struct ff_error *error) {
  struct search_hit hit;
  uint32_t count = 0;
  struct search_query query = query_of(q);
  if (q->id_len)
    TRY(search_find(modules_of(e)->search->follower.file, &query, INT64_MAX, 1, &hit, &count,
                    error));
  if (!count && q->id_len == ID_TAIL_BYTES) TRY(try_id_tail(e, q, error));
  if (!count) q->id_len = 0;
  return FF_OK;
}

/* The lock is held. */
static enum ff_rc prepare_question(struct engine *e, struct question *q, bool catches_up,
                                   struct ff_error *error) {
  const struct caller *caller = caller_swap(NULL); /* all callers share the index */
  enum ff_rc rc = catches_up ? catch_up(e, error) : open_index(e, error);
  caller_swap(caller);
  return rc == FF_OK ? choose_id_or_words(e, q, error) : rc;
}

static enum ff_rc answer_words(struct engine *e, struct question *q, struct answer *a,
                               struct ff_error *error) {
  struct search *s = modules_of(e)->search;
  if (s->setting == OFF)
    return error_set(error, FF_CODE_unavailable, "search is disabled by FF_SEARCH=off");
  pthread_mutex_lock(&s->lock);
  enum ff_rc rc = prepare_question(e, q, true, error);
  if (rc == FF_OK) rc = find_page(e, q, a, error);
  a->view.behind_ms = (uint64_t)s->follower.behind_ms;
  a->view.payloads = s->setting == PAYLOADS;
  pthread_mutex_unlock(&s->lock);
  a->view.executions = (struct ff_executions){a->items, a->count};
  if (rc == FF_OK && !a->over)
    a->view.next_cursor = arena_printf(&a->arena, "%lld", (long long)a->place);
  return rc;
}

/* A search without words is a listing. */
static enum ff_rc answer_list(struct engine *e, const struct question *q, struct answer *a,
                              struct ff_error *error) {
  struct ff_query_executions_args args = {.size = sizeof args,
                                          .lane_id = q->args.lane_id,
                                          .execution_kind = q->args.execution_kind,
                                          .cursor = q->args.cursor,
                                          .limit = q->limit,
                                          .newest_first = true};
  struct ff_query_executions_result page;
  if (text_nonempty(q->args.public_state)) args.public_state = q->args.public_state;
  TRY(read_step(e, OP_query_executions, &args, &page, &a->arena, error));
  a->view.executions = page.executions;
  a->view.next_cursor = page.next_cursor;
  return FF_OK;
}

enum ff_rc search_run(struct engine *e, const void *args, void *result, struct ff_error *error) {
  struct question q;
  struct answer a = {.over = false};
  arena_init(&a.arena);
  enum ff_rc rc = read_question(args, &q, error);
  if (rc == FF_OK)
    rc = q.words.len ? answer_words(e, &q, &a, error) : answer_list(e, &q, &a, error);
  if (rc == FF_OK)
    values_deep_copy(op_infos[OP_search].result, &a.view, result, (struct ff_memory **)result);
  buffer_fini(&q.words);
  arena_fini(&a.arena);
  if (rc == FF_OK && !e->options.manual) start_thread(e);
  return rc;
}

/* ---- candidates for a list of runs ---- */

/* Lists order the runs of one millisecond differently, so the hits never end inside one. The lock is held. */
static enum ff_rc collect_candidates(struct search_file *file, struct search_query query,
                                     struct search_candidates *out, struct arena *arena,
                                     struct ff_error *error) {
  uint32_t chunk = out->wanted + CHUNK; /* each query of a prefix has a high fixed cost */
  struct search_hit *hits = ARENA_ARRAY(arena, struct search_hit, chunk);
  int64_t from = query.oldest_first ? search_place_of(out->from_ms) - 1
                                    : search_place_of(add_saturating(out->from_ms, 1));
  for (uint32_t count = chunk; count == chunk;) {
    TRY(search_find(file, &query, from, chunk, hits, &count, error));
    for (const struct search_hit *hit = hits; hit < hits + count; from = hit++->place) {
      struct exec_id id = {hit->partition, hit->id};
      out->next_ms = search_time_of(hit->place);
      out->has_more = out->ids.count >= out->wanted && out->next_ms != search_time_of(from);
      if (out->has_more) return FF_OK;
      VEC_PUSH(arena, out->ids, id);
    }
  }
  return FF_OK;
}

enum ff_rc search_find_candidates(struct engine *e, const struct ff_query_executions_args *filter,
                                  struct search_candidates *out, struct arena *arena,
                                  struct ff_error *error) {
  struct search *s = modules_of(e)->search;
  struct ff_search_args args = {.words = filter->search,
                                .execution_kind = filter->execution_kind,
                                .match = TEXT_LIT("prefix")};
  if (text_equal_c(filter->status, "failed") || text_equal_c(filter->status, "cancelled"))
    args.public_state = filter->status;
  struct question q;
  enum ff_rc rc = FF_OK;
  out->searched = TEXT_LIT("keys");
  if (read_question(&args, &q, NULL) == FF_OK && s->setting != OFF) {
    pthread_mutex_lock(&s->lock);
    rc = prepare_question(e, &q, out->catches_up, error);
    struct search_query query = query_of(&q);
    query.oldest_first = !filter->newest_first;
    if (rc == FF_OK) rc = collect_candidates(s->follower.file, query, out, arena, error);
    out->behind_ms = (uint64_t)s->follower.behind_ms;
    pthread_mutex_unlock(&s->lock);
    out->searched = s->setting == PAYLOADS ? TEXT_LIT("payloads") : TEXT_LIT("tags");
    if (rc == FF_OK && !e->options.manual) start_thread(e);
  }
  buffer_fini(&q.words);
  return rc;
}

/* ---- the thread ---- */

static struct call *next_call(struct engine *e) {
  struct search *s = modules_of(e)->search;
  engine_lock(e);
  struct call *c = s->calls.first;
  if (c) list_remove(&s->calls, c);
  engine_unlock(e);
  return c;
}

static void answer_calls(struct engine *e) {
  for (struct call *c; (c = next_call(e));) {
    caller_swap(c->caller);
    c->rc = executor_of(e)->composites[c->op].direct(e, c->args, c->out, &c->error);
    caller_swap(NULL);
    engine_lock(e);
    call_answered(e, c);
    engine_unlock(e);
  }
}

/* Indexes one page, and returns how long to sleep. Under load, it leaves most of the time to callers. */
static int64_t index_next_page(struct engine *e, int64_t rested_us) {
  struct search *s = modules_of(e)->search;
  uint64_t batches = atomic_load(&e->counts->batches);
  struct ff_error why;
  bool more = false;
  if (s->setting == OFF || atomic_load(&e->gate.closing)) return REST_MAX_US;
  int64_t began_us = clock_monotonic_us();
  pthread_mutex_lock(&s->lock);
  bool idle = is_current(e);
  enum ff_rc rc = open_index(e, &why);
  if (rc == FF_OK) rc = follow(e, &more, &why);
  s->fills = more;
  pthread_mutex_unlock(&s->lock);
  int64_t took_us = clock_monotonic_us() - began_us;
  if (rc != FF_OK) return AGAIN_US;
  if (more) return batches == atomic_load(&e->counts->batches) ? 0 : took_us * BUSY_SHARE;
  if (!idle) return REST_US;
  return 2 * rested_us < REST_MAX_US ? 2 * rested_us : REST_MAX_US;
}

static void *run(void *user) {
  struct engine *e = user;
  struct search *s = modules_of(e)->search;
  for (int64_t rest_us = REST_US;;) {
    answer_calls(e);
    engine_lock(e);
    bool stop = s->stopping;
    engine_unlock(e);
    if (stop) return NULL;
    rest_us = index_next_page(e, rest_us ? rest_us : REST_US);
    if (rest_us) (void)park_wait(&s->park, rest_us);
  }
}

static void start_thread(struct engine *e) {
  struct search *s = modules_of(e)->search;
  engine_lock(e);
  if (!s->started && !s->stopping) s->started = thread_start(&s->thread, NULL, run, e) == 0;
  engine_unlock(e);
}

void search_start(struct engine *e) {
  if (modules_of(e)->search->setting == PAYLOADS && e->options.open.share) start_thread(e);
}

bool search_takes(struct engine *e, struct call *c) {
  struct search *s = modules_of(e)->search;
  const void *filter =
      c->op == OP_count_runs ? &((const struct ff_count_runs_args *)c->args)->filter : c->args;
  if (e->options.manual || (c->op != OP_search && !search_is_needed(filter))) return false;
  start_thread(e);
  engine_lock(e);
  bool started = s->started;
  if (started) list_push(&s->calls, c);
  engine_unlock(e);
  if (started) park_wake(&s->park, WAKE_LEAD);
  return started;
}

void search_stop(struct engine *e) {
  struct search *s = modules_of(e)->search;
  if (!s) return;
  engine_lock(e);
  s->stopping = true;
  bool started = s->started;
  engine_unlock(e);
  if (started) park_wake(&s->park, WAKE_LEAD);
  if (started) pthread_join(s->thread, NULL);
  follower_close(&s->follower);
  pthread_mutex_destroy(&s->lock);
  free(s);
  modules_of(e)->search = NULL;
}
