/*
 * A queue_walk searches the admission tree of a lane (op/limit/queue.h) for the first run whose limits all have
 * capacity. It lives in the arena of one operation. A node of the tree is a `struct queue`, and a `struct branch` holds
 * the walk's knowledge of a node. The caller adds one root for each requirement set, and then alternates between
 * queue_walk_first and taking, skipping or closing the run that was found.
 *
 * Rules:
 * - A node's stored rank is a lower bound on the ranks of its runs. The walk therefore opens children in rank order,
 *   and stops at the first child that can't beat the best run so far.
 * - Following `best` from the root leads to the branch with the first run, whose `best` is itself. The caller may take,
 *   skip or close a run only after the walk has returned one.
 * - The walk saves its findings in the claim's commit. It closes a node whose limit is full, deletes an empty node,
 *   marks a node as idle if none of its runs can be claimed, and corrects ranks that are too early.
 * - If the walk has skipped something below a node (`later`), it neither corrects that node's rank nor marks it as
 *   idle, because that would hide the skipped runs from later claims.
 * - Limit records are updated after the operation, so `let_in` counts the slots that the operation has already taken.
 *
 * Costs: opening a node takes two index scans and a read of its limit or share. Closed and idle nodes are not opened,
 * so the number of runs that they hold back doesn't matter. A walk opens at most LOOKED_MAX nodes, plus an allowance
 * for each root and for runs that were requeued or taken by other claims. It then sets `cut` and returns no run, and
 * the next claim benefits from the saved findings.
 */
#include "op/claim/queue_walk.h"

#include "base/debug_invariant.h"
#include "op/budget/budget.h"
#include "op/claim/candidate_head.h"
#include "op/claim/name_table.h"
#include "op/tx/contention.h"
#include "op/limit/capacity.h"
#include "op/limit/queue_budget.h"
#include "op/limit/share.h"
#include "op/limit/turns.h"
#include "op/tx/vec.h"

enum {
  INSIDE_EXPECTED = 4,
  FORESEEN_MIN = 1,
  LOOKED_MAX = 512, /* nodes that a walk may open, besides one path for each requirement set */
  FORESEEN_MAX = 2 * LOOKED_MAX,
  TIES_LOOKED_MAX = LOOKED_MAX / 2, /* after so many nodes, ties between tasks stay unresolved */
  WANTED_MAX = 32
};

struct share_place {
  struct ff_str name;
  int64_t turn;
  struct share_place *next;
};

/* The walk's view of one node. */
struct branch {
  struct branch *next;        /* its next sibling */
  const struct queue *row;    /* NULL for the root of a requirement set or of the whole walk */
  struct share_place *share;  /* the share of its runs, if they all have the same one */
  struct candidate_head work; /* the runs that wait directly in this node */
  struct tx_scan inside;      /* its child nodes; shut nodes come last */
  const struct queue **given; /* instead of `inside`: see queue_walk_add_nodes */
  uint32_t given_count, given_seen;
  const struct queue *unseen; /* the next child that has not been opened */
  struct branch *seen;        /* the opened children that have a run to offer */
  struct branch
      *best; /* the child with the first run, or this branch itself; NULL if there is no run */
  struct queue_rank rank; /* the rank of that run */
  struct uuid id;
  bool scans, all_seen, keeps, gone, closed, listed;
  bool one_share,
      known; /* with one share, `best` stays valid until it is taken; with several, any turn changes it */
  bool later; /* the walk has skipped runs that this claim or another may soon be able to take */
};

/* ---- shares, and the slots that this operation has taken ---- */

static enum ff_rc share_find(struct queue_walk *w, struct ff_str name, struct share_place **out) {
  if (w->peer) w = w->peer;
  struct share_place *s = w->shares;
  while (s && !text_equal(s->name, name)) s = s->next;
  *out = s;
  if (s) return FF_OK;
  int64_t turn;
  TRY(share_turn(w->tx, w->lane_id, name, &turn));
  *out = s = ARENA_NEW(tx_arena(w->tx), struct share_place);
  *s = (struct share_place){name, turn, w->shares};
  w->shares = s;
  return FF_OK;
}

static struct let_in *let_in_of(struct queue_walk *w, struct ff_str name, bool make) {
  struct let_in *l = *w->let_in;
  while (l && !text_equal(l->name, name)) l = l->next;
  if (l || !make) return l;
  l = ARENA_NEW(tx_arena(w->tx), struct let_in);
  *l = (struct let_in){.name = name, .next = *w->let_in};
  return *w->let_in = l;
}

static int64_t party_of(const struct queue_walk *w) {
  return party_of_queue(w->queue.len ? w->queue : w->lane_id);
}

static bool yields(const struct queue_walk *w) {
  return w->yields_turns || config_is_shard(tx_config(w->tx));
}

static struct limit_want wants_now(struct queue_walk *w, const struct queue *q) {
  struct limit_want want = queue_wants(q);
  struct ff_str name = part_name(queue_name(q));
  const struct let_in *l = let_in_of(w, name, false);
  want.party = party_of(w);
  want.yields = yields(w);
  if (l) {
    want.running = l->taken.running;
    want.open = l->taken.open;
    want.started = l->taken.started;
  }
  return want;
}

static enum ff_rc check_limit(struct queue_walk *w, const struct queue *q, int64_t *free_at) {
  struct limit_want want = wants_now(w, q);
  return limit_ask(w->tx, part_name(queue_name(q)), &want, free_at);
}

/* ---- opening ---- */

static enum ff_rc scans_open(struct queue_walk *w, struct branch *b, struct uuid id) {
  struct execution work = {.queue_id = id};
  struct queue inside = {.around = id};
  enum ff_rc worst = FF_OK;
  b->id = id;
  b->scans = true;
  if (b->row)
    tx_note(tx_scan_open(w->tx, INDEX_execution_queued, &work, false, w->expect, &b->work.scan),
            &worst);
  tx_note(tx_scan_open(w->tx, INDEX_queue_inside, &inside, false, INSIDE_EXPECTED, &b->inside),
          &worst);
  return worst;
}

/* Requests all records that the branch needs in one round. */
static enum ff_rc branch_open(struct queue_walk *w, const struct branch *around,
                              const struct queue *row, struct branch **out) {
  struct branch *b = ARENA_NEW(tx_arena(w->tx), struct branch);
  struct ff_str name = queue_name(row);
  enum ff_rc worst = FF_OK;
  int64_t free_at = 0;
  *out = b;
  w->looked++;
  b->row = row;
  b->share = around->share;
  b->one_share = place_has_one_share(row->place);
  if (part_is_share(name)) tx_note(share_find(w, part_name(name), &b->share), &worst);
  else if (part_is_limit(name)) tx_note(check_limit(w, row, &free_at), &worst);
  if (!free_at) tx_note(scans_open(w, b, row->id), &worst); /* a full node is closed unread */
  return worst;
}

void queue_walk_new(struct queue_walk *w, struct tx *tx, struct ff_str lane_id, uint32_t expect,
                    struct let_in **let_in) {
  /* Expect one more run, because the first run that remains determines the node's rank. */
  *w = (struct queue_walk){.tx = tx, .lane_id = lane_id, .expect = expect + 1, .let_in = let_in};
  w->root = ARENA_NEW(tx_arena(tx), struct branch);
}

void queue_walk_only(struct queue_walk *w, struct ff_strs kinds) {
  struct arena *arena = tx_arena(w->tx);
  struct ff_str *parts = ARENA_ARRAY(arena, struct ff_str, kinds.count);
  for (size_t i = 0; i < kinds.count; i++) parts[i] = part_of_kind(kinds.items[i], arena);
  w->kinds = arena_copy(arena, &(struct ff_strs){parts, kinds.count}, sizeof kinds);
}

enum ff_rc queue_walk_add(struct queue_walk *w, struct ff_str required) {
  struct branch *b = ARENA_NEW(tx_arena(w->tx), struct branch);
  enum ff_rc rc = share_find(w, TEXT_LIT(""), &b->share);
  b->next = w->root->seen;
  w->root->seen = b;
  w->requirements++;
  enum ff_rc worst = scans_open(w, b, queue_root(tx_arena(w->tx), w->lane_id, required));
  tx_note(rc, &worst);
  return worst;
}

enum ff_rc queue_walk_add_nodes(struct queue_walk *w, const struct queue **nodes, uint32_t count) {
  struct branch *b = ARENA_NEW(tx_arena(w->tx), struct branch);
  *b = (struct branch){.next = w->root->seen, .given = nodes, .given_count = count, .scans = true};
  w->root->seen = b;
  w->requirements++;
  return share_find(w, TEXT_LIT(""), &b->share);
}

/* ---- saving the findings ---- */

/* Also updates the descendants on the path to the first run. An arriving run stops climbing at the first node whose
 * rank is early enough, so no node's rank may be earlier than its parent's. */
static void rank_write(struct queue_walk *w, struct branch *b) {
  if (b->later) return; /* the skipped runs may rank earlier */
  for (struct branch *in = b;; in = in->best) {
    struct queue_rank rank = queue_rank_at(in->row->place, b->rank);
    if (queue_rank_before(queue_rank_of(in->row), rank)) {
      struct queue *q = tx_edit_queue(w->tx, in->row);
      q->turn = rank.turn;
      q->priority = rank.priority;
      q->created_at = rank.created_at;
      in->row = q;
    }
    if (in->best == in) return;
  }
}

static void close_by(struct queue_walk *w, struct branch *b, struct ff_str name) {
  struct queue *q = tx_edit_queue(w->tx, b->row);
  q->closed_by = name;
  q->closed_at = tx_now(w->tx);
  q->shut = b->closed = 1;
}

static enum ff_rc close_full(struct queue_walk *w, struct branch *b, int64_t free_at) {
  struct ff_str name = part_name(queue_name(b->row));
  struct limit_want want = wants_now(w, b->row);
  TRY(queue_request_inner_permits(w->tx, b->row));
  close_by(w, b, name);
  return limit_closes(w->tx, name, &want, free_at);
}

/* Deletes an empty node. A node whose runs can't be claimed now is marked as idle. */
static enum ff_rc close_idle(struct queue_walk *w, struct branch *b) {
  if (b->later) return FF_OK;
  b->gone = b->work.ended && !b->work.passed && !b->keeps;
  struct ff_str part = queue_name(b->row);
  if (part_is_limit(part)) {
    TRY(capacity_note_unused(w->tx, part_name(part), !b->gone));
    if (b->gone) TRY(turns_leave(w->tx, part_name(part), party_of(w)));
  }
  if (b->gone) return queue_remove(w->tx, b->row);
  struct queue *q = tx_edit_queue(w->tx, b->row);
  q->idle = q->shut = 1;
  return FF_OK;
}

/* ---- searching ---- */

/* Reads the current turn, because a share's turn can advance while a branch's `best` is cached. */
static int64_t turn_of(const struct branch *b) {
  while (b->best != b) b = b->best;
  return b->share->turn;
}

static bool is_of_named_queue(const struct branch *b) {
  return b->row && part_is_task_in_queue(b->row->place);
}

/* Whether `a` is the node of a task, and its sibling has runs whose paths omit the task (task_nodes.h). */
static bool is_one_level_higher(const struct queue *a, const struct queue *sibling) {
  return a && sibling && part_is_task_in_queue(a->place) && !part_is_kind(sibling->place);
}

/* Orders runs of equal rank by their paths without the task, and then as if they were in one node. */
static bool wins_tie(const struct branch *a, const struct branch *b) {
  if (is_one_level_higher(a->row, b->row)) a = a->best;
  else if (is_one_level_higher(b->row, a->row)) b = b->best;
  else if (!is_of_named_queue(a) || !is_of_named_queue(b)) return false;
  for (;; a = a->best, b = b->best) {
    int order = memcmp(a->id.b, b->id.b, QUEUE_ID_PATH_BYTES);
    if (order) return order < 0;
    if (a->best == a && b->best == b) return candidate_runs_before(a->work.next, b->work.next);
    if (a->best == a || b->best == b) return a->best == a;
  }
}

static void prefer(struct branch *b, struct branch *in) {
  in->rank.turn = turn_of(in);
  b->later |= in->later;
  if (b->best && !queue_rank_before(in->rank, b->rank) &&
      (b->best == b || queue_rank_before(b->rank, in->rank) || !wins_tie(in, b->best)))
    return;
  b->best = in;
  b->rank = in->rank;
}

/* A claim for certain tasks skips the top-level nodes of all other runs. */
static bool is_for(const struct queue_walk *w, const struct queue *q) {
  if ((!w->kinds && !w->tasks) || place_around(q->place).len) return true;
  if (w->tasks)
    return !part_is_kind(q->place) ||
           name_table_find(*w->tasks, part_task_hash(q->place)) != NAME_ABSENT;
  for (size_t i = 0; i < w->kinds->count && part_is_kind(q->place); i++) {
    struct ff_str task = w->kinds->items[i]; /* a handler's part continues with its queue */
    if (q->place.len >= task.len && text_equal(text_of(q->place.ptr, task.len), task)) return true;
  }
  return false;
}

/* Whether the walk continues without something below `b` that is not loaded. */
static bool skips_missing(const struct queue_walk *w, struct branch *b, enum ff_rc rc) {
  bool skips = rc == FF_MISS && w->loaded_only;
  b->later |= skips;
  return skips;
}

static enum ff_rc next_unseen(struct queue_walk *w, struct branch *b) {
  b->unseen = b->given_seen < b->given_count ? b->given[b->given_seen++] : NULL;
  while (!b->given && !b->all_seen && !b->unseen) {
    const void *record = NULL;
    enum ff_rc rc = tx_scan_next(&b->inside, &record);
    if (!skips_missing(w, b, rc)) TRY(rc);
    const struct queue *q = record;
    b->all_seen = !q || q->shut;
    b->keeps |= q && q->shut;
    if (!b->all_seen && is_for(w, q)) b->unseen = q;
  }
  return FF_OK;
}

static enum ff_rc search_branch(struct queue_walk *w, struct branch *b);

/* There is a branch for each requirement set, and all request their missing records in the same round. */
static enum ff_rc search_seen(struct queue_walk *w, struct branch *b) {
  enum ff_rc worst = FF_OK;
  for (struct branch **at = &b->seen; *at;) {
    struct branch *in = *at;
    tx_note(search_branch(w, in), &worst);
    if (worst == FF_OK && in->best) prefer(b, in);
    if (worst != FF_OK || in->best || !in->row) {
      at = &in->next;
      continue;
    }
    b->keeps |= !in->gone;
    b->later |= in->later;
    *at = in->next;
  }
  return worst;
}

static bool may_come_first(const struct queue_walk *w, const struct queue *q,
                           const struct branch *b) {
  if (!b->best) return true;
  struct queue_rank best = queue_rank_at(q->place, b->rank);
  if (queue_rank_before(queue_rank_of(q), best)) return true;
  bool is_tied = !queue_rank_before(best, queue_rank_of(q)) && b->best != b;
  if (!is_tied || w->looked >= TIES_LOOKED_MAX) return false;
  if (is_one_level_higher(q, b->best->row) || is_one_level_higher(b->best->row, q)) return true;
  return part_is_task_in_queue(q->place) &&
         memcmp(q->id.b, b->best->id.b, QUEUE_ID_PATH_BYTES) <= 0;
}

/* Opens more children while the next one may have an earlier run than the best so far. */
static enum ff_rc search_unseen(struct queue_walk *w, struct branch *b) {
  while (b->unseen && may_come_first(w, b->unseen, b)) {
    struct branch *in;
    uint32_t ways = w->requirements + w->taken_by_others + w->paused_nodes;
    if (w->looked >= LOOKED_MAX + w->requeued + ways * PLACE_PARTS_MAX) {
      w->cut = b->later = true;
      break;
    }
    if (w->stored_only && !tx_node_is_stored(w->tx, b->unseen)) {
      b->later = true;
      break;
    }
    enum ff_rc rc = branch_open(w, b, b->unseen, &in);
    if (!skips_missing(w, b, rc)) TRY(rc == FF_OK ? search_branch(w, in) : rc);
    b->keeps |= !in->best && !in->gone;
    b->later |= in->later;
    if (in->best) {
      in->next = b->seen;
      b->seen = in;
      prefer(b, in);
    }
    TRY(next_unseen(w, b));
  }
  return FF_OK;
}

static enum ff_rc search_own_runs(struct queue_walk *w, struct branch *b) {
  if (!b->row) return FF_OK;
  enum ff_rc rc = candidate_head_fill(w->tx, &b->work);
  if (!skips_missing(w, b, rc)) TRY(rc);
  const struct execution *x = b->work.next;
  if (!x) return FF_OK;
  b->best = b;
  b->rank = (struct queue_rank){b->share->turn, x->priority, execution_rank_time(x)};
  return FF_OK;
}

static enum ff_rc search_inside(struct queue_walk *w, struct branch *b) {
  if (b->scans && !b->unseen) TRY(next_unseen(w, b));
  TRY(search_own_runs(w, b));
  TRY(search_seen(w, b));
  return search_unseen(w, b);
}

/* Finds the branch's first run that can be claimed now. If there is no time for another load, it
 * cuts the walk short. */
static enum ff_rc search_branch(struct queue_walk *w, struct branch *b) {
  int64_t free_at = 0;
  if (b->known) return FF_OK;
  b->known = b->one_share;
  b->best = NULL;
  if (b->closed) return FF_OK;
  if (b->row && part_is_limit(queue_name(b->row))) TRY(check_limit(w, b->row, &free_at));
  if (free_at) return close_full(w, b, free_at);
  enum ff_rc rc = search_inside(w, b);
  if (rc == FF_MISS && tx_hurried(w->tx)) w->cut = b->later = true;
  else TRY(rc);
  for (struct branch *in = b->seen; in; in = in->next)
    if (in->row && in->best && in != b->best) rank_write(w, in);
  return b->best || !b->row ? FF_OK : close_idle(w, b);
}

static void foresee_node(struct queue_walk *w, const struct queue *q, uint32_t *left);

/* Called before FF_MISS is returned. Prefetches the records that a search below `id` will read, as deep as the nodes
 * are loaded, so that the number of rounds doesn't grow with the number of empty nodes. */
static void foresee(struct queue_walk *w, struct uuid id, uint32_t *left) {
  struct queue from = {.around = id};
  struct execution work = {.queue_id = id};
  struct tx_scan scan;
  enum ff_rc rc = tx_scan_open(w->tx, INDEX_execution_queued, &work, false, w->expect, &scan);
  const struct execution *x = rc == FF_OK ? tx_scan_next_loaded(&scan) : NULL;
  for (uint32_t n = 0; x && n < WANTED_MAX; n++, x = tx_scan_next_loaded(&scan))
    w->want(w->user, x);
  if (tx_scan_open(w->tx, INDEX_queue_inside, &from, false, INSIDE_EXPECTED, &scan) != FF_OK)
    return;
  for (const struct queue *q; *left && (q = tx_scan_next_loaded(&scan)) && !q->shut;)
    if (is_for(w, q)) foresee_node(w, q, left);
}

static void foresee_node(struct queue_walk *w, const struct queue *q, uint32_t *left) {
  struct ff_str name = queue_name(q);
  struct share_place *ignored;
  int64_t free_at;
  --*left;
  if (part_is_share(name)) (void)!share_find(w, part_name(name), &ignored);
  else if (part_is_limit(name) && check_limit(w, q, &free_at) == FF_OK && free_at) return;
  foresee(w, q->id, left);
}

/* Prefetches for all claims of the batch. Typically half of its operations are claims, and each opens two nested nodes.
 * A walk that has opened many nodes without success is likely to open as many again. */
void queue_walk_foresee(struct queue_walk *w) {
  uint32_t left = FORESEEN_MIN + tx_company(w->tx) + 2 * w->looked;
  if (left > FORESEEN_MAX) left = FORESEEN_MAX;
  for (struct branch *b = w->root->seen; b; b = b->next) {
    for (uint32_t i = 0; i < b->given_count && left; i++) foresee_node(w, b->given[i], &left);
    if (!b->given && tx_scan_foresees(&b->inside, TX_FORESEE_QUEUES)) foresee(w, b->id, &left);
  }
}

/* Descends from the root to the branch with the first run, and invalidates the cached results on that path. */
static struct branch *go_down(struct queue_walk *w) {
  struct branch *b = w->root;
  for (b->known = false; b->best != b; b->known = false) b = b->best;
  return b;
}

/* A limit can have many nodes, also in other lanes. Its last slot may have been taken through one of them since the
 * path to the first run was checked. */
static enum ff_rc path_is_full(struct queue_walk *w, const struct branch *b, bool *full) {
  int64_t free_at = 0;
  while (!free_at && b->best && b->best != b) {
    b = b->best;
    if (*w->let_in && b->row && part_is_limit(queue_name(b->row)))
      TRY(check_limit(w, b->row, &free_at));
  }
  *full = free_at != 0;
  return FF_OK;
}

enum ff_rc queue_walk_first(struct queue_walk *w, const struct execution **out,
                            struct queue_rank *rank) {
  for (bool full = true; full;) {
    TRY(search_branch(w, w->root));
    TRY(path_is_full(w, w->root, &full));
    if (full) (void)go_down(w);
  }
  const struct branch *b = w->root;
  while (b->best && b->best != b) b = b->best;
  *out = b->best && !w->cut ? b->work.next : NULL;
  DEBUG_INVARIANT(*out || w->cut || !w->root->best);
  *rank = b->rank;
  return FF_OK;
}

static bool may_have_other_share(const struct branch *b, struct ff_str share) {
  if (!b->best) return false;
  if ((b->one_share || b->work.next) && !text_equal(b->share->name, share)) return true;
  if (b->one_share) return false;
  for (const struct branch *in = b->seen; in; in = in->next)
    if (may_have_other_share(in, share)) return true;
  return b->unseen != NULL;
}

bool queue_walk_may_have_other_share(const struct queue_walk *w, struct ff_str share) {
  return may_have_other_share(w->root, share);
}

static void list_heads(struct queue_walk *w, struct branch *b, struct share_heads *heads) {
  if (!b->best) return;
  const struct branch *leaf = b;
  while (b->one_share && leaf->best != leaf) leaf = leaf->best;
  if (leaf->work.next) {
    struct share_head head = {leaf->work.next, b->share->name, b->share->turn, !b->listed, w, b};
    VEC_PUSH(tx_arena(w->tx), *heads, head);
    b->listed = true;
  }
  for (struct branch *in = b->seen; in && !b->one_share; in = in->next) list_heads(w, in, heads);
}

void queue_walk_list_heads(struct queue_walk *w, struct share_heads *heads) {
  list_heads(w, w->root, heads);
}

/* Changes only branches with several shares, whose `best` the next search computes again. */
static bool point_at(struct branch *b, const struct branch *target) {
  if (b->one_share) return b == target;
  struct branch *in = b == target ? b : b->seen;
  while (in && in != b && !point_at(in, target)) in = in->next;
  if (in) b->best = in;
  return in != NULL;
}

enum ff_rc queue_walk_select(const struct share_head *head, bool *is_selected) {
  bool full = false;
  if (head->branch->one_share) TRY(path_is_full(head->tree, head->branch, &full));
  *is_selected = !full && point_at(head->tree->root, head->branch);
  return FF_OK;
}

/* ---- taking ---- */

void queue_walk_pass(struct queue_walk *w) {
  struct branch *b = go_down(w);
  b->work.next = NULL;
  b->later = true;
}

bool queue_walk_pass_task(struct queue_walk *w) {
  struct branch *top = w->root->best->best;
  queue_walk_pass(w);
  if (part_is_kind(top->row->place)) top->closed = top->later = true;
  return top->closed;
}

void queue_walk_close(struct queue_walk *w, struct ff_str by) {
  struct branch *leaf = go_down(w), *b = w->root;
  while (b != leaf && !(b->row && part_is_budgets(queue_name(b->row)))) b = b->best;
  close_by(w, b, by);
}

/* Deletes a node below a share with its last run. Otherwise, every concurrent claim would load the empty node and try
 * to delete it. A shard leaves the node, because a claim that finds it empty returns the key's unused permits. */
static enum ff_rc remove_if_emptied(struct queue_walk *w, struct branch *b) {
  bool is_below_share = b->one_share && !part_is_share(queue_name(b->row));
  bool has_children = !b->all_seen || b->seen || b->keeps;
  if (!is_below_share || has_children || config_is_shard(tx_config(w->tx))) return FF_OK;
  enum ff_rc rc = candidate_head_fill(w->tx, &b->work);
  if (rc == FF_MISS && (tx_merges(w->tx) || tx_hurried(w->tx))) return FF_OK;
  TRY(rc);
  if (b->work.next || b->work.passed || b->later) return FF_OK;
  b->gone = b->closed = true;
  return queue_remove(w->tx, b->row);
}

enum ff_rc queue_walk_take(struct queue_walk *w) {
  struct branch *b = go_down(w);
  const struct execution *x = b->work.next;
  struct ff_str place = x->place;
  b->work.next = NULL;
  w->requeued += x->requeued_at != 0;
  for (struct ff_str part; place_next(&place, &part);) {
    if (part_is_share(part)) continue;
    struct limit_want want = limit_wants(queue_stage_of(x), part);
    struct limit_want *taken = &let_in_of(w, part_name(part), true)->taken;
    taken->running++;
    taken->open += want.opens;
    taken->started += want.starts;
    want.party = party_of(w);
    want.yields = yields(w);
    TRY(turns_note_start(w->tx, part_name(part), &want));
  }
  /* On a store that merges, a rival's run may only be hidden because another claim has reserved it. */
  if (w->keeps_share_turn && !w->taken_by_others) return FF_OK;
  return share_served(w->tx, w->lane_id, b->share->name, &b->share->turn);
}

enum ff_rc queue_walk_dequeue(struct queue_walk *w) {
  TRY(queue_walk_take(w));
  return remove_if_emptied(w, go_down(w));
}

enum ff_rc queue_budget_close(struct queue_walk *w, struct uuid budget_id) {
  struct budget key = budget_key(tx_config(w->tx), budget_id);
  const struct budget *b = NULL;
  TRY(tx_get_budget(w->tx, &key, &b));
  (void)tx_edit_budget(
      w->tx, b); /* forces a conflict with a commit that frees budget, which would miss this node */
  queue_walk_close(w, queue_budget_name(tx_arena(w->tx), budget_id));
  return FF_OK;
}
