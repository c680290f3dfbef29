/*
 * The order saga of the C guide with a final step, for saga.py and families.py. usage: c_shop URL DRAIN_MS
 *
 * Standard output is the ledger, whose lines are `ORDER EVENT DETAIL`. An order waits at a point while the file
 * ORDER.POINT.hold exists, and then fails there if it can delete ORDER.POINT.fail.
 */
#define _GNU_SOURCE
#include <flowfabric/flowfabric.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PREFIX "order-"

static struct ff_runtime *runtime;
static uint32_t drain_ms;

/* The input of an order and that of its failure handler both contain the order's name as a JSON string. */
static struct ff_str order_name(const struct ff_job *job) {
  struct ff_bytes input = ff_job_task(job)->input_payload;
  const char *name = memmem(input.ptr, input.len, PREFIX, strlen(PREFIX));
  size_t len = 0;
  while (name[len] != '"') len++;
  return (struct ff_str){name, len};
}

static void record_event(const struct ff_job *job, const char *event, const char *detail) {
  dprintf(STDOUT_FILENO, "%.*s %s %s\n", FF_SHOW(order_name(job)), event, detail);
}

static bool pass_point(struct ff_job *job, const char *point) {
  char path[200];
  bool has_noticed = false;
  snprintf(path, sizeof path, "%.*s.%s.hold", FF_SHOW(order_name(job)), point);
  record_event(job, "reached", point);
  for (; access(path, F_OK) == 0; usleep(10000)) {
    if (has_noticed || !(ff_job_cancelled(job) || ff_job_cancel_asked(job))) continue;
    record_event(job, "noticed", point);
    has_noticed = true;
  }
  snprintf(path, sizeof path, "%.*s.%s.fail", FF_SHOW(order_name(job)), point);
  return unlink(path) != 0;
}

/* The effect happens before the point, and its idempotency key is the result. */
static void call_provider(struct ff_job *job, struct ff_step_run *step, const char *name) {
  record_event(job, name, step->effect_key);
  bool has_passed = pass_point(job, name);
  record_event(job, "returned", name);
  if (has_passed) ff_step_save(step, (struct ff_bytes){step->effect_key, strlen(step->effect_key)});
  else ff_step_fail(step, "permanent", "the provider is down");
}

static int reject_order(struct ff_job *job) {
  ff_job_fail(job, FF_failure_class_permanent, NULL, "the order was rejected");
  return 0;
}

static int order(struct ff_job *job, void *user) {
  struct ff_step_run *step = NULL;
  bool approved;
  (void)user;
  if (!pass_point(job, "start")) return reject_order(job);
  while (ff_job_step(job, "charge", NULL, &step)) call_provider(job, step, "charge");
  if (!step->done) return 1;
  struct ff_str name = order_name(job);
  if (!ff_job_sleep(job, "cool-off", memmem(name.ptr, name.len, "cool-off", 8) ? 2000 : 1))
    return 0;
  if (!ff_job_approval(job, "ship", "Ship this order?", 0, &approved)) return 0;
  if (!approved) return reject_order(job);
  while (ff_job_step(job, "pack", NULL, &step)) call_provider(job, step, "pack");
  if (!step->done) return 1;
  while (ff_job_step(job, "send", NULL, &step)) call_provider(job, step, "send");
  ff_job_result(job, (struct ff_bytes){"{\"sent\":true}", 13});
  return !step->done;
}

static int refund(struct ff_job *job, void *user) {
  const char *undoes[] = {"charge", "ship", "pack", "send", NULL};
  struct ff_step_run *step = NULL;
  struct ff_bytes receipt;
  char text[FF_EFFECT_KEY_SIZE] = "none";
  (void)user;
  record_event(job, "handler", ff_job_task(job)->execution_id.text);
  if (!ff_job_failed_step(job, "charge", NULL, &receipt)) return 0;
  if (receipt.ptr) snprintf(text, sizeof text, "%.*s", FF_SHOW(receipt));
  while (ff_job_undo(job, "refund", NULL, undoes, &step)) {
    record_event(job, "receipt", text);
    call_provider(job, step, "refund");
  }
  return !step->done;
}

static int c_parent(struct ff_job *job, void *user) {
  struct ff_start_child_args child = FF_ARGS(start_child);
  struct ff_step_run *step = NULL;
  (void)user;
  child.name = child.execution_kind = ff_text("python_child");
  child.input_payload = ff_job_task(job)->input_payload;
  if (!ff_job_start(job, &child, &step) || !ff_job_join(job, 0)) return 0;
  ff_job_result(job, step->result);
  return !step->done;
}

/* Its first step is a child with an encoding, and at most two children are unfinished. */
static int c_window(struct ff_job *job, void *user) {
  const char *items[] = {"bad", "b", "c", "d"};
  struct ff_step_run *steps[4] = {NULL};
  (void)user;
  for (int i = 0; i < 4; i++) {
    struct ff_start_child_args child = FF_ARGS(start_child);
    child.name = child.execution_kind = ff_text("c_item");
    child.key = ff_text(items[i]);
    child.input_payload = (struct ff_bytes){child.key.ptr, child.key.len};
    child.payload_encoding = ff_text("text/plain");
    if (!ff_job_join(job, 1) || !ff_job_start(job, &child, &steps[i])) return 0;
  }
  if (!ff_job_join(job, 0)) return 0;
  return !steps[0]->done;
}

static int c_item(struct ff_job *job, void *user) {
  struct ff_bytes input = ff_job_task(job)->input_payload;
  (void)user;
  dprintf(STDOUT_FILENO, "window item %.*s\n", FF_SHOW(input));
  return input.len == strlen("bad") && access("fixed", F_OK) != 0;
}

static void stop_worker(int number) {
  (void)number;
  ff_runtime_stop(runtime, drain_ms);
}

int main(int argc, char **argv) {
  struct ff_open_options store = FF_OPEN_OPTIONS_INIT;
  struct ff_runtime_options worker = FF_RUNTIME_OPTIONS_INIT;
  struct ff_engine *engine = NULL;
  struct ff_error error;
  if (argc != 3) return 2;
  store.share = true;
  worker.max_concurrent = 10;
  worker.lease_ttl_ms = 3600000; /* a test that had to wait for a lease would time out */
  drain_ms = (uint32_t)strtoul(argv[2], NULL, 10);
  const struct ff_task_spec *order_task =
      FF_TASK(.name = "order", .run = order, .after_failure = refund);
  const struct ff_task_spec *parent_task =
      FF_TASK(.name = "c_parent", .run = c_parent, .queue = "parents", .retries = 2,
              .backoff = "{\"type\":\"fixed\",\"delay_ms\":7}", .timeout_ms = 3600000,
              .deadline_ms = 7200000, .limits = (const char *[]){"api", NULL},
              .cron = getenv("CRON"));
  bool failed = ff_open(argv[1], &store, &engine, &error) ||
                ff_runtime_new(engine, &worker, &runtime, &error) ||
                ff_runtime_task(runtime, order_task, &error) ||
                ff_runtime_task(runtime, parent_task, &error) ||
                ff_runtime_task(runtime, FF_TASK(.name = "c_window", .run = c_window), &error) ||
                ff_runtime_task(runtime, FF_TASK(.name = "c_item", .run = c_item), &error);
  if (!failed) {
    sigaction(SIGTERM, &(struct sigaction){.sa_handler = stop_worker}, NULL);
    dprintf(STDOUT_FILENO, "worker opened %d\n", (int)getpid());
    failed = ff_runtime_run(runtime, &error);
  }
  if (failed) fprintf(stderr, "c_shop: %s\n", error.detail);
  ff_runtime_free(runtime);
  ff_close(engine);
  return failed;
}
