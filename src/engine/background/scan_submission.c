/*
 * What SQL has handed in (doc/reference/stores.md): each row becomes the execution it describes, in the same
 * commit that removes the row.
 *
 * Any number of engines may look at once: whoever comes second finds the row gone. A row that asks for
 * what can never be stays, with the reason, until somebody removes it; one that its lane does not take
 * now waits.
 */
#include "engine/background/scan_submission.h"

#include "engine/common/counts.h"
#include "engine/common/due.h"
#include "engine/common/log.h"
#include "engine/composite/composite.h"
#include "engine/executor/internal.h"
#include "engine/executor/read.h"
#include "op/create/sql_order.h"
#include "op/create/submission.h"

#include <stdlib.h>

#define PAGE SQL_SUBMISSIONS_PAGE
#define ROUNDS 20
#define PAUSE_MS 1000 /* before what failed is tried again */
#define WAIT_MS 10000 /* before a lane is asked again */

/* One row on its way. */
struct taken {
  const struct submission *row;
  const struct request *create; /* NULL: `error` has kept it from being tried */
  struct ff_error error;
  uint16_t microsecond;
  bool is_valid;
};

static struct exec_id id_of(const struct submission *s) {
  return (struct exec_id){s->partition, s->execution_id};
}

static struct request *settle(struct engine *e, struct call *call, const struct submission *row,
                              struct settle_submission_args args) {
  struct settle_submission_args *a = ARENA_NEW(&call->arena, struct settle_submission_args);
  *a = args;
  a->size = sizeof *a;
  a->row = row;
  return call_request(e, call, OP_settle_submission, a);
}

/* Its lane is registered first; the engine remembers those that are. */
static void prepare_row(struct engine *e, struct call *call, const struct submission *row,
                 struct taken *out) {
  struct parsed_submission parsed;
  *out = (struct taken){.row = row};
  if (submission_parse(&e->config, row, &call->arena, &parsed, &out->error) != FF_OK) return;
  if (lane_assure(e, parsed.prep.lane, parsed.args.policy, &out->error) != FF_OK) return;
  out->microsecond = parsed.microsecond;
  out->is_valid = true;
}

static int compare_submission_times(const void *a, const void *b) {
  const struct taken *x = a, *y = b;
  if (x->row->submitted_at != y->row->submitted_at)
    return x->row->submitted_at < y->row->submitted_at ? -1 : 1;
  return x->microsecond - y->microsecond;
}

/* The index doesn't order the rows of one millisecond, so a full page leaves its last millisecond to the next page. */
static uint32_t count_ordered_rows(const struct list_submissions_result *found) {
  uint32_t count = found->count;
  if (count < PAGE) return count;
  const struct submission *last = found->items[PAGE - 1];
  for (; count; count--) {
    const struct submission *row = found->items[count - 1];
    if (row->due_at != last->due_at) return count;
  }
  return PAGE;
}

/* Why it is none, now or ever; NULL: it is an execution, has gone, or is tried again. */
static const struct ff_error *refusal(const struct taken *t) {
  const struct ff_error *why = t->create ? &t->create->error : &t->error;
  enum ff_rc rc = t->create ? t->create->rc : t->error.rc;
  return rc == FF_VALIDATION || rc == FF_STATE ? why : NULL;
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
  uint32_t done = 0;
  arena_init(&call.arena);
  arena_init(&refusals.arena);
  struct taken *taken = ARENA_ARRAY(&call.arena, struct taken, found->count);
  call_reserve(&call, found->count + 1);
  call_reserve(&refusals, found->count + 1);
  for (uint32_t i = 0; i < found->count; i++) prepare_row(e, &call, found->items[i], &taken[i]);
  qsort(taken, found->count, sizeof *taken, compare_submission_times);
  struct settle_submission_args create = {.state = SUBMISSION_TAKEN};
  for (uint32_t i = 0; i < found->count; i++)
    if (taken[i].is_valid) taken[i].create = settle(e, &call, taken[i].row, create);
  bool ran = run(e, &call);
  for (uint32_t i = 0; i < found->count && ran; i++) {
    const struct ff_error *why = refusal(&taken[i]);
    if (why) refuse(e, &refusals, taken[i].row, why, now);
    else if (taken[i].create)
      done += taken[i].create->rc == FF_OK || taken[i].create->rc == FF_NOT_FOUND;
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
      struct list_submissions_result page = found;
      page.count = count_ordered_rows(&found);
      processed += take_all(e, &page, now, &failed);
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
