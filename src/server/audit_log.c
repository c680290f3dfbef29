/*
 * Writes audit lines (M-40): see audit_log.h.
 */
#include "server/audit_log.h"

#include "base/caller.h"
#include "op/audit/audit.h"
#include "op/describe.h"
#include "op/values/values.h"

#include <inttypes.h>
#include <stdlib.h>

enum { DENIALS_PER_WINDOW = 10, WINDOW_MS = 1000, BATCH_MAX = 1000, PATH_MAX_BYTES = 256 };

struct audited_call {
  struct arena arena;
  struct audit_action *actions; /* one for each item of a batch, or else one */
  size_t count;
  bool is_batch;
};

struct line {
  struct log_field fields[AUDIT_DETAILS_MAX + 8];
  size_t count;
};

/* The layout of every list in arguments and results. */
struct list {
  const char *items;
  size_t count;
};

static void add_field(struct line *line, const char *name, struct ff_str value) {
  if (value.len) line->fields[line->count++] = (struct log_field){name, value};
}

static struct line begin_line(const struct connection *c) {
  return (struct line){{{"peer", ff_text(c->peer)}, {"request_id", ff_text(c->request.id)}}, 2};
}

static bool is_denial(int status) { return status == 401 || status == 403; }

static void write_line(const struct connection *c, struct line *line, const char *action,
                       int status, enum ff_code code) {
  const char *failure = is_denial(status) ? "denied" : "failed";
  add_field(line, "actor", caller_actor(c->request.caller));
  add_field(line, "outcome", ff_text(status < 400 ? "ok" : failure));
  if (code) add_field(line, "code", ff_text(ff_code_name(code)));
  log_write(c->loop->server->options.log, FF_LOG_INFO, "audit", action, line->fields, line->count);
}

/* ---- the rate of denials ---- */

void audit_log_suppressed(const struct loop *loop) {
  struct server *s = loop->server;
  int64_t since_ms = s->denials_since_ms;
  if (loop->now_ms - since_ms < WINDOW_MS && !s->stopping) return;
  if (!atomic_compare_exchange_strong(&s->denials_since_ms, &since_ms, loop->now_ms)) return;
  uint32_t denials = atomic_exchange(&s->denials, 0);
  if (denials <= DENIALS_PER_WINDOW) return;
  char count[16];
  snprintf(count, sizeof count, "%" PRIu32, denials - DENIALS_PER_WINDOW);
  struct log_field fields[] = {{"count", ff_text(count)}, {"outcome", TEXT_LIT("denied")}};
  log_write(s->options.log, FF_LOG_INFO, "audit", "denials_suppressed", fields, ARRAY_LEN(fields));
}

/* A failure without a bearer token counts as a denial, because any client can cause one. */
static bool count_and_suppress(const struct connection *c, int status) {
  if (!is_denial(status) && !(status >= 400 && c->request.by_token)) return false;
  audit_log_suppressed(c->loop);
  return ++c->loop->server->denials > DENIALS_PER_WINDOW;
}

/* ---- calls ---- */

static bool is_logged_read(const struct connection *c) {
  const struct request *r = &c->request;
  if (!c->loop->server->options.audits_all || !r->op) return false;
  if (r->route == ROUTE_READY || r->route == ROUTE_METRICS) return false;
  if (r->endpoint && r->endpoint_scopes == SCOPE_WORK) return false;
  return r->op->class_ == FF_OPERATION_READ || access_of(r->op).asks & SCOPE_READ;
}

static const struct ff_struct *find_list(const struct ff_struct *fields, const void *values,
                                         const char *name, struct list *out) {
  const struct ff_field *field = values_field(fields, ff_text(name));
  if (!field || field->type != FF_FIELD_LIST) return NULL;
  memcpy(out, (const char *)values + field->offset, sizeof *out);
  return field->fields;
}

void audit_log_begin_call(const struct connection *c, struct exchange *x, const void *args) {
  const struct server_options *options = &c->loop->server->options;
  enum op_id op = op_described_by(x->op);
  /* An embedded server's log file is never rotated, so it must not grow with every message. */
  bool is_message = op == OP_send_signal || op == OP_signal_run || op == OP_send_request ||
                    op == OP_answer_approval;
  if (is_message && options->is_private) return;
  /* Reads on other routes can take several calls, so audit_log_response logs them. */
  bool is_read = c->request.route == ROUTE_OPERATION && is_logged_read(c);
  bool replaces = op == OP_submit && !options->is_private &&
                  ((const struct ff_submit_args *)args)->on_conflict == FF_on_conflict_replace;
  if (!options->log->out) return;
  if (!is_read && !replaces && !audit_applies(op, args, options->audits_all)) return;

  struct list batch = {0};
  const struct ff_struct *item = find_list(x->op->args, args, "items", &batch);
  struct audited_call *call = x->audit = heap_zalloc(sizeof *call);
  arena_init(&call->arena);
  call->is_batch = item && batch.count && batch.count <= BATCH_MAX;
  call->count = call->is_batch ? batch.count : 1;
  call->actions = ARENA_ARRAY(&call->arena, struct audit_action, call->count);
  if (!item || !call->is_batch) {
    audit_describe(op, args, &call->arena, call->actions);
    if (replaces) audit_add_detail(call->actions, "on_conflict", TEXT_LIT("replace"));
    return;
  }
  for (size_t i = 0; i < batch.count; i++)
    audit_describe_item(op, item, batch.items + (i * item->size), &call->arena, &call->actions[i]);
}

static void log_action(const struct connection *c, const struct audit_action *action,
                       const struct ff_error *error, struct arena *arena) {
  int status = error ? wire_error_status(error) : 200;
  if (count_and_suppress(c, status)) return;
  struct line line = begin_line(c);
  add_field(&line, action->subject_field, action->subject);
  add_field(&line, "subject", audit_subject(action, arena));
  for (size_t i = 0; i < action->detail_count; i++)
    add_field(&line, action->details[i].key.ptr, action->details[i].value);
  write_line(c, &line, op_infos[action->op].name, status, error ? error->code : FF_CODE_none);
}

static void log_rotations(const struct connection *c,
                          const struct ff_rotate_waitpoint_hmac_secret_all_result *result,
                          struct arena *arena) {
  int64_t duration_ms = (clock_monotonic_us() - c->request.started_us) / 1000;
  for (size_t i = 0; i < result->entries.count; i++) {
    const struct ff_rotation *rotation = &result->entries.items[i];
    struct ff_str partitions = arena_printf(arena, "%" PRIu32, rotation->partition_count);
    bool ok = rotation->error.rc == FF_OK;
    struct line line = begin_line(c);
    add_field(&line, "new_kid", rotation->new_kid);
    add_field(&line, "rotated", ok ? partitions : TEXT_LIT("0"));
    add_field(&line, "failed", ok ? TEXT_LIT("0") : partitions);
    add_field(&line, "duration_ms", arena_printf(arena, "%" PRId64, duration_ms));
    write_line(c, &line, ok ? "waitpoint_hmac_rotation_complete" : "waitpoint_hmac_rotation_failed",
               ok ? 200 : 500, rotation->error.code);
  }
}

static void log_results(const struct connection *c, const struct exchange *x) {
  struct audited_call *call = x->audit;
  struct list results = {(const char *)x->result, 1};
  const struct ff_struct *slot =
      call->is_batch ? find_list(x->op->result, x->result, "slots", &results) : NULL;
  const struct ff_struct *fields = slot ? slot : x->op->result;
  const struct ff_field *error_field = slot ? values_field(slot, TEXT_LIT("error")) : NULL;
  for (size_t i = 0; i < call->count && i < results.count; i++) {
    const char *result = results.items + (i * fields->size);
    const void *error_value = error_field ? result + error_field->offset : NULL;
    const struct ff_error *error = error_value;
    bool ok = !error || error->rc == FF_OK;
    if (ok) audit_add_result(&call->actions[i], fields, result, &call->arena);
    log_action(c, &call->actions[i], ok ? NULL : error, &call->arena);
  }
}

void audit_log_end_call(struct connection *c, struct exchange *x, const struct ff_error *error) {
  struct audited_call *call = x->audit;
  if (!call) return;
  if (error) {
    for (size_t i = 0; i < call->count; i++) log_action(c, &call->actions[i], error, &call->arena);
  } else if (op_described_by(x->op) == OP_rotate_waitpoint_hmac_secret_all) {
    log_rotations(c, (const void *)x->result, &call->arena);
  } else {
    log_results(c, x);
  }
  c->request.has_audit_line = true;
  x->audit = NULL;
  arena_fini(&call->arena);
  free(call);
}

/* ---- requests ---- */

/* The query is omitted, because it can contain a run token or search words. */
static void copy_path(const struct connection *c, char out[PATH_MAX_BYTES]) {
  const struct request *r = &c->request;
  struct ff_str path = ff_text(r->path ? r->path : "unknown");
  if (r->path_len && r->path_len <= c->target.len) path = text_of(c->target.ptr, r->path_len);
  snprintf(out, PATH_MAX_BYTES, TEXT_FMT, TEXT_ARG(path));
  text_make_utf8(out);
}

void audit_log_response(struct connection *c, int status) {
  const struct request *r = &c->request;
  if (r->has_audit_line || r->route == ROUTE_PREFLIGHT) return;
  bool is_failed_change = status >= 400 && r->op && access_of(r->op).audit == AUDIT_TOLD;
  if (!is_denial(status) && !is_failed_change && !is_logged_read(c)) return;
  if (count_and_suppress(c, status)) return;
  char path[PATH_MAX_BYTES];
  char number[16];
  copy_path(c, path);
  snprintf(number, sizeof number, "%d", status);
  struct line line = begin_line(c);
  add_field(&line, "method", ff_text(r->method));
  add_field(&line, "path", ff_text(path));
  add_field(&line, "status", ff_text(number));
  write_line(c, &line, r->op ? r->op->name : "request", status, r->error);
}
