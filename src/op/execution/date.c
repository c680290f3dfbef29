/*
 * Keeps absolute dates (`delay_until`, `deadline_at`, `timeout_at`) correct when the clock is set.
 *
 * Records hold the store's time, which doesn't follow the clock. Code that converts a date to store time therefore
 * flags the field as a date. When the clock is set, the engine scans for stale dates and adjusts them. Every state
 * change of a run also adjusts its dates, because the run may move to an index position that the scan has passed.
 */
#include "op/execution/execution.h"

/* A tolerance, because two processes measure a server's clock slightly differently. */
#define NEAR_MS 500

static int64_t ahead_ms(const struct tx *tx) { return tx_clock(tx, 0); }

bool execution_dates_are_stale(const struct tx *tx, const struct execution *x) {
  int64_t by = x->dates_ahead - ahead_ms(tx);
  return x->dates && (by > NEAR_MS || by < -NEAR_MS);
}

static void move(int64_t *at, int64_t by_ms) {
  if (!*at || *at == INT64_MAX) return;
  *at = add_saturating(*at, by_ms);
  if (*at < 1) *at = 1; /* 0 means unset */
}

void execution_move_dates(struct tx *tx, struct execution *x) {
  int64_t ahead = ahead_ms(tx);
  if (!execution_dates_are_stale(tx, x)) return;
  int64_t by_ms = x->dates_ahead - ahead;
  if (x->dates & DATE_DELAY) move(&x->delay_until, by_ms);
  if (x->dates & DATE_DEADLINE) move(&x->execution_deadline_at, by_ms);
  if (x->dates & DATE_EXPIRY) move(&x->start_by, by_ms);
  if (x->dates & DATE_SUSPENSION) move(&x->suspension_timeout_at, by_ms);
  x->dates_ahead = ahead;
}

void execution_add_date(struct tx *tx, struct execution *x, unsigned date) {
  x->dates &= (uint8_t)~date;
  execution_move_dates(tx, x);
  x->dates |= (uint8_t)date;
  x->dates_ahead = ahead_ms(tx);
}
