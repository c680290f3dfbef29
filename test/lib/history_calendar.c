/*
 * Generates arguments for schedules: a few names, intervals of a few seconds, and every `missed` and `overlap` policy.
 */
#include "test/lib/history_impl.h"

static struct ff_str pick_schedule(struct history *h) {
  static const char *const names[] = {"report", "sync", "report2", ""};
  return ff_text(names[dice(h, h->options.spoils ? 4 : 3)]);
}

DRAW(put_schedule) {
  static const char *const expressions[] = {"every 2s", "every 7s", "* * * * *", "every 1m",
                                            "30 24 * * *"};
  UNUSED;
  x->name = pick_schedule(h);
  x->expression = ff_text(expressions[dice(h, h->options.spoils ? 5 : 4)]);
  x->lane_id = pick_lane(h);
  x->input_payload = pick_payload(h, a);
  x->missed = (uint8_t)dice(h, FF_schedule_missed_COUNT);
  x->overlap = (uint8_t)dice(h, FF_schedule_overlap_COUNT);
  x->jitter_ms = chance(h, 30) ? dice(h, 3000) : 0;
  for (int64_t s = 1; s < 8; s++) note_time(h, (now / 1000 + s) * 1000);
}

DRAW(edit_schedule) {
  UNUSED;
  x->name = pick_schedule(h);
  if (chance(h, 60)) x->expression = chance(h, 50) ? TEXT_LIT("every 2s") : TEXT_LIT("every 7s");
  x->has_jitter_ms = chance(h, 30);
  x->jitter_ms = dice(h, 3000);
}

DRAW(get_schedule) {
  UNUSED;
  x->name = pick_schedule(h);
}

DRAW(list_schedules) {
  UNUSED;
  x->limit = dice(h, 3);
}

DRAW(pause_schedule) {
  UNUSED;
  x->name = pick_schedule(h);
  x->note = pick_reason(h, a);
}

DRAW(resume_schedule) {
  UNUSED;
  x->name = pick_schedule(h);
  x->make_up = chance(h, 50);
}

DRAW(run_schedule) {
  UNUSED;
  x->name = pick_schedule(h);
}

DRAW(backfill_schedule) {
  UNUSED;
  x->name = pick_schedule(h);
  x->until = now - (int64_t)dice(h, 2000);
  x->from = x->until - (int64_t)dice(h, 20000);
  x->force = x->from % 4 == 0;
}

DRAW(delete_schedule) {
  UNUSED;
  x->name = pick_schedule(h);
}

static const struct draw draws[] = {
    {OP_put_schedule, 3, DRAW_ANY, draw_put_schedule},
    {OP_edit_schedule, 1, DRAW_ANY, draw_edit_schedule},
    {OP_get_schedule, 2, DRAW_READ, draw_get_schedule},
    {OP_list_schedules, 1, DRAW_READ, draw_list_schedules},
    {OP_pause_schedule, 1, DRAW_ANY, draw_pause_schedule},
    {OP_resume_schedule, 2, DRAW_ANY, draw_resume_schedule},
    {OP_run_schedule, 1, DRAW_ANY, draw_run_schedule},
    {OP_backfill_schedule, 1, DRAW_ANY, draw_backfill_schedule},
    {OP_delete_schedule, 1, DRAW_ANY, draw_delete_schedule},
};
const struct draw_table history_calendar_draws = {draws, ARRAY_LEN(draws)};
