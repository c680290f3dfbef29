/*
 * worker_commands: one request for each command and one for the claim, which the executor runs in order and commits
 * together.
 */
#include "engine/composite/commands.h"

#include "engine/common/clock.h"
#include "engine/executor/state.h"
#include "engine/executor/lanes.h"

#define VALUE_BYTES_MAX (8u << 20)
#define WAIT_MAX_MS 30000

/* ---- building ---- */

static size_t value_bytes(const struct command *command) {
  switch (command->type) {
    case FF_command_type_save_step: return command->save_step.value.len;
    case FF_command_type_fail_step: return command->fail_step.value.len;
    case FF_command_type_start_child: return command->start_child.input.len;
    case FF_command_type_reply: return command->reply.value.len;
    case FF_command_type_expose: return command->expose.value.len;
    case FF_command_type_finish: return command->finish.value.len;
    case FF_command_type_continue_as_new: return command->continue_as_new.input.len;
    default: return 0;
  }
}

/* One value that is larger than a whole batch doesn't count, because the worker cannot split it. */
static enum ff_rc check_size(struct command_list commands, struct ff_error *error) {
  size_t bytes = 0, largest = 0;
  if (commands.count > FF_COMMANDS_MAX)
    return error_field(error, FF_CODE_invalid_input, "commands",
                       "must contain at most %d commands, got %zu", FF_COMMANDS_MAX,
                       commands.count);
  for (size_t i = 0; i < commands.count; i++) {
    size_t own = value_bytes(&commands.items[i]);
    bytes += own;
    if (own > largest) largest = own;
  }
  if (largest > VALUE_BYTES_MAX) bytes -= largest;
  if (bytes <= VALUE_BYTES_MAX) return FF_OK;
  return error_field(error, FF_CODE_invalid_input, "commands",
                     "must contain at most %u bytes of values, got %zu", VALUE_BYTES_MAX, bytes);
}

static const struct request *find_registration(const struct call *call, struct ff_str lane) {
  for (uint32_t i = 0; i < call->request_count; i++) {
    const struct request *r = &call->requests[i];
    if (r->op != OP_register_lane) continue;
    if (text_equal(((const struct ff_register_lane_args *)r->args)->lane_id, lane)) return r;
  }
  return NULL;
}

/* The last request starts a child. Its queue has to be registered before it runs (OC-1). */
static void register_queue(struct engine *e, struct call *call, struct ff_str lane) {
  if (!text_present(lane)) lane = TEXT_LIT("default");
  if (lane_known(e, lane)) return;
  struct request child = call->requests[--call->request_count];
  child.needs = find_registration(call, lane);
  if (!child.needs) {
    struct ff_register_lane_args *args = ARENA_NEW(&call->arena, struct ff_register_lane_args);
    args->size = sizeof *args;
    args->lane_id = lane;
    args->registered_by = TEXT_LIT("create_execution");
    child.needs = call_request(e, call, OP_register_lane, args);
  }
  call->requests[call->request_count++] = child;
}

static enum ff_rc add_claim(struct engine *e, struct call *call, struct ff_error *error) {
  const struct worker_commands_args *a = call->args;
  if (a->max_wait_ms > WAIT_MAX_MS)
    return error_field(error, FF_CODE_invalid_input, "max_wait_ms", "must be at most %d, got %llu",
                       WAIT_MAX_MS, (unsigned long long)a->max_wait_ms);
  if (a->max_wait_ms && a->commands.count)
    return error_field(error, FF_CODE_invalid_input, "max_wait_ms",
                       "must be 0 in a call with commands, got %llu",
                       (unsigned long long)a->max_wait_ms);
  call->deadline = a->max_wait_ms ? engine_now(e) + (int64_t)a->max_wait_ms : 0;
  call->acquire = (struct acquire_args){.size = sizeof call->acquire,
                                        .lane_ids = a->lane_ids,
                                        .worker_id = a->worker_id,
                                        .worker_instance_id = a->worker_instance_id,
                                        .lease_ttl_ms = a->lease_ttl_ms,
                                        .request_id = a->request_id,
                                        .max = a->max,
                                        .apart = a->apart,
                                        .kinds = a->kinds,
                                        .history = executor_of(e)->claim_history,
                                        .batches = true,
                                        .no_batches = a->no_batches,
                                        .own_processes = a->own_processes,
                                        .invocations = true};
  TRY(capabilities_csv(a->capabilities, "worker", &call->arena, &call->acquire.capabilities,
                       error));
  const struct request *r = call_request(e, call, OP_acquire, &call->acquire);
  if (r->refused && error) *error = r->error;
  return r->rc;
}

enum ff_rc running_check_count(struct ff_running_steps running, struct ff_error *error) {
  if (running.count <= FF_RUNNING_STEPS_MAX) return FF_OK;
  return error_field(error, FF_CODE_invalid_input, "running", "must have at most %d items, got %zu",
                     FF_RUNNING_STEPS_MAX, running.count);
}

void running_request(struct engine *e, struct call *call, struct ff_running_steps running,
                     const struct ff_handle *handle) {
  for (size_t i = 0; i < running.count; i++) {
    struct mark_running_args *args = ARENA_NEW(&call->arena, struct mark_running_args);
    args->step = &running.items[i];
    args->handle = handle ? handle : &args->step->handle;
    call_request(e, call, OP_mark_running, args);
  }
}

enum ff_rc commands_build(struct engine *e, struct call *call, struct ff_error *error) {
  const struct worker_commands_args *a = call->args;
  size_t room = a->commands.count + 1;
  TRY(check_size(a->commands, error));
  for (size_t i = 0; i < a->commands.count; i++) {
    const struct command *command = &a->commands.items[i];
    TRY(running_check_count(command->running, error));
    room += command->running.count + (command->type == FF_command_type_start_child);
  }
  call->requests = arena_alloc(&call->arena, room * sizeof *call->requests);
  struct apply_command_args *each = arena_alloc(&call->arena, room * sizeof *each);
  for (size_t i = 0; i < a->commands.count; i++) {
    const struct command *command = each[i].command = &a->commands.items[i];
    running_request(e, call, command->running, &command->handle);
    const struct request *r = call_request(e, call, OP_apply_command, &each[i]);
    if (command->type == FF_command_type_start_child && !r->refused)
      register_queue(e, call, command->start_child.queue);
  }
  return a->max ? add_claim(e, call, error) : FF_OK;
}

/* ---- the result ---- */

static bool is_lease_lost(enum ff_code code) {
  return code == FF_CODE_execution_not_found || code == FF_CODE_execution_not_active ||
         code == FF_CODE_lease_revoked || code == FF_CODE_lease_expired ||
         code == FF_CODE_stale_lease || code == FF_CODE_stream_closed ||
         code == FF_CODE_stale_owner_cannot_append;
}

/* The worker repeats the whole call after such an error, which preserves the order of its commands. */
static bool is_store_failure(const struct request *r) {
  return r->rc == FF_TRANSPORT || r->rc == FF_UNAVAILABLE || r->rc == FF_TIMEOUT ||
         (r->rc != FF_OK &&
          (r->error.code == FF_CODE_retry_exhausted || r->error.code == FF_CODE_store_busy));
}

/* This command can cancel a child run (WP-19), whose worker must then stop the task function. */
static bool has_ended_lease(const struct request *r) {
  const struct apply_command_result *applied = r->result;
  uint8_t type = ((const struct apply_command_args *)r->args)->command->type;
  return type == FF_command_type_deliver_cancel &&
         applied->result.public_state == FF_public_state_cancelled;
}

static void view_result(const struct request *r, struct command_slot *out) {
  const struct apply_command_result *from = r->result;
  if (r->rc != FF_OK) {
    out->error = r->error;
    out->lease_lost = is_lease_lost(r->error.code);
    return;
  }
  if (has_ended_lease(r)) {
    (void)!error_field(&out->error, FF_CODE_execution_not_active, "lease",
                       "the run was cancelled at its parent's request");
    out->lease_lost = true;
    return;
  }
  out->result = from->result;
}

enum ff_rc commands_finish(struct engine *e, struct call *call, void *view, struct arena *arena,
                           struct ff_error *error) {
  const struct worker_commands_args *a = call->args;
  struct worker_commands_result *out = view;
  struct command_slot *results = ARENA_ARRAY(arena, struct command_slot, a->commands.count + 1);
  out->results.items = results;
  for (uint32_t i = 0; i < call->request_count; i++) {
    const struct request *r = &call->requests[i];
    /* Another error of the claim would hide the results forever. The next plain claim reports it. */
    if (is_store_failure(r) || (r->rc != FF_OK && !a->commands.count)) {
      *error = r->error;
      return r->rc;
    }
    if (r->op == OP_apply_command) view_result(r, &results[out->results.count++]);
    if (r->rc != FF_OK) continue;
    if (r->op == OP_acquire) out->runs = ((const struct acquire_result *)r->result)->runs;
    if (r->op == OP_register_lane)
      lane_learn(e, ((const struct ff_register_lane_args *)r->args)->lane_id);
  }
  return FF_OK;
}
