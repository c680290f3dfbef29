/*
 * Permits: how the shards of a store divide a limit. doc/internals/permits.md describes the protocol.
 *
 * Both sides store their state in named_limit.permits, as decimal numbers with spaces between them. The state and the
 * limit's counters therefore always change in one write.
 */
#ifndef OP_LIMIT_PERMIT_H
#define OP_LIMIT_PERMIT_H

#include "op/args/permit.h"
#include "op/tx/tx.h"

/* A number of sharers that leaves each of them a share of zero. */
#define PERMIT_SHARERS_OVERDRAWN INT64_C(4294967296)

/* Records of the protocol itself and of quotas. Users cannot name them. */
static inline bool limit_is_internal(struct ff_str name) { return name.len && name.ptr[0] == '#'; }
#define LIMIT_INTERNAL_END "$" /* sorts between their names and those of users */
#define PERMIT_CHANNEL "#channel"
#define PERMIT_AUDIT "#audit"

/* The most permits of a kind that can exist, or -1 if `bounds` is NULL or doesn't restrict that kind. */
int64_t permit_capacity(const struct named_limit *bounds, enum permit_kind);
/* Identifies a definition, so that permits for an earlier one are not used. 0 means no bounds. */
int64_t permit_bounds_hash(const struct named_limit *bounds);

/* `state` consists of int64_t fields only. Decoding sets missing fields to zero, and returns the size it has read. */
size_t limit_state_decode(struct ff_str text, void *state, size_t size);
struct ff_str limit_state_encode(struct arena *, const void *state, size_t size);
/* The same for the field `permits`. */
size_t permit_state_decode(const struct named_limit *, void *state, size_t size);
void permit_state_encode(struct tx *, struct named_limit *, const void *state, size_t size);

/* Stages the record of that name, and creates it if necessary. */
enum ff_rc permit_edit_limit(struct tx *, struct ff_str name, struct named_limit **) MUST_USE;

enum { PERMIT_PAGE = 64 }; /* the rows that one step reads from an index */

#endif
