/*
 * /v1/runs. Each request is a short sequence of engine calls. wire/runs.def defines the parameters.
 *
 *   find   the run with that key, when the path has no id, or else the one run whose id starts with it
 *   search for `q`, before a list or a count
 *   act    submit, signal, cancel, replay; an approval first finds out what the run is waiting for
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

enum { SEARCH_HITS = 500, COUNTED_PER_STATUS = 250 };
enum stage {
  FINDING,
  MATCHING,
  SEARCHING,
  ASKING,
  LISTING,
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
  bool made;                           /* submitted by this request */
  bool sees;                           /* the caller may see more than id and state */
  bool is_early_answer;                /* no open question matched the approval */
  bool more_hits;                      /* than the search returned */
  struct ff_str after_name, after_key; /* the last step examined */
  struct ff_str next_cursor;           /* of the runs whose histories are being read */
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
  (void)error_field(&e, FF_CODE_execution_not_found, "run",
                    "run not found: no run has the ID or key `" TEXT_FMT "`",
                    TEXT_ARG(c->run->request.run));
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

static void wait_for_run(struct connection *c, enum stage stage, uint64_t wait_ms) {
  struct ff_wait_execution_args args = FF_ARGS(wait_execution);
  args.execution_id = c->run->id;
  args.timeout_ms = wait_ms;
  call(c, stage, "wait_execution", &args);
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
  if (c->run->request.wait_ms) wait_for_run(c, WAITING, c->run->request.wait_ms);
  else describe(c);
}

static void list_steps(struct connection *c) {
  struct ff_list_steps_args args = FF_ARGS(list_steps);
  args.execution_id = c->run->id;
  args.after_name = c->run->after_name;
  args.after_key = c->run->after_key;
  args.limit = 1000;
  call(c, LISTING, "list_steps", &args);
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

/* The search index narrows its hits to a task, and to a single way of finishing. */
static void search(struct connection *c) {
  const struct ff_query_executions_args *filter = c->run->request.args;
  struct ff_search_args args = FF_ARGS(search);
  args.words = filter->search;
  args.execution_kind = filter->execution_kind;
  if (text_equal_c(filter->status, "failed") || text_equal_c(filter->status, "cancelled"))
    args.public_state = filter->status;
  args.match = TEXT_LIT("prefix");
  args.limit = SEARCH_HITS;
  if (args.words.len) call(c, SEARCHING, "search", &args);
  else query_runs(c);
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
  else if (route->name == RUN_approve) wait_for_run(c, ASKING, 0);
  else if (route->name == RUN_list || route->name == RUN_counts) search(c);
  else if (route->name == RUN_signal) signal_run(c);
  else if (run->request.dry_run) preview_retry(c);
  else call(c, ACTING, route->op, run->request.args);
}

static void find(struct connection *c) {
  struct ff_find_executions_args args = FF_ARGS(find_executions);
  args.idempotency_key = c->run->request.run;
  args.execution_kind = c->run->request.kind;
  call(c, FINDING, "find_executions", &args);
}

static void match_prefix(struct connection *c) {
  struct ff_query_executions_args args = FF_ARGS(query_executions);
  args.id_prefix = c->run->request.run;
  args.execution_kind = c->run->request.kind;
  args.limit = 2;
  call(c, MATCHING, "query_executions", &args);
}

/* ---- call results ---- */

static void found(struct connection *c, const struct ff_find_executions_result *r) {
  struct ff_error e;
  if (!r->execution_ids.count) { /* a token that cannot list runs must not guess their ids */
    /* The key of an erased run may be the start of an unrelated ID. */
    if (c->run->sees && c->run->request.route->name != RUN_erase) match_prefix(c);
    else end_missing(c);
    return;
  }
  if (r->execution_ids.count > 1) {
    (void)error_field(&e, FF_CODE_invalid_input, "kind", "several runs have this key; %s",
                      c->run->request.kind.len ? "use the run ID" : "select one with ?task=NAME");
    end_with_error(c, 0, &e);
    return;
  }
  c->run->id = arena_text(&c->run->arena, r->execution_ids.items[0]);
  call_route_op(c);
}

static void matched(struct connection *c, const struct ff_query_executions_result *r) {
  struct ff_error e;
  if (!r->executions.count) {
    end_missing(c);
  } else if (r->executions.count > 1) {
    (void)error_field(&e, FF_CODE_invalid_input, "run",
                      "the IDs of several runs start with `" TEXT_FMT "`; enter more of the ID",
                      TEXT_ARG(c->run->request.run));
    end_with_error(c, 0, &e);
  } else {
    c->run->id = arena_text(&c->run->arena, ff_text(r->executions.items[0].execution_id.text));
    call_route_op(c);
  }
}

static void searched(struct connection *c, const struct ff_search_result *r) {
  struct run_call *run = c->run;
  struct ff_query_executions_args *filter = run->request.args;
  struct ff_str *ids = ARENA_ARRAY(&run->arena, struct ff_str, r->executions.count + 1);
  for (size_t i = 0; i < r->executions.count; i++)
    ids[i] = arena_text(&run->arena, ff_text(r->executions.items[i].execution_id.text));
  filter->search_hits = (struct ff_strs){ids, r->executions.count};
  run->more_hits = r->next_cursor.len > 0;
  query_runs(c);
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

/* Approves a run that is suspended on a waitpoint, such as a step of a flow file. */
static void approve_waitpoint(struct connection *c, const struct ff_execution *x) {
  struct run_call *run = c->run;
  struct ff_deliver_approval_signal_args args = FF_ARGS(deliver_approval_signal);
  const struct ff_send_signal_args *said = run->request.args;
  struct ff_str by = said->sender.len ? said->sender : TEXT_LIT("api");
  const struct ff_operation *op = ff_operation_find(TEXT_LIT("deliver_approval_signal"));
  char text[80];
  const char *why = request_require(c, access_of(op).asks, text, sizeof text);
  if (why) {
    runs_close(c);
    answer_refuse(c, 403, why, "");
    return;
  }
  args.comment = said->comment;
  args.execution_id = run->id;
  args.lane_id = x->lane_id;
  args.waitpoint_id = ff_text(x->current_waitpoint_id.text);
  args.signal_name = run->request.reject ? TEXT_LIT("rejected") : TEXT_LIT("approved");
  args.idempotency_suffix = args.source_identity = by;
  args.signal_dedup_ttl_ms = 86400000;
  call(c, ACTING, op->name, &args);
}

static void choose_approval(struct connection *c, const struct ff_wait_execution_result *r) {
  if (r->outcome == FF_outcome_none) end_missing(c);
  else if (r->execution.current_waitpoint_id.text[0]) approve_waitpoint(c, &r->execution);
  else list_steps(c);
}

static void answer_question(struct connection *c, struct ff_str signal) {
  struct ff_send_signal_args *args = c->run->request.args;
  args->name = signal;
  args->answer = true;
  args->payload = c->run->request.reject ? (struct ff_bytes){"no", 2} : (struct ff_bytes){"yes", 3};
  args->payload_encoding = TEXT_LIT("text");
  call(c, ACTING, "send_signal", args);
}

/* Finds the pending question, by name if one is given. A named question can be answered before it is asked. */
static void match_question(struct connection *c, const struct ff_list_steps_result *r) {
  struct run_call *run = c->run;
  const struct ff_send_signal_args *args = run->request.args;
  struct ff_error e;
  for (size_t i = 0; i < r->steps.count; i++) {
    const struct ff_step *s = &r->steps.items[i];
    bool meant =
        !args->name.len || text_equal(args->name, s->name) || text_equal(args->name, s->signal);
    if (s->state != FF_step_state_waiting || !s->question.len || !meant) continue;
    answer_question(c, s->signal);
    return;
  }
  if (r->more && r->steps.count) {
    const struct ff_step *last = &r->steps.items[r->steps.count - 1];
    run->after_name = arena_text(&run->arena, last->name);
    run->after_key = arena_text(&run->arena, last->key);
    list_steps(c);
  } else if (args->name.len) {
    run->is_early_answer = true;
    answer_question(c, args->name);
  } else {
    (void)error_set(&e, FF_CODE_target_not_signalable, "the run is not waiting for an approval");
    end_with_error(c, 0, &e);
  }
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

static void acted(struct connection *c, const void *result) {
  struct run_call *run = c->run;
  if (run->is_early_answer) /* unless the run has asked meanwhile, or the request is a repeat */
    run->is_early_answer =
        ((const struct ff_send_signal_result *)result)->outcome == FF_outcome_accepted;
  switch (run->request.route->name) {
    case RUN_submit: submitted(c, result); return;
    case RUN_request: await_reply(c, result); return;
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
    case RUN_counts: run_write_counts(&run->body, result, run->more_hits); break;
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
    case FINDING: found(c, result); break;
    case MATCHING: matched(c, result); break;
    case SEARCHING: searched(c, result); break;
    case SELECTING: read_histories(c, result); break;
    case ASKING: choose_approval(c, result); break;
    case LISTING: match_question(c, result); break;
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

/* After a successful submission, the response has the run's ID even if a later stage fails. */
void runs_failed(struct connection *c, const struct ff_error *e) {
  struct run_call *run = c->run;
  if (run->stage == EXPLAINING) {
    end(c);
  } else if (run->stage == SEARCHING &&
             (e->rc == FF_VALIDATION || e->code == FF_CODE_unavailable)) {
    query_runs(c); /* keys and ids are found without the search index */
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
    call_route_op(c);
  } else if (exec_id_parse(run->request.run, "run", UINT16_MAX + 1, &id, NULL) == FF_OK) {
    exec_id_format(id, &usual);
    run->id = arena_text(&run->arena, ff_text(usual.text));
    call_route_op(c);
  } else {
    find(c);
  }
}
