/*
 * Arguments for requests, exposed values, published events and signal_run.
 */
#include "test/lib/history_impl.h"

/* await_step waits for signals with these names. */
static struct ff_str pick_name(struct history *h) {
  return chance(h, 70) ? TEXT_LIT("mail") : TEXT_LIT("charge");
}

static struct ff_str pick_subject(struct history *h) {
  return chance(h, 70) ? TEXT_LIT("customer-1") : TEXT_LIT("customer-2");
}

static struct ff_str pick_receiver(struct history *h, struct arena *a) {
  return arena_text(a, ff_text(pick_known(h, BELIEF_LEASED)->id));
}

DRAW(signal_run) {
  UNUSED;
  x->execution_id = pick_receiver(h, a);
  x->name = pick_name(h);
  x->payload = pick_payload(h, a);
  if (chance(h, 30)) x->idempotency_key = pick_name(h);
}

DRAW(send_request) {
  UNUSED;
  x->execution_id = pick_receiver(h, a);
  x->name = pick_name(h);
  x->payload = pick_payload(h, a);
  if (chance(h, 80)) x->idempotency_key = pick_name(h);
}

DRAW(read_reply) {
  UNUSED;
  x->execution_id = pick_receiver(h, a);
  x->name = pick_name(h);
  x->idempotency_key = pick_name(h);
}

DRAW_BY_ID(read_values, BELIEF_LEASED)

DRAW(publish_event) {
  UNUSED;
  x->name = pick_name(h);
  x->value = pick_payload(h, a);
  x->request_id = pick_request_id(h);
  if (chance(h, 70)) x->subject = pick_subject(h);
  if (chance(h, 30)) x->key = pick_name(h);
  if (chance(h, 20)) x->run = pick_receiver(h, a);
}

DRAW(list_published_events) {
  UNUSED;
  if (chance(h, 40)) x->name = pick_name(h);
  if (chance(h, 40)) x->subject = pick_subject(h);
  x->limit = dice(h, 3);
}

DRAW(describe_published_event) {
  UNUSED;
  x->event = arena_text(a, ff_text(h->event.text));
}

DRAW(erase_subject) {
  UNUSED;
  x->subject = pick_subject(h);
}

static const struct draw draws[] = {
    {OP_signal_run, 1, DRAW_UNMODELED, draw_signal_run},
    {OP_send_request, 2, DRAW_UNMODELED, draw_send_request},
    {OP_read_reply, 1, DRAW_UNMODELED, draw_read_reply},
    {OP_read_values, 1, DRAW_UNMODELED, draw_read_values},
    {OP_publish_event, 3, DRAW_UNMODELED, draw_publish_event},
    {OP_list_published_events, 1, DRAW_UNMODELED, draw_list_published_events},
    {OP_describe_published_event, 1, DRAW_UNMODELED, draw_describe_published_event},
    {OP_erase_subject, 1, DRAW_UNMODELED, draw_erase_subject},
};
const struct draw_table history_message_draws = {draws, ARRAY_LEN(draws)};
