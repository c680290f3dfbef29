/*
 * The capacity that this store has under a limit: all of it, or on a shard the permits that the shard holds.
 *
 * Limits, queues, turns and step slots use permits only through this interface. `own` and `bounds` are those of
 * limit_find.
 */
#ifndef OP_LIMIT_CAPACITY_H
#define OP_LIMIT_CAPACITY_H

#include "op/args/permit.h"
#include "op/limit/limit.h"

/* The set of bounds (enum permit_kind) without capacity. If there are any, *free_at is as in limit_ask. */
unsigned capacity_lacks(const struct tx *, const struct named_limit *own,
                        const struct named_limit *bounds, const struct limit_want *,
                        int64_t *free_at);
/* Describes the bound that is full. Sets *free_at to 0 instead if a shard only has to fetch a permit. */
void capacity_explain(struct tx *, const struct named_limit *own, const struct named_limit *bounds,
                      const struct limit_want *, int64_t *free_at, struct ff_str *words);
/* Call this after the limit's counters have changed. */
enum ff_rc capacity_count(struct tx *, struct named_limit *, const struct named_limit *bounds,
                          struct limit_change) MUST_USE;
/* Whether several steps may be invited for one slot. */
enum ff_rc capacity_may_overbook(struct tx *, const struct named_limit *, bool *may) MUST_USE;

/* The remaining functions do nothing in a store without shards. */

/* Whether the shard has no permit of the limit, and no reason to expect a wait for one. */
enum ff_rc capacity_is_first_request(struct tx *, struct ff_str name, bool *is_first) MUST_USE;
/* Requests what the shard lacks for a closed node or a throttled step. */
enum ff_rc capacity_request(struct tx *, struct named_limit *, const struct limit_want *) MUST_USE;
/* The same for a caller that will retry without being woken. */
enum ff_rc capacity_request_standing(struct tx *, struct ff_str name,
                                     const struct limit_want *) MUST_USE;
/* On a shard, sends home a report of the limit, and sets *is_reported. */
enum ff_rc capacity_report_name(struct tx *, struct ff_str name, bool *is_reported) MUST_USE;
/* A claim has passed the limit without using it. `blocked`: it found work that waits for something else. */
enum ff_rc capacity_note_unused(struct tx *, struct ff_str name, bool blocked) MUST_USE;
/* The same for each limit that comes before `part` in the path of blocked work. */
enum ff_rc capacity_note_blocked(struct tx *, struct ff_str place, struct ff_str part) MUST_USE;
/* Keeps the spare permits in the shard while one is held for an overtaken party (turns.h). */
void capacity_keep_spares(struct tx *, struct named_limit *, const struct named_limit *bounds,
                          int64_t until);

#endif
