/*
 * POST /v1/schedule and /v1/unschedule: the arguments that the routes imply, and their responses.
 */
#include "wire/json_writer.h"
#include "wire/runs.h"

void run_complete_schedule(const struct run_request *request) {
  if (request->route->name == RUN_unschedule) {
    ((struct ff_delete_schedule_args *)request->args)->keep_declared = true;
    return;
  }
  struct ff_put_schedule_args *put = request->args;
  put->dynamic = true;
  /* Naming the default must not count as a change, which would move the next time. */
  if (!put->zone.len) put->zone = TEXT_LIT("UTC");
}

void run_write_scheduled(struct buffer *out, const struct ff_put_schedule_result *r) {
  buffer_printf(out, "{\"created\":%s", r->outcome == FF_outcome_created ? "true" : "false");
  write_number(out, "next_at", (uint64_t)r->next_at);
  buffer_append_char(out, '}');
}

void run_write_unscheduled(struct buffer *out, const struct ff_delete_schedule_result *r) {
  buffer_printf(out, "{\"deleted\":%s}", r->outcome == FF_outcome_deleted ? "true" : "false");
}
