/*
 * Arguments of apply_commands, read_history and watch_runs. The steps and signals have the names of history_step.c, so
 * that commands and the single operations meet. Every wait has a timeout, because the simulator waits for all runs.
 */
#include "test/lib/history_impl.h"

static struct ff_handle pick_handle(struct history *h) {
  const struct held *held = pick_held(h);
  return held ? held->handle : (struct ff_handle){0};
}

static struct ff_str pick_name(struct history *h) {
  static const char *const names[] = {"charge", "mail", "refund", "nap", "call"};
  return ff_text(names[dice(h, ARRAY_LEN(names))]);
}

static uint8_t pick_type(struct history *h, bool last) {
  static const uint8_t usual[] = {
      FF_command_type_save_step,   FF_command_type_fail_step,    FF_command_type_fail_step,
      FF_command_type_acquire,     FF_command_type_acquire,      FF_command_type_wait,
      FF_command_type_wait,        FF_command_type_wait,         FF_command_type_withdraw,
      FF_command_type_start_child, FF_command_type_take_signals, FF_command_type_charge,
      FF_command_type_progress};
  static const uint8_t ending[] = {FF_command_type_suspend, FF_command_type_suspend,
                                   FF_command_type_suspend, FF_command_type_suspend,
                                   FF_command_type_finish,  FF_command_type_release,
                                   FF_command_type_reject,  FF_command_type_continue_as_new};
  return last && chance(h, 40) ? ending[dice(h, ARRAY_LEN(ending))]
                               : usual[dice(h, ARRAY_LEN(usual))];
}

static void fill_command(struct history *h, struct arena *a, const struct held *held,
                         struct ff_command *c) {
  /* No run names "other", so a step cannot wait for a slot that its own parent holds. */
  static const struct ff_str limits[] = {{"other", 5}, {"other:a", 7}};
  if (c->type == FF_command_type_release && chance(h, 50)) c->type = FF_command_type_snooze;
  if (held) c->handle = held->handle;
  c->name = pick_name(h);
  if (chance(h, 30) || c->type == FF_command_type_charge) c->key = TEXT_LIT("7");
  if (c->type == FF_command_type_finish && chance(h, 50)) c->failed = true;
  else if (c->type == FF_command_type_finish) c->value = pick_result(h, a, held, TEXT_LIT("?"));
  else c->value = pick_payload(h, a);
  if (c->failed || c->type == FF_command_type_fail_step) c->error.details = TEXT_LIT("[1]");
  c->has_started_after = chance(h, 50);
  c->started_after = dice(h, 4);
  c->attempt = dice(h, 2);
  c->has_retries = c->has_retry_after_ms = c->has_duration_ms = true;
  c->retries = dice(h, 4);
  c->retry_after_ms = 500 * (uint64_t)dice(h, 4);
  c->duration_ms = (int64_t)dice(h, 5000) - 200;
  if (chance(h, 60) || c->type == FF_command_type_take_signals) c->signal = pick_name(h);
  if (c->signal.len && chance(h, 20)) c->question = TEXT_LIT("Ship it?");
  if (c->type == FF_command_type_acquire) c->limits = (struct ff_strs){&limits[dice(h, 2)], 1};
  c->execution_kind = TEXT_LIT("kind");
  c->lane_id = pick_lane(h);
  c->detached = chance(h, 20);
  c->unit = TEXT_LIT("tokens");
  c->amount = dice(h, 9);
  c->after = chance(h, 60) ? FF_STEPS_MAX : dice(h, 4);
  c->children = dice(h, 3);
  c->cancel_seen = chance(h, 50);
  c->delay_ms = 700 * (uint64_t)dice(h, 2);
}

DRAW(apply_commands) {
  UNUSED;
  const struct held *held = NULL;
  uint32_t count = dice(h, 6);
  struct ff_command *commands = ARENA_ARRAY(a, struct ff_command, count + 1);
  for (uint32_t i = 0; i < count; i++) {
    if (!held || chance(h, 15)) held = pick_held(h);
    commands[i].type = pick_type(h, i + 1 == count);
    fill_command(h, a, held, &commands[i]);
  }
  x->commands = (struct ff_commands){commands, count};
  if (count && chance(h, 60)) return;
  const struct history_worker *w = &history_workers[pick_worker(h)];
  struct ff_str *lane = ARENA_NEW(a, struct ff_str);
  *lane = pick_lane(h);
  x->lane_ids = (struct ff_strs){lane, 1};
  x->worker_id = ff_text(w->id);
  x->worker_instance_id = ff_text(w->instance);
  x->lease_ttl_ms = pick_ttl(h);
  x->max = 1 + dice(h, 3);
}

DRAW(read_history) {
  UNUSED;
  if (chance(h, 50)) x->handle = pick_handle(h);
  else x->execution_id = arena_text(a, ff_text(pick_known(h, BELIEF_LEASED)->id));
  x->after = dice(h, 3);
}

DRAW(watch_runs) {
  static const struct ff_step_name retrying[] = {{{"call", 4}, {"", 0}}, {{"mail", 4}, {"", 0}}};
  UNUSED;
  struct ff_watched_run *runs = ARENA_ARRAY(a, struct ff_watched_run, 2);
  for (int i = 0; i < 2; i++) {
    runs[i].handle = pick_handle(h);
    runs[i].after = dice(h, 3);
    runs[i].retrying = (struct ff_step_names){retrying, dice(h, 3)};
  }
  x->runs = (struct ff_watched_runs){runs, 2};
}

static const struct draw draws[] = {
    {OP_apply_commands, 8, DRAW_LEASE, draw_apply_commands},
    {OP_read_history, 1, DRAW_READ, draw_read_history},
    {OP_watch_runs, 1, DRAW_READ, draw_watch_runs},
};
const struct draw_table history_command_draws = {draws, ARRAY_LEN(draws)};
