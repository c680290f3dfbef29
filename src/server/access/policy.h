/*
 * The contents of an access file (doc/guides/security.md). A shared policy is immutable and reference-counted.
 */
#ifndef SERVER_ACCESS_POLICY_H
#define SERVER_ACCESS_POLICY_H

#include "base/caller.h"
#include "base/error.h"

#include <stdatomic.h>

enum { ACCESS_FILE_MAX_BYTES = 1 << 20, ACCESS_HASH_BYTES = 32 };
#define PROXY_SECRET_HEADER "x-flowfabric-proxy-secret"

/* A named token, or a group of the proxy's users. */
struct access_entry {
  struct ff_str name;
  unsigned scopes;
  bool is_limited;
  struct name_limits limits;
  uint64_t fingerprint;        /* of the fields above */
  const struct caller *caller; /* NULL for a group */
};

struct access_hash {
  uint8_t digest[ACCESS_HASH_BYTES];
  const struct access_entry *token; /* NULL for a secret of the proxy */
};

struct access_policy {
  atomic_uint references;
  struct arena arena;
  struct access_entry *tokens, *groups;
  struct access_hash *hashes; /* sorted by digest */
  size_t token_count, group_count, hash_count;
  /* NULL without a proxy. The names of the headers are in lower case. */
  const char *origin, *user_header, *groups_header;
};

/* Returns NULL if the text is invalid. The error then names the entry, and never quotes a hash. */
struct access_policy *access_policy_parse(struct ff_str text, struct ff_error *) MUST_USE;
/* Removes the hashes that the text doesn't quote outside comments. The text need not be valid. Call it before the
 * policy is shared. */
void access_policy_drop_absent_hashes(struct access_policy *, struct ff_str text);
struct access_policy *access_policy_retain(struct access_policy *);
void access_policy_release(struct access_policy *);
/* The policy may be NULL. */
const struct access_hash *access_policy_find(const struct access_policy *,
                                             const uint8_t digest[ACCESS_HASH_BYTES]);

#endif
