/*
 * Carries permits between home and the shards (doc/internals/permits.md).
 *
 * Nothing here needs to survive a crash. The records stay due until an exchange has finished.
 */
#ifndef ENGINE_SHARDS_PERMITS_H
#define ENGINE_SHARDS_PERMITS_H

#include "engine/shards/shards.h"

void permits_open(struct shard *shard);
/* Finishes the exchange in progress, so that other engines need not wait for it to expire. */
void permits_finish(struct shard *shard);
void permits_close(struct shard *shard);

/* The duties and hooks of background.c. */
void permits_exchange(struct shard *shard);
void permits_heartbeat(struct shard *shard);
void permits_end_reservations(struct shard *shard);
void permits_committed(struct shard *shard, const struct record_changes *changes);
void permits_hinted(struct shard *shard, const struct store_hint *hint);
/* A limit of this member is due. */
void permits_wake(struct shard *shard);

/* Whether a call that found no capacity might find some after permits_await_grant. `grants_before` is the value that
 * shards.permit_grants had before that call. */
bool permits_may_arrive(struct shards *shards, uint32_t grants_before);
/* Both run pending exchanges for a bounded number of commits, and block. */
void permits_await_grant(struct shards *shards, uint32_t grants_before);
void permits_deliver_notices(struct shards *shards);

/* The last stage of worker_commands. Repeats each `acquire` that lacked only a permit, and updates its slot. */
enum ff_rc route_fetch_step_permits(struct routed_call *call, struct command_slot *slots,
                                    uint32_t grants_before) MUST_USE;

/* Enough for the longest path of limits, and a quota. */
enum { PERMIT_REPEATS_MAX = 12 };

#endif
