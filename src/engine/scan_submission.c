/*
 * What SQL has handed in (doc/reference/stores.md): each row becomes the execution it describes, in the same
 * commit that removes the row.
 *
 * Any number of engines may look at once: whoever comes second finds the row gone. A row that asks for
 * what can never be stays, with the reason, until somebody removes it; one that its lane does not take
 * now waits.
 */
#include "engine/impl.h"
#include "op/values.h"

#define PAGE 64 /* a row may have a payload of 1 MiB */
#define ROUNDS 20
#define PAUSE_MS 1000 /* before what failed is tried again */
#define WAIT_MS 10000 /* before a lane is asked again */

/* One row on its way. */
struct taken {
  const struct submission *row;
  const struct request *there, *create, *end; /* create NULL: its arguments do not parse */
  struct ff_error error;
};

static struct exec_id id_of(const struct submission *s) {
  return (struct exec_id){s->partition, s->execution_id};
}

static struct request *settle(struct engine *e, struct call *call, const struct submission *row,
                              struct settle_submission_args args) {
  struct settle_submission_args *a = ARENA_NEW(&call->arena, struct settle_submission_args);
  *a = args;
  a->size = sizeof *a;
  a->execution = id_of(row);
  a->version = row->head.version;
  return call_request(e, call, OP_settle_submission, a);
}

static enum ff_rc parse(const struct engine *e, const struct submission *s, struct arena *arena,
                        struct ff_create_execution_args *out, struct ff_error *error) {
  const struct json *json;
  struct json_error problem;
  struct ff_id id;
  if (!json_parse(s->arguments, arena, &json, &problem))
    return error_field(error, FF_CODE_invalid_input, "arguments", "%s at %zu", problem.message,
                       problem.offset);
  TRY(values_parse_json(op_infos[OP_create_execution].args, out, json, arena, error));
  time_args_move(e, OP_create_execution, out);
  exec_id_format(id_of(s), &id);
  out->execution_id = arena_text(arena, ff_text(id.text));
  out->input_payload = s->payload;
  return FF_OK;
}

/* The row must be there still, its execution be made, the row go: each only after the one before. */
static void take(struct engine *e, struct creates *creates, const struct submission *row,
                 struct taken *out) {
  struct call *call = creates->call;
  struct ff_create_execution_args *args = ARENA_NEW(&call->arena, struct ff_create_execution_args);
  *args = (struct ff_create_execution_args)FF_ARGS(create_execution);
  *out = (struct taken){.row = row};
  if (parse(e, row, &call->arena, args, &out->error) != FF_OK) return;
  out->there = settle(e, call, row, (struct settle_submission_args){.state = SUBMISSION_THERE});
  struct request *create = call_add_create(e, creates, args);
  struct request *end =
      settle(e, call, row, (struct settle_submission_args){.state = SUBMISSION_TAKEN});
  create->needs_too = out->there;
  end->needs = create;
  out->create = create;
  out->end = end;
}

/* Why it is none, now or ever; NULL: it is an execution, has gone, or is tried again. */
static const struct ff_error *refusal(const struct taken *t) {
  if (!t->create) return &t->error;
  bool refused = t->create->rc == FF_VALIDATION || t->create->rc == FF_STATE;
  return refused ? &t->create->error : NULL;
}

static struct ff_str describe(const struct ff_error *why, struct arena *arena) {
  bool named = !why->field[0] || strncmp(why->detail, why->field, strlen(why->field)) == 0;
  struct ff_str text = arena_printf(arena, "%s: %s%s%s", ff_code_name(why->code),
                                    named ? "" : why->field, named ? "" : ": ", why->detail);
  for (uint32_t i = 0; i < why->context_count; i++)
    text = arena_printf(arena, TEXT_FMT ", %s=%s", TEXT_ARG(text), why->context[i].key,
                        why->context[i].value);
  return text;
}

static void refuse(struct engine *e, struct call *call, const struct submission *row,
                   const struct ff_error *why, int64_t now) {
  struct ff_id id;
  struct ff_str problem = describe(why, &call->arena);
  bool may_end = why->rc == FF_STATE || why->code == FF_CODE_corruption;
  exec_id_format(id_of(row), &id);
  if (!text_equal(problem, row->problem)) /* said once */
    engine_log(e, FF_LOG_WARN, "%s: %s: " TEXT_FMT, scanner_infos[SCANNER_SUBMISSIONS].name,
               id.text, TEXT_ARG(problem));
  settle(e, call, row,
         (struct settle_submission_args){.state = SUBMISSION_REFUSED,
                                         .problem = problem,
                                         .again_at = may_end ? now + WAIT_MS : 0});
}

static bool run(struct engine *e, struct call *call) {
  struct ff_error error;
  if (!call->request_count || internal_run(e, call, &error) == FF_OK) return true;
  scan_log_failure(e, SCANNER_SUBMISSIONS, &error);
  return false;
}

/* Answers how many were seen to. */
static uint32_t take_all(struct engine *e, const struct list_submissions_result *found, int64_t now,
                         uint32_t *failed) {
  struct call call = {.op = OP_run_scanner}, refusals = {.op = OP_run_scanner};
  struct creates creates = {.call = &call};
  uint32_t done = 0;
  arena_init(&call.arena);
  arena_init(&refusals.arena);
  struct taken *taken = ARENA_ARRAY(&call.arena, struct taken, found->count);
  call_reserve(&call, 4 * found->count + 1);
  call_reserve(&refusals, found->count + 1);
  for (uint32_t i = 0; i < found->count; i++) take(e, &creates, found->items[i], &taken[i]);
  bool ran = run(e, &call);
  for (uint32_t i = 0; i < found->count && ran; i++) {
    const struct ff_error *why = refusal(&taken[i]);
    if (why) refuse(e, &refusals, taken[i].row, why, now);
    else done += taken[i].end->rc == FF_OK || taken[i].there->rc == FF_NOT_FOUND;
  }
  if (run(e, &refusals)) done += refusals.request_count;
  *failed += found->count - done;
  arena_fini(&refusals.arena);
  arena_fini(&call.arena);
  return done;
}

uint32_t scan_submissions(struct engine *e, int64_t now, uint32_t *errors) {
  int64_t began_us = clock_monotonic_us();
  uint32_t processed = 0, failed = 0, count = PAGE;
  for (int round = 0; round < ROUNDS && count == PAGE && !failed; round++) {
    struct list_submissions_args args = {sizeof args, PAGE};
    struct list_submissions_result found = {.next_due_at = INT64_MAX};
    struct ff_error error;
    struct arena arena;
    arena_init(&arena);
    if (read_step(e, OP_list_submissions, &args, &found, &arena, &error) != FF_OK) {
      failed++;
      scan_log_failure(e, SCANNER_SUBMISSIONS, &error);
    } else if (found.count) {
      processed += take_all(e, &found, now, &failed);
    }
    count = found.count;
    if (found.next_due_at != INT64_MAX) scan_hint(e, found.next_due_at);
    arena_fini(&arena);
  }
  if (failed) scan_hint(e, now + PAUSE_MS);
  else if (count == PAGE) scan_hint(e, now);
  count_cycle(e, SCANNER_SUBMISSIONS, now, began_us);
  count_scanned(e, SCANNER_SUBMISSIONS, processed, failed);
  *errors += failed;
  return processed;
}
