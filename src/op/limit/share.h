/*
 * Whose turn it is among the shares of a lane.
 *
 * Each claim moves the share that it was for a step behind the others, a shorter one the more weight it has. A share
 * that had nothing to run joins at the end of the present turn: it has saved nothing up, and a stream of new shares
 * moves the turn on, so that none starves. One whose work could not be claimed falls behind, and so is first for the
 * rest of its turn. Work that names no share has one together; a lane in which nobody names any keeps no turns.
 */
#ifndef OP_LIMIT_SHARE_H
#define OP_LIMIT_SHARE_H

#include "op/tx.h"

enum { SHARE_WEIGHT_MAX = 1000, SHARE_TURN = 1 << 20 /* of a share of weight 1 */ };

/* The share with the lowest turn is next. `name` empty: that of work without a share. */
enum ff_rc share_turn(struct tx *, struct ff_str lane_id, struct ff_str name,
                      int64_t *turn) MUST_USE;
/* Work of the share is claimed; *turn is its next one. */
enum ff_rc share_served(struct tx *, struct ff_str lane_id, struct ff_str name,
                        int64_t *turn) MUST_USE;
/* Work of the share arrives: one without a queue takes its turn. */
enum ff_rc share_joins(struct tx *, struct ff_str lane_id, struct ff_str name) MUST_USE;
/* A queue of the share is made (1) or removed (-1). Its record goes with the last, unless it has a weight. */
enum ff_rc share_count_queues(struct tx *, struct ff_str lane_id, struct ff_str name,
                              int change) MUST_USE;

#endif
