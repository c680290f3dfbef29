/*
 * The order of a run's unread signals and requests.
 *
 * Messages are stored by name, so finding the oldest of several names would take a scan for each. To avoid that,
 * execution.unread_ranges has the range of positions of each name, as in {"s:add":[3,9],"r:total":[5,5]}. Every unread
 * message is inside the range of its name. A range may be too wide, because only unread_choose narrows it. The field is
 * absent if the ranges are unknown, and starts again when a message arrives at an empty mailbox.
 */
#ifndef OP_STEP_UNREAD_H
#define OP_STEP_UNREAD_H

#include "op/step/step.h"

struct message_name {
  struct ff_str text;
  bool is_request;
};
struct message_names {
  const struct message_name *items;
  size_t count;
};

static inline bool message_name_equal(struct message_name a, struct message_name b) {
  return a.is_request == b.is_request && text_equal(a.text, b.text);
}

/* The position of an arriving message. Engines before format 10 number requests by request_count alone. */
uint64_t message_next_position(struct execution *, bool is_request);

/* Call before a message is added to mail_count or open_requests. */
void unread_reset_if_empty(struct execution *);
/* Call whenever a message becomes unread. */
void unread_add(struct tx *, struct execution *, struct message_name, uint64_t position);

/* Starts at the oldest open request with this name and state. Taken requests follow unread ones. */
enum ff_rc requests_scan_open(struct tx *, const struct execution *, bool taken, struct ff_str name,
                              uint32_t expect, struct tx_scan *) MUST_USE;

/* The name of the oldest unread message among `names`, or NULL. */
enum ff_rc unread_find(struct tx *, const struct execution *, struct message_names names,
                       const struct message_name **oldest) MUST_USE;
/* The same, but removes that message from its range, so the caller must take it. */
enum ff_rc unread_choose(struct tx *, struct execution *, struct message_names names,
                         const struct message_name **oldest) MUST_USE;

#endif
