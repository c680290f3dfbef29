/*
 * The C runtime's driver for run.py and, if $QUEUE is set, for worker_rules.py (README.md). It uses the public API, and
 * the library's internal helpers only for JSON and strings.
 */
#include "base/json/json_scan.h"
#include "flowfabric/flowfabric.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static struct ff_runtime *runtime;
static uint32_t grace_ms;

/* One invocation. The functions that play an entry append its result, and return false to end the invocation. */
struct player {
  struct ff_job *job;
  struct arena arena;
  struct buffer results;
  struct ff_str entry;
};

/* ---- JSON; values stay as they were written ---- */

static struct ff_str field_of(struct ff_str object, const char *name) {
  struct json_cursor cursor = {.text = object};
  for (struct ff_str key, value; json_next_field(&cursor, &key, &value);)
    if (text_equal_c(text_of(key.ptr + 1, key.len - 2), name)) return value;
  return (struct ff_str){NULL, 0};
}

static const char *decode_string(struct player *p, struct ff_str json) {
  const struct json *parsed = NULL;
  if (!json.ptr || !json_parse(json, &p->arena, &parsed, NULL)) return NULL;
  return parsed->text.ptr;
}

static const char *string_field(struct player *p, const char *name) {
  return decode_string(p, field_of(p->entry, name));
}

static uint64_t number_field(const struct player *p, const char *name) {
  uint64_t number = 0;
  return parse_u64(field_of(p->entry, name), &number) ? number : 0;
}

static struct ff_bytes as_bytes(struct ff_str text) {
  return (struct ff_bytes){text.ptr, text.len};
}

static void begin_item(struct buffer *list) {
  if (list->ptr[list->len - 1] != '[') buffer_append_char(list, ',');
}

static bool append_outcome(struct player *p, const struct ff_step_run *step) {
  if (step->done) buffer_append(&p->results, step->result.ptr, step->result.len);
  else buffer_append_c(&p->results, "\"failed\"");
  return step->done || step->failure;
}

/* ---- entries ---- */

static void await_file(const char *path) {
  while (access(path, F_OK) != 0) usleep(10000);
}

/* None of the rules that C supports replies with an error. */
static bool call_harness(struct player *p, const char *name) {
  struct ff_id id;
  ff_new_uuid(&id);
  const char *path = arena_printf(&p->arena, "%s/%s", getenv("REPLIES"), id.text).ptr;
  const char *run = ff_job_task(p->job)->execution_id.text + strlen("{fp:");
  dprintf(STDOUT_FILENO, "{\"run\":\"%.*s.%s\",\"name\":\"%s\",\"call\":\"%s\"}\n",
          (int)strcspn(run, "}"), run, strchr(run, ':') + 1, name, path);
  await_file(path);
  return true;
}

static void record_effect(struct player *p, const char *name) {
  const char *path = getenv("EFFECTS");
  FILE *effects = path ? fopen(path, "ae") : NULL;
  if (!effects) abort();
  fprintf(effects, "%s\n", name);
  fclose(effects);
  if (field_of(p->entry, "gate").ptr) await_file(arena_printf(&p->arena, "%s.%s", path, name).ptr);
}

static bool play_step(struct player *p, const char *name) {
  struct ff_step_run *step = NULL;
  const char *failure = string_field(p, "fails");
  while (ff_job_step(p->job, name, NULL, &step)) {
    if (getenv("QUEUE")) call_harness(p, name);
    else record_effect(p, name);
    if (failure) ff_step_fail(step, NULL, "%s", failure);
    else ff_step_save(step, as_bytes(field_of(p->entry, "value")));
  }
  return append_outcome(p, step);
}

static bool play_sleep(struct player *p, const char *name) {
  buffer_append_c(&p->results, "null");
  return ff_job_sleep(p->job, name, number_field(p, "ms"));
}

static bool play_signal(struct player *p, const char *name) {
  struct ff_await_step_args wait = FF_ARGS(await_step);
  struct ff_step_run *step = NULL;
  wait.name = wait.signal = ff_text(name);
  wait.wait_ms = number_field(p, "ms");
  if (!ff_job_wait(p->job, &wait, &step)) return false;
  if (step->done) return append_outcome(p, step);
  buffer_append_c(&p->results, "\"timeout\"");
  return true;
}

static struct ff_start_child_args child_with(struct player *p, const char *name,
                                             struct ff_str script) {
  struct ff_start_child_args child = FF_ARGS(start_child);
  child.name = ff_text(name);
  child.execution_kind = ff_text("play");
  child.input_payload = as_bytes(arena_printf(&p->arena, "{\"script\":%.*s}", FF_SHOW(script)));
  return child;
}

static bool play_children(struct player *p, const char *name) {
  struct ff_start_child_args child = child_with(p, name, field_of(p->entry, "script"));
  size_t count = number_field(p, "count");
  struct ff_step_run **steps = ARENA_ARRAY(&p->arena, struct ff_step_run *, count);
  for (size_t i = 0; i < count; i++) {
    child.key = arena_printf(&p->arena, "%zu", i);
    if (!ff_job_start(p->job, &child, &steps[i])) return false;
  }
  if (!ff_job_join(p->job, 0)) return false;
  buffer_append_char(&p->results, '[');
  for (size_t i = 0; i < count; i++) {
    begin_item(&p->results);
    append_outcome(p, steps[i]);
  }
  buffer_append_char(&p->results, ']');
  return true;
}

static bool play_timed_child(struct player *p, const char *name) {
  struct ff_start_child_args child = child_with(p, name, ff_text("[]"));
  struct ff_str start = field_of(p->entry, "start_at"), expiry = field_of(p->entry, "expires_ms");
  struct ff_step_run *step = NULL;
  child.lane_id = ff_text(string_field(p, "queue"));
  child.policy = arena_printf(&p->arena, "{\"delay_until\":%.*s,\"start_within_ms\":%.*s}",
                              FF_SHOW(start), FF_SHOW(expiry));
  return ff_job_start(p->job, &child, &step) && ff_job_join(p->job, 0) && append_outcome(p, step);
}

/* Signal with start. Appends the value that the returned run received. */
static void deliver_webhook(struct player *p, const char *name, const char *key, size_t index,
                            struct buffer *received) {
  struct ff_engine *engine = ff_job_engine(p->job);
  struct ff_submit_args args = FF_ARGS(submit);
  struct ff_submit_result run;
  struct ff_get_execution_result_result result;
  args.execution_kind = args.lane_id = ff_text("play");
  args.idempotency_key = ff_text(name);
  args.input_payload = as_bytes(ff_text("{\"script\":[{\"signal\":\"hook\",\"ms\":3600000}]}"));
  args.request_id = arena_printf(&p->arena, FF_SIGNAL_KEY_PREFIX "%s", key);
  args.signal_name = ff_text("hook");
  args.signal_payload = as_bytes(arena_printf(&p->arena, "%zu", index));
  if (ff_submit(engine, &args, &run, NULL) != FF_OK) abort();
  struct ff_str id = ff_text(run.execution_id.text);
  if (ff_wait_execution(engine, FF_WITH(wait_execution, .execution_id = id, .timeout_ms = 180000),
                        NULL, NULL) ||
      ff_get_execution_result(engine, FF_WITH(get_execution_result, .execution_id = id), &result,
                              NULL))
    abort();
  begin_item(received);
  buffer_append(received, (const char *)result.payload.ptr + 1, result.payload.len - 2);
  ff_clear(&result);
  ff_clear(&run);
}

static bool play_webhooks(struct player *p, const char *name) {
  struct ff_step_run *step = NULL;
  while (ff_job_step(p->job, name, NULL, &step)) {
    struct json_cursor keys = {.text = field_of(p->entry, "keys")};
    struct buffer received;
    struct ff_str key;
    buffer_init(&received);
    buffer_append_char(&received, '[');
    for (size_t i = 0; json_next_element(&keys, &key); i++)
      deliver_webhook(p, name, decode_string(p, key), i, &received);
    buffer_append_char(&received, ']');
    ff_step_save(step, as_bytes(buffer_text(&received)));
    buffer_fini(&received);
  }
  return append_outcome(p, step);
}

static bool play_entry(struct player *p) {
  static const struct {
    const char *field;
    bool (*play)(struct player *, const char *name);
  } kinds[] = {{"step", play_step},         {"sleep", play_sleep},
               {"signal", play_signal},     {"children", play_children},
               {"webhooks", play_webhooks}, {"timed_child", play_timed_child},
               {"call", call_harness}};
  begin_item(&p->results);
  for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
    const char *name = string_field(p, kinds[i].field);
    if (name) return kinds[i].play(p, name);
  }
  ff_job_fail(p->job, FF_failure_class_permanent, NULL,
              "the C driver cannot play %.*s; add the feature, or list the scenario as omitted",
              FF_SHOW(p->entry));
  return false;
}

static int play_script(struct ff_job *job, void *user) {
  struct ff_bytes input = ff_job_task(job)->input_payload;
  struct json_cursor script = {.text = field_of(text_of(input.ptr, input.len), "script")};
  struct player p = {.job = job};
  bool continues = true;
  (void)user;
  arena_init(&p.arena);
  buffer_init(&p.results);
  buffer_append_char(&p.results, '[');
  while (continues && json_next_element(&script, &p.entry)) continues = play_entry(&p);
  buffer_append_char(&p.results, ']');
  if (continues) ff_job_result(job, as_bytes(buffer_text(&p.results)));
  buffer_fini(&p.results);
  arena_fini(&p.arena);
  return !continues;
}

/* ---- the worker ---- */

static uint32_t setting(const char *name, uint32_t otherwise) {
  const char *value = getenv(name);
  return value ? (uint32_t)strtoul(value, NULL, 10) : otherwise;
}

static void stop_worker(int number) {
  (void)number;
  ff_runtime_stop(runtime, grace_ms);
}

int main(void) {
  struct ff_runtime_options options = FF_RUNTIME_OPTIONS_INIT;
  struct ff_task_spec task = FF_TASK_SPEC_INIT;
  struct ff_engine *engine = NULL;
  struct ff_error error;
  enum ff_rc rc;
  task.queue = getenv("QUEUE");
  task.name = task.queue ? "rules" : "play";
  task.retries = task.queue ? 0 : 3;
  task.run = play_script;
  options.max_concurrent = setting("SLOTS", 8);
  options.lease_ttl_ms = 1000 * (uint64_t)setting("LEASE_S", 0);
  grace_ms = setting("GRACE_MS", 1000);
  /* The proxy also fails the request with which ff_open checks the server. */
  while ((rc = ff_open(getenv("FF_URL"), NULL, &engine, &error)) && rc != FF_CONFIG) usleep(50000);
  if (!rc) rc = ff_runtime_new(engine, &options, &runtime, &error);
  if (!rc) rc = ff_runtime_task(runtime, &task, &error);
  sigaction(SIGTERM, &(struct sigaction){.sa_handler = stop_worker}, NULL);
  if (!rc) rc = ff_runtime_run(runtime, &error);
  if (rc) fprintf(stderr, "driver: %s: %s\n", ff_code_name(error.code), error.detail);
  ff_runtime_free(runtime);
  ff_close(engine);
  return rc != FF_OK;
}
