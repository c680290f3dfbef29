/*
 * Sessions: connected when they are needed, made again when lost, sent elsewhere by a cluster.
 */
#include "store/valkey/session.h"

#include <stdlib.h>
#include <unistd.h>

#define BACKOFF_MAX_MS 1000
#define FULL_US 1000000

static void words_init(struct valkey_words *w) {
  buffer_init(&w->text);
  w->count = 0;
}

struct valkey_session *valkey_session_new(struct valkey_store *s, bool writer) {
  struct valkey_session *c = heap_zalloc(sizeof *c);
  c->store = s;
  c->writer = writer;
  arena_init(&c->replies);
  arena_init(&c->scratch);
  valkey_rows_init(&c->rows);
  struct buffer *buffers[] = {&c->request, &c->body, &c->low, &c->high};
  for (size_t i = 0; i < ARRAY_LEN(buffers); i++) buffer_init(buffers[i]);
  words_init(&c->words);
  words_init(&c->watch_words);
  for (unsigned i = 0; i < INDEX_COUNT; i++) {
    words_init(&c->adds[i]);
    words_init(&c->removes[i]);
  }
  valkey_alone_init(c);
  c->stamps = random_u64();
  return c;
}

void valkey_session_free(struct valkey_session *c) {
  if (!c) return;
  valkey_line_leave(c, false);
  valkey_line_part(c);
  valkey_session_drop(c);
  arena_fini(&c->replies);
  arena_fini(&c->scratch);
  valkey_rows_fini(&c->rows);
  struct buffer *buffers[] = {&c->request, &c->body, &c->low, &c->high, &c->words.text,
                              &c->watch_words.text};
  for (size_t i = 0; i < ARRAY_LEN(buffers); i++) buffer_fini(buffers[i]);
  for (unsigned i = 0; i < INDEX_COUNT; i++) {
    buffer_fini(&c->adds[i].text);
    buffer_fini(&c->removes[i].text);
  }
  free(c);
}

void valkey_session_drop(struct valkey_session *c) {
  valkey_wire_close(c->link.wire);
  c->link.wire = NULL;
  valkey_session_forget(c);
}

void valkey_session_forget(struct valkey_session *c) {
  c->link.alone.watching = false;
  c->link.alone.until = 0;
  c->ahead_count = 0;
  if (c->recall) recall_forget_all(c->recall); /* a fail-over may have lost what was written */
}

/* A fail-over, or a restart, that lost writes: the log ends before what was acknowledged. Leases are
 * compared by their ids, so that nothing old is taken for new; an operator must know all the same.
 * *lost_end: where it ended then; 0 = nothing is missing. */
static enum ff_rc look_for_losses(struct valkey_store *s, struct valkey_wire *w, uint64_t *lost_end,
                                  struct ff_error *e) {
  struct buffer request;
  struct arena arena;
  const struct valkey_reply *r;
  uint64_t last = 0, before = atomic_load(&s->last_event);
  char text[700];
  buffer_init(&request);
  arena_init(&arena);
  valkey_command(&request, "GET", s->names.fixed[VALKEY_LAST].ptr, NULL);
  enum ff_rc rc = valkey_ask(s, w, &request, &arena, &r, 1, "connect", e);
  if (!rc && valkey_is(r, VALKEY_STRING, 0) && !parse_u64(r->text, &last)) last = 0;
  buffer_fini(&request);
  arena_fini(&arena);
  if (rc || last >= before) return rc;
  *lost_end = before;
  snprintf(text, sizeof text,
           "%s: the server has lost acknowledged writes in a failover or restart (its event log "
           "ends at %llu, but this process has seen %llu)",
           s->target.shown, (unsigned long long)last, (unsigned long long)before);
  if (atomic_compare_exchange_strong(&s->last_event, &before, last)) valkey_warn(s, text);
  hints_doubt(s->hints);
  return rc;
}

/* Ids of events go on behind those that were lost: to who has read these the new ones would be old. Other processes
 * may have seen more of them than this one. */
#define SEEN_BY_OTHERS (UINT64_C(1) << 20)
static enum ff_rc pass_lost_ids(struct valkey_store *s, struct valkey_wire *w, uint64_t end,
                                struct ff_error *e) {
  if (!end || s->target.read_only) return FF_OK;
  enum ff_rc rc = valkey_library_load(s, w, e);
  if (!rc) rc = valkey_log_resume(s, w, end + SEEN_BY_OTHERS, e);
  valkey_saw(s, end); /* if that failed, the next connection sees to it */
  return rc;
}

static enum ff_rc connect_session(struct valkey_session *c, struct ff_error *e) {
  uint64_t lost_end = 0;
  enum ff_rc rc = valkey_connect(c->store, &c->link.wire, e);
  /* Finding a new primary retires the older connections, but not this one. */
  if (c->store->cluster) c->link.demotions = atomic_load(&c->store->demotions);
  if (!rc && c->writer) rc = valkey_recheck_durability(c->store, c->link.wire, e);
  if (!rc) rc = look_for_losses(c->store, c->link.wire, &lost_end, e);
  if (!rc) rc = valkey_schema_check(c->store, c->link.wire, e);
  if (!rc) rc = pass_lost_ids(c->store, c->link.wire, lost_end, e);
  if (!rc && c->writer) rc = valkey_enter(c->store, c->link.wire, e);
  if (!rc && !c->store->visitor && (c->writer || c->store->running))
    rc = valkey_check_marks(c->store, c->link.wire, e);
  if (!rc && c->writer) rc = valkey_alone_ask(c, e);
  if (!rc && c->writer) valkey_replicas_expect(c->store);
  if (rc) valkey_session_drop(c);
  return rc;
}

enum ff_rc valkey_session_ready(struct valkey_session *c, struct ff_error *e) {
  uint32_t demotions = atomic_load(&c->store->demotions);
  bool lost = c->link.wire && valkey_wire_problem(c->link.wire)[0];
  bool must_recheck = c->writer && atomic_load(&c->store->is_unsafe);
  if (c->link.wire && !lost && !must_recheck && c->link.demotions == demotions) return FF_OK;
  valkey_session_drop(c);
  c->link.demotions = demotions;
  int64_t wait = c->link.retry_at_us - clock_monotonic_us();
  if (wait > 0) usleep((useconds_t)wait);
  enum ff_rc rc = connect_session(c, e);
  if (!rc) {
    c->link.failures = 0;
    return rc;
  }
  int64_t pause = c->link.failures < 7 ? 10 << c->link.failures : BACKOFF_MAX_MS;
  c->link.failures++;
  c->link.retry_at_us = clock_monotonic_us() + pause * 1000;
  return rc;
}

bool valkey_session_send(struct valkey_session *c) {
  return valkey_wire_send(c->link.wire, c->request.ptr, c->request.len);
}

bool valkey_session_receive(struct valkey_session *c, struct arena *arena,
                            const struct valkey_reply **replies, uint32_t count) {
  for (uint32_t i = 0; i < count; i++) {
    replies[i] = valkey_wire_receive(c->link.wire, arena);
    if (!replies[i]) return false;
    if (valkey_error_is(replies[i], "OOM"))
      c->store->full_until_us = clock_monotonic_us() + FULL_US;
  }
  return true;
}

bool valkey_session_exchange(struct valkey_session *c, struct arena *arena,
                             const struct valkey_reply **replies, uint32_t count) {
  return valkey_session_send(c) && valkey_session_receive(c, arena, replies, count);
}

/* True: nothing was done, everything is to be sent again. */
static enum ff_rc mend(struct valkey_session *c, const struct valkey_reply *problem, bool *again,
                       struct ff_error *e) {
  bool reconnect;
  uint32_t pause_ms;
  *again = true;
  /* A server that lost or never had the functions has done nothing. */
  if (valkey_is_unloaded(problem)) return valkey_library_load(c->store, c->link.wire, e);
  *again = c->store->cluster &&
           valkey_route_redirected(c->store, problem, &reconnect, &pause_ms);
  if (!*again) return FF_OK;
  usleep(pause_ms * 1000);
  if (!reconnect) return FF_OK;
  valkey_session_drop(c);
  return valkey_session_ready(c, e);
}

/* Keys of a slot under way to another node that are not here: they may be there, or nowhere. */
static bool is_of_a_move(const struct valkey_reply *r) {
  return valkey_error_is(r, "ASK") || valkey_error_is(r, "TRYAGAIN");
}

/* After a failover, the host may already lead to the new primary. */
static enum ff_rc leave_replica(struct valkey_session *c, struct ff_error *e) {
  atomic_fetch_add(&c->store->demotions, 1);
  return valkey_session_ready(c, e);
}

#define MENDS_MAX 40
enum ff_rc valkey_session_call(struct valkey_session *c, struct arena *arena,
                               const struct valkey_reply **replies, uint32_t count, bool *sent,
                               bool *lost, struct ff_error *e) {
  uint32_t may_fail = c->link.alone.may_fail;
  c->link.alone.may_fail = 0;
  for (int i = 0; i < MENDS_MAX; i++) {
    *sent = true;
    *lost = !valkey_session_exchange(c, arena, replies, count);
    bool again = i == 0 && !*lost && c->writer && valkey_error_is(replies[0], "READONLY");
    enum ff_rc rc = again ? leave_replica(c, e) : FF_OK;
    for (uint32_t k = 0; !*lost && k < count && !rc && !again; k++)
      if (replies[k]->type == VALKEY_ERROR && !(k < may_fail && is_of_a_move(replies[k])))
        rc = mend(c, replies[k], &again, e);
    if (rc || !again) return rc;
  }
  return FF_OK; /* the error is the answer */
}
