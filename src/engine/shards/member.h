/*
 * Connects a member to the rest of its sharded store, through the callbacks of executor/owner.h.
 *
 * Neither function takes a lock, so call them only while the engine has no threads.
 */
#ifndef ENGINE_SHARDS_MEMBER_H
#define ENGINE_SHARDS_MEMBER_H

#include "engine/shards/shards.h"

void member_attach(struct engine *, struct shard *);
void member_detach(struct engine *);

#endif
