/*
 * list_waits: the steps that wait for a signal or an answer.
 */
#include "op/access/access.h"
#include "op/execution/read.h"
#include "op/query/approval_cursor.h"
#include "op/step/step.h"

enum { PAGE_DEFAULT = 100, PAGE_MAX = 1000 };

static uint32_t limit_of(const struct ff_list_waits_args *a) {
  return a->limit == 0 ? PAGE_DEFAULT : a->limit < PAGE_MAX ? a->limit : PAGE_MAX;
}

static void waits_declare(struct declare *d, const void *args, const void *prep) {
  const struct ff_list_waits_args *a = args;
  (void)prep;
  enum index_id index = a->questions ? INDEX_step_questions : INDEX_step_asked;
  declare_scan(d, index, &(struct step){0}, false, limit_of(a) + 1);
}

static enum ff_rc find_steps(struct tx *tx, const struct ff_list_waits_args *a,
                             const struct step **found, uint32_t *count, bool *more) {
  struct tx_scan scan;
  uint32_t limit = limit_of(a);
  enum index_id index = a->questions ? INDEX_step_questions : INDEX_step_asked;
  TRY(tx_scan_open(tx, index, &(struct step){0}, false, limit + 1, &scan));
  for (;;) {
    const void *record = NULL;
    TRY(access_scan_next(&scan, &record));
    const struct step *s = record;
    if (!s) return FF_OK;
    if (a->questions && !text_nonempty(s->question)) continue;
    *more = *count == limit;
    if (*more) return FF_OK;
    found[(*count)++] = s;
  }
}

static enum ff_rc waits_run(struct tx *tx, const void *args, const void *prep, void *result,
                            struct ff_error *e) {
  struct ff_list_waits_result *r = result;
  struct arena *arena = tx_arena(tx);
  uint32_t limit = limit_of(args), count = 0, shown = 0;
  const struct step **found = ARENA_ARRAY(arena, const struct step *, limit);
  const struct execution **of = ARENA_ARRAY(arena, const struct execution *, limit);
  struct ff_wait *items = ARENA_ARRAY(arena, struct ff_wait, limit);
  enum ff_rc worst = FF_OK;
  (void)prep, (void)e;
  TRY(find_steps(tx, args, found, &count, &r->more));
  for (uint32_t i = 0; i < count; i++) {
    struct execution key = {.partition = found[i]->partition, .id = found[i]->execution_id};
    tx_note(tx_get_execution(tx, &key, &of[i]), &worst);
  }
  TRY(worst);
  for (uint32_t i = 0; i < count; i++) {
    const struct execution *x = of[i];
    bool waits = access_sees_run(tx, x) && x->lifecycle_phase != FF_lifecycle_phase_terminal &&
                 found[i]->generation == x->generation;
    if (!waits) continue;
    struct ff_wait *w = &items[shown++];
    *w = (struct ff_wait){
        .execution_kind = x->execution_kind, .lane_id = x->lane_id, .asked_at = found[i]->asked_at};
    exec_id_format(execution_id_of(x), &w->execution_id);
    step_view(found[i], &w->step);
  }
  r->waits = (struct ff_waits){items, shown};
  return FF_OK;
}

const struct op_code op_code_list_waits = {0, NULL, waits_declare, waits_run};
