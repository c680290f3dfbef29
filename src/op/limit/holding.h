/*
 * A shard's permits for one limit: whether a run can start, and when to ask for permits or return them.
 */
#ifndef OP_LIMIT_HOLDING_H
#define OP_LIMIT_HOLDING_H

#include "op/args/permit.h"
#include "op/limit/limit.h"

/* Stored in this order. contention.lua reads the first two numbers. Times are 0 if unset. */
struct holding {
  int64_t held[PERMIT_KINDS]; /* slots include those in use; starts are the unused ones */
  int64_t bounds_hash;        /* of the definition that the permits are for */
  int64_t started;            /* starts since the report with the sequence number `acknowledged` */
  int64_t acknowledged;
  int64_t needs;          /* of closed nodes and throttled steps; recomputed whenever the limit is settled */
  int64_t standing_needs; /* of callers that don't wait in a line; kept until the next grant */
  int64_t known_needs;    /* what home has recorded */
  int64_t exhausted;      /* the set of kinds that home has run out of */
  int64_t start_at;       /* when home expects to have another start */
  int64_t sharers;        /* the number of shards that divide the limit; 0 while no other shard waits */
  int64_t offered_at;     /* when a grant arrived that no claim has looked at */
  int64_t reserve_ms;     /* how long the next grant is reserved, if that is longer than usual */
  int64_t reserved_until; /* spare permits are not returned before this time */
  int64_t return_at;      /* when to return spare permits */
  int64_t report_at;      /* when to report a change */
  int64_t retry_at;       /* when to repeat a report that has no reply yet */
  int64_t turn_until, turn_reuses; /* how long and how often the last grant can be reused while others wait */
  /* Engines of format 8 store their turns after these fields. */
};

/* `own` and `bounds` are those of limit_find. */
struct holding holding_of(const struct named_limit *own, const struct named_limit *bounds);
/* The set of kinds that the shard lacks for this claim. */
unsigned holding_lacks(const struct named_limit *own, const struct named_limit *bounds,
                       const struct limit_want *);

/* capacity.h describes the next seven functions. Only a shard may call them. */
enum ff_rc holding_is_first_request(struct tx *, struct ff_str name, bool *is_first) MUST_USE;
enum ff_rc holding_request(struct tx *, struct named_limit *, const struct limit_want *) MUST_USE;
enum ff_rc holding_request_standing(struct tx *, struct ff_str name,
                                    const struct limit_want *) MUST_USE;
enum ff_rc holding_note_unused(struct tx *, struct ff_str name, bool blocked) MUST_USE;
void holding_keep_spares(struct tx *, struct named_limit *, const struct named_limit *bounds,
                         int64_t until);
enum ff_rc holding_count(struct tx *, struct named_limit *, const struct named_limit *bounds,
                         struct limit_change) MUST_USE;
enum ff_rc holding_may_overbook(struct tx *, const struct named_limit *, bool *may) MUST_USE;

/* Makes the spare permits that other shards or lanes wait for due now, because a test clock stands still. */
enum ff_rc holdings_end_reservations(struct tx *) MUST_USE;

/* Home wants a report, and the permits that the shard can spare. */
enum ff_rc holding_prompt(struct tx *, struct ff_str name) MUST_USE;
/* Settles the limit, and adds it to the report if home needs to know. `audits` adds it if it has any state. */
enum ff_rc holding_report(struct tx *, struct ff_str name, bool audits, int64_t retry_at,
                          struct permit_message *report) MUST_USE;
enum ff_rc holding_accept(struct tx *, const struct permit_item *, int64_t sequence) MUST_USE;

#endif
