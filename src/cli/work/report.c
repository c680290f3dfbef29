/*
 * What a command of `ff work` says on descriptor 3: how far it is, frames, and what it has used up.
 *
 * A pipe has no way back: that a budget is used up the command learns by being told to end.
 */
#include "cli/input/json.h"
#include "cli/output/out.h"
#include "work.h"

#include <inttypes.h>
#include <string.h>

static const char *take_progress(struct work_reports *r, const struct json *line,
                                 const struct json *progress) {
  const struct json *message = json_member(line, "message");
  int64_t percent;
  char text[256] = "";
  if (!json_i64(progress, &percent) || percent < 0 || percent > 100)
    return "\"progress\" must be an integer from 0 to 100";
  if (message && message->type == JSON_STRING) cli_str(message->text, text, sizeof text);
  (void)ff_job_progress(r->job, (uint32_t)percent, message ? text : NULL, NULL);
  return NULL;
}

static const char *take_frame(struct work_reports *r, const struct json *frame) {
  struct ff_append_frame_args args = FF_ARGS(append_frame);
  struct ff_append_frame_result result;
  if (frame->type != JSON_STRING) return "\"frame\" must be a string";
  if (frame->text.len > 65536) return "\"frame\" exceeds the limit of 65536 bytes; split it";
  args.handle = ff_job_task(r->job)->handle;
  args.bytes = (struct ff_bytes){frame->text.ptr, frame->text.len};
  if (ff_append_frame(r->cli->engine, &args, &result, NULL) == FF_OK) ff_clear(&result);
  return NULL;
}

/* ---- usage ---- */

static void hear_answer(struct work_reports *r, const char *budget,
                        const struct ff_report_usage_result *answer) {
  const char *id = ff_job_task(r->job)->execution_id.text;
  bool hard = answer->outcome == FF_outcome_hard_breach;
  char dimension[140], text[sizeof r->breach];
  if (!hard && (answer->outcome != FF_outcome_soft_breach || r->warned)) return;
  snprintf(text, sizeof text, "budget %s: %s %" PRIu64 "/%" PRIu64, budget,
           cli_line(answer->dimension, dimension, sizeof dimension), answer->current_usage,
           hard ? answer->hard_limit : answer->soft_limit);
  cli_note(r->cli, "%s: %s%s", id, text,
           hard ? "; hard limit reached, stopping the command" : "; soft limit reached");
  r->warned = true;
  if (hard) memcpy(r->breach, text, sizeof text);
}

/* A key of our own lets the client repeat what may have been lost on the way. */
static const char *take_usage(struct work_reports *r, struct arena *arena,
                              const struct json *line, const struct json *usage) {
  const struct json *budget = json_member(line, "budget_id"), *key = json_member(line, "dedup_key");
  struct ff_report_usage_args args = FF_ARGS(report_usage);
  struct ff_report_usage_result answer;
  struct ff_error error = {0};
  char id[64], own_key[FF_ID_MAX + 16];
  if (usage->type != JSON_OBJECT || !budget || budget->type != JSON_STRING)
    return "\"usage\" must be an object of amounts and requires a \"budget_id\" string";
  if (key && key->type != JSON_STRING) return "\"dedup_key\" must be a string";
  struct ff_budget_amount *amounts = arena_zalloc(arena, (usage->count + 1) * sizeof *amounts);
  for (const struct json *m = usage->first; m; m = m->next) {
    int64_t amount;
    if (!json_i64(m, &amount) || amount < 0) return "each amount in \"usage\" must be a "
                                                            "non-negative integer";
    amounts[args.custom.count++] = (struct ff_budget_amount){m->key, (uint64_t)amount};
  }
  snprintf(own_key, sizeof own_key, "%s %u", ff_job_task(r->job)->lease_id.text, r->charges++);
  args.handle = ff_job_task(r->job)->handle;
  args.budget_id = budget->text;
  args.custom.items = amounts;
  args.dedup_key = key ? key->text : ff_text(own_key);
  if (ff_report_usage(r->cli->engine, &args, &answer, &error) != FF_OK) {
    (void)cli_fail_about(r->cli, ff_job_task(r->job)->execution_id.text, &error);
    return NULL;
  }
  hear_answer(r, cli_line(budget->text, id, sizeof id), &answer);
  ff_clear(&answer);
  return NULL;
}

/* ---- lines ---- */

static const char *take_line(struct work_reports *r, struct arena *arena, const char *text,
                             size_t len) {
  struct json_error problem;
  const struct json *line = cli_json_parse(arena, text, len, &problem), *m = NULL;
  if (!line) return problem.message;
  if (line->type == JSON_OBJECT) {
    if ((m = json_member(line, "progress"))) return take_progress(r, line, m);
    if ((m = json_member(line, "frame"))) return take_frame(r, m);
    if ((m = json_member(line, "usage"))) return take_usage(r, arena, line, m);
  }
  return "expected an object with \"progress\", \"frame\" or \"usage\"";
}

void work_report(struct work_reports *r, const char *text, size_t len) {
  struct arena arena = {0};
  const char *wrong = take_line(r, &arena, text, len);
  if (wrong)
    cli_note(r->cli, "%s: ignored an invalid line on file descriptor 3: %s",
             ff_job_task(r->job)->execution_id.text, wrong);
  arena_fini(&arena);
}
