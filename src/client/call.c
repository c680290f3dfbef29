/*
 * The calls of a remote engine: arguments to JSON, answers and errors back; threads for the
 * asynchronous ones.
 */
#include "client/impl.h"

#include "base/thread.h"

#include "flowfabric/trace.h"
#include "op/create/submit.h"
#include "op/values/values.h"

#include <errno.h>
#include <stdlib.h>
#include <time.h>

#define STACK_BYTES (512u << 10)

static _Thread_local const struct client *calling_back;

bool client_in_callback(void) { return calling_back != NULL; }

/* ---- calls under way ---- */

static enum ff_rc enter(struct client *c, struct ff_error *e) {
  pthread_mutex_lock(&c->lock);
  bool open = !c->closing;
  if (open) c->under_way++;
  pthread_mutex_unlock(&c->lock);
  return open ? FF_OK : error_set(e, FF_CODE_unavailable, "the engine is closing");
}

static void leave(struct client *c) {
  pthread_mutex_lock(&c->lock);
  if (--c->under_way == 0) pthread_cond_broadcast(&c->quiet);
  pthread_mutex_unlock(&c->lock);
}

bool client_quiesce(struct client *c, int64_t grace_ms) {
  struct timespec until;
  clock_gettime(CLOCK_REALTIME, &until);
  until.tv_sec += grace_ms / 1000;
  until.tv_nsec += grace_ms % 1000 * 1000000;
  if (until.tv_nsec >= 1000000000) {
    until.tv_sec++;
    until.tv_nsec -= 1000000000;
  }
  pthread_mutex_lock(&c->lock);
  c->closing = true;
  transport_end_waits(c);
  int rc = 0;
  while (c->under_way && rc != ETIMEDOUT)
    rc = pthread_cond_timedwait(&c->quiet, &c->lock, &until);
  bool quiet = c->under_way == 0;
  pthread_mutex_unlock(&c->lock);
  return quiet;
}

void client_close(struct client *c) {
  pthread_mutex_lock(&c->lock);
  c->closing = true;
  transport_end_waits(c);
  while (c->under_way) pthread_cond_wait(&c->quiet, &c->lock);
  transport_drop_idle(c);
  pthread_mutex_unlock(&c->lock);
  pthread_mutex_destroy(&c->lock);
  pthread_cond_destroy(&c->quiet);
  tls_context_free(c->tls);
  free(c->headers);
  free(c->socket);
  free(c);
}

/* ---- forks ---- */

void client_before_fork(struct client *c) { pthread_mutex_lock(&c->lock); }
void client_after_fork(struct client *c) { pthread_mutex_unlock(&c->lock); }

/* Of the calls under way only that exists here in whose callback the fork was made. */
void client_in_child(struct client *c) {
  transport_forget_idle(c);
  c->under_way = c->threads = calling_back == c;
  c->waits = NULL;
  atomic_store(&c->id_seed, random_u64()); /* or its requests would pass for repeats of the parent's */
  pthread_cond_init(&c->quiet, NULL);
  pthread_mutex_unlock(&c->lock);
}

/* ---- what a call needs ---- */

/* Is a repeat harmless by the operation's own rules: it reads, or carries a key that tells repeats apart,
 * or a fence? A fence alone does not do where there is room for a key: usage would be charged twice, and
 * who suspends would not get the tokens that the first answer had. */
static bool may_repeat(enum op_id op, const void *args) {
  static const char *const keys[] = {"request_id", "dedup_key", "idempotency_key"};
  const struct op_info *info = &op_infos[op];
  struct ff_str key;
  if (info->class_ == FF_OPERATION_READ) return true;
  if (op == OP_capabilities || op == OP_doctor || op == OP_engine_stats ||
      op == OP_list_scanners || op == OP_list_waitpoint_hmac_kids)
    return true; /* of the class ADMIN, but they only read */
  if (op == OP_suspend_waitpoints) return false; /* takes no key */
  if (op == OP_submit && ((const struct ff_submit_args *)args)->idempotency_key.len) return true;
  for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
    const struct ff_field *f = values_field(info->args, ff_text(keys[i]));
    if (!f) continue;
    memcpy(&key, (const char *)args + f->offset, sizeof key);
    return key.len > 0;
  }
  for (uint32_t i = 0; i < info->args->field_count; i++)
    if (info->args->fields[i].type == FF_FIELD_HANDLE) return true;
  return info->class_ == FF_OPERATION_WAIT;
}

/* A worker registers again between its renewals, on the same thread. */
static bool keeps_leases(enum op_id op) {
  return op == OP_renew || op == OP_renew_many || op == OP_renew_worker || op == OP_register_worker;
}

/* A plain submission gets none, because a request ID would select its shard on Valkey. */
static bool needs_request_id(const struct op_info *info, const void *args) {
  return info != &op_infos[OP_submit] || submit_has_key_options(args);
}

/* A copy of the arguments with a request id, where the caller gave none (OP-8). */
static const void *with_request_id(struct client *c, const struct op_info *info, const void *args,
                                   struct arena *arena) {
  const struct ff_field *f = values_field(info->args, TEXT_LIT("request_id"));
  struct ff_str id;
  if (!f || !c->mints_ids || !needs_request_id(info, args)) return args;
  memcpy(&id, (const char *)args + f->offset, sizeof id);
  if (id.len) return args;
  uint64_t seed = hash_mix64(atomic_fetch_add(&c->id_seed, 1));
  char text[37];
  uuid_format(uuid_v7(clock_wall_ms(), (uint16_t)(seed & 0xfff), seed), text);
  void *copy = arena_copy(arena, args, info->args_size);
  id = arena_text(arena, ff_text(text));
  memcpy((char *)copy + f->offset, &id, sizeof id);
  return copy;
}

/* ---- one call ---- */

static enum ff_rc read_answer(const struct op_info *info, const struct answer *a,
                              bool is_registration, struct arena *arena, void *result,
                              struct ff_error *e) {
  struct ff_error told;
  struct ff_str body = buffer_text(&a->body);
  if (a->status != 200) {
    wire_error_read(a->status, body, a->retry_after_ms, arena, &told);
    if (told.rc == FF_TRANSPORT && !told.detail[0])
      snprintf(told.detail, sizeof told.detail, "the server's store failed; see the server log");
    if (a->status == 404 && strcmp(told.detail, "no such route") == 0)
      (void)error_set(&told, FF_CODE_unavailable,
                      "the server has no operation %s; correct the URL, or upgrade ff-server",
                      info->name);
    if (e) *e = told;
    return told.rc;
  }
  void *view = arena_zalloc(arena, info->result_size);
  if (is_registration ? !registration_read(body, arena, view)
                      : !wire_result_read(info->result, body, arena, view))
    return error_set(e, FF_CODE_transport,
                     "invalid response to %s; check that the URL points to an ff-server",
                     info->name);
  values_deep_copy(info->result, view, result, (struct ff_memory **)result);
  return FF_OK;
}

static enum ff_rc run(struct client *c, enum op_id op, const void *args, void *result,
                      struct ff_error *e) {
  const struct op_info *info = &op_infos[op];
  char path[128];
  struct arena arena;
  struct buffer body;
  struct answer answer = {0};
  enum ff_rc rc = FF_VALIDATION;
  arena_init(&arena);
  buffer_init(&body);
  buffer_init(&answer.body);
  snprintf(path, sizeof path, "/v1/ops/%s", info->name);
  args = with_request_id(c, info, args, &arena);
  int64_t wait_ms = op_wait_ms(op, args);
  answer.waits = wait_ms > 0;
  enum { ERASE_WAIT_MS = 600000 };
  if (op_erases(op)) wait_ms = ERASE_WAIT_MS;
  answer.any_status_is_final = op == OP_ping; /* a health check reports an outage at once */
  answer.resends = !c->socket && keeps_leases(op);
  memset(result, 0, info->result_size);
  if (wire_args_write(info->args, args, &body, e))
    rc = transport_ask(c, path, buffer_text(&body), c->timeout_ms + wait_ms,
                       may_repeat(op, args), &answer, e);
  if (rc == FF_OK) rc = read_answer(info, &answer, false, &arena, result, e);
  buffer_fini(&answer.body);
  buffer_fini(&body);
  arena_fini(&arena);
  return rc;
}

enum ff_rc client_call(struct client *c, enum op_id op, const void *args, void *result,
                       struct ff_error *e) {
  enum ff_rc rc = enter(c, e);
  memset(result, 0, op_infos[op].result_size);
  if (rc != FF_OK) return rc;
  rc = run(c, op, args, result, e);
  leave(c);
  return rc;
}

enum ff_rc client_register_worker(struct client *c, const struct ff_register_tasks_args *args,
                                  struct ff_register_tasks_result *result, struct ff_error *e) {
  struct arena arena;
  struct buffer body;
  struct answer answer = {.resends = !c->socket};
  memset(result, 0, sizeof *result);
  TRY(enter(c, e));
  arena_init(&arena);
  buffer_init(&body);
  buffer_init(&answer.body);
  registration_write(args, &body);
  enum ff_rc rc =
      transport_ask(c, "/v1/worker/register", buffer_text(&body), c->timeout_ms, true, &answer, e);
  if (rc == FF_OK) rc = read_answer(&op_infos[OP_register_tasks], &answer, true, &arena, result, e);
  buffer_fini(&answer.body);
  buffer_fini(&body);
  arena_fini(&arena);
  leave(c);
  return rc;
}

/* ---- asynchronous calls ---- */

struct async {
  struct client *client;
  enum op_id op;
  void *args, *result;
  struct ff_memory *args_memory;
  client_done_fn *done;
  void *user;
  char trace[FF_TRACEPARENT_SIZE]; /* of the caller's thread */
};

static void async_free(struct async *a) {
  values_free(*(struct ff_memory **)a->result);
  values_free(a->args_memory);
  free(a->args);
  free(a->result);
  free(a);
}

static void *async_run(void *user) {
  struct async *a = user;
  struct client *c = a->client;
  struct ff_error e = {.retry_after_ms = -1};
  (void)ff_trace_set(a->trace, NULL);
  enum ff_rc rc = run(c, a->op, a->args, a->result, &e);
  (void)ff_trace_set(NULL, NULL);
  calling_back = c;
  a->done(a->user, rc, a->result, &e);
  calling_back = NULL;
  async_free(a);
  pthread_mutex_lock(&c->lock);
  c->threads--;
  pthread_mutex_unlock(&c->lock);
  leave(c);
  return NULL;
}

static struct async *async_new(struct client *c, enum op_id op, const void *args,
                               client_done_fn *done, void *user) {
  const struct op_info *info = &op_infos[op];
  struct async *a = heap_zalloc(sizeof *a);
  *a = (struct async){.client = c, .op = op, .done = done, .user = user};
  memcpy(a->trace, ff_trace_get(), sizeof a->trace);
  a->args = heap_zalloc(info->args_size);
  a->result = heap_zalloc(info->result_size);
  memcpy(a->args, args, info->args_size);
  values_deep_copy(info->args, args, a->args, &a->args_memory);
  return a;
}

static bool start_thread(struct async *a) {
  pthread_attr_t attributes;
  pthread_t thread;
  pthread_attr_init(&attributes);
  pthread_attr_setstacksize(&attributes, STACK_BYTES);
  pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
  bool started = thread_start(&thread, &attributes, async_run, a) == 0;
  pthread_attr_destroy(&attributes);
  return started;
}

enum ff_rc client_call_async(struct client *c, enum op_id op, const void *args,
                             client_done_fn *done, void *user, struct ff_error *e) {
  enum ff_rc rc = enter(c, e);
  if (rc != FF_OK) return rc;
  struct async *a = async_new(c, op, args, done, user);
  pthread_mutex_lock(&c->lock);
  bool room = c->threads < c->async_limit;
  if (room) c->threads++;
  pthread_mutex_unlock(&c->lock);
  if (room && start_thread(a)) return FF_OK;
  if (room) {
    pthread_mutex_lock(&c->lock);
    c->threads--;
    pthread_mutex_unlock(&c->lock);
  }
  async_free(a);
  leave(c);
  (void)error_set(e, FF_CODE_resource_exhausted,
                  "the limit of %u pending asynchronous calls is reached", c->async_limit);
  error_context(e, "pool", "async");
  error_context(e, "max", "%u", c->async_limit);
  return FF_RESOURCE_EXHAUSTED;
}
