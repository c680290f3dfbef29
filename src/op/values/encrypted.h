/*
 * Values that an SDK has encrypted, which look like {"$jwe":"HEADER..IV.CIPHERTEXT.TAG"}.
 *
 * The engine has no keys. Where it would read or compare a value, it uses the fields that the SDK has put in the
 * readable header for that purpose. doc/reference/worker-protocol.md specifies them.
 */
#ifndef OP_VALUES_ENCRYPTED_H
#define OP_VALUES_ENCRYPTED_H

#include "base/base.h"

/* Replaces an encrypted message wherever only a part of it would be shown. */
#define ENCRYPTED_SUMMARY "(encrypted)"

/* Looks only at the start of the JSON or of the message. */
bool value_is_encrypted(struct ff_str value);
/* The key of the limit that has this JSON pointer. Absent if the submitter did not know of the limit. */
struct ff_str encrypted_limit_key(struct arena *, struct ff_str value, struct ff_str pointer);
/* Strings that two values have in common only if they are equal: the keyed digests, or else the value itself. */
struct ff_strs value_identities(struct arena *, struct ff_str value);
bool values_are_equal(struct arena *, struct ff_str left, struct ff_str right);

#endif
