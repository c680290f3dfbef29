/*
 * Arguments for unique runs, debounce, signal with start, and the reads that show statuses.
 */
#include "test/lib/history_impl.h"

static struct ff_str pick_unique_key(struct history *h) {
  return chance(h, 70) ? TEXT_LIT("unique-1") : TEXT_LIT("unique-2");
}

static void pick_key_options(struct history *h, struct arena *a, struct ff_submit_args *x) {
  uint32_t option = dice(h, h->options.spoils ? 7 : 6);
  if (option == 0 || option == 6) x->on_conflict = (uint8_t)(1 + dice(h, 2));
  if (option == 1) x->unique_until = (uint8_t)(1 + dice(h, 2));
  if (option == 2) x->unique_ms = 1 + dice(h, 3000);
  if (option == 3 || option == 6) {
    x->debounce_ms = 1 + dice(h, 2000);
    x->debounce_max_ms = chance(h, 50) ? 2500 : 0;
  }
  if (option == 4 || option == 5) {
    x->signal_name = TEXT_LIT("mail"); /* a signal that await_step is drawn with */
    x->signal_payload = pick_payload(h, a);
  }
}

DRAW(submit_many) {
  UNUSED;
  size_t count = 1 + dice(h, 3);
  struct ff_submit_args *items = ARENA_ARRAY(a, struct ff_submit_args, count);
  for (size_t i = 0; i < count; i++) {
    items[i].size = sizeof items[i];
    items[i].lane_id = pick_lane(h);
    items[i].execution_kind = TEXT_LIT("kind");
    items[i].input_payload = pick_payload(h, a);
    items[i].idempotency_key = pick_unique_key(h);
    items[i].request_id = pick_request_id(h);
    items[i].with_status = true;
    pick_key_options(h, a, &items[i]);
  }
  x->items = (struct ff_submit_list){items, count};
}

DRAW(describe_run) {
  UNUSED;
  x->execution_id = arena_text(a, ff_text(pick_known(h, BELIEF_INTERRUPTED)->id));
  x->with_input = chance(h, 50);
  x->with_result = chance(h, 50);
}

DRAW(query_executions) {
  UNUSED;
  x->newest_first = x->with_details = true;
  if (chance(h, 60))
    x->status = ff_text(ff_word(FF_WORD_run_status, 1 + (int)dice(h, FF_run_status_COUNT - 1)));
  if (chance(h, 20)) x->idempotency_key = pick_unique_key(h);
  if (chance(h, 20)) x->parent = arena_text(a, ff_text(pick_known(h, BELIEF_LEASED)->id));
}

DRAW(count_runs) {
  UNUSED;
  x->filter.limit = 1 + dice(h, 3);
  if (chance(h, 60))
    x->filter.status =
        ff_text(ff_word(FF_WORD_run_status, 1 + (int)dice(h, FF_run_status_COUNT - 1)));
}

DRAW(preview_retry) {
  UNUSED;
  x->execution_id = arena_text(a, ff_text(pick_known(h, BELIEF_ENDED)->id));
  x->fresh = chance(h, 20);
}

DRAW(retry_now) {
  UNUSED;
  enum belief belief = chance(h, 70) ? BELIEF_WAITING : BELIEF_INTERRUPTED;
  x->execution_id = arena_text(a, ff_text(pick_known(h, belief)->id));
}

DRAW_BY_ID(pause_run, BELIEF_WAITING)
DRAW_BY_ID(unpause_run, BELIEF_WAITING)
DRAW_BY_ID(dismiss_run, BELIEF_ENDED)

DRAW(edit_run) {
  x->execution_id = arena_text(a, ff_text(pick_known(h, BELIEF_WAITING)->id));
  if (chance(h, 50)) x->input_payload = pick_payload(h, a);
  else x->delay_until = pick_time(h, now);
}

DRAW(find_orphaned_runs) {
  UNUSED;
  x->tag_key = TEXT_LIT("app.colour");
  x->tag_value = TEXT_LIT("red");
}

static const struct draw draws[] = {
    {OP_submit_many, 3, DRAW_ANY, draw_submit_many},
    {OP_describe_run, 1, DRAW_READ, draw_describe_run},
    {OP_count_runs, 1, DRAW_READ, draw_count_runs},
    {OP_preview_retry, 1, DRAW_READ, draw_preview_retry},
    {OP_retry_now, 3, DRAW_ANY, draw_retry_now},
    {OP_query_executions, 1, DRAW_READ, draw_query_executions},
    {OP_pause_run, 1, DRAW_UNMODELED, draw_pause_run},
    {OP_unpause_run, 1, DRAW_UNMODELED, draw_unpause_run},
    {OP_dismiss_run, 1, DRAW_UNMODELED, draw_dismiss_run},
    {OP_edit_run, 1, DRAW_UNMODELED, draw_edit_run},
    {OP_find_orphaned_runs, 1, DRAW_UNMODELED, draw_find_orphaned_runs},
};
const struct draw_table history_run_draws = {draws, ARRAY_LEN(draws)};
