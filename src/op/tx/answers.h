/*
 * Tracks how much stored data the results of one batch contain, because they must all fit in memory together (tx.c).
 */
#ifndef OP_TX_ANSWERS_H
#define OP_TX_ANSWERS_H

#include "op/tx/tx.h"

/* Records that this operation's result contains this many bytes. */
void tx_answers(struct tx *, size_t octets);
/* The total for this batch so far. */
size_t tx_answered(const struct tx *);

#endif
