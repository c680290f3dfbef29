/*
 * Fair scheduling among shares: see share.h.
 */
#include "op/limit/share.h"

static struct lane_share share_key(struct ff_str lane_id, struct ff_str name) {
  return (struct lane_share){.lane_id = lane_id, .name = name.len ? name : TEXT_LIT("")};
}

enum ff_rc share_turn(struct tx *tx, struct ff_str lane_id, struct ff_str name, int64_t *turn) {
  struct lane_share key = share_key(lane_id, name);
  const struct lane_share *own = NULL;
  *turn = 0;
  TRY(tx_get_lane_share(tx, &key, &own));
  if (own) *turn = own->turn;
  return FF_OK;
}

static struct lane_share *edit(struct tx *tx, const struct lane_share *key,
                               const struct lane_share *read) {
  return read ? tx_edit_lane_share(tx, read) : tx_insert_lane_share(tx, key);
}

static int64_t step_of(const struct lane_share *s) {
  return SHARE_TURN / (s->weight ? s->weight : 1);
}

enum ff_rc share_joins(struct tx *tx, struct ff_str lane_id, struct ff_str name) {
  struct lane_share key = share_key(lane_id, name), rest_key = share_key(lane_id, TEXT_LIT(""));
  const struct lane_share *own = NULL, *rest = NULL;
  if (!name.len) return FF_OK;
  enum ff_rc rc = tx_get_lane_share(tx, &key, &own);
  TRY(tx_get_lane_share(tx, &rest_key, &rest));
  TRY(rc);
  if (own && own->queues) return FF_OK;
  if (!rest) rest = tx_insert_lane_share(tx, &rest_key); /* the lane tracks turns from now on */
  struct lane_share *s = edit(tx, &key, own);
  int64_t last = rest->latest + step_of(s) - 1; /* still ahead of the share that was served last */
  if (s->turn < last) s->turn = last;
  return FF_OK;
}

/* A share that was held back while others advanced gets only the rest of its current turn, so weights also apply among
 * such shares. Its next turn is a full one again. */
static int64_t turn_after(const struct lane_share *s, int64_t latest) {
  int64_t step = step_of(s), next = s->turn + step;
  bool same_turn = (next + step / 2) / SHARE_TURN == (s->turn + step / 2) / SHARE_TURN;
  if (s->turn >= latest || same_turn) return next;
  return s->weight > 1 ? (latest / SHARE_TURN + 1) * SHARE_TURN : latest + step;
}

enum ff_rc share_served(struct tx *tx, struct ff_str lane_id, struct ff_str name, int64_t *turn) {
  struct lane_share key = share_key(lane_id, name), rest_key = share_key(lane_id, TEXT_LIT(""));
  const struct lane_share *own = NULL, *rest = NULL;
  enum ff_rc rc = tx_get_lane_share(tx, &key, &own);
  TRY(tx_get_lane_share(tx, &rest_key, &rest));
  TRY(rc);
  if (!name.len && !rest) return FF_OK;
  int64_t began = own ? own->turn : 0;
  if (rest && rest->latest > began) began = rest->latest;
  struct lane_share *served = edit(tx, &key, own);
  served->turn = *turn = turn_after(served, began);
  if (!rest || rest->latest != began) edit(tx, &rest_key, name.len ? rest : served)->latest = began;
  return FF_OK;
}

enum ff_rc share_count_queues(struct tx *tx, struct ff_str lane_id, struct ff_str name,
                              int change) {
  struct lane_share key = share_key(lane_id, name);
  const struct lane_share *own = NULL;
  if (!name.len) return FF_OK;
  TRY(tx_get_lane_share(tx, &key, &own));
  if (change > 0) edit(tx, &key, own)->queues++;
  else if (own && own->queues <= 1 && !own->weight) tx_delete_lane_share(tx, own);
  else if (own && own->queues) tx_edit_lane_share(tx, own)->queues--;
  return FF_OK;
}
