/*
 * The list of rows that a transaction has locked, which lets it lock more rows without a deadlock.
 *
 * A batch loads in several rounds, and doesn't know in advance which rows it needs. Each entry of session.held is a
 * record as it was loaded. A "head" is a run that a claim's scan or reservation has locked.
 *
 * Rules:
 * - Rows are locked in one order: other records by kind and key, and then executions. A transaction never waits for a
 *   row while it holds a later one.
 * - Only the first load can wait in that order, so later loads take only free rows. If a row is taken, a new
 *   transaction waits for the old and new rows together, in order. The batch continues only if the old rows still have
 *   their versions.
 * - Heads are an exception, and are taken only if they are free. Only a call that names a waiting run by its ID ever
 *   waits for one.
 * - A scan, even an empty one, can lock rows that it doesn't return, such as a run that another engine has just claimed
 *   and will soon update. The new transaction therefore locks the heads by key, and doesn't repeat the scan.
 * - Engines lock nothing in the admission tree until they commit (admission.sql). Imports instead take one lock on the
 *   whole tree, before any row.
 *
 * Costs: an entry points to the loaded record, so tracking copies no rows and sends nothing. A restart adds a ROLLBACK,
 * a BEGIN and one statement for all heads to the pipeline, and loads the other held rows again.
 */
#include "store/postgres/transaction.h"

struct held {
  enum record_kind kind;
  bool head;
  const void *record;
};

static const struct held *held_at(const struct postgres_session *c, uint32_t i) {
  return (const struct held *)(const void *)c->held.ptr + i;
}

static void add(struct postgres_session *c, enum record_kind kind, bool head, const void *record) {
  struct held h = {kind, head, record};
  buffer_append(&c->held, &h, sizeof h);
  c->held_count++;
}

void postgres_held_none(struct postgres_session *c) {
  postgres_early_end(c);
  buffer_clear(&c->held);
  c->held_count = 0;
  c->held_unseen = false;
  c->queues = false;
}

void postgres_held_add(struct postgres_session *c, const struct record_get *gets, const bool *known,
                       uint32_t get_count, const struct record_scan *scans, uint32_t scan_count) {
  for (uint32_t i = 0; i < get_count; i++)
    if (!known[i] && gets[i].record && postgres_layout(gets[i].kind)->locks)
      add(c, gets[i].kind, false, gets[i].record);
  for (uint32_t i = 0; i < scan_count; i++)
    for (uint32_t k = 0; k < scans[i].count && postgres_gives_work(scans[i].index); k++)
      add(c, RECORD_KIND_execution, true, scans[i].records[k]);
  for (uint32_t i = 0; i < scan_count; i++) {
    const struct record_reservation *r = scans[i].reservation;
    for (uint32_t k = 0; r && k < r->count; k++)
      if (r->reserved[k]) add(c, RECORD_KIND_execution, true, r->candidates[k]);
  }
}

void postgres_held_restart(struct postgres_session *c, bool queues) {
  INVARIANT(c->held.len == c->held_count * sizeof(struct held));
  struct postgres_named *heads = ARENA_ARRAY(&c->scratch, struct postgres_named, c->held_count + 1);
  uint32_t count = 0;
  for (uint32_t i = 0; i < c->held_count; i++) {
    const struct held *h = held_at(c, i);
    if (!h->head) continue;
    heads[count++] =
        (struct postgres_named){h->record, ((const struct record_head *)h->record)->version};
  }
  postgres_early_end(c);
  (void)postgres_pipe_add(c, POSTGRES_ST_FIXED(POSTGRES_ROLLBACK), NULL, 0);
  (void)postgres_pipe_add(c, POSTGRES_ST_FIXED(POSTGRES_BEGIN), NULL, 0);
  if (queues) (void)postgres_pipe_add(c, POSTGRES_ST_FIXED(POSTGRES_LOCK_QUEUES), NULL, 0);
  if (count) postgres_pipe_named(c, POSTGRES_PROVE_FREE, RECORD_KIND_execution, heads, count);
}

uint32_t postgres_held_ask(const struct postgres_session *c, struct record_get *gets) {
  uint32_t count = 0;
  for (uint32_t i = 0; i < c->held_count; i++) {
    const struct held *h = held_at(c, i);
    if (!h->head) gets[count++] = (struct record_get){.kind = h->kind, .key = h->record};
  }
  return count;
}

bool postgres_held_same(const struct record_get *gets, uint32_t count) {
  for (uint32_t i = 0; i < count; i++) {
    const struct record_head *before = gets[i].key, *now = gets[i].record;
    if (!now || now->version != before->version) return false;
  }
  return true;
}
