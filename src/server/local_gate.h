/*
 * Makes a loopback port as private as a Unix socket (base/net/local_address.h). Until a connection has sent the token,
 * it can only ask for the server's proof.
 */
#ifndef SERVER_LOCAL_GATE_H
#define SERVER_LOCAL_GATE_H

#include <stdbool.h>

struct connection;
struct http_head;

/* False if the request has been answered here. */
bool local_gate_admit(struct connection *, const struct http_head *);
/* Lets a newer version stop this process. Call it before any server starts. */
void local_gate_allow_stop(void);

#endif
