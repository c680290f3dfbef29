/*
 * Weighted fair scheduling among the shares of a lane.
 *
 * Each claim advances its share's turn by a step that is inversely proportional to the share's weight. A share that had
 * no runs joins at the end of the current turn. It therefore earns no credit while idle, and a stream of new shares
 * still advances the turn, so no share starves. A share whose runs could not be claimed falls behind, and then goes
 * first for the rest of its turn. Runs without a share belong to a default share. A lane without named shares tracks no
 * turns.
 */
#ifndef OP_LIMIT_SHARE_H
#define OP_LIMIT_SHARE_H

#include "op/tx/tx.h"

enum { SHARE_WEIGHT_MAX = 1000, SHARE_TURN = 1 << 20 /* the step for weight 1 */ };

/* The share with the lowest turn is next. An empty `name` is the default share. */
enum ff_rc share_turn(struct tx *, struct ff_str lane_id, struct ff_str name,
                      int64_t *turn) MUST_USE;
/* Records a claim for the share, and sets *turn to its next turn. */
enum ff_rc share_served(struct tx *, struct ff_str lane_id, struct ff_str name,
                        int64_t *turn) MUST_USE;
/* Called when a run of the share arrives. A share that has no node yet joins the current turn. */
enum ff_rc share_joins(struct tx *, struct ff_str lane_id, struct ff_str name) MUST_USE;
/* Counts a created (1) or deleted (-1) node of the share. The share's record is deleted with its
 * last node, unless it has a weight. */
enum ff_rc share_count_queues(struct tx *, struct ff_str lane_id, struct ff_str name,
                              int change) MUST_USE;

#endif
