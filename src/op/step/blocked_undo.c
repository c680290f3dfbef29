/*
 * See blocked_undo.h.
 */
#include "op/step/blocked_undo.h"

#include "base/lines.h"

enum { AGE_PER_DELAY = 10, DELAY_MAX_MS = 30000 };

enum ff_rc blocked_undo_find_blocker(struct tx *tx, const struct execution *x,
                                     const struct execution **blocker) {
  *blocker = NULL;
  if (x->lifecycle_phase == FF_lifecycle_phase_terminal) return FF_OK;
  for (struct ff_str rest = x->undo_waits, line; !*blocker && lines_next(&rest, &line);) {
    struct execution key = {.partition = x->partition};
    const struct execution *busy = NULL;
    if (!text_starts_with(line, BLOCKED_UNDO_PREFIX)) continue;
    TRY(uuid_parse_field(line_pair(line).value, "id", &key.id, NULL));
    enum ff_rc rc = tx_get_execution(tx, &key, &busy);
    if (rc == FF_UNREADABLE) continue;
    TRY(rc);
    if (busy && busy->lifecycle_phase != FF_lifecycle_phase_terminal) *blocker = busy;
  }
  return FF_OK;
}

enum ff_rc blocked_undo_back_off(struct tx *tx, const struct execution *x, uint64_t *delay_ms) {
  const struct execution *blocker = NULL;
  if (*delay_ms) TRY(blocked_undo_find_blocker(tx, x, &blocker));
  int64_t backoff_ms = (tx_now(tx) - x->created_at) / AGE_PER_DELAY;
  if (backoff_ms > DELAY_MAX_MS) backoff_ms = DELAY_MAX_MS;
  if (blocker && backoff_ms > 0 && (uint64_t)backoff_ms > *delay_ms)
    *delay_ms = (uint64_t)backoff_ms;
  return FF_OK;
}
