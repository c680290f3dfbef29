/*
 * The C task of upgrade.py, which both releases compile. Its input is a JSON string with a program's name and a kind of
 * wait. It writes the `start` entries of a saga driver's ledger. For handlers.py, AS_HANDLER selects ff_runtime_on.
 */
#include "flowfabric/flowfabric.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { HOUR_MS = 3600000 };

struct order {
  struct ff_job *job;
  char program[32], wait[32];
};

static bool run_step(const struct order *order, const char *name, bool fails) {
  struct ff_step_run *step = NULL;
  while (ff_job_step(order->job, name, NULL, &step)) {
    FILE *ledger = fopen(getenv("LEDGER"), "ae");
    if (!ledger) abort();
    fprintf(ledger, "{\"program\":\"%s\",\"event\":\"start\",\"id\":\"%s\"}\n", order->program,
            name);
    fclose(ledger);
    if (fails) ff_step_fail(step, NULL, "declined");
    else ff_step_save(step, (struct ff_bytes){"1", 1});
  }
  return step->done;
}

static bool await_signal(const struct order *order, const char *name) {
  struct ff_await_step_args wait = FF_ARGS(await_step);
  struct ff_step_run *step = NULL;
  wait.name = wait.signal = ff_text(name);
  return ff_job_wait(order->job, &wait, &step) && step->done;
}

static bool run_child(const struct order *order) {
  struct ff_start_child_args child = FF_ARGS(start_child);
  struct ff_step_run *step = NULL;
  char input[64];
  int length = snprintf(input, sizeof input, "\"%s child\"", order->program);
  child.name = child.execution_kind = ff_text("order");
  child.input_payload = (struct ff_bytes){input, (size_t)length};
  return ff_job_start(order->job, &child, &step) && ff_job_join(order->job, 0) && step->done;
}

static bool pass_wait(const struct order *order) {
  const char *version = getenv("CODE_VERSION");
  bool is_approved = false, is_old = version && strcmp(version, "old") == 0;
  if (strcmp(order->wait, "signal") == 0) return await_signal(order, "answer");
  if (strcmp(order->wait, "children") == 0) return run_child(order);
  if (strcmp(order->wait, "backoff") == 0) return run_step(order, "pack", is_old);
  if (strcmp(order->wait, "approval") == 0)
    return ff_job_approval(order->job, "answer", "Proceed?", 0, &is_approved) && is_approved;
  return ff_job_sleep(order->job, "nap", HOUR_MS);
}

static int run_order(struct ff_job *job, void *user) {
  struct ff_bytes input = ff_job_task(job)->input_payload;
  struct order order = {.job = job};
  char text[80];
  (void)user;
  snprintf(text, sizeof text, "%.*s", (int)input.len, (const char *)input.ptr);
  if (sscanf(text, "\"%31s %31[a-z]", order.program, order.wait) != 2) abort();
  if (strcmp(order.wait, "child") == 0)
    return !(run_step(&order, "child", false) && pass_wait(&order));
  return !(run_step(&order, "charge", false) && pass_wait(&order) &&
           await_signal(&order, "first") && run_step(&order, "ship", false) &&
           await_signal(&order, "second"));
}

int main(void) {
  struct ff_runtime_options options = FF_RUNTIME_OPTIONS_INIT;
  struct ff_engine *engine = NULL;
  struct ff_runtime *runtime = NULL;
  struct ff_error error;
  const struct ff_task_spec *task = FF_TASK(.name = "order", .run = run_order, .retries = 1,
                                            .backoff = "{\"type\":\"fixed\",\"delay_ms\":3600000}");
  struct ff_str queue = ff_text("default");
  bool is_handler = getenv("AS_HANDLER") != NULL;
  if (is_handler) options.lane_ids = (struct ff_strs){&queue, 1};
  if (!ff_open(getenv("FF_URL"), NULL, &engine, &error) &&
      !ff_runtime_new(engine, &options, &runtime, &error)) {
    if (is_handler) ff_runtime_on(runtime, "order", run_order, NULL);
    if (is_handler || !ff_runtime_task(runtime, task, &error))
      (void)!ff_runtime_run(runtime, &error);
  }
  fprintf(stderr, "driver: %s\n", error.detail);
  return 1;
}
