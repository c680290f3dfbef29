/*
 * Carries permits between home and the shards: see permits.h.
 */
#include "engine/shards/permits.h"

#include "engine/common/clock.h"
#include "engine/common/due.h"
#include "engine/common/log.h"
#include "engine/executor/internal.h"
#include "op/limit/permit.h"
#include "op/permit/notices.h"
#include "record/admission.h"

#include <stdlib.h>

enum {
  RETRY_MS = 500,
  STEP_ATTEMPTS = 16,
  TEST_RESERVATION_MS = 250,
  HEARTBEAT_MS = 60000,
  PROMPTS_MAX = 4 * PERMIT_PAGE, /* home repeats the ones that are dropped */
  GRANT_ROUNDS = 40,             /* enough for the audit of a new store and a recall */
  NOTICE_ROUNDS = 20             /* enough for a breach and the cancellation that follows it */
};

enum phase { PHASE_REPORT, PHASE_LEND, PHASE_ACCEPT };

struct prompts {
  struct arena arena;
  struct ff_str names[PROMPTS_MAX];
  uint32_t count;
};

struct permit_exchange {
  pthread_mutex_t step_lock; /* held during a commit; guards the next two fields */
  struct arena arena;
  struct permit_message message;
  _Atomic enum phase phase;
  _Atomic bool is_wanted, is_stepping, for_audit, for_heartbeat;
  _Atomic bool has_failed; /* in its latest step */
  _Atomic uint32_t steps;
  pthread_mutex_t prompts_lock;
  struct prompts *prompts; /* NULL if there are none */
};

static void free_prompts(struct prompts *prompts) {
  if (prompts) arena_fini(&prompts->arena);
  free(prompts);
}

void permits_open(struct shard *shard) {
  struct permit_exchange *x = shard->exchange = heap_zalloc(sizeof *x);
  struct engine *front = &shard->shards->front;
  pthread_mutex_init(&x->step_lock, NULL);
  pthread_mutex_init(&x->prompts_lock, NULL);
  arena_init(&x->arena);
  shard->exchange_at = shard->reservations_end_at = INT64_MAX;
  shard->heartbeat_at = shard == shard->shards->home ? INT64_MAX : engine_now(front) + HEARTBEAT_MS;
}

void permits_close(struct shard *shard) {
  struct permit_exchange *x = shard->exchange;
  free_prompts(x->prompts);
  arena_fini(&x->arena);
  pthread_mutex_destroy(&x->prompts_lock);
  pthread_mutex_destroy(&x->step_lock);
  free(x);
}

/* ---- reasons for an exchange ---- */

void permits_wake(struct shard *shard) {
  if (!shard->shards->home->engine->is_writable) return; /* the store is read-only */
  shard->exchange->is_wanted = true;
  shard_duty_due(shard, &shard->exchange_at, engine_now(&shard->shards->front));
}

static void note_due_time(struct shard *shard, struct ff_str name, int64_t due_at) {
  if (!due_at) return;
  if (shard->engine->clock && shard != shard->shards->home)
    shard_duty_due(shard, &shard->reservations_end_at,
                   engine_now(shard->engine) + TEST_RESERVATION_MS);
  if (due_at > store_now(shard->engine)) return;
  permits_wake(shard);
  if (shard == shard->shards->home && is_notice_name(name)) shard->shards->budget_notices++;
}

static void note_record(struct shard *shard, enum record_kind kind, const void *record) {
  const struct named_limit *limit = kind == RECORD_KIND_named_limit ? record : NULL;
  const struct shard_notice *notice = kind == RECORD_KIND_shard_notice ? record : NULL;
  if (limit) note_due_time(shard, limit->name, limit->next_due_at);
  if (notice) note_due_time(shard, notice->name, notice->next_due_at);
}

void permits_committed(struct shard *shard, const struct record_changes *changes) {
  for (uint32_t i = 0; i < changes->write_count; i++) {
    const struct record_write *w = &changes->writes[i];
    if (w->kind != RECORD_DELETE) note_record(shard, w->record_kind, w->record);
  }
  for (uint32_t i = 0; i < changes->merge_count; i++)
    note_record(shard, changes->merges[i].kind, changes->merges[i].record);
}

/* With a test clock, reservations end in real time. */
void permits_end_reservations(struct shard *shard) {
  struct end_reservations_args args = {sizeof args};
  struct end_reservations_result result;
  if (run_step(shard->engine, OP_end_reservations, &args, &result, NULL) != FF_OK)
    shard_duty_due(shard, &shard->reservations_end_at, engine_now(shard->engine) + RETRY_MS);
}

/* Even an empty exchange reveals that one side has lost commits. */
void permits_heartbeat(struct shard *shard) {
  shard->exchange->for_heartbeat = true;
  permits_wake(shard);
  shard_duty_due(shard, &shard->heartbeat_at, engine_now(shard->engine) + HEARTBEAT_MS);
}

void permits_hinted(struct shard *shard, const struct store_hint *hint) {
  struct shards *shards = shard->shards;
  for (struct shard *s = shards->members; hint->was_deaf && s < shards->home; s++)
    if (shard == s || shard == shards->home) shard_duty_due(s, &s->heartbeat_at, 0);
}

static void add_prompt(struct shard *shard, struct ff_str name) {
  struct permit_exchange *x = shard->exchange;
  pthread_mutex_lock(&x->prompts_lock);
  if (!x->prompts) {
    x->prompts = heap_zalloc(sizeof *x->prompts);
    arena_init(&x->prompts->arena);
  }
  struct prompts *p = x->prompts;
  uint32_t at = 0;
  while (at < p->count && !text_equal(p->names[at], name)) at++;
  if (at == p->count && at < PROMPTS_MAX) p->names[p->count++] = arena_text(&p->arena, name);
  pthread_mutex_unlock(&x->prompts_lock);
}

static void forward_prompts(struct shards *shards, const struct permit_message *m) {
  for (struct shard *shard = shards->members; shard < shards->home; shard++) {
    bool is_prompted = m->audit_mask >> shard->index & 1;
    if (is_prompted) shard->exchange->for_audit = true;
    for (uint32_t i = 0; i < m->count; i++) {
      if (!(m->items[i].prompt_mask >> shard->index & 1)) continue;
      add_prompt(shard, m->items[i].name);
      is_prompted = true;
    }
    if (is_prompted) permits_wake(shard);
  }
}

/* ---- the steps ---- */

static struct ff_str copy_text(struct arena *arena, struct ff_str text) {
  return text.len ? arena_text(arena, text) : (struct ff_str){NULL, 0};
}

static void copy_message(void *result, void *arena) {
  struct permit_message *m = result;
  m->audit_cursor = copy_text(arena, m->audit_cursor);
  m->items = m->count ? arena_copy(arena, m->items, m->count * sizeof *m->items) : NULL;
  for (uint32_t i = 0; i < m->count; i++) {
    struct permit_item *item = &m->items[i];
    item->name = copy_text(arena, item->name);
    item->per = copy_text(arena, item->per);
    if (item->budget) item->budget = record_copy(RECORD_KIND_budget, item->budget, arena);
  }
}

/* Runs a step on `member`, and makes its result the exchange's message. With `wait=1`, no report or reply leaves a
 * member before its replica has the commit. Only home can reply without writing, so only it needs an extra wait. */
static enum ff_rc attempt_step(struct permit_exchange *x, struct shard *member, enum op_id op,
                               const void *args, struct ff_error *error) {
  TRY(shard_check_usable(member, error));
  struct permit_message result = {0};
  struct call call = {
      .op = OP_run_scanner, .out = &result, .copy_texts = copy_message, .user = &x->arena};
  call.acknowledges = op == OP_lend_permits;
  arena_init(&call.arena);
  call_reserve(&call, 1);
  call_request(member->engine, &call, op, args);
  enum ff_rc rc = internal_run_all(member->engine, &call, error);
  arena_fini(&call.arena);
  if (rc == FF_OK) x->message = result;
  else shard_note_error(member, error);
  return rc;
}

/* Conflicts are routine: during an audit, the exchanges of all shards and engines write one record at home. A step
 * that conflicted has changed nothing. Abandoning it would block the shard's channel until the exchange times out. */
static enum ff_rc commit_step(struct permit_exchange *x, struct shard *member, enum op_id op,
                              const void *args, struct ff_error *error) {
  for (int attempt = 1;; attempt++) {
    enum ff_rc rc = attempt_step(x, member, op, args, error);
    if (rc == FF_OK || error->code != FF_CODE_retry_exhausted || attempt == STEP_ATTEMPTS)
      return rc;
  }
}

static enum ff_rc review(struct shard *home, struct ff_error *error) {
  struct permit_exchange *x = home->exchange;
  TRY(commit_step(x, home, OP_review_loans, &(struct review_loans_args){0}, error));
  forward_prompts(home->shards, &x->message);
  scan_hint(home->engine, x->message.next_due_at);
  return FF_OK;
}

static enum ff_rc report(struct shard *shard, struct ff_error *error) {
  struct permit_exchange *x = shard->exchange;
  struct report_permits_args args = {.for_audit = atomic_exchange(&x->for_audit, false),
                                     .heartbeat = atomic_exchange(&x->for_heartbeat, false)};
  pthread_mutex_lock(&x->prompts_lock);
  struct prompts *prompts = x->prompts;
  x->prompts = NULL;
  pthread_mutex_unlock(&x->prompts_lock);
  if (prompts) args.prompted = (struct ff_strs){prompts->names, prompts->count};
  enum ff_rc rc = commit_step(x, shard, OP_report_permits, &args, error);
  free_prompts(prompts);
  if (rc != FF_OK && args.heartbeat) x->for_heartbeat = true;
  TRY(rc);
  if (x->message.sequence) x->phase = PHASE_LEND;
  else scan_hint(shard->engine, x->message.next_due_at);
  return FF_OK;
}

static enum ff_rc lend(struct shard *shard, struct ff_error *error) {
  struct permit_exchange *x = shard->exchange;
  TRY(commit_step(x, shard->shards->home, OP_lend_permits, &x->message, error));
  forward_prompts(shard->shards, &x->message);
  for (uint32_t i = 0; i < x->message.count; i++)
    small_limits_note(shard->shards, x->message.items[i].name, x->message.items[i].is_small);
  x->phase = PHASE_ACCEPT;
  return FF_OK;
}

static enum ff_rc accept_reply(struct shard *shard, struct ff_error *error) {
  struct permit_exchange *x = shard->exchange;
  bool has_grant = false;
  for (uint32_t i = 0; i < x->message.count; i++)
    for (int kind = 0; kind < PERMIT_KINDS; kind++)
      has_grant |= x->message.items[i].granted[kind] > 0;
  TRY(commit_step(x, shard, OP_accept_permits, &x->message, error));
  shard->shards->permit_grants += has_grant;
  x->is_wanted = true; /* other engines have left their due limits to this one */
  x->phase = PHASE_REPORT;
  return FF_OK;
}

static bool has_work(const struct permit_exchange *x) {
  return x->is_wanted || x->phase != PHASE_REPORT;
}

static enum ff_rc run_phase(struct shard *shard, struct ff_error *error) {
  struct permit_exchange *x = shard->exchange;
  if (x->phase == PHASE_LEND) return lend(shard, error);
  if (x->phase == PHASE_ACCEPT) return accept_reply(shard, error);
  if (!atomic_exchange(&x->is_wanted, false)) return FF_OK;
  arena_reset(&x->arena);
  return shard == shard->shards->home ? review(shard, error) : report(shard, error);
}

/* Makes at most one commit. After a failure, the exchange starts over. */
static bool take_step(struct shard *shard) {
  struct permit_exchange *x = shard->exchange;
  struct ff_error error;
  pthread_mutex_lock(&x->step_lock);
  x->is_stepping = true;
  const struct caller *caller = caller_swap(NULL); /* an exchange serves all callers */
  bool failed = run_phase(shard, &error) != FF_OK;
  caller_swap(caller);
  if (failed) {
    x->phase = PHASE_REPORT;
    x->is_wanted = true;
  }
  if (has_work(x))
    shard_duty_due(shard, &shard->exchange_at, engine_now(shard->engine) + (failed ? RETRY_MS : 0));
  x->has_failed = failed;
  x->steps++;
  shard->shards->permit_steps++;
  x->is_stepping = false;
  pthread_mutex_unlock(&x->step_lock);
  if (failed) scan_log_failure(shard->engine, SCANNER_QUOTAS, &error);
  return !failed;
}

void permits_exchange(struct shard *shard) { (void)take_step(shard); }

void permits_finish(struct shard *shard) {
  while (shard->exchange->phase != PHASE_REPORT && !shard_is_down(shard) &&
         !shard_is_down(shard->shards->home))
    (void)take_step(shard);
}

/* ---- for calls that depend on an exchange ---- */

static bool is_pending(const struct shard *shard) {
  if (shard->engine->is_remote && shard->exchange->has_failed) return false;
  return (has_work(shard->exchange) || shard->exchange->is_stepping) && !shard_is_down(shard) &&
         !shard_is_down(shard->shards->home);
}

/* A step that ends during the loop may have passed work to a member that the loop has already seen. */
static bool is_any_pending(struct shards *shards) {
  uint32_t steps = shards->permit_steps;
  for (const struct shard *shard = shards->members; shard <= shards->home; shard++)
    if (is_pending(shard)) return true;
  return steps != shards->permit_steps;
}

/* On a network store the member's own thread takes the step, so that a caller can stop waiting. */
static bool await_step(struct shard *shard) {
  enum { PAUSE_MIN_US = 100, PAUSE_MAX_US = 10000 };
  if (!shard->engine->is_remote) return take_step(shard);
  uint32_t steps = shard->exchange->steps;
  struct park pause = {0};
  for (int64_t us = PAUSE_MIN_US; is_pending(shard) && shard->exchange->steps == steps;) {
    (void)park_wait(&pause, us);
    if (us < PAUSE_MAX_US) us += us / 4;
  }
  return true;
}

/* Returns whether to continue. */
static bool step_all(struct shards *shards) {
  for (struct shard *shard = shards->members; shard <= shards->home; shard++)
    if (is_pending(shard) && !await_step(shard)) return false;
  return is_any_pending(shards);
}

bool permits_may_arrive(struct shards *shards, uint32_t grants_before) {
  return is_any_pending(shards) || shards->permit_grants != grants_before;
}

void permits_await_grant(struct shards *shards, uint32_t grants_before) {
  for (int round = 0; round < GRANT_ROUNDS; round++)
    if (shards->permit_grants != grants_before || !step_all(shards)) return;
}

void permits_deliver_notices(struct shards *shards) {
  for (int round = 0; round < NOTICE_ROUNDS; round++)
    if (!step_all(shards)) return;
}
