/*
 * The tests of lost connections that PostgreSQL and Valkey share. They run on `server`.
 */
#ifndef TEST_STORE_LOST_CONNECTIONS_H
#define TEST_STORE_LOST_CONNECTIONS_H

#include "test/store/faults.h"

/* The URL of the store with that schema or prefix. `more` is appended. */
void url_on(uint16_t port, const char *name, const char *more, char *out, size_t size);

void cuts_at_every_request(void **state);
void readers_survive_lost_connections(void **state);
void a_restarted_server_is_found_again(void **state);
void hints_reach_other_processes(void **state);
void subscribers_outlive_their_connections(void **state);

#endif
