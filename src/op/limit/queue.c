/*
 * Maintains the admission tree (queue.h) as runs change state. Claims search the tree in op/claim/queue_walk.c.
 *
 * A node is a `struct queue`. Its path (`place`, see op/values/place.h) lists the task, limits, share and budgets that
 * its runs have in common, and its parent has the same path without the last part. The main entry point is
 * queue_follow, which compares a run before and after an operation, updates the slot counts of its limits, and
 * assigns its node.
 *
 * Rules:
 * - A node's ID is a hash of its lane, requirement set, stage and path. Concurrent transactions therefore create the
 *   same node, and can find a node without reading its parent. IDs are stored, so the hash and the numbers of the
 *   stages must never change.
 * - An arriving run creates the missing nodes of its path, clears their `idle` flags, and moves their ranks earlier if
 *   necessary. It never reopens a node that a limit or budget has closed.
 * - A node is `shut` if it is idle or closed.
 * - A run holds a `running` slot while it is active or granted, and an `open` slot from its start until it finishes.
 *   Both follow from the run's state, and the counters change in the same commit as that state.
 *
 * Costs: a path has at most PLACE_PARTS_MAX nodes. An arrival climbs from the leaf and stops at the first node that is
 * closed or needs no change, which is usually the leaf if there is a backlog. On a store that merges, it stages the
 * whole path. Taking or releasing slots writes one record for each limit in the run's place.
 */
#include "op/limit/queue.h"

#include "base/hash/hmac.h"
#include "op/tx/contention.h"
#include "op/execution/inherited.h"
#include "op/limit/capacity.h"
#include "op/limit/key_change.h"
#include "op/limit/open_slots.h"
#include "op/limit/queue_budget.h"
#include "op/limit/share.h"
#include "op/limit/task_nodes.h"

/* ---- names and ranks ---- */

bool queue_rank_before(struct queue_rank a, struct queue_rank b) {
  if (a.turn != b.turn) return a.turn < b.turn;
  if (a.priority != b.priority) return a.priority > b.priority;
  return a.created_at < b.created_at;
}

struct line { /* the queues of one lane, requirement and stage */
  struct ff_str lane_id, required;
  enum queue_stage stage;
};

_Static_assert(QUEUE_FIRST == 0 && QUEUE_RETRY == 1 && QUEUE_RESUMED == 2, "stages are stored");
_Static_assert(QUEUE_ID_PATH_BYTES == 8, "stored node IDs depend on it");

/* The ID is derived, so that concurrent transactions create the same node. */
static struct uuid id_of(struct arena *arena, const struct line *l, struct ff_str place) {
  uint8_t digest[HMAC_SIZE];
  struct uuid id;
  struct ff_str task = {NULL, 0};
  if (part_is_task_in_queue(place)) (void)place_next(&place, &task);
  struct ff_str text =
      arena_printf(arena, "queue\n" TEXT_FMT "\n" TEXT_FMT "\n%u\n" TEXT_FMT, TEXT_ARG(l->lane_id),
                   TEXT_ARG(l->required), l->stage, TEXT_ARG(place));
  sha256((struct ff_bytes){text.ptr, text.len}, digest);
  memcpy(id.b, digest, sizeof id.b);
  uint64_t hash = task.len ? part_task_hash(task) : 0;
  for (size_t i = QUEUE_ID_PATH_BYTES; i < sizeof id.b; i++, hash >>= 8) id.b[i] ^= (uint8_t)hash;
  return id;
}

struct uuid queue_root(struct arena *arena, struct ff_str lane_id, struct ff_str required) {
  return id_of(arena, &(struct line){lane_id, required, QUEUE_FIRST}, TEXT_LIT(""));
}

static struct uuid around_of(struct arena *arena, const struct line *l, struct ff_str place) {
  struct ff_str around = place_around(place);
  return around.len ? id_of(arena, l, around) : queue_root(arena, l->lane_id, l->required);
}

enum queue_stage queue_stage_of(const struct execution *x) {
  switch (x->attempt_state) {
    case FF_attempt_state_attempt_interrupted:
      if (key_change_needs_slot(x)) return QUEUE_FIRST;
      return execution_retries_a_step(x) ? QUEUE_RETRY : QUEUE_RESUMED;
    case FF_attempt_state_pending_retry_attempt: return QUEUE_RETRY;
    default: return QUEUE_FIRST;
  }
}

struct limit_want limit_wants(enum queue_stage stage, struct ff_str part) {
  return (struct limit_want){.opens = stage == QUEUE_FIRST && !part_is_parents(part),
                             .starts = stage != QUEUE_RESUMED};
}

/* ---- a run arrives, or capacity is freed ---- */

static enum ff_rc note_lane(struct tx *tx, struct ff_str lane_id) {
  const struct lane *lane = NULL;
  TRY(tx_get_lane(tx, &(struct lane){.lane_id = lane_id}, &lane));
  if (lane && !lane->has_queues) tx_edit_lane(tx, lane)->has_queues = 1;
  return FF_OK;
}

static void describe(struct arena *arena, const struct line *l, struct ff_str place,
                     struct queue *q) {
  q->around = around_of(arena, l, place);
  q->lane_id = l->lane_id;
  q->required_capabilities = l->required;
  q->stage = (uint8_t)l->stage;
  q->place = place;
  struct limit_want want = queue_wants(q);
  q->demand = (uint8_t)(want.opens + want.starts);
}

/* A variant of a path is a set of keys that precede the share (place_of_queue). One more variant is
 * the path of format 8, which omits the task if the run named its queue. */
static unsigned format8_variant(const struct execution *x) {
  unsigned sets = 1;
  for (struct ff_str keys = place_after_share(x->place), key; place_next(&keys, &key);) sets *= 2;
  return sets;
}

unsigned queue_path_variants(const struct execution *x) {
  return format8_variant(x) + (x->execution_kind.len && !x->kind_offer);
}

/* A key that workers define by name, such as `model:large`, precedes the share like a limit without
 * a key. It then closes one node instead of one for each share. Other keys can be too many for that,
 * because each claim outdates the turn in every node above its share. */
static enum ff_rc choose_variant(struct tx *tx, const struct execution *x, unsigned *variant) {
  bool is_shared = false;
  enum ff_rc worst = task_nodes_are_shared(tx, x, &is_shared);
  unsigned bit = 1;
  *variant = is_shared ? format8_variant(x) : 0;
  if (*variant) return worst;
  for (struct ff_str keys = place_after_share(x->place), key; place_next(&keys, &key); bit *= 2) {
    const struct named_limit *limit = NULL;
    struct ff_str name = part_name(key), share = place_share(x->place);
    size_t prefix = limit_base(name).len + 1;
    if (name.len - prefix == share.len && secret_equal(name.ptr + prefix, share.ptr, share.len))
      continue;
    tx_note(tx_get_named_limit(tx, &(struct named_limit){.name = name}, &limit), &worst);
    if (limit && limit->defined_at && limit->definitions.len) *variant |= bit;
  }
  return worst;
}

/* The path begins with the task, so that a claim can leave out the tasks that it doesn't take. */
static struct ff_str queue_place(struct arena *arena, const struct execution *x, unsigned variant) {
  struct ff_str task = {NULL, 0};
  if (x->kind_offer && x->inherited & INHERITS_FAILED_QUEUE && !x->place.len)
    task = part_of_handler(x->execution_kind, x->task_lane, arena);
  else if (x->kind_offer) task = part_of_kind(x->execution_kind, arena);
  else if (x->execution_kind.len && variant != format8_variant(x))
    task = part_of_task_in_queue(x->execution_kind, arena);
  struct ff_str leaf = x->budget_ids;
  if (x->requeued_at) /* below the budgets, so that an exhausted budget closes one node */
    leaf = arena_printf(arena, TEXT_FMT "%s~%lld", TEXT_ARG(leaf), leaf.len ? " $" : "",
                        (long long)x->requeued_at);
  return place_of_queue(x->place, task, variant, leaf, arena);
}

uint32_t queue_path(struct arena *arena, const struct execution *x, unsigned variant,
                    struct queue rows[PLACE_PARTS_MAX]) {
  struct line l = {x->lane_id, x->required_capabilities, queue_stage_of(x)};
  uint32_t count = 0;
  for (struct ff_str place = queue_place(arena, x, variant); place.len;
       place = place_around(place)) {
    struct queue *q = &rows[count++];
    record_init(RECORD_KIND_queue, q);
    q->id = id_of(arena, &l, place);
    q->priority = INT32_MAX; /* a bound: claims correct it */
    describe(arena, &l, place, q);
  }
  return count;
}

uint32_t queue_rows(struct arena *arena, const struct execution *x,
                    struct queue rows[PLACE_PARTS_MAX]) {
  for (unsigned variant = 0;; variant++) {
    uint32_t count = queue_path(arena, x, variant, rows);
    if (variant == format8_variant(x) || (count && uuid_equal(rows[0].id, x->queue_id)))
      return count;
  }
}

/* A share's turn can advance after a rank was stored. */
static struct queue_rank rank_by_now(int64_t turn, struct ff_str place, struct queue_rank rank) {
  if (place_has_one_share(place) && rank.turn < turn) rank.turn = turn;
  return rank;
}

/* Updates the node `id` and its ancestors, so that claims find a run of that rank. Requests all missing records in one
 * round. A store that merges gets the whole path, because a concurrent claim may be deleting any of its nodes. */
static enum ff_rc announce(struct tx *tx, const struct line *l, struct uuid id, struct ff_str place,
                           struct queue_rank rank) {
  enum ff_rc worst = FF_OK;
  for (bool findable = false; place.len; place = place_around(place)) {
    struct queue key = {.id = id};
    const struct queue *read = NULL;
    enum ff_rc rc = tx_get_queue(tx, &key, &read);
    if (rc != FF_OK) {
      worst = rc;
      id = around_of(tx_arena(tx), l, place);
      continue;
    }
    findable |= read && !read->idle &&
                !queue_rank_before(rank, rank_by_now(rank.turn, place, queue_rank_of(read)));
    if (read && findable) {
      if (tx_config(tx)->rivals) (void)tx_edit_queue(tx, read); /* a claim may see it as empty */
      if (!tx_merges(tx)) return worst;
      id = read->around;
      continue;
    }
    struct queue *q = read ? tx_edit_queue(tx, read) : tx_insert_queue(tx, &key);
    if (!read) describe(tx_arena(tx), l, place, q);
    if (!read && part_is_share(queue_name(q)))
      tx_note(share_count_queues(tx, l->lane_id, part_name(queue_name(q)), 1), &worst);
    id = q->around;
    q->turn = queue_rank_at(place, rank).turn;
    q->priority = rank.priority;
    q->created_at = rank.created_at;
    q->idle = 0;
    q->shut = text_present(q->closed_by);
    if (q->shut && !tx_merges(tx)) return worst;
    findable |= q->shut;
  }
  enum ff_rc rc = note_lane(tx, l->lane_id);
  return rc == FF_OK ? worst : rc;
}

enum ff_rc queue_open(struct tx *tx, const struct queue *read) {
  struct line l = {read->lane_id, read->required_capabilities, (enum queue_stage)read->stage};
  struct queue *q = tx_edit_queue(tx, read);
  q->closed_by = (struct ff_str){NULL, 0};
  q->shut = q->idle;
  if (q->shut && !tx_merges(tx)) return FF_OK;
  int64_t turn;
  enum ff_rc worst = share_turn(tx, l.lane_id, place_share(q->place), &turn);
  struct queue_rank rank = rank_by_now(turn, q->place, queue_rank_of(q));
  tx_note(announce(tx, &l, q->around, place_around(q->place), rank), &worst);
  return worst;
}

static enum ff_rc arrive(struct tx *tx, const struct execution *x, struct ff_str place) {
  struct line l = {x->lane_id, x->required_capabilities, queue_stage_of(x)};
  struct queue_rank rank = {0, x->priority, execution_rank_time(x)};
  enum ff_rc worst = share_joins(tx, x->lane_id, place_share(place));
  tx_note(share_turn(tx, x->lane_id, place_share(place), &rank.turn), &worst);
  tx_note(announce(tx, &l, x->queue_id, place, rank), &worst);
  return worst;
}

enum ff_rc queue_restore_path(struct tx *tx, struct execution *x) {
  struct queue path[PLACE_PARTS_MAX];
  uint32_t length = queue_rows(tx_arena(tx), x, path);
  enum ff_rc worst = FF_OK;
  /* An arrival stops at the first intact node, so the run arrives at each, and last at its own. */
  while (length--) {
    x->queue_id = path[length].id;
    tx_note(arrive(tx, x, path[length].place), &worst);
  }
  return worst;
}

/* ---- removing empty nodes ---- */

enum ff_rc queue_remove(struct tx *tx, const struct queue *q) {
  struct ff_str name = queue_name(q);
  tx_delete_queue(tx, q);
  return part_is_share(name) ? share_count_queues(tx, q->lane_id, part_name(name), -1) : FF_OK;
}

enum { PRUNED_MAX = 64 };

static enum ff_rc prune(struct tx *tx, struct uuid id, uint32_t *allowed, enum queues_left *left) {
  struct tx_scan work, inside;
  const void *record = NULL;
  struct execution waiting = {.queue_id = id};
  enum ff_rc worst = tx_scan_open(tx, INDEX_execution_queued, &waiting, false, 1, &work);
  TRY(tx_scan_open(tx, INDEX_queue_inside, &(struct queue){.around = id}, false, PRUNED_MAX + 1,
                   &inside));
  TRY(worst);
  TRY(tx_scan_next(&work, &record));
  if (record) *left = QUEUES_WITH_WORK;
  while (*left == QUEUES_NONE) {
    TRY(tx_scan_next(&inside, &record));
    if (!record) break;
    if (!(*allowed)--) *left = QUEUES_UNSEEN;
    if (*left) break;
    enum ff_rc rc = prune(tx, ((const struct queue *)record)->id, allowed, left);
    tx_note(rc == FF_OK && !*left ? queue_remove(tx, record) : rc, &worst);
  }
  return worst;
}

enum ff_rc queues_prune(struct tx *tx, struct ff_str lane_id, struct ff_str required,
                        enum queues_left *left) {
  uint32_t allowed = PRUNED_MAX;
  *left = QUEUES_NONE;
  return prune(tx, queue_root(tx_arena(tx), lane_id, required), &allowed, left);
}

/* ---- following a run's state changes ---- */

/* A grant reserves the slot for the claim that follows. */
bool execution_runs(const struct execution *x) {
  return x && (x->lifecycle_phase == FF_lifecycle_phase_active ||
               (x->lifecycle_phase == FF_lifecycle_phase_runnable && x->grant_expires_at));
}

bool execution_is_open(const struct execution *x) {
  if (!x || x->lifecycle_phase == FF_lifecycle_phase_terminal) return false;
  return execution_runs(x) || x->lifecycle_phase == FF_lifecycle_phase_suspended ||
         queue_stage_of(x) != QUEUE_FIRST;
}

static bool is_taken_over(const struct execution *before, const struct execution *after) {
  return before && after && before->lifecycle_phase == FF_lifecycle_phase_active &&
         after->lifecycle_phase == FF_lifecycle_phase_active &&
         before->attempt_index != after->attempt_index;
}

static enum ff_rc count(struct tx *tx, const struct execution *before,
                        const struct execution *after) {
  int running = execution_runs(after) - execution_runs(before);
  int open = execution_is_open(after) - execution_is_open(before);
  bool starts = running > 0 && before && queue_stage_of(before) != QUEUE_RESUMED;
  struct ff_str place = after ? after->place : before->place;
  enum ff_rc worst = FF_OK;
  starts |= is_taken_over(before, after);
  if (!running && !open && !starts) return FF_OK;
  for (struct ff_str part; place_next(&place, &part);) {
    struct limit_change c = {running, part_is_parents(part) ? 0 : open, starts};
    if (part_is_share(part)) continue;
    enum ff_rc rc = limit_count(tx, part_name(part), c);
    if (rc != FF_OK) worst = rc;
  }
  return worst;
}

static bool waits(const struct execution *x) {
  return x && execution_is_ready(x) && !x->grant_expires_at;
}

/* A retried child can outlive its ancestors (open_slots.h). */
static bool may_change_shared_slots(const struct execution *before, const struct execution *after) {
  if (!before || !after || !after->replay_count || uuid_is_nil(after->parent_id)) return false;
  if (after->lifecycle_phase != FF_lifecycle_phase_runnable) return false;
  return !execution_is_open(after) || after->generation != before->generation;
}

static bool regains_its_age(const struct execution *before, const struct execution *after) {
  if (after->lifecycle_phase == FF_lifecycle_phase_terminal) return true;
  return before->lifecycle_phase == FF_lifecycle_phase_active &&
         after->lifecycle_phase != FF_lifecycle_phase_active &&
         after->generation == before->generation && after->requeued_at == before->requeued_at;
}

enum ff_rc queue_follow(struct tx *tx, const struct execution *before, struct execution *after) {
  if (may_change_shared_slots(before, after) && open_slots_update(tx, after) == FF_MISS)
    return FF_MISS;
  /* A run that continues as new can get other limits. */
  bool moves = after && execution_is_open(before) && !queue_same_limits(before, after);
  if (moves && key_change_readmit(tx, before, after) == FF_MISS) return FF_MISS;
  enum ff_rc counted = count(tx, moves ? NULL : before, after);
  if (moves) tx_note(count(tx, before, NULL), &counted);
  if (before && after && regains_its_age(before, after)) after->requeued_at = 0;
  if (!execution_uses_tree(after) || !execution_is_ready(after)) {
    if (after) after->queue_id = (struct uuid){{0}};
    return counted;
  }
  struct line l = {after->lane_id, after->required_capabilities, queue_stage_of(after)};
  after->eligibility_state = FF_eligibility_state_eligible_in_turn;
  unsigned variant;
  tx_note(choose_variant(tx, after, &variant), &counted);
  struct ff_str place = queue_place(tx_arena(tx), after, variant);
  after->queue_id = id_of(tx_arena(tx), &l, place);
  bool stays = waits(before) && before->priority >= after->priority &&
               uuid_equal(before->queue_id, after->queue_id);
  if (!waits(after) || stays) return counted;
  TRY(arrive(tx, after, place));
  return counted;
}

/* ---- why a run waits ---- */

/* A granted run holds its slots, even if the grant has expired. */
static bool waits_its_turn(const struct execution *x) {
  return x->eligibility_state == FF_eligibility_state_eligible_in_turn && !execution_runs(x);
}

enum ff_rc queue_blocker(struct tx *tx, const struct execution *x, struct queue_blocker *r) {
  struct ff_str place = x->place;
  enum ff_rc worst = FF_OK;
  *r = (struct queue_blocker){.free_at = 0};
  if (!waits_its_turn(x)) return FF_OK;
  for (struct ff_str part; place_next(&place, &part);) {
    struct limit_want want = limit_wants(queue_stage_of(x), part);
    struct queue_blocker found = {.name = part_name(part)};
    if (part_is_share(part)) continue;
    enum ff_rc rc = limit_explain(tx, found.name, &want, &found.free_at, &found.words);
    if (rc != FF_OK) worst = rc; /* continue, so that all missing records load in one round */
    else if (found.free_at && !r->name.len) *r = found;
  }
  return worst;
}

static enum ff_rc request_if_lacking(struct tx *tx, enum queue_stage stage, struct ff_str part) {
  struct limit_want want = limit_wants(stage, part);
  int64_t free_at = 0;
  if (part_is_limit(part)) TRY(limit_ask(tx, part_name(part), &want, &free_at));
  return free_at ? capacity_request_standing(tx, part_name(part), &want) : FF_OK;
}

enum ff_rc queue_request_inner_permits(struct tx *tx, const struct queue *q) {
  bool is_first = false;
  if (!tx_hurried(tx)) TRY(capacity_is_first_request(tx, part_name(queue_name(q)), &is_first));
  while (is_first) {
    struct tx_scan inside;
    const void *child = NULL;
    TRY(tx_scan_open(tx, INDEX_queue_inside, &(struct queue){.around = q->id}, false, 1, &inside));
    TRY(tx_scan_next(&inside, &child));
    q = child;
    if (!q || q->shut) break;
    TRY(request_if_lacking(tx, (enum queue_stage)q->stage, queue_name(q)));
  }
  return FF_OK;
}

/* Requests the permits of the first limit for which the shard has none, so that the caller can try again. If they
 * should arrive at once, it requests those of the later limits too. */
static enum ff_rc request_permits(struct tx *tx, const struct execution *x,
                                  struct queue_blocker *r) {
  struct ff_str place = x->place;
  for (struct ff_str part; waits_its_turn(x) && place_next(&place, &part);) {
    struct limit_want want = limit_wants(queue_stage_of(x), part);
    int64_t free_at = 0;
    if (part_is_limit(part)) TRY(limit_ask(tx, part_name(part), &want, &free_at));
    if (!free_at) continue;
    if (!r->name.len)
      *r = (struct queue_blocker){part_name(part), TEXT_LIT("waiting for a permit"), free_at};
    tx_commit_on_error(tx);
    bool is_first = false;
    TRY(capacity_note_blocked(tx, x->place, part));
    TRY(capacity_is_first_request(tx, part_name(part), &is_first));
    for (struct ff_str later; is_first && place_next(&place, &later);)
      TRY(request_if_lacking(tx, queue_stage_of(x), later));
    return capacity_request_standing(tx, part_name(part), &want);
  }
  return FF_OK;
}

enum ff_rc queue_check_room(struct tx *tx, const struct execution *x, struct ff_error *e) {
  struct queue_blocker r;
  TRY(queue_blocker(tx, x, &r));
  if (config_is_shard(tx_config(tx))) TRY(request_permits(tx, x, &r));
  if (!r.name.len) return FF_OK;
  return error_set(e, FF_CODE_execution_not_eligible,
                   "the limit " TEXT_FMT " is at capacity: " TEXT_FMT, TEXT_ARG(r.name),
                   TEXT_ARG(r.words));
}

enum ff_rc queue_shown_state(struct tx *tx, const struct execution *x, uint8_t *state) {
  struct queue_blocker r;
  bool stopped = false;
  *state = (uint8_t)execution_public_state(x);
  if (!waits_its_turn(x)) return FF_OK;
  enum ff_rc worst = queue_blocker(tx, x, &r);
  tx_note(queue_budget_stops(tx, x, &stopped), &worst);
  if (r.name.len || stopped) *state = FF_public_state_rate_limited;
  return worst;
}
