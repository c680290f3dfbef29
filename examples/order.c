/*
 * An order as one function: charge the card, mail a receipt, wait two weeks for the parcel, and refund if it does not
 * arrive. A saved step is skipped when the function is invoked again. A step that is interrupted before it is saved
 * runs again, so the payment uses an idempotency key. While the run waits, it holds no worker, thread or lease.
 *
 *   cc order.c $(pkg-config --cflags --libs flowfabric) -o order && ./order
 */
#include "example.h"

#include <string.h>

static struct ff_runtime *runtime;
static int charges, refunds, passes;

static struct ff_bytes bytes(const char *text) { return (struct ff_bytes){text, strlen(text)}; }

/* Stands in for a payment API, which charges once for each idempotency key. */
static bool pay(const char *effect_key) {
  charges++;
  return effect_key[0] != '\0' && charges > 1; /* the first charge fails */
}

static int order(struct ff_job *job, void *user) {
  struct ff_step_run *charge = NULL, *mail = NULL, *parcel = NULL, *refund = NULL;
  passes++;
  while (ff_job_step(job, "charge", NULL, &charge)) {
    if (pay(charge->effect_key)) ff_step_save(charge, bytes("receipt 7"));
    else ff_step_fail(charge, NULL, "the bank is busy");
  }
  if (!charge->done) return 1;
  while (ff_job_step(job, "mail", NULL, &mail)) ff_step_save(mail, charge->result);

  struct ff_await_step_args shipped = FF_ARGS(await_step);
  shipped.name = shipped.signal = ff_text("shipped");
  shipped.wait_ms = strcmp(user, "patient") == 0 ? 14 * 86400000ull : 50;
  if (!ff_job_wait(job, &shipped, &parcel)) return 0; /* invoked again when the wait is over */

  while (!parcel->done && ff_job_step(job, "refund", NULL, &refund)) {
    refunds++;
    ff_step_save(refund, bytes("refunded"));
  }
  ff_job_result(job, parcel->done ? parcel->result : bytes("refunded"));
  ff_runtime_stop(runtime, 10000);
  return 0;
}

static void work(const char *customer) {
  struct ff_runtime_options options = FF_RUNTIME_OPTIONS_INIT;
  struct ff_str lane = ff_text("orders");
  options.lane_ids = (struct ff_strs){&lane, 1};
  check(ff_runtime_new(engine, &options, &runtime, &error));
  ff_runtime_on(runtime, "order", order, (void *)(uintptr_t)customer);
  check(ff_runtime_run(runtime, &error));
  ff_runtime_free(runtime);
}

static struct ff_id submit(void) {
  struct ff_submit_result submitted;
  call(ff_submit, &submitted, .lane_id = ff_text("orders"), .execution_kind = ff_text("order"),
       .policy = ff_text("{\"retry_policy\":{\"max_retries\":3,"
                         "\"backoff\":{\"type\":\"fixed\",\"delay_ms\":10}}}"));
  struct ff_id id = submitted.execution_id;
  ff_clear(&submitted);
  return id;
}

static void expect_result(struct ff_id id, const char *text) {
  struct ff_get_execution_result_result got;
  call(ff_get_execution_result, &got, .execution_id = ff_text(id.text));
  step(got.payload.len == strlen(text) && memcmp(got.payload.ptr, text, got.payload.len) == 0,
       "the order's result is: %s", text);
  ff_clear(&got);
}

int main(void) {
  open_store("sqlite:order.db");
  struct ff_id id = submit();
  struct ff_send_signal_result sent;
  /* The sender needn't know whether the order is waiting yet, because the signal is buffered. */
  call(ff_send_signal, &sent, .execution_id = ff_text(id.text), .name = ff_text("shipped"),
       .payload = bytes("parcel 42"));
  ff_clear(&sent);
  work("patient");
  step(charges == 2, "the charge succeeded on its second attempt");
  expect_result(id, "parcel 42");

  charges = 1;
  passes = 0;
  id = submit();
  work("impatient");
  step(passes == 2 && charges == 2, "the function was invoked twice and reused the saved charge");
  step(refunds == 1, "the parcel did not arrive in time, so the order was refunded");
  expect_result(id, "refunded");
  ff_close(engine);
  return 0;
}
