/*
 * The workers and the administrator of a simulated sharded store: see shard_world.h.
 *
 * Arguments are written as JSON with single quotes. A client repeats a call until it has a definite result.
 */
#include "base/json/json.h"
#include "op/values/values.h"
#include "test/sim/shard_world.h"

#include <stdarg.h>
#include <stdio.h>

enum worker_stage { WORKER_CLAIM, WORKER_CHARGE, WORKER_ACQUIRE, WORKER_FINISH, WORKER_SUSPEND };
enum admin_stage {
  ADMIN_LOWER_LIMIT,
  ADMIN_PUBLISH,
  ADMIN_PAUSE = ADMIN_PUBLISH + WORLD_EVENTS,
  ADMIN_RESUME,
  ADMIN_RAISE_BUDGET,
  ADMIN_RAISE_LIMIT,
  ADMIN_DONE
};

/* ---- replies ---- */

static void handle_commands_reply(struct client *c, const struct ff_apply_commands_result *r) {
  struct world *w = c->world;
  if (c->stage == WORKER_CLAIM && r->runs.count) {
    const struct ff_task *task = &r->runs.items[0].task;
    c->handle = task->handle;
    c->run = task->execution_kind.len == 1 ? task->execution_kind.ptr[0] - '0' : -1;
    c->stage = WORKER_CHARGE;
    c->resume_at = w->now + (world_draw(w, 2) ? 0 : world_draw(w, 500));
    return;
  }
  c->resume_at = w->now + 1 + world_draw(w, 500);
  if (c->stage == WORKER_SUSPEND) c->stage = WORKER_CLAIM;
  if (c->stage != WORKER_ACQUIRE) return;
  if (r->results.items[0].acquired) c->stage = WORKER_FINISH;
  else if (world_draw(w, 2)) c->stage = WORKER_SUSPEND;
  if (r->results.items[0].lease_lost) c->stage = WORKER_CLAIM;
}

static void handle_reply(void *user, enum ff_rc rc, void *result, const struct ff_error *error) {
  struct client *c = user;
  struct world *w = c->world;
  bool is_lost = c->process->has_crashed;
  c->process = NULL;
  if (w->traces) printf("%s: %s\n", op_infos[c->op].name, rc == FF_OK ? "ok" : error->detail);
  if (is_lost) return;
  if (rc != FF_OK) {
    world_require(w, error->code != FF_CODE_invalid_input, "%s", error->detail);
    if (c != &w->admin && c->stage == WORKER_FINISH && rc != FF_TRANSPORT) c->stage = WORKER_CLAIM;
  } else if (c == &w->admin) {
    c->stage++;
    c->resume_at = w->now + world_draw(w, 600);
  } else if (c->op == OP_apply_commands) {
    handle_commands_reply(c, result);
  } else {
    if (c->stage == WORKER_CHARGE) w->charged_runs |= 1u << c->run;
    c->stage = c->stage == WORKER_CHARGE ? WORKER_ACQUIRE : WORKER_CLAIM;
  }
}

void clients_disconnect(struct world *w, const struct process *p) {
  /* The last definition is not repeated, so background work has to finish its copies. */
  if (w->admin.process == p && w->admin.stage == ADMIN_RAISE_LIMIT) w->admin.stage = ADMIN_DONE;
  if (w->admin.process == p) w->admin.process = NULL;
  for (int i = 0; i < WORLD_WORKERS; i++)
    if (w->workers[i].process == p) w->workers[i].process = NULL;
}

/* ---- calls ---- */

struct prepared_call {
  enum op_id op;
  void *args;
};

__attribute__((format(printf, 3, 4))) static struct prepared_call prepare(struct world *w,
                                                                          enum op_id op,
                                                                          const char *format, ...) {
  enum { TEXT_MAX = 512 };
  char *text = arena_alloc(&w->arena, TEXT_MAX);
  uint32_t *args = arena_zalloc(&w->arena, op_infos[op].args_size);
  const struct json *object = NULL;
  struct json_error problem;
  struct ff_error error = {0};
  va_list values;
  va_start(values, format);
  (void)vsnprintf(text, TEXT_MAX, format, values);
  va_end(values);
  for (char *quote = text; (quote = strchr(quote, '\''));) *quote = '"';
  *args = op_infos[op].args_size;
  bool parses = json_parse(ff_text(text), &w->arena, &object, &problem) &&
                values_parse_json(op_infos[op].args, args, object, &w->arena, &error) == FF_OK;
  world_require(w, parses, "%s: %s", text, error.detail);
  return (struct prepared_call){op, args};
}

static void send_call(struct client *c, struct prepared_call call) {
  struct ff_error error = {0};
  c->op = call.op;
  c->process = &c->world->processes[world_draw(c->world, WORLD_ENGINES)];
  enum ff_rc rc = engine_call_async(c->process->engine, c->op, call.args, handle_reply, c, &error);
  world_require(c->world, rc == FF_OK, "%s: %s", op_infos[c->op].name, error.detail);
}

/* ---- setup ---- */

static void note_done(void *done, enum ff_rc rc, void *result, const struct ff_error *error) {
  (void)result;
  if (rc != FF_OK) printf("%s\n", error->detail);
  *(bool *)done = rc == FF_OK;
}

static void set_up(struct world *w, struct prepared_call call) {
  struct ff_error error = {0};
  bool done = false;
  enum ff_rc rc = engine_call_async(w->observer, call.op, call.args, note_done, &done, &error);
  while (rc == FF_OK && !done && engine_step(w->observer, w->now)) {
  }
  world_require(w, done, "%s: %s", op_infos[call.op].name, error.detail);
}

static bool draws_feature(struct world *w, enum feature feature) {
  return w->features & feature && world_draw(w, 3);
}

/* In every fourth history, two queues with separate workers share the limits. */
static const char *lane_of(const struct world *w, int run_or_worker) {
  return w->seed % 4 == 1 && run_or_worker % 3 == 2 ? "other" : "work";
}

static void submit_run(struct world *w, int number) {
  const char *shared = draws_feature(w, FEATURE_RUNNING) ? ",'shared'" : "";
  const char *rate = draws_feature(w, FEATURE_RATE) ? ",'rate'" : "";
  const char *key = world_draw(w, 2) ? ",'key:a'" : ",'key:b'";
  const char *budget = draws_feature(w, FEATURE_BUDGET) ? "'" WORLD_BUDGET "'" : "";
  const char *quota = draws_feature(w, FEATURE_QUOTA) ? ",'quota_policy_id':'" WORLD_QUOTA "'" : "";
  if (!draws_feature(w, FEATURE_KEYS)) key = "";
  struct ff_str limits = arena_printf(&w->arena, "%s%s%s", shared, rate, key);
  set_up(w, prepare(w, OP_submit,
                    "{'lane_id':'%s','execution_kind':'%d','idempotency_key':'%d-%u',"
                    "'limits':[%s],'policy':{'budget_ids':[%s]%s}}",
                    lane_of(w, number), number, number, world_draw(w, 1000),
                    limits.len ? limits.ptr + 1 : "", budget, quota));
}

void clients_set_up(struct world *w) {
  w->admin.world = w;
  for (int i = 0; i < WORLD_WORKERS; i++) w->workers[i].world = w;
  set_up(w, prepare(w, OP_register_tasks,
                    "{'worker_instance_id':'app','app':'app','liveness_ttl_ms':86400000,"
                    "'tasks':[{'name':'greet','lane_id':'work'}],'options':[{'on':['joined']}],"
                    "'limits':[{'name':'shared','running':%u},{'name':'key:*','open':1},"
                    "{'name':'rate','per':'%ds=%d','running':2},{'name':'step','running':1}]}",
                    w->max_running, WORLD_WINDOW_MS / 1000, WORLD_RATE));
  set_up(w, prepare(w, OP_create_quota_policy,
                    "{'quota_policy_id':'" WORLD_QUOTA "','max_concurrent':%d,"
                    "'window_seconds':%d,'max_requests_per_window':%d}",
                    WORLD_QUOTA_SLOTS, WORLD_WINDOW_MS / 1000, WORLD_RATE));
  set_up(w, prepare(w, OP_create_budget,
                    "{'budget_id':'" WORLD_BUDGET "','on_hard_limit':'block',"
                    "'limits':[{'dimension':'calls','hard_limit':%d}]}",
                    WORLD_BUDGET_LIMIT));
  for (int i = 0; i < WORLD_RUNS; i++) submit_run(w, i);
}

/* ---- the next call ---- */

static struct prepared_call next_admin_call(struct world *w, struct client *c) {
  if (c->stage == ADMIN_PUBLISH && !(w->features & FEATURE_EVENTS)) c->stage = ADMIN_PAUSE;
  switch (c->stage) {
    case ADMIN_LOWER_LIMIT: return prepare(w, OP_set_limit, "{'limit':'shared','running':1}");
    case ADMIN_PAUSE: return prepare(w, OP_set_lane_state, "{'lane_id':'work','state':'paused'}");
    case ADMIN_RESUME: return prepare(w, OP_set_lane_state, "{'lane_id':'work','state':'active'}");
    case ADMIN_RAISE_BUDGET:
      return prepare(w, OP_update_budget_limits,
                     "{'budget_id':'" WORLD_BUDGET
                     "','limits':[{'dimension':'calls','hard_limit':100}]}");
    case ADMIN_RAISE_LIMIT:
      return prepare(w, OP_set_limit, "{'limit':'shared','running':%u}", w->max_running);
    default: return prepare(w, OP_publish_event, "{'name':'joined','key':'%d'}", c->stage);
  }
}

static struct prepared_call acquire_or_suspend(struct world *w, const struct client *c) {
  static const struct ff_str limit = {"step", 4};
  struct prepared_call call = prepare(w, OP_apply_commands, "{}");
  struct ff_command command = {
      .type = FF_command_type_acquire, .handle = c->handle, .name = limit, .limits = {&limit, 1}};
  if (c->stage == WORKER_SUSPEND)
    command = (struct ff_command){.type = FF_command_type_suspend, .handle = c->handle};
  ((struct ff_apply_commands_args *)call.args)->commands =
      (struct ff_commands){arena_copy(&w->arena, &command, sizeof command), 1};
  return call;
}

static struct prepared_call next_worker_call(struct world *w, struct client *c) {
  struct prepared_call call;
  if (c->stage == WORKER_CHARGE && (c->run < 0 || !(w->features & FEATURE_BUDGET))) c->stage++;
  if (c->stage == WORKER_ACQUIRE && (c->run % 2 || !(w->features & FEATURE_STEPS))) c->stage++;
  if (c->stage == WORKER_ACQUIRE || c->stage == WORKER_SUSPEND) return acquire_or_suspend(w, c);
  if (c->stage == WORKER_CLAIM)
    return prepare(w, OP_apply_commands,
                   "{'lane_ids':['%s'],'kinds':['greet'],'max':1,'worker_id':'w',"
                   "'worker_instance_id':'w%d','lease_ttl_ms':6000,'max_wait_ms':%d}",
                   lane_of(w, (int)(c - w->workers)), (int)(c - w->workers),
                   world_draw(w, 4) ? 5000 : 0);
  if (c->stage == WORKER_CHARGE) {
    call = prepare(w, OP_report_usage,
                   "{'budget_id':'" WORLD_BUDGET
                   "','dedup_key':'%d','custom':[{'dimension':'calls','amount':1}]}",
                   c->run);
    ((struct ff_report_usage_args *)call.args)->handle = c->handle;
  } else if (world_draw(w, 5)) {
    call = prepare(w, OP_complete, "{}");
    ((struct ff_complete_args *)call.args)->handle = c->handle;
  } else {
    call = prepare(w, OP_delay, "{'delay_until':%lld}", (long long)w->now + 700);
    ((struct ff_delay_args *)call.args)->handle = c->handle;
  }
  return call;
}

bool clients_admin_is_done(const struct world *w) { return w->admin.stage == ADMIN_DONE; }

static bool is_ready(const struct client *c) {
  return !c->process && c->resume_at <= c->world->now;
}

void clients_act(struct world *w) {
  if (is_ready(&w->admin) && !clients_admin_is_done(w))
    send_call(&w->admin, next_admin_call(w, &w->admin));
  for (struct client *c = w->workers; c < w->workers + WORLD_WORKERS; c++)
    if (is_ready(c)) send_call(c, next_worker_call(w, c));
}
