/*
 * Authenticates a request by its bearer token or the headers of a proxy, and checks its scopes.
 *
 * Each loop has its own reference to the current policy, so a request takes no lock.
 */
#ifndef SERVER_ACCESS_IDENTITY_H
#define SERVER_ACCESS_IDENTITY_H

#include "server/access/policy.h"
#include "wire/http.h"

struct connection;
struct loop;

/* What a request has presented from the access file, so that it can be checked again after a reload. */
struct credential {
  enum { CREDENTIAL_NONE, CREDENTIAL_TOKEN, CREDENTIAL_PROXY } kind;
  enum { CREDENTIAL_VALID, CREDENTIAL_CHANGED, CREDENTIAL_REMOVED } state;
  uint8_t digest[ACCESS_HASH_BYTES];
  uint64_t fingerprint; /* of the token's entry, or of all groups of the user */
  uint32_t required;    /* bit N is set if the request has required any one of the scopes N */
};

struct denial {
  int status; /* 0, 401 or 403 */
  const char *message;
};

/* Sets the caller and the scopes of the request. */
struct denial identity_authenticate(struct connection *, const struct http_head *);
/* Returns why the request lacks all of the scopes in `asks`, or NULL. Use it for what is optional. */
const char *request_lacks(const struct connection *, unsigned asks, char *text, size_t size);
/* The same for scopes without which the request fails. A user's groups that lack them no longer count. */
const char *request_require(struct connection *, unsigned asks, char *text, size_t size);
/* Responds to GET /v1/whoami and /v1/token. */
void identity_answer(struct connection *);

/* Switches the loop to a reloaded policy, and interrupts the waits and streams that it affects. */
void identity_refresh(struct loop *);
/* Ends a request whose credential is no longer valid. */
void identity_end_request(struct connection *);

#endif
