/*
 * What takes the place of a Unix socket on macOS and Windows: a loopback port, and a private file at the socket's path
 * that holds the port and a token (doc/reference/configuration.md).
 *
 * Any user can take the port of a server that has exited, so a client sends the token only after the server has proven
 * on the same connection that it knows the token. Every server has a new token.
 */
#ifndef BASE_NET_LOCAL_ADDRESS_H
#define BASE_NET_LOCAL_ADDRESS_H

#include "base/base.h"

#define LOCAL_TOKEN_HEADER "flowfabric-local-token"
#define LOCAL_PROOF_PATH "/v1/proof/"
#define LOCAL_STOP_PATH "/v1/stop"
enum { LOCAL_TOKEN_SIZE = 65, LOCAL_CHALLENGE_BYTES = 32, LOCAL_PROOF_SIZE = 80 };

struct local_address {
  uint16_t port;
  char token[LOCAL_TOKEN_SIZE];
};

/* Listens on a free port and writes the file. Returns a non-blocking socket, or -1 with errno. */
int local_address_listen(const char *path, char token[LOCAL_TOKEN_SIZE]);
/* False with errno, which is ECONNREFUSED if the file holds no address. */
bool local_address_read(const char *path, struct local_address *) MUST_USE;
/* Returns a non-blocking socket on which both sides are authenticated, or -1 with errno. */
int local_address_connect(const char *path, int timeout_ms);
/* The JSON body that answers a challenge. */
void local_address_prove(const char *token, struct ff_str challenge, char out[LOCAL_PROOF_SIZE]);
bool local_address_is_token(const char *token, struct ff_str given) MUST_USE;

#endif
