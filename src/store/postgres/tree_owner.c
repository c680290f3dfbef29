/*
 * Lets the only engine that uses the admission tree cache it, and write it without merging.
 *
 * Every commit that changes the tree draws a number from the sequence queue_version, while it holds the tree's lock in
 * shared mode. An engine that has drawn many consecutive numbers becomes the tree's owner. Ownership is only that
 * engine's assumption. Other engines don't know of an owner, and wait only for its commits. See
 * doc/internals/admission-tree.md.
 *
 * Rules:
 * - Each commit of an owner checks that no other number was drawn. If it changes the tree, it does so under the
 *   exclusive lock. A stale cache therefore causes a conflict.
 * - The owner's writers take turns, and only the writer with the turn may use the cache or end the turn.
 * - A batch is an owner or a sharer from its first use of the tree until it ends. Only a sharer merges.
 * - Any failed commit ends the ownership and clears the cache. Ownership also ends if a writer waits too long for its
 *   turn, or if the batches become too small.
 *
 * Costs: an owner saves loads and merges, but its batches on the tree can't overlap. Ownership therefore starts only
 * after WINDOW_COMMITS commits with an average of CHANGES_TO_START changes. Each short-lived ownership doubles that
 * number of commits, up to DOUBLINGS_MAX times. The cache is cleared when it gets too old or too large.
 */
#include "base/debug_invariant.h"
#include "base/os/wait.h"
#include "store/postgres/transaction.h"

enum {
  WINDOW_COMMITS = 16,
  /* In small batches, round trips cost more than merges do, so writers that take turns would be slower. */
  CHANGES_TO_START = 16,
  CHANGES_TO_CONTINUE = 8,
  /* An ownership that ends sooner doubles the number of commits before the next one. */
  WORTHWHILE_COMMITS = 128,
  DOUBLINGS_MAX = 7,
  /* A writer that has locked rows may be blocking the writer whose turn it is. */
  WAIT_WITH_LOCKS_US = 100000,
  WAIT_US = 1000000,
  CACHE_LIFE_US = 10000000 /* bounds how long a manual change to the tables goes unnoticed */
};

/* ---- the state; turn_lock is held ---- */

static void begin_window(struct postgres_tree *tree) { tree->commits = tree->changes = 0; }

static void set_owned(struct postgres_store *s, bool owned) {
  struct postgres_tree *tree = &s->tree;
  if (tree->owned == owned) return;
  if (owned) tree->owned_commits = 0;
  else if (tree->owned_commits >= WORTHWHILE_COMMITS) tree->doublings = 0;
  else if (tree->doublings < DOUBLINGS_MAX) tree->doublings++;
  tree->owned = owned;
  s->base.traits.merges = !owned;
  begin_window(tree);
  pthread_cond_broadcast(&s->turn_ended);
}

static void clear_cache(struct postgres_tree *tree) {
  tree_cache_fini(&tree->cache);
  tree_cache_init(&tree->cache);
  tree->cleared_us = clock_monotonic_us();
}

static void end_turn(struct postgres_store *s, bool stays_owned) {
  DEBUG_INVARIANT(s->tree.turn_taken);
  if (!stays_owned) set_owned(s, false);
  if (!s->tree.owned) clear_cache(&s->tree);
  s->tree.turn_taken = false;
  pthread_cond_broadcast(&s->turn_ended);
}

/* ---- loading ---- */

/* A batch keeps its role, because its earlier reads were made in that role. */
static void choose_role(struct postgres_session *c) {
  struct postgres_store *s = c->store;
  struct postgres_tree *tree = &s->tree;
  if (c->tree.role != TREE_UNUSED) return;
  int64_t now_us = clock_monotonic_us();
  int64_t deadline_us = now_us + (c->in_transaction ? WAIT_WITH_LOCKS_US : WAIT_US);
  pthread_mutex_lock(&s->turn_lock);
  while (tree->owned && tree->turn_taken)
    if (!os_cond_wait_until(&s->turn_ended, &s->turn_lock, deadline_us)) set_owned(s, false);
  c->tree.role = tree->owned ? TREE_OWNER : TREE_SHARER;
  tree->turn_taken |= tree->owned;
  pthread_mutex_unlock(&s->turn_lock);
  if (c->tree.role == TREE_OWNER && (now_us - tree->cleared_us > CACHE_LIFE_US ||
                                     tree_cache_bytes(&tree->cache) > TREE_CACHE_MAX_BYTES))
    clear_cache(tree);
}

struct tree_cache *postgres_tree_before_fetch(struct postgres_session *c,
                                              const struct record_get *gets, uint32_t get_count,
                                              const struct record_scan *scans,
                                              uint32_t scan_count) {
  if (!c->recalls) return NULL;
  for (uint32_t i = 0; i < get_count; i++)
    if (record_is_of_admission(gets[i].kind)) choose_role(c);
  for (uint32_t i = 0; i < scan_count; i++)
    if (record_is_of_admission(index_infos[scans[i].index].kind) ||
        scans[i].index == INDEX_execution_queued)
      choose_role(c);
  return c->tree.role == TREE_OWNER ? &c->store->tree.cache : NULL;
}

/* ---- committing ---- */

static uint32_t count_tree_writes(const struct record_changes *changes) {
  uint32_t count = 0;
  for (uint32_t i = 0; i < changes->write_count; i++)
    count += record_is_of_admission(changes->writes[i].record_kind);
  return count;
}

static bool changes_queued_run(struct postgres_session *c, const struct record_write *w) {
  const struct execution *run = w->record;
  if (w->record_kind != RECORD_KIND_execution) return false;
  if (index_matches(INDEX_execution_queued, run)) return true;
  if (w->kind == RECORD_INSERT) return false;
  const void *before = postgres_seen(c, run, w->base_version);
  return before ? index_matches(INDEX_execution_queued, before) : run->place.len || run->generation;
}

static bool changes_tree(struct postgres_session *c, const struct record_changes *changes) {
  bool found = changes->merge_count || count_tree_writes(changes);
  for (uint32_t i = 0; i < changes->write_count && !found; i++)
    found = changes_queued_run(c, &changes->writes[i]);
  return found;
}

bool postgres_tree_before_apply(struct postgres_session *c, const struct store_group *groups,
                                uint32_t count) {
  struct postgres_store *s = c->store;
  for (uint32_t i = 0; i < count; i++) c->tree.changes |= changes_tree(c, &groups[i].changes);
  if (!c->recalls || !c->tree.changes || c->queues) return true;
  choose_role(c);
  if (c->tree.role == TREE_OWNER) return !groups->changes.merge_count;
  if (count_tree_writes(&groups->changes)) return false;
  pthread_mutex_lock(&s->turn_lock);
  c->tree.merging = !s->tree.owned;
  s->tree.merging += c->tree.merging;
  pthread_mutex_unlock(&s->turn_lock);
  return c->tree.merging;
}

/* An arriving run writes a node only to conflict with concurrent claims, which the version does too. */
static bool is_unchanged_node(struct postgres_session *c, const struct record_write *w) {
  struct record_get old = {.kind = RECORD_KIND_queue, .key = w->record};
  return w->record_kind == old.kind && w->kind == RECORD_UPDATE &&
         tree_cache_get(&c->store->tree.cache, &old, &c->scratch) && old.record &&
         record_equal(old.kind, old.record, w->record);
}

/* A frozen engine may have reserved one of the runs. The commit then fails instead of waiting, and the repeated claim
 * skips that run. */
static void lock_queued_runs(struct postgres_session *c, const struct record_changes *changes) {
  struct postgres_named *runs =
      ARENA_ARRAY(&c->scratch, struct postgres_named, changes->write_count + 1);
  uint32_t count = 0;
  for (uint32_t i = 0; i < changes->write_count; i++) {
    const struct record_write *w = &changes->writes[i];
    if (w->kind == RECORD_UPDATE && changes_queued_run(c, w))
      runs[count++] = (struct postgres_named){w->record, w->base_version};
  }
  if (count) postgres_pipe_named(c, POSTGRES_PROVE_FREE, RECORD_KIND_execution, runs, count);
}

struct record_changes postgres_tree_take_writes(struct postgres_session *c,
                                                struct record_changes *changes) {
  struct record_changes taken = {0};
  if (c->tree.role != TREE_OWNER) return taken;
  lock_queued_runs(c, changes);
  uint32_t count = changes->write_count;
  struct record_write *tree = ARENA_ARRAY(&c->scratch, struct record_write, count + 1);
  struct record_write *others = ARENA_ARRAY(&c->scratch, struct record_write, count + 1);
  changes->write_count = 0;
  for (uint32_t i = 0; i < count; i++) {
    const struct record_write *w = &changes->writes[i];
    if (is_unchanged_node(c, w)) continue;
    tree_cache_add_write(&c->store->tree.cache, w); /* it is cleared if the commit fails */
    if (record_is_of_admission(w->record_kind)) tree[taken.write_count++] = *w;
    else others[changes->write_count++] = *w;
  }
  changes->writes = others;
  taken.writes = tree;
  return taken;
}

void postgres_tree_add_version(struct postgres_session *c) {
  if (c->tree.role != TREE_OWNER) {
    if (c->tree.changes)
      c->tree.entry = postgres_pipe_add(c, POSTGRES_ST_FIXED(POSTGRES_TREE_ADVANCE), NULL, 0);
    return;
  }
  const struct postgres_tree *tree = &c->store->tree;
  /* After a failover, the same number can stand for an earlier state. */
  struct postgres_param version =
      postgres_param_i64(c, tree->history == c->store->history ? tree->version : -1);
  unsigned which = c->tree.changes ? POSTGRES_TREE_ADVANCE_OWNED : POSTGRES_TREE_VERIFY;
  (void)postgres_pipe_add(c, POSTGRES_ST_FIXED(which), &version, 1);
  c->tree.sent = true;
}

void postgres_tree_read_version(struct postgres_session *c) {
  if (c->tree.merging)
    c->tree.drawn = postgres_get_i64(PQgetvalue(postgres_pipe_result(c, c->tree.entry), 0, 0));
}

/* ---- starting and ending the ownership ---- */

/* Whether this engine alone has made the recent changes. Its unfinished commits may have drawn numbers too. */
static bool deserves_ownership(struct postgres_tree *tree, int64_t drawn, uint32_t changes) {
  if (drawn < tree->window_start - WINDOW_COMMITS ||
      drawn > tree->window_start + tree->commits + tree->merging)
    begin_window(tree);
  if (!tree->commits) tree->window_start = drawn;
  tree->changes += changes;
  if (++tree->commits < (uint32_t)WINDOW_COMMITS << tree->doublings) return false;
  bool is_busy = tree->changes >= CHANGES_TO_START * tree->commits;
  begin_window(tree);
  return is_busy;
}

/* The exclusive lock proves that every commit with a lower number has finished. */
static bool draw_first_version(struct postgres_session *c) {
  struct postgres_tree *tree = &c->store->tree;
  if (!c->conn) return false;
  tree->history = postgres_link(c->conn)->history;
  postgres_pipe_begin(c);
  uint32_t entry = postgres_pipe_add(c, POSTGRES_ST_FIXED(POSTGRES_TREE_START), NULL, 0);
  bool ok = postgres_pipe_run(c), drawn = ok && PQntuples(postgres_pipe_result(c, entry));
  if (drawn) tree->version = postgres_get_i64(PQgetvalue(postgres_pipe_result(c, entry), 0, 0));
  postgres_pipe_clear(c);
  if (!ok) postgres_session_drop(c);
  return drawn;
}

static void end_merge(struct postgres_session *c, const struct record_changes *applied) {
  struct postgres_store *s = c->store;
  struct postgres_tree *tree = &s->tree;
  DEBUG_INVARIANT(c->tree.role == TREE_SHARER && tree->merging > 0);
  tree->merging--;
  if (tree->owned) pthread_cond_broadcast(&s->turn_ended);
  if (!applied || tree->owned || tree->turn_taken ||
      !deserves_ownership(tree, c->tree.drawn, applied->merge_count))
    return;
  set_owned(s, true);
  tree->turn_taken = true;
  int64_t deadline_us = clock_monotonic_us() + WAIT_WITH_LOCKS_US;
  while (tree->merging && os_cond_wait_until(&s->turn_ended, &s->turn_lock, deadline_us)) continue;
  pthread_mutex_unlock(&s->turn_lock);
  bool started = draw_first_version(c);
  pthread_mutex_lock(&s->turn_lock);
  end_turn(s, started);
}

/* Returns whether the batches are still large enough. */
static bool count_owned_commit(struct postgres_tree *tree, const struct record_changes *changes) {
  tree->version++;
  tree->owned_commits++;
  tree->changes += count_tree_writes(changes);
  if (++tree->commits < WORTHWHILE_COMMITS) return true;
  bool is_busy = tree->changes >= CHANGES_TO_CONTINUE * tree->commits;
  begin_window(tree);
  return is_busy;
}

void postgres_tree_end_batch(struct postgres_session *c, const struct record_changes *applied) {
  struct postgres_store *s = c->store;
  if (c->tree.merging || c->tree.role == TREE_OWNER) {
    pthread_mutex_lock(&s->turn_lock);
    if (c->tree.merging) end_merge(c, applied);
    else if (!applied) end_turn(s, !c->tree.sent);
    else end_turn(s, !c->tree.changes || count_owned_commit(&s->tree, applied));
    pthread_mutex_unlock(&s->turn_lock);
  }
  c->tree = (struct postgres_tree_use){.role = TREE_UNUSED};
}
