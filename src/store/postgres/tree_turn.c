/*
 * Makes an engine's writers take turns to claim from a large admission tree on a nearby database.
 *
 * Concurrent claims must each prefetch the other's runs too, which more than doubles the work. That pays off only while
 * the round trips take longer than the work. The turn is local to the process and expires, so it protects nothing.
 */
#include "base/os/wait.h"
#include "store/postgres/transaction.h"

enum { LARGE_ROWS = 200, COSTLY_ROUND_TRIPS = 4, COSTLY_FOR_US = 5000000, WAIT_US = 100000 };

static const struct record_scan *find_tree_request(const struct record_scan *scans,
                                                   uint32_t count) {
  for (uint32_t i = 0; i < count; i++)
    if (scans[i].subtrees || scans[i].reservation) return &scans[i];
  return NULL;
}

void postgres_tree_turn_take(struct postgres_session *c, const struct record_scan *scans,
                             uint32_t count) {
  struct postgres_store *s = c->store;
  if (c->in_transaction || !find_tree_request(scans, count)) return;
  int64_t now_us = clock_monotonic_us();
  if (now_us >= s->tree_costly_until_us) return;
  pthread_mutex_lock(&s->turn_lock);
  while (s->tree_turn && os_cond_wait_until(&s->turn_ended, &s->turn_lock, now_us + WAIT_US))
    continue;
  s->tree_turn = c;
  pthread_mutex_unlock(&s->turn_lock);
}

void postgres_tree_turn_end(struct postgres_session *c) {
  struct postgres_store *s = c->store;
  if (s->tree_turn != c) return;
  pthread_mutex_lock(&s->turn_lock);
  if (s->tree_turn == c) s->tree_turn = NULL;
  pthread_cond_broadcast(&s->turn_ended);
  pthread_mutex_unlock(&s->turn_lock);
}

/* A reservation is little work, so its duration stands for the round-trip time. */
void postgres_tree_measure(struct postgres_session *c, const struct record_scan *scans,
                           uint32_t count, int64_t took_us) {
  const struct record_scan *request = find_tree_request(scans, count);
  if (!request) return;
  if (request->reservation) {
    if (c->large_prefetch_us > COSTLY_ROUND_TRIPS * took_us)
      c->store->tree_costly_until_us = clock_monotonic_us() + COSTLY_FOR_US;
    return;
  }
  uint32_t rows = 0;
  for (uint32_t i = 0; i < request->subtrees->scan_count; i++)
    rows += request->subtrees->scans[i].count;
  c->large_prefetch_us = rows >= LARGE_ROWS ? took_us : 0;
}
