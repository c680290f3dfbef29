/*
 * Sessions that may answer what their process last saw (store.h, STORE_RECALLER): whatever they answer,
 * only what is so takes effect. A rival has a store of its own, as another process would.
 */
#include "conformance.h"

#include <unistd.h>

struct pair {
  struct store *second;
  struct store_session *guesser, *rival;
};

static struct pair pair_open(struct world *w) {
  struct pair p = {.second = world_second(w)};
  OK(store_session_open(w->store, STORE_RECALLER, &p.guesser, &w->error));
  OK(store_session_open(p.second, STORE_WRITER, &p.rival, &w->error));
  return p;
}

static void pair_close(struct pair *p) {
  store_session_close(p->guesser);
  store_session_close(p->rival);
  store_close(p->second);
}

static const void *ask(struct world *w, struct pair *p, enum record_kind kind, const void *key) {
  struct record_get get = {.kind = kind, .key = key};
  int64_t now;
  OK(store_fetch(p->guesser, &w->arena, &get, 1, NULL, 0, &now, &w->error));
  assert_null(get.unreadable);
  return get.record;
}

static uint32_t ask_eligible(struct world *w, struct pair *p, const struct execution *from) {
  struct record_scan scan = {.index = INDEX_execution_eligible, .from = from, .limit = 1};
  int64_t now;
  OK(store_fetch(p->guesser, &w->arena, NULL, 0, &scan, 1, &now, &w->error));
  return scan.count;
}

static enum store_outcome end(struct world *w, struct pair *p, const struct record_write *writes,
                              uint32_t count) {
  struct store_group group = {
      .changes.writes = writes, .changes.write_count = count, .changes.valid_until = INT64_MAX};
  OK(store_apply(p->guesser, &group, 1, &w->error));
  return group.outcome == STORE_OUTRUN ? STORE_CONFLICT : group.outcome; /* a kind of it */
}

static struct execution *leased_new(struct world *w, struct pair *p, uint32_t n) {
  struct execution *x = execution_new(w, n);
  x->ownership_state = FF_ownership_state_leased;
  (void)ask(w, p, RECORD_KIND_execution, x);
  struct record_write write = write_of(RECORD_INSERT, RECORD_KIND_execution, x, 0);
  assert_int_equal(end(w, p, &write, 1), STORE_APPLIED);
  return x;
}

/* A rival need not wait for who only remembers, and wins. */
static void a_row_that_changed_meanwhile_is_a_conflict(struct world *w) {
  struct pair p = pair_open(w);
  struct execution *x = leased_new(w, &p, 1), *next = record_next(w, RECORD_KIND_execution, x);
  struct execution *third = record_next(w, RECORD_KIND_execution, next);
  struct record_write theirs = write_of(RECORD_UPDATE, RECORD_KIND_execution, next, 1);
  assert_same(RECORD_KIND_execution, ask(w, &p, RECORD_KIND_execution, x), x, 1);
  assert_int_equal(commit_on(w, p.rival, &theirs, 1, NULL, 0), STORE_APPLIED);
  assert_int_equal(end(w, &p, &theirs, 1), STORE_CONFLICT);
  assert_same(RECORD_KIND_execution, ask(w, &p, RECORD_KIND_execution, x), next, 2);
  struct record_write ours = write_of(RECORD_UPDATE, RECORD_KIND_execution, third, 2);
  assert_int_equal(end(w, &p, &ours, 1), STORE_APPLIED);
  assert_same(RECORD_KIND_execution, get(w, RECORD_KIND_execution, x), third, 3);
  pair_close(&p);
}

/* Also when only something else is written, and when nothing is. */
static void what_an_answer_rests_on_is_proven(struct world *w) {
  struct pair p = pair_open(w);
  struct execution *x = leased_new(w, &p, 1), *next = record_next(w, RECORD_KIND_execution, x);
  struct record_write theirs = write_of(RECORD_UPDATE, RECORD_KIND_execution, next, 1);
  struct execution *other = execution_new(w, 2);
  struct record_write fresh = write_of(RECORD_INSERT, RECORD_KIND_execution, other, 0);
  assert_non_null(ask(w, &p, RECORD_KIND_execution, x));
  assert_int_equal(end(w, &p, NULL, 0), STORE_APPLIED);
  assert_non_null(ask(w, &p, RECORD_KIND_execution, x));
  assert_int_equal(commit_on(w, p.rival, &theirs, 1, NULL, 0), STORE_APPLIED);
  assert_int_equal(end(w, &p, &fresh, 1), STORE_CONFLICT);
  assert_null(get(w, RECORD_KIND_execution, other));
  (void)leased_new(w, &p, 3);
  assert_same(RECORD_KIND_execution, ask(w, &p, RECORD_KIND_execution, x), next, 2);
  assert_int_equal(end(w, &p, &fresh, 1), STORE_APPLIED);
  pair_close(&p);
}

static struct lane *lane_named(struct world *w, const char *name) {
  struct lane *lane = record_new(w, RECORD_KIND_lane);
  lane->lane_id = ff_text(name);
  return lane;
}

/* Lanes and the like are known as long as none has changed anywhere. */
static void a_lane_that_changed_is_seen(struct world *w) {
  struct pair p = pair_open(w);
  struct lane *lane = lane_named(w, "a"), *next = record_next(w, RECORD_KIND_lane, lane);
  for (int i = 0; i < 3; i++) {
    assert_null(ask(w, &p, RECORD_KIND_lane, lane));
    assert_int_equal(end(w, &p, NULL, 0), STORE_APPLIED);
  }
  struct record_write made = write_of(RECORD_INSERT, RECORD_KIND_lane, lane, 0),
                     changed = write_of(RECORD_UPDATE, RECORD_KIND_lane, next, 1);
  assert_int_equal(commit_on(w, p.rival, &made, 1, NULL, 0), STORE_APPLIED);
  (void)ask(w, &p, RECORD_KIND_lane, lane);
  enum store_outcome outcome = end(w, &p, NULL, 0);
  for (int i = 0; i < 3 || outcome != STORE_APPLIED; i++) {
    assert_true(i < 5);
    const void *found = ask(w, &p, RECORD_KIND_lane, lane);
    outcome = end(w, &p, NULL, 0);
    if (outcome == STORE_APPLIED) assert_same(RECORD_KIND_lane, found, lane, 1);
  }
  assert_int_equal(commit_on(w, p.rival, &changed, 1, NULL, 0), STORE_APPLIED);
  const void *stale = ask(w, &p, RECORD_KIND_lane, lane);
  if (((const struct record_head *)stale)->version == 1)
    assert_int_equal(end(w, &p, NULL, 0), STORE_CONFLICT);
  else
    assert_int_equal(end(w, &p, NULL, 0), STORE_APPLIED);
  assert_same(RECORD_KIND_lane, ask(w, &p, RECORD_KIND_lane, lane), next, 2);
  assert_int_equal(end(w, &p, NULL, 0), STORE_APPLIED);
  pair_close(&p);
}

/* Work that somebody else made, in a lane where there was none, and our own. */
static void a_lane_that_is_no_longer_empty_is_seen(struct world *w) {
  struct pair p = pair_open(w);
  struct execution *x = execution_new(w, 1), *y = execution_new(w, 2);
  x->eligibility_state = y->eligibility_state = FF_eligibility_state_eligible_now;
  y->lane_id = x->lane_id;
  for (int i = 0; i < 3; i++) {
    assert_int_equal(ask_eligible(w, &p, x), 0);
    assert_int_equal(end(w, &p, NULL, 0), STORE_APPLIED);
  }
  struct record_write theirs = write_of(RECORD_INSERT, RECORD_KIND_execution, x, 0);
  assert_int_equal(commit_on(w, p.rival, &theirs, 1, NULL, 0), STORE_APPLIED);
  if (ask_eligible(w, &p, x) == 0) {
    assert_int_equal(end(w, &p, NULL, 0), STORE_CONFLICT);
    assert_int_equal(ask_eligible(w, &p, x), 1);
  }
  struct record_write gone = write_of(RECORD_DELETE, RECORD_KIND_execution, x, 1);
  assert_int_equal(end(w, &p, &gone, 1), STORE_APPLIED);
  assert_int_equal(ask_eligible(w, &p, x), 0);
  struct record_write ours = write_of(RECORD_INSERT, RECORD_KIND_execution, y, 0);
  assert_int_equal(end(w, &p, &ours, 1), STORE_APPLIED);
  assert_int_equal(ask_eligible(w, &p, x), 1);
  assert_int_equal(end(w, &p, NULL, 0), STORE_APPLIED);
  pair_close(&p);
}

/* What is loaded while a rival changes it must not be taken for what is so behind the change: another
 * session of this process sees the new count before the load has ended. */
struct slow_load {
  struct store_session *session;
  struct record_get gets[2];
  struct arena arena;
  struct ff_error error;
  enum ff_rc rc;
};

static void *load_slowly(void *user) {
  struct slow_load *l = user;
  int64_t now;
  l->rc = store_fetch(l->session, &l->arena, l->gets, 2, NULL, 0, &now, &l->error);
  struct store_group nothing = {.changes.valid_until = INT64_MAX};
  if (!l->rc) l->rc = store_apply(l->session, &nothing, 1, &l->error);
  return NULL;
}

static void a_lane_that_changes_under_a_load_is_seen(struct world *w) {
  struct pair p = pair_open(w);
  struct store_session *neighbour, *holder;
  struct lane *lane = lane_named(w, "a"), *next = record_next(w, RECORD_KIND_lane, lane);
  struct flow *flow = record_new(w, RECORD_KIND_flow);
  struct record_get held = {.kind = RECORD_KIND_flow, .key = flow};
  struct slow_load slow = {.session = p.guesser, .gets = {{RECORD_KIND_lane, lane}, held}};
  pthread_t thread;
  int64_t now;
  OK(store_session_open(w->store, STORE_RECALLER, &neighbour, &w->error));
  OK(store_session_open(p.second, STORE_WRITER, &holder, &w->error));
  assert_int_equal(insert(w, RECORD_KIND_flow, flow), STORE_APPLIED);
  assert_int_equal(insert(w, RECORD_KIND_lane, lane), STORE_APPLIED);
  OK(store_fetch(holder, &w->arena, &held, 1, NULL, 0, &now, &w->error));
  arena_init(&slow.arena);
  pthread_create(&thread, NULL, load_slowly, &slow);
  usleep(200000); /* it has the lane and waits for the flow, where rows are locked */
  struct record_write changed = write_of(RECORD_UPDATE, RECORD_KIND_lane, next, 1);
  assert_int_equal(commit_on(w, p.rival, &changed, 1, NULL, 0), STORE_APPLIED);
  struct pair other = {.guesser = neighbour};
  (void)ask(w, &other, RECORD_KIND_lane, lane);
  assert_int_equal(end(w, &other, NULL, 0), STORE_APPLIED);
  OK(store_apply(holder, NULL, 0, &w->error));
  pthread_join(thread, NULL);
  assert_int_equal(slow.rc, FF_OK);
  const void *found = ask(w, &p, RECORD_KIND_lane, lane);
  if (end(w, &p, NULL, 0) == STORE_APPLIED) assert_same(RECORD_KIND_lane, found, next, 2);
  arena_fini(&slow.arena);
  store_session_close(neighbour);
  store_session_close(holder);
  pair_close(&p);
}

/* Who lost a race to a rival that has gone since loses no more. */
static void a_rival_that_has_gone_costs_nothing(struct world *w) {
  struct pair p = pair_open(w);
  struct execution *x = leased_new(w, &p, 1), *other = execution_new(w, 2);
  struct record_write theirs = write_of(RECORD_INSERT, RECORD_KIND_execution, other, 0);
  int lost = 0;
  (void)ask(w, &p, RECORD_KIND_execution, x);
  assert_int_equal(commit_on(w, p.rival, &theirs, 1, NULL, 0), STORE_APPLIED);
  for (int i = 0; i < 20; i++) {
    struct execution *next = record_next(w, RECORD_KIND_execution, x);
    struct record_write ours =
        write_of(RECORD_UPDATE, RECORD_KIND_execution, next, x->head.version);
    if (end(w, &p, &ours, 1) == STORE_APPLIED) x = next;
    else lost++;
    assert_same(RECORD_KIND_execution, ask(w, &p, RECORD_KIND_execution, x), x, x->head.version);
  }
  assert_in_range(lost, 0, 1);
  assert_int_equal(end(w, &p, NULL, 0), STORE_APPLIED);
  pair_close(&p);
}

/* ---- several at a time, each on what those before it are about to write ---- */

#define ROWS 400
struct claimer {
  const struct execution *from;
  struct store *store;
  enum store_session_kind kind;
  useconds_t pause; /* behind each row */
  uint32_t taken, lost;
};

static enum store_outcome change(struct store_session *session, const struct execution *next,
                                 struct arena *arena) {
  struct event *event = arena_zalloc(arena, sizeof *event);
  record_init(RECORD_KIND_event, event);
  event->partition = next->partition;
  event->execution_id = next->id;
  event->at = (int64_t)next->head.version;
  const struct event *events[] = {event};
  struct record_write write =
      write_of(RECORD_UPDATE, RECORD_KIND_execution, next, next->head.version - 1);
  struct store_group group = {{&write, 1, events, 1, INT64_MAX}, STORE_CONFLICT, NULL, NULL};
  struct ff_error error;
  INVARIANT(store_apply(session, &group, 1, &error) == FF_OK);
  return group.outcome;
}

/* Takes the first eligible row and ends it, until there is none. What it was told is proven by each apply. */
static void *claim_all(void *user) {
  struct claimer *c = user;
  struct store_session *session;
  struct ff_error error;
  INVARIANT(store_session_open(c->store, c->kind, &session, &error) == FF_OK);
  for (bool left = true; left;) {
    struct arena arena;
    int64_t now;
    arena_init(&arena);
    struct record_scan scan = {.index = INDEX_execution_eligible, .from = c->from, .limit = 2};
    INVARIANT(store_fetch(session, &arena, NULL, 0, &scan, 1, &now, &error) == FF_OK);
    if (scan.count) {
      struct execution *next = record_copy(RECORD_KIND_execution, scan.records[0], &arena);
      next->head.version++;
      next->eligibility_state = FF_eligibility_state_not_applicable;
      next->ownership_state = FF_ownership_state_leased;
      bool mine = change(session, next, &arena) == STORE_APPLIED;
      c->taken += mine;
      c->lost += !mine;
      while (mine) { /* nobody else ends it */
        struct record_get get = {.kind = RECORD_KIND_execution, .key = next};
        INVARIANT(store_fetch(session, &arena, &get, 1, NULL, 0, &now, &error) == FF_OK);
        struct execution *ended = record_copy(RECORD_KIND_execution, get.record, &arena);
        ended->head.version++;
        ended->ownership_state = FF_ownership_state_unowned;
        if (change(session, ended, &arena) == STORE_APPLIED) break;
        c->lost++;
      }
    } else {
      struct store_group nothing = {.changes.valid_until = INT64_MAX};
      INVARIANT(store_apply(session, &nothing, 1, &error) == FF_OK);
      left = nothing.outcome != STORE_APPLIED;
    }
    arena_fini(&arena);
    usleep(c->pause);
  }
  store_session_close(session);
  return NULL;
}

static void writers_that_count_on_each_other_lose_nothing(struct world *w) {
  struct store *second = world_second(w);
  uint32_t taken = 0, seen[ROWS] = {0};
  struct execution *rows[ROWS];
  for (uint32_t i = 0; i < ROWS; i++) {
    rows[i] = execution_new(w, i + 1);
    rows[i]->lane_id = TEXT_LIT("many");
    rows[i]->eligibility_state = FF_eligibility_state_eligible_now;
    assert_int_equal(insert(w, RECORD_KIND_execution, rows[i]), STORE_APPLIED);
  }
  struct claimer claimers[] = {{rows[0], w->store, STORE_RECALLER, 0, 0, 0},
                               {rows[0], w->store, STORE_RECALLER, 0, 0, 0},
                               {rows[0], w->store, STORE_RECALLER, 500, 0, 0},
                               {rows[0], second, STORE_WRITER, 20000, 0, 0}};
  pthread_t threads[ARRAY_LEN(claimers)];
  for (size_t i = 0; i < ARRAY_LEN(claimers); i++)
    assert_int_equal(pthread_create(&threads[i], NULL, claim_all, &claimers[i]), 0);
  for (size_t i = 0; i < ARRAY_LEN(claimers); i++) {
    pthread_join(threads[i], NULL);
    taken += claimers[i].taken;
  }
  assert_int_equal(taken, ROWS);
  struct log_page page = read_log(w, log_beginning(w), 3 * ROWS);
  assert_int_equal(page.count, 2 * ROWS);
  for (uint32_t i = 0; i < page.count; i++) {
    const struct event *e = page.events[i];
    uint32_t n = 0;
    while (n < ROWS && !uuid_equal(rows[n]->id, e->execution_id)) n++;
    assert_in_range(n, 0, ROWS - 1);
    assert_int_equal(e->at, ++seen[n] + 1); /* in their order, none twice */
  }
  for (uint32_t i = 0; i < ROWS; i++) {
    const struct execution *x = get(w, RECORD_KIND_execution, rows[i]);
    assert_int_equal(x->head.version, 3);
  }
  store_close(second);
}

/* Work is loaded in the same go as its lane, which another process has paused meanwhile. */
static void a_lane_that_changed_is_seen_beside_its_work(struct world *w) {
  struct pair p = pair_open(w);
  struct lane *lane = lane_named(w, "lane"), *next = record_next(w, RECORD_KIND_lane, lane);
  struct execution *x = execution_new(w, 1);
  x->eligibility_state = FF_eligibility_state_eligible_now;
  assert_int_equal(insert(w, RECORD_KIND_lane, lane), STORE_APPLIED);
  assert_int_equal(insert(w, RECORD_KIND_execution, x), STORE_APPLIED);
  struct record_write changed = write_of(RECORD_UPDATE, RECORD_KIND_lane, next, 1);
  for (int i = 0; i < 6; i++) {
    if (i == 4) assert_int_equal(commit_on(w, p.rival, &changed, 1, NULL, 0), STORE_APPLIED);
    struct record_get get = {.kind = RECORD_KIND_lane, .key = lane};
    struct record_scan scan = {.index = INDEX_execution_eligible, .from = x, .limit = 1};
    int64_t now;
    OK(store_fetch(p.guesser, &w->arena, &get, 1, &scan, 1, &now, &w->error));
    assert_int_equal(scan.count, 1);
    if (end(w, &p, NULL, 0) != STORE_APPLIED) continue;
    if (i < 4) assert_same(RECORD_KIND_lane, get.record, lane, 1);
    else assert_same(RECORD_KIND_lane, get.record, next, 2);
  }
  pair_close(&p);
}

#define STEPPED 5
static void step(struct world *w, struct pair *p, struct execution **all) {
  struct record_write writes[STEPPED];
  for (uint32_t i = 0; i < STEPPED; i++)
    writes[i] = write_of(RECORD_UPDATE, RECORD_KIND_execution, all[i], all[i]->head.version - 1);
  assert_int_equal(end(w, p, writes, STEPPED), STORE_APPLIED);
  for (uint32_t i = 0; i < STEPPED; i++)
    assert_same(RECORD_KIND_execution, get(w, RECORD_KIND_execution, all[i]), all[i],
                all[i]->head.version);
}

/* A store may write only what a step has changed: what rows share, what each has of its own, and what
 * nobody touched must all be there afterwards. `odd`: one row has something that steps rarely change. */
static void steps_of_many(struct world *w, bool odd) {
  struct pair p = pair_open(w);
  struct execution *all[STEPPED];
  for (uint32_t i = 0; i < STEPPED; i++) {
    struct execution *x = all[i] = execution_new(w, 7 * i + 1);
    x->eligibility_state = FF_eligibility_state_eligible_now;
    x->payload = (struct ff_bytes){"payload", i};
    x->priority = i % 2 ? 3 : 0;
    if (i == 3) x->tags = TEXT_LIT("{\"a\":\"b\"}"), x->retry_count = 4;
    assert_int_equal(insert(w, RECORD_KIND_execution, x), STORE_APPLIED);
  }
  struct record_scan scan = {.index = INDEX_execution_eligible, .from = all[0], .limit = STEPPED};
  int64_t now;
  OK(store_fetch(p.guesser, &w->arena, NULL, 0, &scan, 1, &now, &w->error));
  assert_int_equal(scan.count, STEPPED);
  for (uint32_t i = 0; i < STEPPED; i++) {
    uint32_t n = 0;
    while (!uuid_equal(((const struct execution *)scan.records[n])->id, all[i]->id)) n++;
    assert_same(RECORD_KIND_execution, scan.records[n], all[i], 1);
    struct execution *x = all[i] = record_next(w, RECORD_KIND_execution, all[i]);
    x->eligibility_state = FF_eligibility_state_not_applicable;
    x->ownership_state = FF_ownership_state_leased;
    x->lease_id = uuid_of(100 + i);
    x->worker_id = i % 2 ? TEXT_LIT("") : TEXT_LIT("worker");
    x->lease_expires_at = x->next_due_at = CLOCK_START + 9;
    if (odd && i == 2) x->delay_until = 7;
  }
  step(w, &p, all);
  for (uint32_t i = 0; i < STEPPED; i++) {
    (void)ask(w, &p, RECORD_KIND_execution, all[i]);
    struct execution *x = all[i] = record_next(w, RECORD_KIND_execution, all[i]);
    x->ownership_state = FF_ownership_state_unowned;
    x->terminal_outcome = FF_terminal_outcome_success;
    x->lease_expires_at = x->next_due_at = 0;
    x->result = (struct ff_bytes){"", 0};
    if (odd && i == 2) x->tags = TEXT_LIT("{}");
  }
  step(w, &p, all);
  pair_close(&p);
}

static void steps_write_all_they_change(struct world *w) { steps_of_many(w, false); }
static void an_odd_one_among_steps_is_written_too(struct world *w) { steps_of_many(w, true); }

static void change_some_fields(struct execution *x, uint64_t fields, uint64_t values) {
  struct ff_str texts[] = {{NULL, 0}, TEXT_LIT(""), TEXT_LIT("a"), TEXT_LIT("b")};
  int64_t *times[] = {&x->attempt_started_at, &x->attempt_ended_at, &x->lease_acquired_at,
                      &x->lease_expires_at,   &x->grant_expires_at, &x->started_at,
                      &x->completed_at,       &x->delay_until,      &x->purge_at,
                      &x->lease_expired_at};
  struct ff_str *strings[] = {&x->worker_id, &x->worker_instance_id, &x->held_reason};
  for (size_t i = 0; i < ARRAY_LEN(times); i++, fields >>= 1, values >>= 2)
    if (fields & 1) *times[i] = (int64_t)(values & 3);
  for (size_t i = 0; i < ARRAY_LEN(strings); i++, fields >>= 1, values >>= 2)
    if (fields & 1) *strings[i] = texts[values & 3];
}

/* There are more combinations than a PostgreSQL session prepares statements for. */
static void any_combination_of_columns_is_written(struct world *w) {
  struct pair p = pair_open(w);
  struct execution *all[STEPPED];
  for (uint32_t i = 0; i < STEPPED; i++) {
    all[i] = execution_new(w, i + 1);
    change_some_fields(all[i], hash_mix64(i), hash_mix64(i + STEPPED));
    assert_int_equal(insert(w, RECORD_KIND_execution, all[i]), STORE_APPLIED);
  }
  for (uint64_t round = 1; round <= 120; round++) {
    for (uint32_t i = 0; i < STEPPED; i++) {
      (void)ask(w, &p, RECORD_KIND_execution, all[i]);
      all[i] = record_next(w, RECORD_KIND_execution, all[i]);
      change_some_fields(all[i], hash_mix64(round), hash_mix64(round << 8 | (round % 2 ? i : 0)));
    }
    step(w, &p, all);
  }
  pair_close(&p);
}

#define CHECK(name) {#name, name, ON_POSTGRES | ON_VALKEY}
const struct conformance_check checks_recall[] = {
    CHECK(a_row_that_changed_meanwhile_is_a_conflict), CHECK(what_an_answer_rests_on_is_proven),
    CHECK(a_lane_that_changed_is_seen), CHECK(a_lane_that_is_no_longer_empty_is_seen),
    CHECK(a_lane_that_changes_under_a_load_is_seen), CHECK(a_rival_that_has_gone_costs_nothing),
    CHECK(a_lane_that_changed_is_seen_beside_its_work), CHECK(steps_write_all_they_change),
    CHECK(an_odd_one_among_steps_is_written_too), CHECK(any_combination_of_columns_is_written),
    CHECK(writers_that_count_on_each_other_lose_nothing), {0}};
