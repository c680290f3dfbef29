/*
 * Limits whose keys come from a run's input.
 *
 * A definition stores a line `NAME<tab>POINTER` for each. execution.derived_limits has a line for each limit that this
 * added to a run, so that they can be replaced when the run continues with another input.
 */
#ifndef OP_TASK_LIMIT_BY_H
#define OP_TASK_LIMIT_BY_H

#include "op/execution/execution.h"

/* `other_limits` is the number of limits that the definition names. */
enum ff_rc limit_by_parse(struct ff_pairs, size_t other_limits, struct arena *, struct ff_str *out,
                          struct ff_error *) MUST_USE;
/* Adds the limits to the run's place. With `strict`, too many limits are an error. Otherwise, the run loses the last
 * of its other limits. */
enum ff_rc limit_by_apply(struct tx *, struct execution *, struct ff_str limit_by, bool strict,
                          struct ff_error *) MUST_USE;
/* Fails if runs with this encrypted input and place would lack the key of a limit. */
enum ff_rc limit_by_check_encrypted(struct arena *, struct ff_str limit_by, struct ff_str input,
                                    struct ff_str place, struct ff_error *) MUST_USE;
enum ff_rc limit_by_remove(struct arena *, struct execution *, struct ff_error *) MUST_USE;

/* Whether the limit's key is the hash of a value that isn't a valid key. */
bool limit_key_is_hashed(struct ff_str limit);
/* The limit for this value, under the name of `limit`. */
struct ff_str limit_for_value(struct arena *, struct ff_str limit, struct ff_str value);
/* Finds the value behind a hashed key in the run's input, and returns `name:value`. *label stays as it is if the input
 * doesn't have the value, or is encrypted or secret. */
enum ff_rc limit_by_find_label(struct tx *, const struct execution *, struct ff_str limit,
                               struct ff_str *label) MUST_USE;

#endif
