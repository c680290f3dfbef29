/*
 * Rejects the values that an SDK would encrypt, if FF_ENCRYPTION_KEYS asks for encryption. The library has no cipher,
 * so it would store them in plain text. sdk/rust/src/plaintext.rs has the same rules.
 */
#ifndef API_PLAINTEXT_H
#define API_PLAINTEXT_H

#include "base/error.h"
#include "op/op.h"

#define PLAINTEXT_ADVICE \
  "use the Python, TypeScript or Go SDK, or unset the variable to store plain text"

/* False if the variable is unset or empty, or if its keys only decrypt. */
bool plaintext_is_forbidden(void);
/* Fails if the arguments of a public operation have a value that is not empty and not already encrypted. */
enum ff_rc plaintext_reject(enum op_id, const void *args, struct ff_error *) MUST_USE;

#endif
