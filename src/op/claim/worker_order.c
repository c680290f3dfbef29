/*
 * Chooses the next run for a worker: see worker_walk.h.
 *
 * Queues are served in the order given. Within a queue, the share's turn and the priority come first. Then runs that
 * return from a wait go before first starts and retries, which alternate. A line is read only when its bound says that
 * it may have the next run.
 */
#include "op/access/access.h"
#include "op/claim/worker_walk.h"
#include "op/limit/share.h"
#include "op/task/inherit.h"

/* How many failure handlers a claim skips in one line. The backlog of another queue must stay cheap. */
enum { OWN_SKIPPED_MAX = 1000, OTHER_SKIPPED_MAX = 100 };

/* Beside resumed runs, first starts and retries each get one claim in CYCLE. */
enum { CYCLE = 8, OVERTAKEN_MAX = CYCLE - 1 };

/* ---- the first run of a source ---- */

/* A line can appear between the listing and the read of its lane, and the worker may not be able to use it. */
static bool is_in_listed_line(struct tx *tx, const struct execution *x) {
  struct listed_lines lines;
  struct ready_line line;
  return ready_line_of(RECORD_KIND_execution, x, &line) &&
         tx_lines(tx, x->lane_id, &lines) == FF_OK && listed_lines_contain(lines, &line);
}

static bool is_for_other_workers(const struct worker_walk *w, const struct source *s) {
  if (!(s->run->inherited & INHERITS_FAILED_QUEUE)) return s->is_of_other_queue;
  if (!access_sees_run(w->tx, s->run)) return true;
  return s->is_of_other_queue && claim_scope_position(w->scope, s->run->task_lane) == NAME_ABSENT;
}

static enum ff_rc read_line(struct worker_walk *w, struct source *s) {
  for (;; s->head->next = NULL) {
    TRY(candidate_head_fill(w->tx, s->head));
    s->run = s->head->next;
    if (!s->run) return FF_OK;
    if (s->hint.type != SOURCE_LINE && !is_in_listed_line(w->tx, s->run)) continue;
    if (!is_for_other_workers(w, s)) return FF_OK;
    s->run = NULL;
    if (++s->skipped_handlers >= (s->is_of_other_queue ? OTHER_SKIPPED_MAX : OWN_SKIPPED_MAX))
      s->head->ended = true;
  }
}

/* An unread source is a line, whose runs have no named share. */
static struct ff_str share_of(const struct source *s) {
  return s->run ? place_share(s->run->place) : TEXT_LIT("");
}

static enum ff_rc read_turn(struct worker_walk *w, struct source *s) {
  if (!s->tree && !s->has_shares) return FF_OK;
  return share_turn(w->tx, s->hint.line.lane_id, share_of(s), &s->rank.turn);
}

static enum ff_rc read_first(struct worker_walk *w, struct source *s) {
  TRY(source_open(w, s));
  if (s->head) TRY(read_line(w, s));
  if (s->tree) TRY(queue_walk_first(s->tree, &s->run, &s->rank));
  w->candidates->cut |= s->tree && s->tree->cut;
  s->hint.is_empty = !s->run;
  if (!s->run) return FF_OK;
  s->rank.priority = s->hint.line.priority = s->run->priority;
  s->rank.created_at = s->hint.line.created_at = execution_rank_time(s->run);
  return read_turn(w, s);
}

/* Once the slots are used up, only the tasks of unfilled batches matter. */
static bool is_wanted(const struct worker_walk *w, const struct source *s) {
  const struct task_claim *claim = w->candidates->by_task;
  if (s->hint.is_empty) return false;
  return claim->slots || s->hint.type == SOURCE_TREE ||
         task_claim_fills_batch(claim, s->hint.line.task);
}

/* ---- alternating ---- */

/* Released and reclaimed runs, and retries without a backoff, have not left their place in the queue. A snooze always
 * gives up the place, because nothing limits how often a run snoozes. */
static bool keeps_its_place(const struct execution *x) {
  if (execution_lost_its_worker(x)) return true;
  if (x->attempt_state == FF_attempt_state_pending_retry_attempt)
    return x->receipt_op == FF_receipt_op_fail && x->receipt_delay_until <= x->attempt_ended_at;
  return x->receipt_op == FF_receipt_op_delay && !execution_retries_a_step(x) &&
         x->receipt_delay_until <= x->attempt_suspended_at && uuid_is_nil(x->receipt_lease_id);
}

static struct claim_turn *find_turn(struct claim_turns turns, uint64_t key) {
  for (uint32_t i = 0; i < turns.count; i++)
    if (turns.items[i].key == key) return &turns.items[i];
  return NULL;
}

static struct claim_turn current_turn(struct worker_walk *w, uint64_t key) {
  const struct claim_turn *known = find_turn(w->notes.turns, key);
  if (!known) known = find_turn(w->scope->turns, key);
  if (known) return *known;
  struct claim_history *history = w->scope->args->history;
  struct claim_turn turn = {.key = key};
  if (history) turn = history->next_turn(history, key);
  /* A fixed choice would starve one side of two queues that keep displacing each other's turn. */
  if (turn.next == TURN_FORGOTTEN) {
    uint64_t random = hash_mix64(key + (uint64_t)tx_now(w->tx));
    turn.next = random & 1 ? TURN_SECOND_SIDE : TURN_FIRST_SIDE;
    turn.since_first_start = random / 2 % CYCLE;
    turn.since_retry = (turn.since_first_start + 1) % CYCLE;
  }
  VEC_PUSH(tx_arena(w->tx), w->scope->turns, turn);
  return turn;
}

static bool are_in_one_lane(const struct source *a, const struct source *b) {
  return text_equal(a->hint.line.lane_id, b->hint.line.lane_id);
}

static bool is_second_side_next(struct claim_turn turn, bool oldest) {
  return turn.next == TURN_OLDEST ? oldest : turn.next == TURN_SECOND_SIDE;
}

/* Chooses one of the queue's lanes, and notes that the other is next. */
static bool take_lane_turns(struct worker_walk *w, uint64_t key, bool oldest) {
  bool side = is_second_side_next(current_turn(w, key), oldest);
  w->choice.turns[CONTEST_LANES] =
      (struct claim_turn){.key = key, .next = side ? TURN_FIRST_SIDE : TURN_SECOND_SIDE};
  return side;
}

static uint64_t queue_key(const struct worker_walk *w, const struct source *s) {
  return hash_mix64(w->scope->identity + name_hash(s->hint.queue));
}

/* ---- between stages ---- */

static struct claim_turn stage_turn(struct worker_walk *w, const struct source *s) {
  return current_turn(
      w, hash_mix64(queue_key(w, s) + name_hash(share_of(s)) + (uint64_t)s->run->priority));
}

static bool have_one_share(const struct source *a, const struct source *b) {
  return text_equal(share_of(a), share_of(b));
}

/* Whether the share of `s` owes a claim to first starts, or to retries. */
static bool is_due(struct worker_walk *w, const struct source *s, enum queue_stage stage) {
  struct claim_turn turn = stage_turn(w, s);
  return (stage == QUEUE_FIRST ? turn.since_first_start : turn.since_retry) >= OVERTAKEN_MAX;
}

static bool prefers_retry(struct worker_walk *w, const struct source *first_start,
                          const struct source *retry) {
  if (have_one_share(first_start, retry))
    return is_second_side_next(stage_turn(w, retry),
                               candidate_runs_before(retry->run, first_start->run));
  /* Both shares have this turn, so the choice only decides which kind of run they spend it on. Each share's other kind
   * is hidden behind these runs, and a fixed choice could hide it in every round. */
  return hash_mix64((uint64_t)retry->rank.turn) & 1;
}

/* A share's due run can be hidden behind that of a tied share, so that stage goes first in one round of each cycle.
 * Multiples of the golden ratio spread those rounds evenly, even if a queue sees only every n-th round. */
static bool is_round_of(int64_t turn, enum queue_stage stage) {
  uint64_t fraction = (uint64_t)turn * (UINT64_C(0x9e3779b97f4a7c15) / SHARE_TURN);
  return fraction / (UINT64_MAX / CYCLE + 1) == stage;
}

/* At least two stages have a leader, and all leaders have the same priority. */
static enum queue_stage next_stage(struct worker_walk *w, struct source *leaders[QUEUE_STAGES]) {
  const struct source *resumed = leaders[QUEUE_RESUMED];
  if (leaders[QUEUE_FIRST] && is_due(w, leaders[QUEUE_FIRST], QUEUE_FIRST)) return QUEUE_FIRST;
  if (!resumed)
    return prefers_retry(w, leaders[QUEUE_FIRST], leaders[QUEUE_RETRY]) ? QUEUE_RETRY : QUEUE_FIRST;
  if (leaders[QUEUE_RETRY] && is_due(w, leaders[QUEUE_RETRY], QUEUE_RETRY)) return QUEUE_RETRY;
  for (enum queue_stage stage = QUEUE_FIRST; stage < QUEUE_RESUMED; stage++)
    if (leaders[stage] && is_due(w, resumed, stage) && is_round_of(resumed->rank.turn, stage))
      return stage;
  return QUEUE_RESUMED;
}

static void note_stage(struct worker_walk *w, const struct source *s, enum queue_stage stage) {
  struct claim_turn turn = stage_turn(w, s);
  turn.since_first_start += turn.since_first_start < OVERTAKEN_MAX;
  turn.since_retry += turn.since_retry < OVERTAKEN_MAX;
  if (stage == QUEUE_FIRST) turn.since_first_start = 0;
  if (stage == QUEUE_RETRY) turn.since_retry = 0;
  if (stage != QUEUE_RESUMED || turn.next == TURN_OLDEST)
    turn.next = stage == QUEUE_RETRY ? TURN_FIRST_SIDE : TURN_SECOND_SIDE;
  w->choice.turns[CONTEST_STAGES] = turn;
}

/* `leaders` has the best source of each stage, or NULL. */
static struct source *choose_stage(struct worker_walk *w, struct source *leaders[QUEUE_STAGES]) {
  struct source *oldest = NULL;
  uint32_t rivals = 0;
  for (int i = 0; i < QUEUE_STAGES; i++)
    if (leaders[i] && (!oldest || candidate_runs_before(leaders[i]->run, oldest->run)))
      oldest = leaders[i];
  for (int i = 0; i < QUEUE_STAGES; i++) {
    if (!leaders[i]) continue;
    bool keeps_place = i != QUEUE_FIRST && keeps_its_place(leaders[i]->run);
    if (keeps_place && leaders[i] == oldest) return oldest;
    bool is_behind = keeps_place && oldest == leaders[QUEUE_FIRST];
    if (is_behind || leaders[i]->run->priority < oldest->run->priority) leaders[i] = NULL;
    else rivals++;
  }
  if (rivals < 2) return oldest;
  enum queue_stage stage = next_stage(w, leaders);
  note_stage(w, leaders[stage], stage);
  return leaders[stage];
}

enum ff_rc worker_walk_take(struct worker_walk *w) {
  const struct worker_choice *choice = &w->choice;
  int64_t ignored;
  /* A batch takes one turn. */
  for (int i = 0; i < CONTESTS && !w->candidates->by_task->joins; i++) {
    struct claim_turn *known = find_turn(w->notes.turns, choice->turns[i].key);
    if (known) *known = choice->turns[i];
    else if (choice->turns[i].key) VEC_PUSH(tx_arena(w->tx), w->notes.turns, choice->turns[i]);
  }
  if (choice->ends_wait) worker_walk_end_wait(w, choice->ends_wait);
  if (!choice->twin) return FF_OK;
  return share_served(w->tx, choice->twin->hint.line.lane_id, share_of(choice->twin), &ignored);
}

/* ---- within a queue ---- */

/* Ignores turns. An unread source wins a tie, because its run may come first. */
static bool comes_before(const struct source *a, const struct source *b) {
  if (a->rank.priority != b->rank.priority) return a->rank.priority > b->rank.priority;
  if (a->rank.created_at != b->rank.created_at) return a->rank.created_at < b->rank.created_at;
  return b->run && (!a->run || candidate_runs_before(a->run, b->run));
}

/* A queue's runs are stored in its own lane and in `default`, and each lane counts its own turns. Finds each lane's
 * best source among the shares whose turn it is. If the two have different shares, the lanes alternate. */
static void find_lane_leaders(struct worker_walk *w, uint32_t from, uint32_t end,
                              const struct source *lanes[2]) {
  lanes[0] = lanes[1] = NULL;
  for (const struct source *s = w->sources.items + from; s < w->sources.items + end; s++) {
    const struct source *best = lanes[is_in_default(s)];
    if (!is_wanted(w, s) || (best && best->rank.turn < s->rank.turn)) continue;
    if (!best || s->rank.turn < best->rank.turn || comes_before(s, best))
      lanes[is_in_default(s)] = s;
  }
  if (!lanes[0] || !lanes[1] || text_equal(share_of(lanes[0]), share_of(lanes[1]))) return;
  bool oldest = comes_before(lanes[1], lanes[0]);
  lanes[!take_lane_turns(w, queue_key(w, lanes[0]), oldest)] = NULL;
}

/* A step's retry has the mark only if a rate limit counts it. The others are known by their cause, which every delay
 * resets. A run that has continued as new since then has another suspension ID. */
static bool returns_from_step_backoff(const struct execution *x) {
  return execution_retries_a_step(x) ||
         (x->cause_step.len && text_equal_c(x->attempt_suspension_id, "worker_delay"));
}

static enum queue_stage stage_of(const struct source *s) {
  bool retries_step = s->stage == QUEUE_RESUMED && s->run && returns_from_step_backoff(s->run);
  return retries_step ? QUEUE_RETRY : s->stage;
}

/* Finds the best source of each stage that has the turn of its lane's leader. */
static void find_leaders(struct worker_walk *w, uint32_t from, uint32_t end,
                         const struct source *lanes[2], struct source *leaders[QUEUE_STAGES]) {
  for (int i = 0; i < QUEUE_STAGES; i++) leaders[i] = NULL;
  for (struct source *s = w->sources.items + from; s < w->sources.items + end; s++) {
    const struct source *lane = lanes[is_in_default(s)];
    struct source **leader = &leaders[stage_of(s)];
    if (!is_wanted(w, s) || !lane || s->rank.turn > lane->rank.turn) continue;
    if (!*leader || comes_before(s, *leader)) *leader = s;
  }
}

/* Whether another share may be waiting in the same queue and lane. */
static bool has_rival_share(const struct worker_walk *w, uint32_t from, uint32_t end,
                            const struct source *own) {
  struct ff_str share = share_of(own);
  if (!own->tree && !own->has_shares) return false;
  for (const struct source *s = w->sources.items + from; s < w->sources.items + end; s++) {
    if (s->hint.is_empty || !are_in_one_lane(s, own)) continue;
    if (s->tree ? queue_walk_may_have_other_share(s->tree, share) : share.len > 0) return true;
  }
  return false;
}

/* A listed line may be empty by now, so a rival counts only once its first run has been read. */
static enum ff_rc read_rivals(struct worker_walk *w, uint32_t from, uint32_t end,
                              const struct source *leader) {
  enum ff_rc worst = FF_OK;
  if (!leader || !has_rival_share(w, from, end, leader)) return FF_OK;
  for (struct source *s = w->sources.items + from; s < w->sources.items + end; s++)
    if (are_in_one_lane(s, leader) && !s->hint.is_empty && !s->run)
      tx_note(read_first(w, s), &worst);
  return worst;
}

static enum ff_rc choose_in_queue(struct worker_walk *w, uint32_t from, struct source **out) {
  uint32_t end = sources_queue_end(w->sources, from);
  const struct source *lanes[2];
  struct source *leaders[QUEUE_STAGES];
  enum ff_rc worst = FF_OK;
  for (uint32_t i = from; i < end; i++) {
    struct source *s = &w->sources.items[i];
    if (!is_wanted(w, s)) continue;
    tx_note(s->hint.type == SOURCE_TREE ? read_first(w, s) : read_turn(w, s), &worst);
  }
  TRY(worst);
  for (;;) {
    w->choice = (struct worker_choice){.twin = NULL};
    find_lane_leaders(w, from, end, lanes);
    find_leaders(w, from, end, lanes, leaders);
    struct source *unread = NULL;
    for (int i = 0; i < QUEUE_STAGES && !unread; i++)
      if (leaders[i] && !leaders[i]->run) unread = leaders[i];
    if (!unread) break;
    TRY(read_first(w, unread));
  }
  *out = choose_stage(w, leaders);
  if (!*out) return FF_OK;
  const struct source *twin = lanes[!is_in_default(*out)];
  TRY(read_rivals(w, from, end, lanes[1]));
  if (twin == lanes[0]) TRY(read_rivals(w, from, end, twin));
  if (twin && text_equal(share_of(twin), share_of(*out)) && has_rival_share(w, from, end, twin))
    w->choice.twin = twin;
  w->choice.keeps_share_turn = is_in_default(*out) && !has_rival_share(w, from, end, *out);
  if (!lanes[1] || !w->candidates->by_task->slots || !has_rival_share(w, from, end, lanes[1]))
    return FF_OK;
  return worker_walk_prefer_overdue(w, from, end, lanes[1], out);
}

/* ---- between queues ---- */

/* A run that was submitted without a queue overtakes the lower priorities of other queues, but not its share's turn. */
static enum ff_rc find_overtaker(struct worker_walk *w, uint32_t from, struct source **chosen) {
  for (uint32_t i = from; i < w->sources.count; i++) {
    struct source *s = &w->sources.items[i];
    struct queue_rank rank = (*chosen)->rank;
    if (!s->hint.line.kind_offer || s->rank.priority <= rank.priority || !is_wanted(w, s)) continue;
    TRY(read_first(w, s));
    if (!s->run || s->rank.priority <= rank.priority) continue;
    if (are_in_one_lane(s, *chosen) && s->rank.turn > rank.turn) continue;
    *chosen = s;
  }
  return FF_OK;
}

/* The overtaker's own queue still decides between its runs of that priority. */
static enum ff_rc choose_like_overtaker(struct worker_walk *w, struct source **chosen) {
  struct source *rival = NULL;
  uint32_t from = w->current;
  while (w->sources.items[from].position != (*chosen)->position) from++;
  TRY(choose_in_queue(w, from, &rival));
  if (!(*chosen)->run || (rival && rival->rank.priority >= (*chosen)->rank.priority))
    *chosen = rival;
  else w->choice = (struct worker_choice){.twin = NULL};
  w->choice.keeps_share_turn = false;
  return FF_OK;
}

static enum ff_rc choose(struct worker_walk *w, struct source **out) {
  const struct claim_scope *scope = w->scope;
  while (w->current < w->sources.count && !w->candidates->cut) {
    uint32_t position = w->sources.items[w->current].position;
    uint32_t end = sources_queue_end(w->sources, w->current);
    if (position >= scope->listed_queues) break;
    TRY(choose_in_queue(w, w->current, out));
    if (*out) {
      TRY(find_overtaker(w, end, out));
      return (*out)->position == position ? FF_OK : choose_like_overtaker(w, out);
    }
    w->current = end;
    w->queues_finished++;
  }
  bool is_complete = w->candidates->cut || scope->listed_queues == scope->args->lane_ids.count;
  return is_complete ? FF_OK : worker_walk_list_all(w);
}

enum ff_rc worker_walk_next(struct worker_walk *w, const struct execution **out,
                            struct queue_walk **in) {
  struct source *s = NULL;
  TRY(choose(w, &s));
  if (!s || w->candidates->cut) return FF_OK;
  *out = s->run;
  *in = s->tree;
  w->latest = s;
  w->has_shares = s->has_shares && !w->choice.keeps_share_turn;
  if (s->tree) s->tree->keeps_share_turn = w->choice.keeps_share_turn;
  s->run = NULL;
  if (s->head) s->head->next = NULL;
  return FF_OK;
}

void worker_walk_skip_line(struct worker_walk *w) { w->latest->head->ended = true; }
