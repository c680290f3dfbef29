/*
 * Keeps one user of a limit from taking every slot that others wait for (LI-10).
 *
 * A *party* is a queue, or all steps together. It joins the limit's line when it finds the limit
 * full, and leaves when it takes a slot. If it is overtaken after waiting for a while, the last
 * free slot is held for it for a short time. doc/internals/admission-tree.md has the rules.
 *
 * A shard has its own line for its permits.
 */
#ifndef OP_LIMIT_TURNS_H
#define OP_LIMIT_TURNS_H

#include "op/limit/limit.h"

enum { PARTY_NONE, PARTY_STEPS, PARTY_FIRST_QUEUE };
int64_t party_of_queue(struct ff_str queue);

/* Until when the free capacity is held for another party; 0 if the caller may take it. `own` and
 * `bounds` are those of limit_find. */
int64_t turns_held_until(const struct tx *, const struct named_limit *own,
                         const struct named_limit *bounds, const struct limit_want *);
/* limit_ask has rejected the party. Adds it to the line, and starts the hold that it has met. */
enum ff_rc turns_wait(struct tx *, struct named_limit *staged, const struct limit_want *) MUST_USE;
/* The party takes a slot or a start in this transaction. */
enum ff_rc turns_note_start(struct tx *, struct ff_str name, const struct limit_want *) MUST_USE;
/* Whether a low-level claim has taken a slot in this waiting party's turn. The limit may be NULL. */
bool turns_was_bypassed(const struct tx *, const struct named_limit *, int64_t party);
/* The party has nothing that could use a slot. */
enum ff_rc turns_leave(struct tx *, struct ff_str name, int64_t party) MUST_USE;

/* Whether the line still needs a record that is otherwise unused. The record of a key is unused
 * between a release and the next claim. */
bool turns_keep_record(struct tx *, struct named_limit *staged);
/* Ends all holds, because a test clock stands still. Returns whether there were any. */
bool turns_end_holds(struct tx *, const struct named_limit *);

#endif
