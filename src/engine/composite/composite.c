/*
 * Composites and many-forms: how one public call becomes several operations, and one answer again.
 *
 * A composite shares one commit where it can: its requests are made in one call, in
 * order. Each step is repeatable, so a crash between steps leaves what the caller's
 * repeat completes.
 */
#include "engine/composite/composite.h"

#include "engine/common/clock.h"
#include "engine/composite/schedule_times.h"
#include "engine/executor/internal.h"
#include "engine/executor/state.h"
#include "engine/executor/lanes.h"
#include "op/create/create.h"
#include "op/create/order.h"
#include "op/create/submit.h"
#include "op/limit/admission.h"

#define MANY_MAX 1000
#define MANY_BYTES_MAX (8u << 20)

struct batch_size {
  size_t total, largest_value;
};

static void batch_size_add(struct batch_size *size, size_t value) {
  size->total += value;
  if (value > size->largest_value) size->largest_value = value;
}

/* One value that is larger than a whole batch doesn't count, because the caller cannot split it. The limit for a
 * single input or result still applies to it. */
static enum ff_rc many_check(const char *field, size_t count, struct batch_size size,
                             struct ff_error *error) {
  size_t bytes = size.total - (size.largest_value > MANY_BYTES_MAX ? size.largest_value : 0);
  if (count > MANY_MAX)
    return error_field(error, FF_CODE_invalid_input, field,
                       "must contain at most %d items per call, got %zu", MANY_MAX, count);
  if (bytes > MANY_BYTES_MAX)
    return error_field(error, FF_CODE_invalid_input, field,
                       "must contain at most %u bytes per call, got %zu", MANY_BYTES_MAX, bytes);
  return FF_OK;
}

/* ---- creating (OC-1) ---- */

/* The registration of a lane this process has not seen yet, as a step of its own
 * before the create. */
static enum ff_rc add_registration(struct engine *e, struct call *call, enum op_id op,
                                   const void *args, struct ff_error *error) {
  struct ff_str lane;
  TRY(op_create_needs(op, args, &call->arena, &lane, error));
  if (lane_known(e, lane)) return FF_OK;
  struct ff_register_lane_args *step = ARENA_NEW(&call->arena, struct ff_register_lane_args);
  step->size = sizeof *step;
  step->lane_id = lane;
  step->registered_by = TEXT_LIT("create_execution");
  struct request *r = call_request(e, call, OP_register_lane, step);
  if (r->refused && error) *error = r->error;
  return r->rc;
}

static void learn_registrations(struct engine *e, const struct call *call) {
  for (uint32_t i = 0; i < call->request_count; i++) {
    const struct request *r = &call->requests[i];
    const struct ff_register_lane_args *args = r->args;
    if (r->op == OP_register_lane && r->rc == FF_OK) lane_learn(e, args->lane_id);
  }
}

/* For arguments that op_create_needs refuses. The create refuses them too, and only its prepare
 * checks in the order of the rules (L-50 … L-52): its answer counts. */
static struct request *refuse_create(struct engine *e, struct call *call, enum op_id op,
                                     const void *args) {
  struct request *r = call_request(e, call, op, args);
  INVARIANT(r->refused);
  return r;
}

static void order_submissions(struct engine *e, struct call *call, size_t count) {
  struct submit_order order = {.newest_run = executor_of(e)->newest_run,
                               .call_size = (uint16_t)count};
  for (struct request *r = call->requests; r < call->requests + call->request_count; r++)
    if (r->op == OP_submit && !r->refused) submit_order_add(&order, r->prep);
}

enum ff_rc build_create(struct engine *e, struct call *call, struct ff_error *error) {
  struct ff_str lane = op_create_lane(call->op, call->args);
  bool known = lane_known(e, lane);
  call_reserve(call, known ? 1 : 2);
  if (!known && op_create_needs(call->op, call->args, &call->arena, &lane, error) != FF_OK) {
    const struct request *refused = refuse_create(e, call, call->op, call->args);
    if (error) *error = refused->error;
    return refused->rc;
  }
  if (!known) TRY(add_registration(e, call, call->op, call->args, error));
  struct request *r = call_request(e, call, call->op, call->args);
  order_submissions(e, call, 1);
  if (call->request_count > 1) r->needs = &call->requests[0];
  if (r->refused && error) *error = r->error;
  return r->rc;
}

/* A lane is registered only for who still has the lease. */
enum ff_rc build_start_child(struct engine *e, struct call *call, struct ff_error *error) {
  const struct ff_start_child_args *a = call->args;
  struct ff_submit_args *child = ARENA_NEW(&call->arena, struct ff_submit_args);
  struct ff_renew_args *check = ARENA_NEW(&call->arena, struct ff_renew_args);
  *child = (struct ff_submit_args){
      .size = sizeof *child, .lane_id = a->lane_id, .policy = a->policy};
  *check = (struct ff_renew_args){.size = sizeof *check, .handle = a->handle, .check_only = true};
  struct ff_error refused; /* which start_child says better */
  call_reserve(call, 3);
  call->chained = true;
  call_request(e, call, OP_renew, check);
  bool registers = add_registration(e, call, OP_submit, child, &refused) == FF_OK;
  if (!registers || call->request_count == 1) call->request_count = 0;
  struct request *r = call_request(e, call, OP_start_child, a);
  if (r->refused && error) *error = r->error;
  return r->rc;
}

enum ff_rc finish_create(struct engine *e, struct call *call, void *view,
                         struct arena *arena, struct ff_error *error) {
  (void)arena;
  const struct request *last = &call->requests[call->request_count - 1];
  if (call->request_count > 1) learn_registrations(e, call);
  if (last->rc != FF_OK) *error = last->error;
  if (last->rc == FF_OK) memcpy(view, last->result, op_infos[last->op].result_size);
  return last->rc;
}

/* The first budget of a flow says that there is one, before it (BU-81; op/limit/admission.h). */
enum ff_rc build_create_budget(struct engine *e, struct call *call,
                               struct ff_error *error) {
  const struct ff_create_budget_args *a = call->args;
  static const struct check_setting_args flag = {
      sizeof flag, {ADMISSION_FLOW_SETTING, sizeof ADMISSION_FLOW_SETTING - 1}, {"1", 1}};
  bool of_flow = text_equal_c(a->scope_type, "flow");
  call_reserve(call, 2);
  if (of_flow) call_request(e, call, OP_check_setting, &flag);
  struct request *r = call_request(e, call, OP_create_budget, a);
  if (of_flow) r->needs = &call->requests[0];
  if (r->refused && error) *error = r->error;
  return r->rc;
}

static const struct ff_submit_args *submit_of_item(struct arena *arena,
                                                   const struct ff_create_execution_args *item) {
  struct ff_submit_args *s = ARENA_NEW(arena, struct ff_submit_args);
  *s = (struct ff_submit_args){.size = sizeof *s,
                               .namespace_ = item->namespace_,
                               .lane_id = item->lane_id,
                               .execution_kind = item->execution_kind,
                               .input_payload = item->input_payload,
                               .payload_encoding = item->payload_encoding,
                               .priority = item->priority,
                               .creator_identity = item->creator_identity,
                               .idempotency_key = item->idempotency_key,
                               .tags = item->tags,
                               .policy = item->policy,
                               .delay_until = item->delay_until,
                               .deadline_at = item->deadline_at};
  return s;
}

/* Marks the place of a refused item: its answer is the refusal, nothing of it runs. */
static void add_refused(struct call *call, const struct ff_error *error) {
  struct request *r = &call->requests[call->request_count++];
  *r = (struct request){
      .op = OP_submit, .rc = error->rc, .error = *error, .done = true, .refused = true};
}

/* An item and, before it, the registration it may need; false when it is refused: a refused item
 * registers nothing (L-6). *registration is the one of the item before, NULL = known already;
 * with may_register it becomes this item's. */
static bool add_create(struct engine *e, struct call *call, enum op_id op, const void *args,
                       bool may_register, const struct request **registration) {
  struct ff_error refused = {.retry_after_ms = -1};
  struct request *at = call_request(e, call, op, args);
  at->needs = *registration;
  if (at->refused || !may_register) return !at->refused;
  struct request create = *at;
  uint32_t before = --call->request_count;
  if (add_registration(e, call, op, args, &refused) != FF_OK) {
    call->request_count--; /* the refused registration stands for the item */
    add_refused(call, &refused);
    return false;
  }
  *registration = call->request_count > before ? &call->requests[before] : NULL;
  create.needs = *registration;
  call->requests[call->request_count++] = create;
  return true;
}

/* ---- schedules ---- */

enum ff_rc lane_assure(struct engine *e, struct ff_str lane, struct ff_str policy,
                       struct ff_error *error) {
  struct ff_submit_args run = {.size = sizeof run, .lane_id = lane, .policy = policy};
  struct call call = {.op = OP_run_scanner};
  arena_init(&call.arena);
  call_reserve(&call, 1);
  enum ff_rc rc = add_registration(e, &call, OP_submit, &run, error);
  if (rc == FF_OK && call.request_count) rc = internal_run(e, &call, error);
  if (rc == FF_OK) learn_registrations(e, &call);
  arena_fini(&call.arena);
  return rc;
}

/* Behind the registration of its lane comes the schedule, with the next time. */
enum ff_rc build_put_schedule(struct engine *e, struct call *call, struct ff_error *error) {
  const struct ff_put_schedule_args *a = call->args;
  struct store_schedule_args *store = ARENA_NEW(&call->arena, struct store_schedule_args);
  struct ff_submit_args *run = ARENA_NEW(&call->arena, struct ff_submit_args);
  struct ff_error refused; /* which store_schedule says better */
  *store = (struct store_schedule_args){.size = sizeof *store, .put = a};
  *run = (struct ff_submit_args){.size = sizeof *run, .lane_id = a->lane_id, .policy = a->policy};
  TRY(schedule_fill_times(e, store, &call->arena, error));
  call_reserve(call, 2);
  if (add_registration(e, call, OP_submit, run, &refused) != FF_OK) call->request_count = 0;
  struct request *r = call_request(e, call, OP_store_schedule, store);
  if (call->request_count > 1) r->needs = &call->requests[0];
  if (r->refused && error) *error = r->error;
  return r->rc;
}

/* ---- a whole graph ---- */

static bool asked_already(const struct call *call, struct ff_str lane) {
  for (uint32_t i = 0; i < call->request_count; i++) {
    const struct ff_register_lane_args *args = call->requests[i].args;
    if (text_equal(args->lane_id, lane)) return true;
  }
  return false;
}

/* Lanes first, each once; what a member's arguments have wrong is the graph's to
 * say. */
enum ff_rc build_graph(struct engine *e, struct call *call, struct ff_error *error) {
  const struct ff_create_flow_graph_args *args = call->args;
  struct batch_size bytes = {0};
  for (size_t i = 0; i < args->members.count && i < MANY_MAX; i++)
    batch_size_add(&bytes, args->members.items[i].input_payload.len);
  bytes.total = values_dynamic_size(op_infos[OP_create_flow_graph].args, args);
  TRY(many_check("members", args->members.count, bytes, error));
  call_reserve(call, (uint32_t)args->members.count + 1);
  call->chained = true;
  for (size_t i = 0; i < args->members.count; i++) {
    const struct ff_graph_member *m = &args->members.items[i];
    struct ff_submit_args *item = ARENA_NEW(&call->arena, struct ff_submit_args);
    *item = (struct ff_submit_args){
        .size = sizeof *item, .lane_id = m->lane_id, .policy = m->policy};
    struct ff_str lane;
    if (op_create_needs(OP_submit, item, &call->arena, &lane, NULL) != FF_OK) break;
    if (asked_already(call, lane)) continue;
    TRY(add_registration(e, call, OP_submit, item, error));
  }
  uint32_t steps = call->request_count;
  struct request *r = call_request(e, call, OP_create_flow_graph, args);
  if (r->refused && error) *error = r->error;
  if (r->refused && steps) { /* a refused graph registers nothing */
    enum ff_rc rc = r->rc;
    call->request_count = 0;
    return rc;
  }
  return r->rc;
}

static struct request *add_item(struct engine *e, struct creates *c, enum op_id op,
                                const void *args) {
  struct call *call = c->call;
  struct ff_error refused = {.retry_after_ms = -1};
  struct ff_str lane = op_create_lane(op, args);
  bool same = text_present(c->lane) && text_equal(c->lane, lane);
  if (!same && op_create_needs(op, args, &call->arena, &lane, &refused) != FF_OK)
    return refuse_create(e, call, op, args);
  if (add_create(e, call, op, args, !same, &c->registration)) c->lane = lane;
  return &call->requests[call->request_count - 1];
}

struct request *call_add_create(struct engine *e, struct creates *c,
                                const struct ff_create_execution_args *item) {
  if (text_nonempty(item->execution_id)) return add_item(e, c, OP_create_execution, item);
  const struct ff_submit_args *submit = submit_of_item(&c->call->arena, item);
  struct request *added = add_item(e, c, OP_submit, submit);
  if (!added->refused) submit_scope_key_to_queue(&e->config, submit, added->prep);
  return added;
}

enum ff_rc build_submit_many(struct engine *e, struct call *call, struct ff_error *error) {
  const struct ff_submit_list *items = &((const struct ff_submit_many_args *)call->args)->items;
  struct batch_size bytes = {0};
  for (size_t i = 0; i < items->count && i < MANY_MAX; i++)
    batch_size_add(&bytes, items->items[i].input_payload.len + items->items[i].signal_payload.len);
  TRY(many_check("items", items->count, bytes, error));
  call->requests = ARENA_ARRAY(&call->arena, struct request, 2 * items->count + 1);
  struct creates creates = {.call = call};
  for (size_t i = 0; i < items->count; i++)
    (void)add_item(e, &creates, OP_submit, &items->items[i]);
  order_submissions(e, call, items->count);
  return FF_OK;
}

enum ff_rc finish_submit_many(struct engine *e, struct call *call, void *view,
                              struct arena *arena, struct ff_error *error) {
  (void)error;
  struct ff_submit_many_result *out = view;
  struct ff_submit_slot *slots = ARENA_ARRAY(arena, struct ff_submit_slot, call->request_count + 1);
  learn_registrations(e, call);
  for (uint32_t i = 0; i < call->request_count; i++) {
    const struct request *r = &call->requests[i];
    const struct ff_submit_result *result = r->result;
    if (r->op == OP_register_lane) continue;
    struct ff_submit_slot *slot = &slots[out->slots.count++];
    if (r->rc != FF_OK) {
      slot->error = r->error;
      continue;
    }
    slot->outcome = result->outcome;
    slot->execution_id = result->execution_id;
    slot->public_state = result->public_state;
    slot->status = result->status;
  }
  out->slots.items = slots;
  return FF_OK;
}

enum ff_rc build_create_many(struct engine *e, struct call *call, struct ff_error *error) {
  const struct ff_create_executions_args *args = call->args;
  struct batch_size bytes = {0};
  for (size_t i = 0; i < args->items.count && i < MANY_MAX; i++)
    batch_size_add(&bytes, args->items.items[i].input_payload.len);
  TRY(many_check("items", args->items.count, bytes, error));
  call->requests = ARENA_ARRAY(&call->arena, struct request, 2 * args->items.count + 1);
  struct creates creates = {.call = call};
  for (size_t i = 0; i < args->items.count; i++)
    (void)call_add_create(e, &creates, &args->items.items[i]);
  return FF_OK;
}

enum ff_rc finish_create_many(struct engine *e, struct call *call, void *view,
                              struct arena *arena, struct ff_error *error) {
  (void)error;
  struct ff_create_executions_result *out = view;
  struct ff_create_slot *slots = ARENA_ARRAY(arena, struct ff_create_slot, call->request_count + 1);
  learn_registrations(e, call);
  for (uint32_t i = 0; i < call->request_count; i++) {
    const struct request *r = &call->requests[i];
    if (r->op == OP_register_lane) continue;
    struct ff_create_slot *slot = &slots[out->slots.count++];
    if (r->rc != FF_OK) {
      slot->error = r->error;
      continue;
    }
    /* create_execution and submit answer alike */
    const struct ff_submit_result *result = r->result;
    slot->outcome = result->outcome;
    slot->execution_id = result->execution_id;
    slot->public_state = result->public_state;
  }
  out->slots.items = slots;
  return FF_OK;
}

/* ---- claiming ---- */

#define WAIT_MAX_MS 30000

static enum ff_rc wait_check(struct engine *e, struct call *call, uint64_t max_wait_ms,
                             struct ff_error *error) {
  if (max_wait_ms > WAIT_MAX_MS)
    return error_field(error, FF_CODE_invalid_input, "max_wait_ms", "must be at most %d, got %llu",
                       WAIT_MAX_MS, (unsigned long long)max_wait_ms);
  call->deadline = max_wait_ms ? engine_now(e) + (int64_t)max_wait_ms : 0;
  return FF_OK;
}

static enum ff_rc add_acquire(struct engine *e, struct call *call, struct ff_strs lanes,
                              struct ff_strs capabilities, struct ff_error *error) {
  call->acquire.size = sizeof call->acquire;
  call->acquire.lane_ids = lanes;
  TRY(capabilities_csv(capabilities, "worker", &call->arena, &call->acquire.capabilities, error));
  struct request *r = call_request(e, call, OP_acquire, &call->acquire);
  if (r->refused && error) *error = r->error;
  return r->rc;
}

/* What every claim form hands on: their argument structs name these members alike. */
#define ACQUIRE_FOR(a, count)                                           \
  ((struct acquire_args){.worker_id = (a)->worker_id,                   \
                         .worker_instance_id = (a)->worker_instance_id, \
                         .lease_ttl_ms = (a)->lease_ttl_ms,             \
                         .request_id = (a)->request_id,                 \
                         .max = (count)})

/* What the call's acquire step found; no tasks when it failed, with *error filled. */
static enum ff_rc found(const struct call *call, struct acquire_result *out,
                        struct ff_error *error) {
  const struct request *r = &call->requests[call->request_count - 1];
  *out = (struct acquire_result){0};
  if (r->rc != FF_OK)
    *error = r->error;
  else
    *out = *(const struct acquire_result *)r->result;
  return r->rc;
}

enum ff_rc build_claim(struct engine *e, struct call *call, struct ff_error *error) {
  const struct ff_claim_args *a = call->args;
  TRY(wait_check(e, call, a->max_wait_ms, error));
  struct ff_str *lane = arena_copy(&call->arena, &a->lane_id, sizeof a->lane_id);
  call->acquire = ACQUIRE_FOR(a, 1);
  call_reserve(call, 1);
  return add_acquire(e, call, (struct ff_strs){lane, 1}, a->capabilities, error);
}

enum ff_rc finish_claim(struct engine *e, struct call *call, void *view, struct arena *arena,
                        struct ff_error *error) {
  (void)e, (void)arena;
  struct ff_claim_result *out = view;
  struct acquire_result a;
  TRY(found(call, &a, error));
  if (a.tasks.count == 0) return FF_OK;
  out->outcome = FF_outcome_claimed;
  out->handle = a.tasks.items[0].handle;
  return FF_OK;
}

enum ff_rc build_claim_task(struct engine *e, struct call *call, struct ff_error *error) {
  const struct ff_claim_task_args *a = call->args;
  TRY(wait_check(e, call, a->max_wait_ms, error));
  call->acquire = ACQUIRE_FOR(a, 1);
  call->acquire.apart = a->apart;
  call->acquire.kinds = a->kinds;
  call_reserve(call, 1);
  return add_acquire(e, call, a->lane_ids, a->capabilities, error);
}

enum ff_rc finish_claim_task(struct engine *e, struct call *call, void *view,
                             struct arena *arena, struct ff_error *error) {
  (void)e, (void)arena;
  struct ff_claim_task_result *out = view;
  struct acquire_result a;
  TRY(found(call, &a, error));
  if (a.tasks.count == 0) return FF_OK;
  out->outcome = FF_outcome_claimed;
  out->task = a.tasks.items[0];
  if (a.kept.count) out->kept = a.kept.items[0];
  return FF_OK;
}

enum ff_rc build_claim_tasks(struct engine *e, struct call *call, struct ff_error *error) {
  const struct ff_claim_tasks_args *a = call->args;
  TRY(wait_check(e, call, a->max_wait_ms, error));
  if (a->max < 1 || a->max > MANY_MAX)
    return error_field(error, FF_CODE_invalid_input, "max", "must be from 1 to %d, got %u",
                       MANY_MAX, a->max);
  call->acquire = ACQUIRE_FOR(a, a->max);
  call->acquire.apart = a->apart;
  call->acquire.kinds = a->kinds;
  call_reserve(call, 1);
  return add_acquire(e, call, a->lane_ids, a->capabilities, error);
}

enum ff_rc finish_claim_tasks(struct engine *e, struct call *call, void *view,
                              struct arena *arena, struct ff_error *error) {
  (void)e, (void)arena;
  struct ff_claim_tasks_result *out = view;
  struct acquire_result a;
  TRY(found(call, &a, error));
  if (a.tasks.count == 0) return FF_OK;
  out->outcome = FF_outcome_claimed;
  out->tasks = a.tasks;
  out->kept = a.kept;
  return FF_OK;
}

enum ff_rc build_complete_and_claim(struct engine *e, struct call *call,
                                    struct ff_error *error) {
  const struct ff_complete_and_claim_args *a = call->args;
  struct ff_complete_args *complete = ARENA_NEW(&call->arena, struct ff_complete_args);
  *complete = (struct ff_complete_args){.size = sizeof *complete,
                                        .handle = a->handle,
                                        .result_payload = a->result_payload,
                                        .result_encoding = a->result_encoding};
  call->acquire = ACQUIRE_FOR(a, 1);
  call->acquire.apart = a->apart;
  call->acquire.kinds = a->kinds;
  call_reserve(call, 2);
  call->chained = true;
  struct request *r = call_request(e, call, OP_complete, complete);
  if (r->refused) {
    if (error) *error = r->error;
    return r->rc;
  }
  return add_acquire(e, call, a->lane_ids, a->capabilities, error);
}

/* ---- many-forms of handle operations ---- */

enum ff_rc build_renew_many(struct engine *e, struct call *call, struct ff_error *error) {
  const struct ff_renew_many_args *a = call->args;
  TRY(many_check("items", a->items.count, (struct batch_size){0}, error));
  struct ff_renew_args *each = ARENA_ARRAY(&call->arena, struct ff_renew_args, a->items.count + 1);
  call->requests = ARENA_ARRAY(&call->arena, struct request, a->items.count + 1);
  for (size_t i = 0; i < a->items.count; i++) {
    each[i] = (struct ff_renew_args){
        .size = sizeof each[i], .handle = a->items.items[i].handle, .check_only = a->check_only};
    call_request(e, call, OP_renew, &each[i]);
  }
  return FF_OK;
}

enum ff_rc finish_renew_many(struct engine *e, struct call *call, void *view,
                             struct arena *arena, struct ff_error *error) {
  (void)e, (void)error;
  struct ff_renew_many_result *out = view;
  struct ff_renew_slot *slots = ARENA_ARRAY(arena, struct ff_renew_slot, call->request_count + 1);
  struct ff_str *asked = NULL;
  for (uint32_t i = 0; i < call->request_count; i++) {
    const struct request *r = &call->requests[i];
    const struct ff_renew_result *result = r->result;
    if (r->rc != FF_OK)
      slots[i].error = r->error;
    else
      slots[i] = (struct ff_renew_slot){.outcome = result->outcome,
                                        .expires_at_ms = result->expires_at_ms,
                                        .lease_epoch = result->lease_epoch};
    if (r->rc != FF_OK || !text_nonempty(result->cancel_asked)) continue;
    if (!asked) asked = ARENA_ARRAY(arena, struct ff_str, call->request_count);
    asked[i] = result->cancel_asked;
    out->cancel_asked = (struct ff_strs){asked, call->request_count};
  }
  out->slots.items = slots;
  out->slots.count = call->request_count;
  return FF_OK;
}

enum ff_rc build_complete_many(struct engine *e, struct call *call, struct ff_error *error) {
  const struct ff_complete_many_args *a = call->args;
  struct batch_size bytes = {0};
  for (size_t i = 0; i < a->items.count && i < MANY_MAX; i++)
    batch_size_add(&bytes, a->items.items[i].result_payload.len);
  TRY(many_check("items", a->items.count, bytes, error));
  struct ff_complete_args *each =
      ARENA_ARRAY(&call->arena, struct ff_complete_args, a->items.count + 1);
  call->requests = ARENA_ARRAY(&call->arena, struct request, a->items.count + 1);
  for (size_t i = 0; i < a->items.count; i++) {
    each[i] = (struct ff_complete_args){.size = sizeof each[i],
                                        .handle = a->items.items[i].handle,
                                        .result_payload = a->items.items[i].result_payload,
                                        .result_encoding = a->items.items[i].result_encoding};
    call_request(e, call, OP_complete, &each[i]);
  }
  return FF_OK;
}

enum ff_rc finish_complete_many(struct engine *e, struct call *call, void *view,
                                struct arena *arena, struct ff_error *error) {
  (void)e, (void)error;
  struct ff_complete_many_result *out = view;
  struct ff_complete_slot *slots =
      ARENA_ARRAY(arena, struct ff_complete_slot, call->request_count + 1);
  for (uint32_t i = 0; i < call->request_count; i++) {
    const struct request *r = &call->requests[i];
    const struct ff_complete_result *result = r->result;
    if (r->rc != FF_OK)
      slots[i].error = r->error;
    else
      slots[i] = (struct ff_complete_slot){.outcome = result->outcome,
                                           .execution_id = result->execution_id};
  }
  out->slots.items = slots;
  out->slots.count = call->request_count;
  return FF_OK;
}

enum ff_rc build_fail_many(struct engine *e, struct call *call, struct ff_error *error) {
  const struct ff_fail_many_args *a = call->args;
  struct batch_size bytes = {0};
  for (size_t i = 0; i < a->items.count && i < MANY_MAX; i++)
    batch_size_add(&bytes, a->items.items[i].reason.len);
  TRY(many_check("items", a->items.count, bytes, error));
  struct ff_fail_args *each = ARENA_ARRAY(&call->arena, struct ff_fail_args, a->items.count + 1);
  call->requests = ARENA_ARRAY(&call->arena, struct request, a->items.count + 1);
  for (size_t i = 0; i < a->items.count; i++) {
    const struct ff_fail_item *item = &a->items.items[i];
    each[i] = (struct ff_fail_args){.size = sizeof each[i],
                                    .handle = item->handle,
                                    .reason = item->reason,
                                    .detail = item->detail,
                                    .failure_class = item->failure_class};
    call_request(e, call, OP_fail, &each[i]);
  }
  return FF_OK;
}

enum ff_rc finish_fail_many(struct engine *e, struct call *call, void *view,
                            struct arena *arena, struct ff_error *error) {
  (void)e, (void)error;
  struct ff_fail_many_result *out = view;
  struct ff_fail_slot *slots = ARENA_ARRAY(arena, struct ff_fail_slot, call->request_count + 1);
  for (uint32_t i = 0; i < call->request_count; i++) {
    const struct request *r = &call->requests[i];
    const struct ff_fail_result *result = r->result;
    if (r->rc != FF_OK)
      slots[i].error = r->error;
    else
      slots[i] = (struct ff_fail_slot){.outcome = result->outcome,
                                       .delay_until = result->delay_until,
                                       .next_attempt_index = result->next_attempt_index};
  }
  out->slots.items = slots;
  out->slots.count = call->request_count;
  return FF_OK;
}

/* ---- signals ---- */

enum ff_rc build_deliver_signals(struct engine *e, struct call *call,
                                 struct ff_error *error) {
  const struct ff_deliver_signals_args *a = call->args;
  struct batch_size bytes = {0};
  for (size_t i = 0; i < a->items.count && i < MANY_MAX; i++)
    batch_size_add(&bytes, a->items.items[i].payload.len);
  TRY(many_check("items", a->items.count, bytes, error));
  call->requests = ARENA_ARRAY(&call->arena, struct request, a->items.count + 1);
  for (size_t i = 0; i < a->items.count; i++)
    call_request(e, call, OP_deliver_signal, &a->items.items[i]);
  return FF_OK;
}

enum ff_rc finish_deliver_signals(struct engine *e, struct call *call, void *view,
                                  struct arena *arena, struct ff_error *error) {
  (void)e, (void)error;
  struct ff_deliver_signals_result *out = view;
  struct ff_signal_slot *slots = ARENA_ARRAY(arena, struct ff_signal_slot, call->request_count + 1);
  for (uint32_t i = 0; i < call->request_count; i++) {
    const struct request *r = &call->requests[i];
    const struct ff_deliver_signal_result *result = r->result;
    if (r->rc != FF_OK)
      slots[i].error = r->error;
    else
      slots[i] = (struct ff_signal_slot){.outcome = result->outcome,
                                         .signal_id = result->signal_id,
                                         .effect = result->effect,
                                         .existing_signal_id = result->existing_signal_id};
  }
  out->slots.items = slots;
  out->slots.count = call->request_count;
  return FF_OK;
}
