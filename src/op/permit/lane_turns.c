/*
 * The line of lanes that wait for a limit: see lane_turns.h.
 */
#include "op/permit/lane_turns.h"

enum { OVERDUE_MS = 2000, HOLD_MS = 1000 };

static int64_t hash_lane(struct ff_str lane_id) {
  return (int64_t)(hash_fnv1a64(lane_id.ptr, lane_id.len) >> 2) + 1;
}

/* Lane 0 finds the first unused entry. */
static struct waiting_lane *find(struct lane_turns *turns, int64_t lane) {
  for (size_t i = 0; i < WAITING_LANES_MAX; i++)
    if (turns->line[i].lane == lane) return &turns->line[i];
  return NULL;
}

static void remove_entry(struct lane_turns *turns, struct waiting_lane *entry) {
  struct waiting_lane *last = &turns->line[WAITING_LANES_MAX - 1];
  memmove(entry, entry + 1, (size_t)(last - entry) * sizeof *entry);
  *last = (struct waiting_lane){0};
}

bool lane_turns_expire(struct lane_turns *turns, int64_t time) {
  bool has_expired = false;
  for (size_t i = WAITING_LANES_MAX; i-- > 0;) {
    if (!turns->line[i].held_until || turns->line[i].held_until > time) continue;
    remove_entry(turns, &turns->line[i]);
    has_expired = true;
  }
  return has_expired;
}

void lane_turns_join(struct lane_turns *turns, struct ff_str lane_id, unsigned kinds, int64_t now) {
  int64_t lane = hash_lane(lane_id);
  if (lane == turns->served) return;
  lane_turns_expire(turns, now);
  struct waiting_lane *own = find(turns, lane), *unused = find(turns, 0);
  if (own) own->kinds |= kinds;
  else if (unused) *unused = (struct waiting_lane){lane, kinds, now + OVERDUE_MS, 0};
}

bool lane_turns_leave(struct lane_turns *turns, struct ff_str lane_id) {
  struct waiting_lane *own = find(turns, hash_lane(lane_id));
  bool was_held = own && own->held_until;
  if (own) remove_entry(turns, own);
  return was_held;
}

bool lane_turns_note_start(struct lane_turns *turns, struct ff_str lane_id, int64_t now) {
  int64_t lane = hash_lane(lane_id);
  if (turns->served != lane) turns->served = find(turns, lane) ? lane : 0;
  for (size_t i = 0; i < WAITING_LANES_MAX; i++)
    if (turns->line[i].overdue_at <= now) turns->line[i].overdue_at = 0;
  return lane_turns_leave(turns, lane_id);
}

int64_t lane_turns_hold(struct lane_turns *turns, struct ff_str lane_id, unsigned kinds,
                        int64_t now) {
  int64_t lane = hash_lane(lane_id);
  lane_turns_expire(turns, now);
  for (size_t i = 0; i < WAITING_LANES_MAX && turns->line[i].lane != lane; i++) {
    struct waiting_lane *earlier = &turns->line[i];
    if (earlier->overdue_at || !(earlier->kinds & kinds)) continue;
    if (!earlier->held_until) earlier->held_until = now + HOLD_MS;
    return earlier->held_until;
  }
  return 0;
}
