/*
 * Arguments of the operations on steps. Pauses are short: only a rate limit releases the lease.
 */
#include "test/lib/history_impl.h"

static struct ff_handle pick_handle(struct history *h) {
  const struct held *held = pick_held(h);
  return held ? held->handle : (struct ff_handle){0};
}

static struct ff_str pick_name(struct history *h) {
  static const char *const names[] = {"charge", "mail", "refund", ""};
  return ff_text(names[dice(h, h->options.spoils ? 4 : 3)]);
}

static struct ff_str pick_key(struct history *h) {
  return chance(h, 70) ? (struct ff_str){NULL, 0} : TEXT_LIT("7");
}

DRAW(save_step) {
  UNUSED;
  x->handle = pick_handle(h);
  x->name = pick_name(h);
  x->key = pick_key(h);
  x->result = pick_payload(h, a);
  x->behind = dice(h, 4);
  x->took_ms = dice(h, 2000);
}

DRAW(fail_step) {
  UNUSED;
  x->handle = pick_handle(h);
  x->name = pick_name(h);
  x->key = pick_key(h);
  x->reason = pick_reason(h, a);
  x->category = chance(h, 30) ? TEXT_LIT("permanent") : TEXT_LIT("transient");
  x->retry_policy_json =
      TEXT_LIT("{\"max_retries\":2,\"backoff\":{\"type\":\"fixed\",\"delay_ms\":500}}");
  x->tries = dice(h, 4);
  x->final = chance(h, 10);
  if (chance(h, 50)) x->result = pick_payload(h, a);
}

DRAW(read_step) {
  UNUSED;
  x->execution_id = arena_text(a, ff_text(pick_known(h, BELIEF_LEASED)->id));
  x->name = pick_name(h);
  x->key = pick_key(h);
}

DRAW(list_steps) {
  UNUSED;
  x->execution_id = arena_text(a, ff_text(pick_known(h, BELIEF_LEASED)->id));
  x->limit = dice(h, 3);
}

DRAW(await_step) {
  UNUSED;
  x->handle = pick_handle(h);
  x->name = pick_name(h);
  x->key = pick_key(h);
  if (chance(h, 60)) x->signal = pick_name(h);
  if (chance(h, 20)) x->question = TEXT_LIT("Ship it?");
  x->wait_ms = 1 + dice(h, 5000); /* the simulator waits out every finite wait */
  x->stay = chance(h, 20);
  if (chance(h, 30)) x->news = 1 + dice(h, 4);
  x->children = dice(h, 3);
}

DRAW(send_signal) {
  UNUSED;
  x->execution_id = arena_text(a, ff_text(pick_known(h, BELIEF_LEASED)->id));
  x->name = pick_name(h);
  x->payload = pick_payload(h, a);
  if (chance(h, 30)) x->idempotency_key = pick_name(h);
}

DRAW(list_step_attempts) {
  UNUSED;
  x->execution_id = arena_text(a, ff_text(pick_known(h, BELIEF_LEASED)->id));
  x->name = pick_name(h);
  x->key = pick_key(h);
}

DRAW(list_approvals) {
  UNUSED;
  x->limit = dice(h, 3);
  x->state = ff_text(chance(h, 50) ? "pending" : "answered");
}

DRAW(list_waits) {
  UNUSED;
  x->limit = dice(h, 3);
  x->questions = chance(h, 30);
}

DRAW(find_executions) {
  UNUSED;
  x->idempotency_key = pick_name(h);
}

DRAW(resolve_run) {
  UNUSED;
  x->run = chance(h, 50) ? pick_execution(h, a) : pick_idempotency_key(h);
  if (chance(h, 50)) x->run = text_cut(x->run, 14 + dice(h, 20));
}

DRAW(check_input) {
  UNUSED;
  x->execution_kind = pick_name(h);
  x->input_payload = pick_payload(h, a);
}

DRAW(answer_approval) {
  struct ff_send_signal_args signal = {0};
  draw_send_signal(h, a, now, &signal);
  x->execution_id = signal.execution_id;
  if (chance(h, 50)) x->name = signal.name;
  x->reject = chance(h, 30);
  x->allow_early = chance(h, 50);
}

DRAW(start_child) {
  UNUSED;
  x->handle = pick_handle(h);
  x->name = chance(h, 60) ? TEXT_LIT("mail")
                          : pick_name(h); /* so that retried parents meet their children */
  x->key = pick_key(h);
  x->lane_id = pick_lane(h);
  x->input_payload = pick_payload(h, a);
  x->detached = chance(h, 20);
}

DRAW(await_children) {
  UNUSED;
  x->handle = pick_handle(h);
  if (chance(h, 40)) x->name = pick_name(h);
  x->open = dice(h, 2);
}

DRAW(begin_again) {
  UNUSED;
  x->handle = pick_handle(h);
  x->input_payload = pick_payload(h, a);
  x->keep_input = chance(h, 50);
}

static const struct draw draws[] = {
    {OP_start_child, 2, DRAW_LEASE, draw_start_child},
    {OP_await_children, 1, DRAW_LEASE, draw_await_children},
    {OP_begin_again, 1, DRAW_LEASE, draw_begin_again},
    {OP_await_step, 3, DRAW_LEASE, draw_await_step},
    {OP_send_signal, 3, DRAW_READ, draw_send_signal},
    {OP_answer_approval, 1, DRAW_READ, draw_answer_approval},
    {OP_resolve_run, 1, DRAW_READ, draw_resolve_run},
    {OP_check_input, 1, DRAW_READ, draw_check_input},
    {OP_list_waits, 1, DRAW_READ, draw_list_waits},
    {OP_list_step_attempts, 1, DRAW_READ, draw_list_step_attempts},
    {OP_list_approvals, 1, DRAW_READ, draw_list_approvals},
    {OP_find_executions, 1, DRAW_READ, draw_find_executions},
    {OP_save_step, 4, DRAW_LEASE, draw_save_step},
    {OP_fail_step, 3, DRAW_LEASE, draw_fail_step},
    {OP_read_step, 2, DRAW_READ, draw_read_step},
    {OP_list_steps, 2, DRAW_READ, draw_list_steps},
};
const struct draw_table history_step_draws = {draws, ARRAY_LEN(draws)};
