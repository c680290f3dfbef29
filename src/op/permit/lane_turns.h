/*
 * Keeps one lane of a shard from taking every permit of a limit that other lanes wait for.
 *
 * A lane joins a line when a claim closes one of its nodes, and leaves when one of its runs starts.
 * If it is overtaken after waiting for a while, the last free permit is held for it for a short time.
 * These functions change only the struct, which is a part of the limit's holding.
 */
#ifndef OP_PERMIT_LANE_TURNS_H
#define OP_PERMIT_LANE_TURNS_H

#include "base/base.h"

enum { WAITING_LANES_MAX = 8 };

struct waiting_lane {
  int64_t lane;       /* a hash of its name; 0 ends the line */
  int64_t kinds;      /* the set of permits that it lacked */
  int64_t overdue_at; /* 0 once another lane has started a run after that time */
  int64_t held_until; /* 0 until a claim of another lane has left a permit for it */
};

struct lane_turns {
  /* This lane can't join until another lane starts a run. Claims of a limit with only one lane
   * therefore leave the holding unchanged, and can be merged. */
  int64_t served;
  struct waiting_lane line[WAITING_LANES_MAX];
};

void lane_turns_join(struct lane_turns *, struct ff_str lane_id, unsigned kinds, int64_t now);
/* These two return whether a permit was being held for the lane. */
bool lane_turns_leave(struct lane_turns *, struct ff_str lane_id);
bool lane_turns_note_start(struct lane_turns *, struct ff_str lane_id, int64_t now);
/* The lane is about to take the last permits of these kinds. Returns 0 if it may. Otherwise holds
 * them for an overtaken lane, and returns until when. */
int64_t lane_turns_hold(struct lane_turns *, struct ff_str lane_id, unsigned kinds, int64_t now);
/* Removes the lanes whose holds end by that time. Returns whether there were any. */
bool lane_turns_expire(struct lane_turns *, int64_t time);

#endif
