/*
 * Bounds how long a share waits in one queue while it spends its turns in others: see worker_walk.h.
 *
 * All queues count their turns together in `default`. A share's first run in a queue is overdue once that queue is
 * OVERDUE_ROUNDS past the turn in which the run should have started. The wait belongs to the run, so it also ends if
 * another engine claims the run.
 */
#include "op/claim/worker_walk.h"
#include "op/limit/share.h"

enum { OVERDUE_ROUNDS = 8 };

static struct share_wait *find_wait(struct share_waits waits, uint64_t key) {
  for (uint32_t i = 0; i < waits.count; i++)
    if (waits.items[i].key == key) return &waits.items[i];
  return NULL;
}

static struct share_wait read_wait(struct worker_walk *w, uint64_t key) {
  const struct share_wait *known = find_wait(w->notes.waits, key);
  if (!known) known = find_wait(w->scope->waits, key);
  if (known) return *known;
  struct claim_history *history = w->scope->args->history;
  struct share_wait wait = {.key = key};
  if (history) wait = history->share_wait(history, key);
  VEC_PUSH(tx_arena(w->tx), w->scope->waits, wait);
  return wait;
}

static void note_wait(struct worker_walk *w, struct share_wait wait) {
  struct share_wait *known = find_wait(w->notes.waits, wait.key);
  if (known) *known = wait;
  else VEC_PUSH(tx_arena(w->tx), w->notes.waits, wait);
}

void worker_walk_end_wait(struct worker_walk *w, uint64_t key) {
  note_wait(w, (struct share_wait){.key = key});
}

static uint64_t wait_key(struct ff_str queue, const struct execution *x) {
  return hash_mix64(hash_mix64(name_hash(queue)) + name_hash(place_share(x->place)));
}

/* Returns the turn since which the run has waited. A run that returns to the queue starts a new wait. */
static int64_t track_wait(struct worker_walk *w, struct ff_str queue,
                          const struct share_head *head) {
  const struct execution *x = head->run;
  uint64_t run = name_hash(text_of((const char *)x->id.b, sizeof x->id.b)) +
                 (uint64_t)x->attempt_ended_at + (uint64_t)x->attempt_suspended_at;
  struct share_wait wait = read_wait(w, wait_key(queue, x));
  if (wait.run == run) return wait.turn;
  note_wait(w, (struct share_wait){wait.key, run, head->turn});
  return head->turn;
}

static struct share_heads list_heads(struct worker_walk *w, uint32_t from, uint32_t end) {
  w->heads.count = 0;
  for (const struct source *s = w->sources.items + from; s < w->sources.items + end; s++) {
    if (!s->run || !is_in_default(s)) continue;
    struct share_head line = {
        .run = s->run, .share = TEXT_LIT(""), .turn = s->rank.turn, .is_new = true};
    if (s->tree) queue_walk_list_heads(s->tree, &w->heads);
    else VEC_PUSH(tx_arena(w->tx), w->heads, line);
  }
  return w->heads;
}

static const struct share_head *first_of_share(struct share_heads heads,
                                               const struct share_head *first) {
  for (const struct share_head *h = heads.items; h < heads.items + heads.count; h++)
    if (text_equal(h->share, first->share) && candidate_runs_before(h->run, first->run)) first = h;
  return first;
}

/* Returns the overdue run that has waited longest, or NULL. */
static const struct share_head *find_overdue(struct worker_walk *w, struct share_heads heads,
                                             const struct source *leader) {
  const struct share_head *overdue = NULL;
  int64_t earliest = leader->rank.turn - (int64_t)OVERDUE_ROUNDS * SHARE_TURN;
  for (uint32_t i = 0; i < heads.count; i++) {
    if (!heads.items[i].is_new) continue;
    const struct share_head *first = first_of_share(heads, &heads.items[i]);
    int64_t since = track_wait(w, leader->hint.queue, first);
    if (since >= earliest) continue;
    earliest = since;
    overdue = first;
  }
  return overdue;
}

enum ff_rc worker_walk_prefer_overdue(struct worker_walk *w, uint32_t from, uint32_t end,
                                      const struct source *leader, struct source **chosen) {
  const struct share_head *head = find_overdue(w, list_heads(w, from, end), leader);
  if (is_in_default(*chosen)) w->choice.ends_wait = wait_key(leader->hint.queue, (*chosen)->run);
  if (!head || wait_key(leader->hint.queue, head->run) == w->choice.ends_wait) return FF_OK;
  bool is_selected = true;
  if (head->tree) TRY(queue_walk_select(head, &is_selected));
  if (!is_selected) return FF_OK;
  struct source *s = w->sources.items + from;
  while (head->tree ? s->tree != head->tree : s->run != head->run) s++;
  s->run = head->run;
  s->rank = (struct queue_rank){leader->rank.turn, s->run->priority, execution_rank_time(s->run)};
  w->choice = (struct worker_choice){.turns[CONTEST_LANES] = w->choice.turns[CONTEST_LANES],
                                     .ends_wait = wait_key(s->hint.queue, s->run)};
  *chosen = s;
  return FF_OK;
}
