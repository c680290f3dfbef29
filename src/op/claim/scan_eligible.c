/*
 * scan_eligible_executions: lists the ready runs of a queue in claim order, without claiming them.
 */
#include "flowfabric/schedule.h"
#include "op/claim/candidates.h"

enum {
  SCAN_MAX = 1000,
  SCAN_EXAMINED_MAX = 10000, /* the most runs that a scan of one partition examines */
  SCAN_EXAMINED_STEP = 2500  /* how many it loads at once, to keep the loading rounds few */
};

struct scan_prep {
  bool one_partition;
  uint16_t partition;
  uint32_t limit;  /* of the page */
  uint32_t expect; /* of the walk */
};

static enum ff_rc scan_prepare(const struct op_config *config, const void *args, void *prep,
                               struct arena *arena, struct ff_error *e) {
  const struct ff_scan_eligible_executions_args *a = args;
  struct scan_prep *p = prep;
  (void)arena;
  TRY(lane_check(a->lane_id, "lane_id", e));
  p->one_partition = text_nonempty(a->partition);
  p->limit = a->limit < SCAN_MAX ? a->limit : SCAN_MAX;
  p->expect = p->one_partition ? SCAN_EXAMINED_STEP : p->limit;
  if (!p->one_partition) return FF_OK;
  return partition_parse(a->partition, "partition", config->flow_partitions, &p->partition, e);
}

static void scan_declare(struct declare *d, const void *args, const void *prep) {
  const struct ff_scan_eligible_executions_args *a = args;
  const struct scan_prep *p = prep;
  if (p->limit) candidates_declare(d, a->lane_id, NULL, p->expect);
}

static enum ff_rc scan_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  const struct ff_scan_eligible_executions_args *a = args;
  const struct scan_prep *p = prep;
  struct ff_scan_eligible_executions_result *r = result;
  (void)e;
  if (p->limit == 0) return FF_OK;
  struct candidates walk;
  TRY(candidates_open_all(tx, a->lane_id, p->expect, &walk));
  struct ff_execution_ref *refs = ARENA_ARRAY(tx_arena(tx), struct ff_execution_ref, p->limit);
  size_t count = 0;
  bool missed = false;
  for (uint32_t seen = 0; count < p->limit && seen < SCAN_EXAMINED_MAX; seen++) {
    const struct execution *x = NULL;
    TRY(candidates_next(&walk, &x));
    if (!x) break;
    if (p->one_partition && x->partition != p->partition) continue;
    if (candidate_load(tx, x, false) == FF_MISS) missed = true;
    exec_id_format(execution_id_of(x), &refs[count++].execution_id);
  }
  if (missed) return FF_MISS;
  r->executions = (struct ff_execution_refs){refs, count};
  return FF_OK;
}

const struct op_code op_code_scan_eligible_executions = {sizeof(struct scan_prep), scan_prepare,
                                                         scan_declare, scan_run};
