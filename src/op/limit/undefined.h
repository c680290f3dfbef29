/*
 * Runs and steps wait for a limit that is not defined, because its name may be misspelled (LI-4).
 *
 * A name such as `tenant` counts as defined, with all of its keys, if `tenant` or `tenant:*` has a definition. Defining
 * a single key, or deleting a limit, therefore leaves a definition of `tenant:*` without bounds. Every place has the
 * name without the key, so only that name is checked.
 *
 * In 0.6.0, an undefined name restricted nothing. An upgraded store therefore has a *grace period*, in which it
 * *adopts* each undefined name that it meets by giving it such a definition.
 */
#ifndef OP_LIMIT_UNDEFINED_H
#define OP_LIMIT_UNDEFINED_H

#include "op/tx/tx.h"

/* Its value has the end of the grace period, and then a line for each of the first adopted names. */
#define GRACE_SETTING "migration.undefined_names"

/* False for a name with a key. */
enum ff_rc limit_is_undefined(struct tx *, struct ff_str name, bool *is_undefined) MUST_USE;
/* Whether the name is undefined outside a grace period. */
enum ff_rc limit_awaits_definition(struct tx *, struct ff_str name, bool *awaits) MUST_USE;
/* Makes the name and all of its keys count as defined. */
enum ff_rc limit_ensure_defined(struct tx *, struct ff_str name) MUST_USE;
/* Adopts the name if it is undefined. A shard asks home to do so. */
enum ff_rc limit_adopt(struct tx *, struct ff_str name) MUST_USE;
enum ff_rc limit_adopt_during_grace(struct tx *, struct ff_str name) MUST_USE;

/* Does nothing if the store has had a grace period. */
enum ff_rc grace_begin(struct tx *) MUST_USE;
enum ff_rc grace_is_active(struct tx *, bool *is_active) MUST_USE;
/* Remembers the name of a limit, or the ID of a budget or quota, for `ff doctor`. */
enum ff_rc grace_note_adopted(struct tx *, struct ff_str name) MUST_USE;
enum ff_rc grace_list_adopted(struct tx *, struct ff_str *lines) MUST_USE;
enum { GRACE_NAMES_MAX = 100 };

#endif
