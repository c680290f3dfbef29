/*
 * What tests do to the cluster of servers.h: ask who serves a deployment, move its slot to another node.
 * What a node refuses ends the program, loudly.
 */
#ifndef TEST_LIB_CLUSTER_H
#define TEST_LIB_CLUSTER_H

#include "test/lib/servers.h"

#include <hiredis/hiredis.h>

/* A connection that is let in; NULL: the node does not answer. */
redisContext *cluster_dial(const struct server *s, uint32_t node);
void cluster_command(redisContext *c, const char *format, ...);
void cluster_node_id(redisContext *c, char out[64]);
/* Every key of a deployment is in this one. */
uint32_t cluster_slot(const char *prefix);
/* The node that serves the deployment, as it says itself; SERVER_NODES when none does. */
uint32_t cluster_owner(const struct server *s, const char *prefix);
/* A primary that is not this node. */
uint32_t cluster_other_primary(const struct server *s, uint32_t node);
/* The replica of a primary, once its first sync is over; else SERVER_NODES. Until then it does not take over, and is
 * not told how the move of a slot goes on: one that began before its snapshot never ends there. */
uint32_t cluster_replica(const struct server *s, uint32_t primary);
/* Prints what each node answers to the deployment and knows of the others, and the end of their log. */
void cluster_show(const struct server *s, const char *prefix);
/* Moves the deployment's slot from the node that serves it, so many keys at once, with a pause behind each
 * lot, so that callers meet every state in between. */
#define CLUSTER_KEYS_MAX 200u
void cluster_move(const struct server *s, const char *prefix, uint32_t to, uint32_t keys_at_once);

#endif
