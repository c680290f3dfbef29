/*
 * What the `typical` workload adds to each run of `throughput`: a key, two tags, a trace context
 * and three steps.
 */
#include "drive.h"

#include <inttypes.h>

/* One tag has BENCH_TAG_VALUES different values, and the other is the same for all runs. */
struct ff_pairs drive_tags(const struct drive *d, struct drive_strings *strings) {
  static _Atomic unsigned tagged;
  snprintf(strings->customer, sizeof strings->customer, "c%u", tagged++ % BENCH_TAG_VALUES);
  strings->tags[0] = (struct ff_pair){ff_text("customer"), ff_text(strings->customer)};
  strings->tags[1] = (struct ff_pair){ff_text("region"), ff_text("eu-west")};
  return (struct ff_pairs){strings->tags, d->load->tags};
}

/* Keys ascend like order numbers, and differ from those of earlier benchmarks on the same store. */
void drive_add_key_and_trace(struct ff_submit_args *args, struct drive_strings *strings) {
  static _Atomic uint64_t keyed;
  uint64_t number = ++keyed;
  snprintf(strings->key, sizeof strings->key, "order-%" PRId64 "-%" PRIu64, cli_now_ms(), number);
  snprintf(strings->trace, sizeof strings->trace, "00-%032" PRIx64 "-%016" PRIx64 "-01", number,
           number);
  args->idempotency_key = ff_text(strings->key);
  args->key_by_kind = true; /* as the SDKs submit */
  args->trace = ff_text(strings->trace);
}

/* Each step waits for its own commit. */
bool drive_save_steps(struct drive *d, struct ff_handle handle, struct ff_error *error) {
  static const char *const names[BENCH_TYPICAL_STEPS] = {"reserve", "charge", "ship"};
  for (unsigned i = 0; i < BENCH_TYPICAL_STEPS; i++) {
    struct ff_save_step_args args = FF_ARGS(save_step);
    args.handle = handle;
    args.name = ff_text(names[i]);
    args.result = (struct ff_bytes){d->payload, d->load->payload_bytes};
    args.behind = i;
    if (ff_save_step(d->load->engine, &args, NULL, error) != FF_OK) return false;
  }
  return true;
}
