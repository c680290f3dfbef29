/*
 * The types that an SDK stores beside a JSON value, so that it can restore dates, sets and the like.
 *
 * The engine doesn't interpret them. They are part of the value's encoding, as `json;types=TYPES`, so they follow the
 * value wherever it is copied.
 */
#ifndef OP_VALUES_VALUE_TYPES_H
#define OP_VALUES_VALUE_TYPES_H

#include "op/tx/tx.h"

/* The encoding of a JSON value. `types` is JSON, or absent. An error names `field`. */
enum ff_rc value_types_encode(struct ff_str types, const char *field, struct arena *,
                              struct ff_str *encoding, struct ff_error *) MUST_USE;
/* Absent if the encoding has no types. */
struct ff_str value_types_of(struct ff_str encoding);
/* Checks an encoding that is about to be stored. */
enum ff_rc encoding_check(struct ff_str encoding, const char *field, struct ff_error *) MUST_USE;

#endif
