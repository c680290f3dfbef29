/*
 * The requests of the worker protocol: their fields, and how they become arguments of operations.
 * worker_commands.c has the fields of commands.
 *
 * The tables check types and the lengths of lists. The engine checks everything else.
 */
#include "flowfabric/step.h"
#include "wire/lease_text.h"
#include "wire/worker_tables.h"

#define LEASES_MAX 10000
#define WAIT_MAX_MS 30000
#define LEASE_MAX_MS 86400000
#define REQUEST_ID_MAX 128

#define WORKER_FIELD(member) \
  {"worker", READ_TEXT, AT(member), .required = true, .about = "The ID of the worker process."}

/* ---- register ---- */

#define S struct ff_task_schedule
static const struct read_field schedule_fields[] = {
    {"cron", READ_TEXT, AT(cron), .required = true},
    {"zone", READ_TEXT, AT(zone)},
};
OBJECT(schedule, false);
#undef S

#define S struct declared_task
/* `batch` is an object in JSON, but its fields are part of the task. */
static const struct read_field batch_fields[] = {
    {"size", READ_U32, AT(record.batch_size), .min = 1, .required = true},
    {"wait_ms", READ_U64, AT(record.batch_wait_ms)},
};
OBJECT(batch, false);

static const struct read_field task_fields[] = {
    {"name", READ_TEXT, AT(record.name), .required = true},
    {"definition", READ_TEXT, AT(record.definition)},
    {"queue", READ_TEXT, AT(record.lane_id)},
    {"retries", READ_U32, AT(retries)},
    {"backoff", READ_JSON, AT(backoff)},
    {"timeout_ms", READ_U64, AT(record.timeout_ms)},
    {"deadline_ms", READ_U64, AT(record.deadline_ms)},
    {"limits", READ_TEXTS, AT(limits), .max = NAMES_MAX},
    {"share", READ_TEXT, AT(share)},
    {"budget", READ_JSON, AT(budget)},
    {"schedules", READ_OBJECTS, AT(schedules), .max = NAMES_MAX, .of = &schedule_object},
    {"retention_ms", READ_U64, AT(record.retention_ms)},
    {"failure_retention_ms", READ_U64, AT(record.failure_retention_ms)},
    {"expires_ms", READ_U64, AT(record.expires_ms)},
    {"inherit_tags", READ_TEXTS, AT(inherit_tags), .max = NAMES_MAX},
    {"batch", READ_OBJECT, .of = &batch_object},
    {"input_schema", READ_JSON, AT(input_schema)},
    {"no_history", READ_BOOL, AT(no_history)},
    {"cancellation", READ_TEXT, AT(cancellation)},
    {"after_failure", READ_BOOL, AT(record.after_failure)},
    {"immediate_after_failure", READ_BOOL, AT(record.immediate_after_failure)},
    {"limit_by", READ_PAIRS, AT(limit_by), .max = NAMES_MAX},
    {"on", READ_TEXTS, AT(on), .max = NAMES_MAX},
    {"cancel_on", READ_TEXTS, AT(cancel_on), .max = NAMES_MAX},
    {"strict", READ_U32, AT(strict), .max = 1, .about = "Has no effect on new runs."},
#ifdef FF_TEST_NEXT
    {"next_option", READ_TEXT, AT(record.next_option)},
#endif
};
OBJECT(task, false);
#undef S

#define S struct ff_limit_definition
static const struct read_field limit_fields[] = {
    {"name", READ_TEXT, AT(name), .required = true},
    {"running", READ_U32, AT(running)},
    {"open", READ_U32, AT(open)},
    {"per", READ_TEXT, AT(per)},
};
OBJECT(limit, false);
#undef S

struct register_body {
  struct worker_register_args args;
};
#define S struct register_body
static const struct read_field register_fields[] = {
    {"protocol", READ_U32, AT(args.protocol), 1, WORKER_PROTOCOL_VERSION, .required = true},
    WORKER_FIELD(args.worker_instance_id),
    {"host", READ_TEXT, AT(args.host)},
    {"pid", READ_U32, AT(args.pid)},
    {"sdk", READ_TEXT, AT(args.sdk)},
    {"slots", READ_U32, AT(args.slots)},
    {"lease_ms", READ_U64, AT(args.liveness_ttl_ms), 1, LEASE_MAX_MS, .required = true},
    {"machine", READ_TEXT, AT(args.machine)},
    {"process_start", READ_TEXT, AT(args.process_start)},
    {"app", READ_TEXT, AT(args.app)},
    {"queues", READ_TEXTS, AT(args.lanes), .max = NAMES_MAX},
    {"features", READ_TEXTS, AT(args.features), .max = NAMES_MAX},
    {"tasks", READ_OBJECTS, AT(args.tasks), .max = NAMES_MAX, .of = &task_object},
    {"limits", READ_OBJECTS, AT(args.limits), .max = NAMES_MAX, .of = &limit_object},
};
OBJECT(register, false);
#undef S

/* Another version may have other fields, so its number is the error to report. */
static enum read_outcome check_version(struct ff_str body, struct arena *arena,
                                       enum read_outcome otherwise, struct ff_error *e) {
  const struct json *object = NULL;
  struct json_error problem;
  int64_t version;
  if (!json_parse_last_wins(body, arena, &object, &problem)) return otherwise;
  const struct json *field = json_member(object, "protocol");
  if (!field || !json_i64(field, &version)) return otherwise;
  if (version >= 1 && version <= WORKER_PROTOCOL_VERSION) return otherwise;
  (void)error_field(e, FF_CODE_invalid_input, "protocol",
                    "this server supports versions 1 to %d of the worker protocol, but the worker "
                    "uses version %lld; upgrade the %s",
                    WORKER_PROTOCOL_VERSION, (long long)version,
                    version > WORKER_PROTOCOL_VERSION ? "server" : "worker");
  return READ_UNSUPPORTED;
}

static enum read_outcome read_register(struct ff_str text, struct arena *arena,
                                       struct worker_request *out, struct ff_error *e) {
  struct register_body body = {.args.size = sizeof body.args};
  enum read_outcome outcome = json_read(text, &register_object, &body, arena, e);
  if (outcome != READ_OK) return check_version(text, arena, outcome, e);
  out->args.worker_register = body.args;
  return READ_OK;
}

/* ---- claim ---- */

#define S struct worker_commands_args
#define CLAIM_FIELDS                                                                  \
  {"request_id", READ_TEXT, AT(request_id), .about = "Makes the claim safe to repeat."}, \
  {"max", READ_U32, AT(max), 1, FF_COMMANDS_MAX, .about = "The default is 1."},        \
  {"lease_ms", READ_U64, AT(lease_ttl_ms), 1, LEASE_MAX_MS, .required = true},         \
  {"queues", READ_TEXTS, AT(lane_ids), .max = NAMES_MAX},                              \
  {"tasks", READ_TEXTS, AT(kinds), .max = NAMES_MAX},                                  \
  {"idle", READ_BOOL, AT(apart)}
static const struct read_field next_claim_fields[] = {CLAIM_FIELDS};
OBJECT(next_claim, false);

static const struct read_field claim_fields[] = {
    WORKER_FIELD(worker_instance_id),
    CLAIM_FIELDS,
    {"wait_ms", READ_U64, AT(max_wait_ms), .max = WAIT_MAX_MS},
};
OBJECT(claim, false);
#undef S

/* The store finds a repeated claim by its request ID alone. The prefix keeps that lookup short when
 * many workers number their requests in the same way. */
static struct ff_str stored_request_id(struct ff_str worker, struct ff_str given,
                                       struct arena *arena) {
  if (!given.len || given.len > REQUEST_ID_MAX - 8) return given;
  char *id = arena_alloc(arena, given.len + 9);
  hash_xor8hex(worker.ptr, worker.len, id);
  memcpy(id + 8, given.ptr, given.len);
  return text_of(id, given.len + 8);
}

static void finish_claim(struct worker_commands_args *a, struct arena *arena) {
  a->worker_id = a->worker_instance_id;
  if (!a->max) a->max = 1;
  a->request_id = stored_request_id(a->worker_id, a->request_id, arena);
}

static void finish_heartbeat(struct ff_renew_worker_args *a, struct arena *arena) {
  if (!a->claims.count) return;
  struct ff_str *ids = ARENA_ARRAY(arena, struct ff_str, a->claims.count);
  for (size_t i = 0; i < a->claims.count; i++)
    ids[i] = stored_request_id(a->worker_instance_id, a->claims.items[i], arena);
  a->claims.items = ids;
}

static enum read_outcome read_claim(struct ff_str text, struct arena *arena,
                                    struct worker_request *out, struct ff_error *e) {
  struct worker_commands_args *a = &out->args.worker_commands;
  a->size = sizeof *a;
  enum read_outcome outcome = json_read(text, &claim_object, a, arena, e);
  if (outcome == READ_OK) finish_claim(a, arena);
  out->claims = true;
  return outcome;
}

/* ---- commands ---- */

struct commands_body {
  struct worker_commands_args args;
  struct command_bodies commands;
  uint32_t protocol;
};
#define S struct commands_body
static const struct read_field commands_fields[] = {
    WORKER_FIELD(args.worker_instance_id),
    {"commands", READ_OBJECTS, AT(commands), .max = FF_COMMANDS_MAX, .of = &worker_command_object},
    {"claim", READ_OBJECT, AT(args), .of = &next_claim_object},
    {"protocol", READ_U32, AT(protocol), 1, WORKER_PROTOCOL_VERSION, .about = "The default is 1."},
};
OBJECT(commands, false);
#undef S

static enum read_outcome read_commands(struct ff_str text, struct arena *arena,
                                       struct worker_request *out, struct ff_error *e) {
  struct commands_body body = {.args.size = sizeof body.args, .protocol = 1};
  enum read_outcome outcome = json_read(text, &commands_object, &body, arena, e);
  if (outcome != READ_OK) return outcome;
  body.args.commands = worker_commands_build(body.commands, body.protocol, arena, out->notes);
  out->claims = body.args.lease_ttl_ms != 0;
  if (out->claims) finish_claim(&body.args, arena);
  out->args.worker_commands = body.args;
  return READ_OK;
}

/* ---- steps, events, heartbeat and leave ---- */

#define S struct ff_running_step
static const struct read_field leased_running_fields[] = {
    {"lease", READ_LEASE, AT(handle), .required = true},
    RUNNING_FIELDS,
};
OBJECT(leased_running, false);
#undef S

/* A field that only makes a request easier to read is parsed into `ignored`. */
struct small_body {
  struct worker_request request;
  struct ff_str ignored;
  uint64_t ignored_ms;
};
#define S struct small_body

static const struct read_field steps_fields[] = {
    {"run", READ_TEXT, AT(request.args.worker_steps.execution_id),
     .about = "Optional, because the lease identifies the run."},
    {"lease", READ_LEASE, AT(request.args.worker_steps.handle), .required = true},
    {"after", READ_U64, AT(request.args.worker_steps.after)},
    {"failed_run", READ_BOOL, AT(request.args.worker_steps.failed_run),
     .about = "In a failure handler, reads the steps of the failed run."},
};
OBJECT(steps, false);

static const struct read_field heartbeat_fields[] = {
    WORKER_FIELD(request.args.renew_worker.worker_instance_id),
    {"lease_ms", READ_U64, AT(ignored_ms), .about = "Ignored. A lease keeps its duration."},
    {"leases", READ_LEASES, AT(request.args.renew_worker.leases), .max = LEASES_MAX},
    {"claims", READ_TEXTS, AT(request.args.renew_worker.claims), .max = FF_RENEW_CLAIMS_MAX,
     .about = "The request IDs of claims whose responses the worker has not read yet."},
    {"running", READ_OBJECTS, AT(request.args.renew_worker.running), .max = FF_RUNNING_STEPS_MAX,
     .of = &leased_running_object},
    {"stopping", READ_BOOL, AT(request.args.renew_worker.stopping),
     .about = "The worker is shutting down, and asks which runs it can hand over."},
};
OBJECT(heartbeat, false);
_Static_assert(sizeof(struct ff_renew_item) == sizeof(struct ff_handle), "read as handles");

static const struct read_field leave_fields[] = {
    WORKER_FIELD(request.args.retire_worker.worker_instance_id),
    {"crashed", READ_BOOL, AT(request.args.retire_worker.crashed)},
    {"frozen", READ_BOOL, AT(request.args.retire_worker.frozen)},
    {"overdue", READ_LEASES, AT(request.args.retire_worker.overdue), .max = LEASES_MAX},
    {"running", READ_OBJECTS, AT(request.args.retire_worker.running), .max = FF_RUNNING_STEPS_MAX,
     .of = &leased_running_object},
};
OBJECT(leave, false);
#undef S

#define S struct watched_run
static const struct read_field watched_run_fields[] = {
    {"lease", READ_LEASE, AT(handle), .required = true},
    {"after", READ_U64, AT(after)},
    {"cancel_seen", READ_BOOL, AT(cancel_seen)},
    {"retrying", READ_OBJECTS, AT(retrying), .max = FF_STEPS_MAX, .of = &worker_step_name_object},
    {"throttled", READ_BOOL, AT(throttled)},
    {"ready", READ_OBJECTS, AT(ready), .max = FF_STEPS_MAX, .of = &worker_step_name_object},
};
OBJECT(watched_run, false);
#undef S

#define S struct small_body
static const struct read_field events_fields[] = {
    {"worker", READ_TEXT, AT(ignored), .about = "Optional. The ID of the worker process."},
    {"wait_ms", READ_U64, AT(request.args.worker_events.max_wait_ms), .max = WAIT_MAX_MS},
    {"runs", READ_OBJECTS, AT(request.args.worker_events.runs), .max = FF_WATCHED_RUNS_MAX,
     .of = &watched_run_object},
    {"idle_runs", READ_U64, AT(request.args.worker_events.idle_runs), .max = FF_WATCHED_RUNS_MAX,
     .about = "How many of the first runs only wait for an event. A test clock uses it."},
};
OBJECT(events, false);
#undef S

static enum read_outcome read_small(enum worker_route route, uint32_t args_size, struct ff_str text,
                                    struct arena *arena, struct worker_request *out,
                                    struct ff_error *e) {
  struct small_body body = {.request = *out};
  memcpy(&body.request.args, &args_size, sizeof args_size);
  enum read_outcome outcome = json_read(text, worker_routes[route].body, &body, arena, e);
  if (outcome != READ_OK) return outcome;
  *out = body.request;
  if (route == WORKER_HEARTBEAT) finish_heartbeat(&out->args.renew_worker, arena);
  for (size_t i = 0; route == WORKER_EVENTS && i < out->args.worker_events.runs.count; i++)
    lease_text_write(&out->args.worker_events.runs.items[i].handle, out->notes);
  for (size_t i = 0; route == WORKER_HEARTBEAT && i < out->args.renew_worker.leases.count; i++)
    lease_text_write(&out->args.renew_worker.leases.items[i].handle, out->notes);
  return READ_OK;
}

/* ---- all routes ---- */

const struct worker_route_info worker_routes[WORKER_ROUTES] = {
    [WORKER_REGISTER] = {"register", "Register a worker and its tasks", &register_object},
    [WORKER_CLAIM] = {"claim", "Claim runs, waiting if there are none", &claim_object},
    [WORKER_STEPS] = {"steps", "Read the history of a claimed run", &steps_object},
    [WORKER_COMMANDS] = {"commands", "Apply a batch of commands in one commit", &commands_object},
    [WORKER_EVENTS] = {"events", "Wait for events of claimed runs", &events_object},
    [WORKER_HEARTBEAT] = {"heartbeat", "Keep a worker and its leases alive", &heartbeat_object},
    [WORKER_LEAVE] = {"leave", "Remove a worker from the registry", &leave_object},
};

enum read_outcome worker_request_read(enum worker_route route, struct ff_str body,
                                      struct arena *arena, struct worker_request *out,
                                      struct ff_error *e) {
  memset(&out->args, 0, sizeof out->args);
  out->claims = false;
  switch (route) {
    case WORKER_REGISTER: return read_register(body, arena, out, e);
    case WORKER_CLAIM: return read_claim(body, arena, out, e);
    case WORKER_COMMANDS: return read_commands(body, arena, out, e);
    case WORKER_STEPS: return read_small(route, sizeof out->args.worker_steps, body, arena, out, e);
    case WORKER_EVENTS:
      return read_small(route, sizeof out->args.worker_events, body, arena, out, e);
    case WORKER_HEARTBEAT:
      return read_small(route, sizeof out->args.renew_worker, body, arena, out, e);
    default: return read_small(route, sizeof out->args.retire_worker, body, arena, out, e);
  }
}
