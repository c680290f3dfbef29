/*
 * Arguments for reading and erasing the records of a run: its history and its audit entries.
 */
#include "test/lib/history_impl.h"

DRAW_BY_ID(read_run_history, BELIEF_LEASED)

DRAW(read_open_histories) {
  UNUSED;
  size_t count = 1 + dice(h, 3);
  struct ff_str *ids = ARENA_ARRAY(a, struct ff_str, count);
  for (size_t i = 0; i < count; i++) ids[i] = pick_execution(h, a);
  x->execution_ids = (struct ff_strs){ids, count};
}

DRAW(list_audit_entries) {
  UNUSED;
  if (chance(h, 50)) x->execution_id = pick_execution(h, a);
  x->limit = dice(h, 4);
}

DRAW(erase_run) {
  UNUSED;
  x->execution_id = arena_text(a, ff_text(pick_known(h, BELIEF_ENDED)->id));
  x->dry_run = chance(h, 20);
  x->defer = chance(h, 40);
}

DRAW(finish_erasures) { UNUSED; }

DRAW(discard_runs) {
  UNUSED;
  size_t count = 1 + dice(h, 3);
  struct ff_str *ids = ARENA_ARRAY(a, struct ff_str, count);
  for (size_t i = 0; i < count; i++) ids[i] = pick_execution(h, a);
  x->execution_ids = (struct ff_strs){ids, count};
}

static const struct draw draws[] = {
    {OP_read_run_history, 1, DRAW_UNMODELED, draw_read_run_history},
    {OP_read_open_histories, 1, DRAW_UNMODELED, draw_read_open_histories},
    {OP_list_audit_entries, 1, DRAW_UNMODELED, draw_list_audit_entries},
    {OP_erase_run, 1, DRAW_UNMODELED, draw_erase_run},
    {OP_finish_erasures, 1, DRAW_UNMODELED, draw_finish_erasures},
    {OP_discard_runs, 1, DRAW_UNMODELED, draw_discard_runs},
};
const struct draw_table history_record_draws = {draws, ARRAY_LEN(draws)};
