/*
 * /v1/runs. Each request is a short sequence of engine calls. wire/runs.def defines the parameters.
 *
 *   find   the run that the path or the `parent` filter names, unless that is a whole ID
 *   act    submit, signal, approve, cancel, replay
 *   wait   for the run to finish, if requested
 *   read   the run, its input and its result
 *
 * The token's access is checked at each stage. A token that can only submit sees just the id, state and status.
 */
#include "base/ids/ids.h"
#include "flowfabric/flowfabric.h"
#include "op/create/submit.h"
#include "op/describe.h"
#include "op/values/values.h"
#include "server/impl.h"
#include "wire/json_writer.h"
#include "wire/runs.h"

#include <stdlib.h>

enum { COUNTED_PER_STATUS = 250 };
enum stage {
  FINDING,
  FINDING_PARENT,
  CHECKING,
  SELECTING,
  ACTING,
  SIGNALING,
  AWAITING_REPLY,
  WAITING,
  DESCRIBING,
  EXPLAINING
};

struct run_call {
  struct arena arena;
  struct run_request request;
  enum stage stage;
  struct ff_str id; /* in the engine's form; absent = not known yet */
  int made_as, made_status;
  bool made;            /* submitted by this request */
  bool sees;            /* the caller may see more than id and state */
  bool is_early_answer; /* no open question matched the approval */
  uint8_t answer_outcome;
  struct ff_str next_cursor; /* of the runs whose histories are being read */
  struct ff_read_reply_args reply;
  int64_t reply_deadline_ms; /* on the monotonic clock */
  uint32_t reply_moves;
  struct buffer body;
};

void runs_close(struct connection *c) {
  struct run_call *run = c->run;
  if (!run) return;
  c->run = NULL;
  buffer_fini(&run->body);
  arena_fini(&run->arena);
  free(run);
}

/* ---- responses ---- */

static void count_as_one(struct connection *c) {
  c->request.op = ff_operation_find(ff_text(c->run->request.route->op));
  c->request.waits = c->run->request.wait_ms > 0;
}

static void end_with_error(struct connection *c, int status, const struct ff_error *e) {
  struct ff_error told = *e;
  run_error_name(&c->run->request, &told);
  count_as_one(c);
  runs_close(c);
  if (status) answer_error_as(c, status, &told);
  else answer_error(c, &told);
}

static void end_with_status(struct connection *c, int status) {
  struct run_call *run = c->run;
  struct buffer body = run->body;
  buffer_append_char(&body, '}');
  buffer_init(&run->body);
  count_as_one(c);
  runs_close(c);
  answer_begin(c, status, buffer_text(&body), "");
  buffer_fini(&body);
}

static void end(struct connection *c) { end_with_status(c, 200); }

static bool is_temporary(enum ff_code code) {
  return code == FF_CODE_transport || code == FF_CODE_store_busy ||
         code == FF_CODE_retry_exhausted || code == FF_CODE_no_memory;
}

static bool is_idempotent(const struct ff_submit_many_args *args) {
  for (size_t i = 0; i < args->items.count; i++)
    if (!text_nonempty(args->items.items[i].request_id)) return false;
  return true;
}

/* Clients retry by status, so a batch that an outage has interrupted must fail as a whole. For an
 * unhealthy shard, the engine decides that (engine/shards/placement.h). */
static int batch_status(const struct ff_submit_many_args *args,
                        const struct ff_submit_many_result *result) {
  bool is_interrupted = false, names_shard = false;
  for (size_t i = 0; i < result->slots.count; i++) {
    const struct ff_error *error = &result->slots.items[i].error;
    if (error->rc == FF_OK) continue;
    if (ff_error_context_get(error, "new_request_id")) return 503;
    if (ff_error_context_get(error, "repeat_batch")) return 503;
    is_interrupted |= is_temporary(error->code);
    names_shard |= ff_error_context_get(error, "shard") != NULL;
  }
  return is_interrupted && !names_shard && is_idempotent(args) ? 503 : 200;
}

static void end_missing(struct connection *c) {
  struct ff_error e;
  bool is_parent = c->run->stage == FINDING_PARENT;
  const struct ff_query_executions_args *filter = c->run->request.args;
  struct ff_str name = is_parent ? filter->parent : c->run->request.run;
  (void)error_field(&e, FF_CODE_execution_not_found, is_parent ? "parent" : "run",
                    "run not found: no run has the ID or key `" TEXT_FMT "`", TEXT_ARG(name));
  end_with_error(c, 0, &e);
}

/* ---- calls ---- */

static void call(struct connection *c, enum stage stage, const char *op, const void *args) {
  c->run->stage = stage;
  c->request.op = ff_operation_find(ff_text(op));
  request_call(c, args);
}

static void call_internal(struct connection *c, enum op_id op, const void *args) {
  c->run->stage = ACTING;
  c->request.op = &op_descriptions[op_public_form(op)];
  request_call_as(c, &op_descriptions[op], args);
}

static void wait_for_run(struct connection *c) {
  struct ff_wait_execution_args args = FF_ARGS(wait_execution);
  args.execution_id = c->run->id;
  args.timeout_ms = c->run->request.wait_ms;
  call(c, WAITING, "wait_execution", &args);
}

static void describe(struct connection *c) {
  const struct run_request *request = &c->run->request;
  struct ff_describe_run_args args = FF_ARGS(describe_run);
  args.execution_id = c->run->id;
  args.with_input = request->route->name == RUN_get && !request->without_input;
  args.with_result = c->run->sees;
  args.with_ancestors = request->route->name == RUN_get;
  call(c, DESCRIBING, "describe_run", &args);
}

static void wait_and_describe(struct connection *c) {
  if (c->run->request.wait_ms) wait_for_run(c);
  else describe(c);
}

static void read_run_history(struct connection *c) {
  const struct ff_read_run_history_args *given = c->run->request.args;
  struct worker_run_history_args args = {sizeof args, c->run->id, given->after};
  call_internal(c, OP_worker_run_history, &args);
}

static void preview_retry(struct connection *c) {
  const struct ff_replay_execution_args *retry = c->run->request.args;
  struct ff_preview_retry_args args = {.size = sizeof args,
                                       .execution_id = c->run->id,
                                       .from_step = retry->from_step,
                                       .from_key = retry->from_key,
                                       .fresh = retry->fresh,
                                       .keep = retry->keep,
                                       .force = retry->force,
                                       .failed_steps = retry->failed_steps,
                                       .skip_replaced = retry->skip_replaced,
                                       .reject_completed = retry->reject_completed,
                                       .reject_unwanted = retry->reject_unwanted,
                                       .completed_at = retry->completed_at};
  call(c, ACTING, "preview_retry", &args);
}

static void signal_run(struct connection *c) {
  const struct ff_send_signal_args *signal = c->run->request.args;
  struct ff_signal_run_args args = {.size = sizeof args,
                                    .execution_id = c->run->id,
                                    .name = signal->name,
                                    .payload = signal->payload,
                                    .payload_encoding = signal->payload_encoding,
                                    .sender = signal->sender,
                                    .idempotency_key = signal->idempotency_key};
  call(c, SIGNALING, "signal_run", &args);
}

/* The SDKs can answer a question by name before the run asks it. */
static void answer_approval(struct connection *c) {
  struct ff_answer_approval_args *args = c->run->request.args;
  args->allow_early = true;
  call(c, ACTING, "answer_approval", args);
}

static void check_input(struct connection *c) {
  const struct ff_submit_args *submit = c->run->request.args;
  struct ff_check_input_args args = {sizeof args, submit->execution_kind, submit->input_payload};
  call(c, CHECKING, "check_input", &args);
}

static void query_runs(struct connection *c) {
  struct ff_query_executions_args *filter = c->run->request.args;
  if (c->run->request.dismissed)
    filter->status = arena_printf(&c->run->arena, TEXT_FMT "%s%s", TEXT_ARG(filter->status),
                                  filter->status.ptr ? "," : "", c->run->request.dismissed);
  struct ff_count_runs_args count = {.size = sizeof count, .filter = *filter};
  count.filter.limit = COUNTED_PER_STATUS;
  if (c->run->request.route->name == RUN_counts) call(c, ACTING, "count_runs", &count);
  else call(c, ACTING, "query_executions", filter);
}

/* Calls the route's operation on this run. */
static void call_route_op(struct connection *c) {
  struct run_call *run = c->run;
  const struct run_route *route = run->request.route;
  const struct ff_struct *args = ff_operation_find(ff_text(route->op))->args;
  const struct ff_field *id = values_field(args, TEXT_LIT("execution_id"));
  if (id) memcpy((char *)run->request.args + id->offset, &run->id, sizeof run->id);
  if (route->name == RUN_get) wait_and_describe(c);
  else if (route->name == RUN_history) read_run_history(c);
  else if (route->name == RUN_histories) call(c, SELECTING, route->op, run->request.args);
  else if (route->name == RUN_approve) answer_approval(c);
  else if (route->name == RUN_list || route->name == RUN_counts) query_runs(c);
  else if (route->name == RUN_signal) signal_run(c);
  else if (run->request.dry_run) preview_retry(c);
  else call(c, ACTING, route->op, run->request.args);
}

/* A token that cannot list runs must not guess their IDs. The key of an erased run may be the start of
 * an unrelated ID. */
static void find(struct connection *c) {
  struct ff_resolve_run_args args = FF_ARGS(resolve_run);
  args.run = c->run->request.run;
  args.execution_kind = c->run->request.kind;
  args.exact = !c->run->sees || c->run->request.route->name == RUN_erase;
  call(c, FINDING, "resolve_run", &args);
}

static void begin_without_run(struct connection *c) {
  struct run_request *request = &c->run->request;
  struct ff_resolve_run_args parent = FF_ARGS(resolve_run);
  if (request->route->name == RUN_list || request->route->name == RUN_counts)
    parent.run = run_parent_to_resolve(request->args);
  if (parent.run.len) call(c, FINDING_PARENT, "resolve_run", &parent);
  else if (request->checks_input) check_input(c);
  else call_route_op(c);
}

/* ---- call results ---- */

static void found(struct connection *c, const struct ff_resolve_run_result *r) {
  struct run_call *run = c->run;
  struct ff_query_executions_args *filter = run->request.args;
  struct ff_str id = arena_text(&run->arena, ff_text(r->execution_id.text));
  if (run->stage == FINDING_PARENT) filter->parent = id;
  else run->id = id;
  call_route_op(c);
}

static void read_histories(struct connection *c, const struct ff_query_executions_result *r) {
  struct run_call *run = c->run;
  struct ff_str *ids = ARENA_ARRAY(&run->arena, struct ff_str, r->executions.count + 1);
  struct worker_open_histories_args args = {sizeof args, {ids, 0}};
  for (size_t i = 0; i < r->executions.count; i++) {
    const struct ff_execution *x = &r->executions.items[i];
    if (x->started_at)
      ids[args.execution_ids.count++] = arena_text(&run->arena, ff_text(x->execution_id.text));
  }
  run->next_cursor = arena_text(&run->arena, r->next_cursor);
  call_internal(c, OP_worker_open_histories, &args);
}

/* Also true of a duplicate, whose run may have been deleted while its key is still held. */
static bool was_submitted(const struct run_call *run) {
  return run->request.route->name == RUN_submit && run->id.len;
}

static void end_as_submitted(struct connection *c) {
  struct run_call *run = c->run;
  buffer_clear(&run->body);
  run_write_begin(&run->body, run->id, run->made_as, run->made_status);
  run_write_created(&run->body, run->made);
  write_flag(&run->body, "deleted", !run->made);
  end(c);
}

/* Unless the request waits, a new run is reported in its initial state, without another read. */
static void submitted(struct connection *c, const struct ff_submit_result *r) {
  struct run_call *run = c->run;
  run->id = arena_text(&run->arena, ff_text(r->execution_id.text));
  run->made_as = r->public_state;
  run->made_status = r->status;
  run->made = r->outcome != FF_outcome_duplicate;
  if (!run->made || run->request.wait_ms) {
    /* A waiting call counts in no memory limit, so it must not hold the request's body. */
    arena_fini(&run->arena);
    arena_init(&run->arena);
    run->request.args = NULL;
    run->id = arena_text(&run->arena, ff_text(r->execution_id.text));
    wait_and_describe(c);
    return;
  }
  end_as_submitted(c);
}

static void await_reply(struct connection *c, const struct ff_send_request_result *sent) {
  struct run_call *run = c->run;
  const struct ff_send_request_args *request = run->request.args;
  char name[FF_STEP_NAME_MAX + 1], id[FF_ID_MAX];
  snprintf(name, sizeof name, TEXT_FMT, TEXT_ARG(request->name));
  snprintf(id, sizeof id, TEXT_FMT, TEXT_ARG(run->id));
  /* As in submitted, the waiting call must not hold the request's body. */
  arena_fini(&run->arena);
  arena_init(&run->arena);
  run->request.args = NULL;
  run->request.run = run->id = arena_text(&run->arena, ff_text(id));
  struct ff_read_reply_args args = FF_ARGS(read_reply);
  args.execution_id = run->id;
  args.name = arena_text(&run->arena, ff_text(name));
  args.idempotency_key = arena_text(&run->arena, sent->idempotency_key);
  args.max_wait_ms = run->request.wait_ms;
  buffer_append_char(&run->body, '{');
  write_text(&run->body, "key", args.idempotency_key);
  run->reply = args;
  run->reply_deadline_ms = add_saturating(clock_monotonic_us() / 1000, (int64_t)args.max_wait_ms);
  call(c, AWAITING_REPLY, "read_reply", &args);
}

/* Follows a request with start to the next run. The bound protects against a cycle in imported runs. */
static void handle_reply(struct connection *c, const struct ff_read_reply_result *r) {
  struct run_call *run = c->run;
  if (!r->moved_to.len || run->reply_moves++ > 2 * FF_OPEN_REQUESTS_MAX) {
    run_write_reply(&run->body, r);
    end(c);
    return;
  }
  int64_t left_ms = run->reply_deadline_ms - clock_monotonic_us() / 1000;
  run->request.run = run->id = run->reply.execution_id = arena_text(&run->arena, r->moved_to);
  run->reply.max_wait_ms = left_ms > 0 ? (uint64_t)left_ms : 0;
  call(c, AWAITING_REPLY, "read_reply", &run->reply);
}

static void approval_answered(struct connection *c, const struct ff_answer_approval_result *r) {
  c->run->is_early_answer = r->is_early;
  c->run->answer_outcome = r->outcome;
  describe(c);
}

static void acted(struct connection *c, const void *result) {
  struct run_call *run = c->run;
  switch (run->request.route->name) {
    case RUN_submit: submitted(c, result); return;
    case RUN_request: await_reply(c, result); return;
    case RUN_approve: approval_answered(c, result); return;
    case RUN_value:
    case RUN_values: run_write_values(&run->body, run->request.args, result); break;
    case RUN_steps: run_write_steps(&run->body, result); break;
    case RUN_history:
      run_write_history(&run->body, &((const struct worker_run_history_result *)result)->page);
      break;
    case RUN_histories:
      run_write_histories(&run->body, ((const struct worker_open_histories_result *)result)->runs,
                          run->next_cursor);
      break;
    case RUN_schedule: run_write_scheduled(&run->body, result); break;
    case RUN_unschedule: run_write_unscheduled(&run->body, result); break;
    case RUN_erase:
      buffer_printf(&run->body, "{\"erased\":%u}",
                    ((const struct ff_erase_run_result *)result)->erased);
      break;
    case RUN_list: run_write_list(&run->body, result); break;
    case RUN_batch: run_write_batch(&run->body, &run->request, result); break;
    case RUN_counts: run_write_counts(&run->body, result); break;
    case RUN_attempts: run_write_attempts(&run->body, result); break;
    case RUN_approvals: run_write_approvals(&run->body, result); break;
    default:
      if (!run->request.dry_run) {
        describe(c);
        return;
      }
      run_write_preview(&run->body, result);
  }
  run->body.len--; /* end() closes it */
  bool is_batch = run->request.route->name == RUN_batch;
  end_with_status(c, is_batch ? batch_status(run->request.args, result) : 200);
}

static void explain(struct connection *c) {
  struct ff_why_args args = FF_ARGS(why);
  args.execution_id = c->run->id;
  call(c, EXPLAINING, "why", &args);
}

static void described(struct connection *c, const struct ff_describe_run_result *r) {
  struct run_call *run = c->run;
  const struct ff_execution *x = &r->execution;
  bool get = run->request.route->name == RUN_get;
  if (r->outcome == FF_outcome_none) {
    if (was_submitted(run)) end_as_submitted(c);
    else end_missing(c);
    return;
  }
  run_write_begin(&run->body, run->id, x->public_state, r->details.status);
  if (run->request.route->name == RUN_submit) run_write_created(&run->body, run->made);
  write_flag(&run->body, "early_answer", run->is_early_answer);
  if (run->answer_outcome)
    write_text(&run->body, "outcome", ff_text(ff_word(FF_WORD_outcome, run->answer_outcome)));
  if (!run->sees) {
    end(c);
    return;
  }
  run_write_details(&run->body, x, &r->details);
  run_write_warnings(&run->body, r->warnings);
  if (get) run_write_context(&run->body, r);
  run_write_input(&run->body, r->input_payload, r->payload_encoding);
  run_write_result(&run->body, r->result_payload, r->result_encoding,
                   get ? run_is_plain(r->payload_encoding) : run->request.plain);
  bool needs_why = x->public_state < FF_public_state_completed || r->left_unread_signals;
  if (needs_why && (get || run->request.wait_ms)) explain(c);
  else end(c);
}

/* A repeated signal can find the run completed, and the response then includes its result. */
static void signaled(struct connection *c, const struct ff_signal_run_result *r) {
  struct ff_describe_run_result run = {
      .outcome = FF_outcome_ok, .execution = r->execution, .details = r->details};
  if (r->execution.public_state == FF_public_state_completed) describe(c);
  else described(c, &run);
}

void runs_answered(struct connection *c, const struct exchange *x) {
  const void *result = x->result;
  switch (c->run->stage) {
    case FINDING:
    case FINDING_PARENT: found(c, result); break;
    case CHECKING: call_route_op(c); break;
    case SELECTING: read_histories(c, result); break;
    case ACTING: acted(c, result); break;
    case SIGNALING: signaled(c, result); break;
    case AWAITING_REPLY: handle_reply(c, result); break;
    case WAITING: describe(c); break;
    case DESCRIBING: described(c, result); break;
    case EXPLAINING:
      run_write_why(&c->run->body, result);
      end(c);
      break;
  }
}

/* A user's groups may grant the scope operate for only some tasks. Requiring it narrows the request to those. */
static bool gains_scope_for_waitpoint(struct connection *c, const struct ff_error *e) {
  char text[80];
  return strcmp(e->field, "steps_only") == 0 &&
         !request_require(c, waitpoint_approval_scopes(), text, sizeof text);
}

/* After a successful submission, the response has the run's ID even if a later stage fails. */
void runs_failed(struct connection *c, const struct ff_error *e) {
  struct run_call *run = c->run;
  if (run->stage == EXPLAINING) {
    end(c);
  } else if (gains_scope_for_waitpoint(c, e)) {
    answer_approval(c);
  } else if (run->made || (was_submitted(run) && e->code == FF_CODE_execution_not_found)) {
    end_as_submitted(c);
  } else if (e->code == FF_CODE_execution_not_found) {
    end_missing(c);
  } else {
    end_with_error(c, 0, e);
  }
}

/* A caller that cannot read the reply would get an error after its request had taken effect. The SDKs batch unrelated
 * submissions, so the other items proceed. */
static void reject_batched_requests(struct run_call *run) {
  struct ff_submit_many_args *args = run->request.args;
  const struct ff_submit_args *item = args->items.items;
  struct ff_submit_args *accepted =
      ARENA_ARRAY(&run->arena, struct ff_submit_args, args->items.count + 1);
  struct ff_error e = {.retry_after_ms = -1};
  size_t count = 0;
  for (size_t i = 0; i < run->request.batch_count; i++) {
    if (run->request.rejected[i]) continue;
    if (submit_request_key(item).ptr) {
      e.rc = error_field(&e, FF_CODE_forbidden, "request", "requires a token with the scope read");
      run->request.rejected[i] = arena_copy(&run->arena, &e, sizeof e);
    } else {
      accepted[count++] = *item;
    }
    item++;
  }
  args->items = (struct ff_submit_list){accepted, count};
}

void runs_begin(struct connection *c, struct ff_str body) {
  struct run_call *run = c->run = heap_zalloc(sizeof *run);
  struct ff_str path = text_of(c->target.ptr, c->request.path_len), query = request_query(c);
  struct ff_error e = {.retry_after_ms = -1};
  struct exec_id id;
  struct ff_id usual;
  char text[80];
  int status;
  arena_init(&run->arena);
  buffer_init(&run->body);
  bool is_valid = run_request_read(c->request.run, path, query, arena_text(&run->arena, body),
                                   &run->arena, &run->request, &status, &e);
  /* Only the body tells a retry from its preview. */
  unsigned asks = run->request.dry_run ? SCOPE_READ : access_of(c->request.op).asks;
  const char *lacks = request_require(c, asks, text, sizeof text);
  bool waits = is_valid && (run->request.wait_ms || run->request.has_request ||
                            run->request.route->name == RUN_request);
  run->sees = !lacks && !(waits ? request_require(c, SCOPE_READ, text, sizeof text)
                                : request_lacks(c, SCOPE_READ, text, sizeof text));
  if (lacks) {
    runs_close(c);
    answer_refuse(c, 403, lacks, "");
  } else if (!is_valid) {
    end_with_error(c, status, &e);
  } else if (waits && !run->sees) {
    runs_close(c);
    answer_refuse(c, 403, "waiting for a run requires a token with the scope read", "");
  } else if (!run->request.run.ptr) {
    if (!run->sees && run->request.batch_count) reject_batched_requests(run);
    begin_without_run(c);
  } else if (exec_id_parse(run->request.run, "run", UINT16_MAX + 1, &id, NULL) == FF_OK) {
    exec_id_format(id, &usual);
    run->id = arena_text(&run->arena, ff_text(usual.text));
    call_route_op(c);
  } else {
    find(c);
  }
}
