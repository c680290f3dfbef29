/*
 * See waiting_runs.h.
 */
#include "op/limit/waiting_runs.h"

#include "op/limit/queue.h"

enum { NODES_MAX = 256, PROBES_MAX = 32 };

static bool is_below_limit(const struct queue *node, struct ff_str name) {
  for (struct ff_str place = node->place, part; place_next(&place, &part);)
    if (part_is_limit(part) && text_equal(part_name(part), name)) return true;
  return false;
}

/* An empty node stays until a claim deletes it. */
static enum ff_rc node_has_run(struct tx *tx, const struct queue *node, bool *has) {
  struct tx_scan scan;
  const void *run = NULL;
  TRY(tx_scan_open(tx, INDEX_execution_queued, &(struct execution){.queue_id = node->id}, false, 1,
                   &scan));
  TRY(tx_scan_next(&scan, &run));
  *has = run != NULL;
  return FF_OK;
}

enum ff_rc limit_has_waiting_run(struct tx *tx, struct ff_str name, bool *has) {
  enum ff_rc worst = FF_OK;
  struct tx_scan scan;
  *has = false;
  TRY(tx_scan_open(tx, INDEX_walk_queue, &(struct queue){0}, false, NODES_MAX, &scan));
  for (uint32_t seen = 0, probes = 0; seen < NODES_MAX && probes < PROBES_MAX && !*has; seen++) {
    const void *node = NULL;
    TRY(tx_scan_next(&scan, &node));
    if (!node) return worst;
    if (!is_below_limit(node, name)) continue;
    probes++;
    tx_note(node_has_run(tx, node, has), &worst);
  }
  *has |= limit_base(name).len == name.len;
  return worst;
}
