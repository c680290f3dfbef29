/*
 * See step_time.h. Each retried attempt records its duration, but the last attempt does not. If the run was suspended
 * during the last backoff, that attempt is timed from when the run resumed. Otherwise the sum is a lower bound.
 */
#include "step_time.h"

#include "out.h"

enum { STEPS_READ_MAX = 100, EVENTS_MAX = 1000 };

static void read_history(struct cli_step_times *times) {
  struct ff_list_events_args args = FF_ARGS(list_events);
  struct ff_list_events_result history;
  args.execution_id = ff_text(times->run_id);
  args.limit = EVENTS_MAX;
  if (ff_list_events(times->cli->engine, &args, &history, NULL) == FF_OK) times->history = history;
}

/* When a worker last claimed the run up to this time; 0 = unknown. */
static int64_t last_claim_at(const struct ff_list_events_result *history, int64_t until) {
  int64_t at = 0;
  for (size_t i = 0; !history->more && i < history->events.count; i++) {
    const struct ff_event *event = &history->events.items[i];
    if (event->lease_event == FF_lease_event_acquired && event->at <= until) at = event->at;
  }
  return at;
}

void cli_step_time_text(struct cli_step_times *times, const struct ff_step *step, char *out,
                        size_t out_size) {
  struct ff_list_step_attempts_args args = {FF_SIZES(list_step_attempts), ff_text(times->run_id),
                                            step->name, step->key};
  struct ff_list_step_attempts_result log;
  int64_t running_ms = 0, failed_at = 0;
  uint32_t timed = 0;
  char running[32], backoff[32];
  if (!step->ended_at || step->tries < 2 || times->steps_read == STEPS_READ_MAX) return;
  if (!times->steps_read++) read_history(times);
  if (ff_list_step_attempts(times->cli->engine, &args, &log, NULL) != FF_OK) return;
  for (size_t i = 0; i < log.attempts.count; i++) {
    const struct ff_step_attempt *attempt = &log.attempts.items[i];
    if (attempt->superseded || attempt->finished_at < step->began_at) continue;
    running_ms += attempt->finished_at - attempt->started_at;
    failed_at = attempt->finished_at;
    timed++;
  }
  ff_clear(&log);
  if (!timed) return;
  int64_t resumed_at = last_claim_at(&times->history, step->ended_at);
  bool is_complete = timed + 1 == step->tries && resumed_at > failed_at;
  if (is_complete) running_ms += step->ended_at - resumed_at;
  snprintf(out, out_size, "%s%s + %s%s backoff", is_complete ? "" : "≥",
           cli_span_text(running_ms, running), is_complete ? "" : "≤",
           cli_span_text(step->ended_at - step->began_at - running_ms, backoff));
}

void cli_step_times_fini(struct cli_step_times *times) { ff_clear(&times->history); }
