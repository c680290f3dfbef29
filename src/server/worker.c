/*
 * /v1/worker: each request of the worker protocol is one engine operation (wire/worker.h).
 *
 * The server keeps nothing between requests, and a request that waits holds no thread.
 */
#include "wire/worker.h"

#include "op/describe.h"
#include "server/endpoint.h"

#include <stdlib.h>

#define NO_STORE "Cache-Control: no-store\r\n" /* leases are credentials */

struct worker_call {
  bool claims;
  size_t notes_len;
  char notes[]; /* see struct worker_request */
};

static enum worker_route route_of(const struct connection *c) {
  return (enum worker_route)c->request.endpoint->variant;
}

static void respond(struct connection *c, const void *result) {
  const struct worker_call *call = c->endpoint_state;
  struct buffer *body = &c->loop->scratch;
  buffer_clear(body);
  worker_response_write(route_of(c), result, text_of(call->notes, call->notes_len), call->claims,
                        body);
  answer_begin(c, 200, buffer_text(body), NO_STORE);
}

/* ---- requests ---- */

/* Responds with 403 and returns false if the token may not register these tasks. */
static bool authorize_registration(struct connection *c, struct worker_register_args *args) {
  char text[80];
  args->keep_limits = caller_is_limited(c->request.caller) ||
                      request_lacks(c, SCOPE_ADMIN, text, sizeof text) != NULL;
  args->keep_schedules = request_lacks(c, SCOPE_SUBMIT, text, sizeof text) != NULL;
  for (size_t i = 0; args->keep_schedules && i < args->tasks.count; i++) {
    const struct declared_task *task = &args->tasks.items[i];
    if (task->on.count || task->cancel_on.count) {
      answer_refuse(c, 403, "this token lacks the scope submit, which `on` and `cancel_on` need",
                    "");
      return false;
    }
    if (!task->schedules.count) continue;
    answer_refuse(c, 403, "this token lacks the scope submit, which a task with a schedule needs",
                  "");
    return false;
  }
  return true;
}

static void begin(struct connection *c, struct ff_str body) {
  static const struct worker_commands_result nothing_applied;
  enum worker_route route = route_of(c);
  enum op_id op = op_internal_form(op_described_by(c->request.op));
  struct worker_request request = {.notes = &c->loop->scratch};
  struct ff_error e = {.retry_after_ms = -1};
  buffer_clear(request.notes);
  enum read_outcome outcome = worker_request_read(route, body, &c->loop->arena, &request, &e);
  if (outcome != READ_OK) {
    answer_error_as(c, outcome == READ_MISFIT ? 422 : 400, &e);
    return;
  }
  if (route == WORKER_REGISTER && !authorize_registration(c, &request.args.worker_register)) return;
  /* Commands free memory, so only requests that fetch values are held back when it is short. */
  bool fetches = route == WORKER_CLAIM || route == WORKER_STEPS || route == WORKER_EVENTS;
  if (fetches && !room_for_large_answer(c)) return;
  struct worker_call *call = endpoint_state_new(c, sizeof *call + request.notes->len);
  call->claims = request.claims;
  call->notes_len = request.notes->len;
  if (call->notes_len) memcpy(call->notes, request.notes->ptr, call->notes_len);
  if (route == WORKER_COMMANDS && !request.claims && !request.args.worker_commands.commands.count)
    respond(c, &nothing_applied);
  else request_call_as(c, &op_descriptions[op], &request.args);
}

/* ---- results ---- */

static void discard_result(void *user, enum ff_rc rc, void *result, const struct ff_error *error) {
  (void)user, (void)rc, (void)result, (void)error;
}

/* A worker may close a waiting claim at any time, and then doesn't repeat it. If runs were claimed in
 * that instant, they go back to their queues. Should this call fail, their leases expire instead. */
static void release_unreceived_runs(struct connection *c, const struct exchange *x) {
  const struct backend *backend = &c->loop->server->options.backend;
  const struct worker_commands_result *r = (const void *)x->result;
  struct worker_commands_args args = {.size = sizeof args};
  struct ff_error ignored;
  if (x->rc != FF_OK || !c->request.waits) return;
  struct command *commands = heap_zalloc(FF_COMMANDS_MAX * sizeof *commands);
  for (size_t at = 0; at < r->runs.count; at += args.commands.count) {
    args.commands = (struct command_list){commands, 0};
    for (size_t i = 0; i < FF_COMMANDS_MAX && at + i < r->runs.count; i++) {
      commands[i].type = FF_command_type_release;
      commands[i].handle = r->runs.items[at + i].task.handle;
      args.commands.count++;
    }
    if (backend->call(backend->user, x->op, &args, discard_result, NULL, &ignored) != FF_OK) break;
  }
  free(commands);
}

static void answered(struct connection *c, const struct exchange *x) { respond(c, x->result); }

/* The event loop may deliver a result before it has seen that the connection was closed. By then the
 * worker may have repeated the claim and received nothing, so ask the socket itself. */
static bool has_hung_up(const struct connection *c) {
  return c->gone || os_peek(c->channel.fd) == 0;
}

static void claim_answered(struct connection *c, const struct exchange *x) {
  static const struct worker_commands_result nothing_claimed;
  const struct worker_commands_result *r = (const void *)x->result;
  bool unreceived = c->request.waits && r->runs.count && has_hung_up(c);
  if (unreceived) release_unreceived_runs(c, x);
  respond(c, unreceived ? &nothing_claimed : r);
}

static bool is_lease_lost(const struct ff_error *e) {
  return e->code == FF_CODE_stale_lease || e->code == FF_CODE_lease_expired ||
         e->code == FF_CODE_lease_revoked || e->code == FF_CODE_execution_not_active ||
         e->code == FF_CODE_execution_not_found;
}

/* Workers decide by the status alone whether to repeat a request. */
static void failed(struct connection *c, const struct ff_error *error) {
  struct ff_error e = *error;
  int status = wire_error_status(&e);
  if (route_of(c) == WORKER_STEPS && is_lease_lost(&e)) {
    c->request.error = e.code;
    answer_begin(c, 409, TEXT_LIT("{\"error\":\"" LEASE_LOST_MESSAGE "\",\"code\":\"lease_lost\"}"),
                 "");
    return;
  }
  worker_error_rename(&e);
  answer_error_as(c, status == 409 && worker_error_is_retryable(&e) ? 503 : status, &e);
}

#define WORKER_ENDPOINT(name, op, limit, route, ...)                                     \
  {"POST", "/v1/worker/" name, #op, SCOPE_WORK, ROUTE_LIMIT_##limit, route, .begin = begin, \
   .failed = failed, __VA_ARGS__}
const struct endpoint worker_endpoints[] = {
    WORKER_ENDPOINT("commands", apply_commands, V, WORKER_COMMANDS, .answered = answered),
    WORKER_ENDPOINT("claim", apply_commands, L, WORKER_CLAIM, .answered = claim_answered,
                    .abandoned = release_unreceived_runs),
    WORKER_ENDPOINT("events", watch_runs, X, WORKER_EVENTS, .answered = answered),
    WORKER_ENDPOINT("steps", read_history, C, WORKER_STEPS, .answered = answered),
    WORKER_ENDPOINT("heartbeat", renew_worker, X, WORKER_HEARTBEAT, .answered = answered),
    WORKER_ENDPOINT("register", register_tasks, X, WORKER_REGISTER, .answered = answered),
    WORKER_ENDPOINT("leave", retire_worker, X, WORKER_LEAVE, .answered = answered),
    {.path = NULL},
};
