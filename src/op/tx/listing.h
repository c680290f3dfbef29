/*
 * A batch's view of the lines of ready runs (record/ready.h): the store's list, plus the batch's own changes.
 */
#ifndef OP_TX_LISTING_H
#define OP_TX_LISTING_H

#include "op/tx/tx.h"
#include "record/ready.h"

struct listed_line {
  struct ready_line line;
  bool is_stored; /* otherwise, only this batch has put runs there */
};

/* The lines of one lane, roots first and then by required capabilities. A line may have become empty. */
struct listed_lines {
  struct listed_line *items;
  uint32_t count, capacity;
};

/* All lanes that are requested for one round are listed together. Returns false if the lane is already listed. */
bool declare_lines(struct declare *, struct ff_str lane_id);
/* The same for many sorted, distinct lanes. It is cheaper if no other lanes have been requested before. */
bool declare_sorted_lines(struct declare *, struct ff_strs lanes);
/* The lanes in which the batch knows of lines, in no order. */
struct ff_strs tx_lanes_with_lines(struct tx *);
enum ff_rc tx_lines(struct tx *, struct ff_str lane_id, struct listed_lines *) MUST_USE;
bool listed_lines_contain(struct listed_lines, const struct ready_line *);

/* Lets a running operation add requests to the next round. */
struct declare *tx_declare(struct tx *);
/* How many rounds the batch has loaded. */
uint32_t tx_round(const struct tx *);
/* A pointer that belongs to the claim with these arguments for the rest of the batch. It is NULL at first. */
struct claim_scope **declare_claim_scope(struct declare *, const void *args);

#endif
