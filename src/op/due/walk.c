/*
 * Merging the phases of the due index.
 */
#include "op/due/walk.h"

static bool has(uint32_t phases, unsigned phase) { return phases >> phase & 1; }

/* Most of the runs that one scan finds are in the same phase. */
static uint32_t share(uint32_t expect) { return expect / 4 + 1; }

static struct execution start(const struct execution *from, unsigned phase) {
  return (struct execution){.lifecycle_phase = (uint8_t)phase,
                            .next_due_at = from->next_due_at,
                            .partition = from->partition,
                            .id = from->id};
}

void declare_due(struct declare *d, uint32_t phases, const struct execution *from, bool after,
                 uint32_t expect) {
  for (unsigned i = 0; i < FF_lifecycle_phase_COUNT; i++) {
    struct execution at = start(from, i);
    if (has(phases, i)) declare_scan(d, INDEX_execution_due, &at, after, share(expect));
  }
}

void declare_due_until(struct declare *d, uint32_t phases, const struct execution *from, bool after,
                       int64_t until) {
  for (unsigned i = 0; i < FF_lifecycle_phase_COUNT; i++) {
    struct execution at = start(from, i);
    if (has(phases, i)) declare_scan_until(d, INDEX_execution_due, &at, after, until);
  }
}

enum ff_rc due_open(struct tx *tx, uint32_t phases, const struct execution *from, bool after,
                    uint32_t expect, struct due_walk *w) {
  enum ff_rc worst = FF_OK;
  *w = (struct due_walk){.phases = phases};
  for (unsigned i = 0; i < FF_lifecycle_phase_COUNT; i++) {
    struct execution at = start(from, i);
    if (!has(phases, i)) continue;
    enum ff_rc rc = tx_scan_open(tx, INDEX_execution_due, &at, after, share(expect), &w->scans[i]);
    if (rc != FF_OK && worst != FF_MISS) worst = rc;
  }
  return worst;
}

static bool comes_first(const struct execution *a, const struct execution *b) {
  if (a->next_due_at != b->next_due_at) return a->next_due_at < b->next_due_at;
  if (a->partition != b->partition) return a->partition < b->partition;
  return uuid_compare(a->id, b->id) < 0;
}

enum ff_rc due_next(struct due_walk *w, const struct execution **out) {
  const struct execution **first = NULL;
  enum ff_rc worst = FF_OK;
  for (unsigned i = 0; i < FF_lifecycle_phase_COUNT; i++) {
    const void *record = w->next[i];
    if (!has(w->phases, i)) continue;
    enum ff_rc rc = record ? FF_OK : tx_scan_next(&w->scans[i], &record);
    if (rc != FF_OK && worst != FF_MISS) worst = rc;
    w->next[i] = record;
    if (record && (!first || comes_first(record, *first))) first = &w->next[i];
  }
  *out = first ? *first : NULL;
  if (first) *first = NULL;
  return worst;
}
