/*
 * Applies groups of writes in one pipeline, and decides whether they took effect.
 *
 * If a load has opened the transaction, the pipeline ends in COMMIT. Otherwise, it is an implicit transaction that the
 * final Sync message commits. A failed check makes the server skip the rest, which is a conflict. If the connection is
 * lost when the commit may have arrived, the outcome is unknown. See doc/internals/postgres-commits.md.
 */
#include "store/postgres/postgres.h"

/* ---- statements of a group ---- */

static void add_writes(struct postgres_session *c, const struct store_group *g,
                       enum record_kind kind, enum record_write_kind how, uint32_t count) {
  struct record_write *writes = ARENA_ARRAY(&c->scratch, struct record_write, count);
  for (uint32_t i = 0, found = 0; found < count; i++) {
    const struct record_write *w = &g->changes.writes[i];
    if (w->kind == how && w->record_kind == kind) writes[found++] = *w;
  }
  postgres_write_rows(c, (struct postgres_writes){writes, count});
}

static void add_deletes(struct postgres_session *c, const struct store_group *g,
                        enum record_kind kind, uint32_t count) {
  struct postgres_named *rows = ARENA_ARRAY(&c->scratch, struct postgres_named, count);
  uint32_t at = 0;
  for (uint32_t i = 0; i < g->changes.write_count; i++) {
    const struct record_write *w = &g->changes.writes[i];
    if (w->kind == RECORD_DELETE && w->record_kind == kind)
      rows[at++] = (struct postgres_named){w->record, w->base_version};
  }
  postgres_pipe_named(c, POSTGRES_DELETE, kind, rows, count);
}

/* Deletions and changes first, so that no insertion meets a key that this group gives up; the count of
 * changes, which all share, and events last, so that others wait for them as briefly as can be
 * (horizon.c). */
static void add_group(struct postgres_session *c, const struct store_group *g) {
  uint32_t counts[RECORD_DELETE + 1][RECORD_KIND_COUNT] = {0};
  bool counted = false;
  for (uint32_t i = 0; i < g->changes.write_count; i++) {
    counts[g->changes.writes[i].kind][g->changes.writes[i].record_kind]++;
    counted |= recall_is_global(g->changes.writes[i].record_kind);
  }
  postgres_vacuum_note(c->store, counts[RECORD_UPDATE][RECORD_KIND_execution]);
  for (unsigned kind = 0; kind < RECORD_KIND_COUNT; kind++)
    if (counts[RECORD_DELETE][kind])
      add_deletes(c, g, (enum record_kind)kind, counts[RECORD_DELETE][kind]);
  for (unsigned kind = 0; kind < RECORD_KIND_COUNT; kind++)
    if (counts[RECORD_UPDATE][kind])
      add_writes(c, g, (enum record_kind)kind, RECORD_UPDATE, counts[RECORD_UPDATE][kind]);
  for (unsigned kind = 0; kind < RECORD_KIND_COUNT; kind++)
    if (counts[RECORD_INSERT][kind])
      add_writes(c, g, (enum record_kind)kind, RECORD_INSERT, counts[RECORD_INSERT][kind]);
  if (counted) (void)postgres_pipe_add(c, POSTGRES_ST_FIXED(POSTGRES_CHANGED), NULL, 0);
  postgres_append_events(c, g->changes.events, g->changes.event_count);
}

/* Returns INT64_MAX if the server has no deadline to check. */
static int64_t deadline_of(const struct postgres_session *c, const struct store_group *g) {
  if (c->store->clock_ms) return INT64_MAX;
  return g->changes.valid_until;
}

/* This must follow every statement that can wait for a lock. */
static void add_deadline(struct postgres_session *c, const struct store_group *g) {
  if (deadline_of(c, g) == INT64_MAX) return;
  struct postgres_param until = postgres_param_i64(c, deadline_of(c, g));
  (void)postgres_pipe_add(c, POSTGRES_ST_FIXED(POSTGRES_VALID_UNTIL), &until, 1);
}

/* A step usually changes only its run. That update is then the last statement, and checks the deadline itself. */
static bool add_lone_update(struct postgres_session *c, const struct store_group *g) {
  const struct record_changes *changes = &g->changes;
  if (changes->write_count != 1 || changes->event_count || changes->merge_count) return false;
  if (c->tree.role == TREE_OWNER || c->tree.changes) return false;
  const struct record_write *w = changes->writes;
  if (w->record_kind != RECORD_KIND_execution || w->kind != RECORD_UPDATE) return false;
  if (!postgres_update_columns(c, (struct postgres_writes){w, 1}, postgres_changed_columns(c, w),
                               deadline_of(c, g)))
    return false;
  postgres_vacuum_note(c->store, 1);
  return true;
}

static bool too_late(const struct postgres_session *c, const struct store_group *g) {
  struct postgres_store *s = c->store;
  return s->clock_ms && g->changes.valid_until != INT64_MAX &&
         postgres_clock(s, 0) >= g->changes.valid_until;
}

/* ---- outcomes ---- */

static void all(struct store_group *groups, uint32_t count, enum store_outcome outcome) {
  for (uint32_t i = 0; i < count; i++)
    if (outcome != STORE_UNKNOWN || groups[i].outcome == STORE_APPLIED)
      groups[i].outcome = outcome;
}

static const PGresult *failure(struct postgres_session *c) {
  if (c->pipe.failed == c->pipe.count) return NULL;
  const PGresult *bad = postgres_pipe_result(c, c->pipe.failed);
  postgres_session_failed(c, bad);
  return bad;
}

/* Sets the outcomes after a pipeline that was meant to commit. */
static enum ff_rc conclude(struct postgres_session *c, struct store_group *groups, uint32_t count,
                           bool ok, struct ff_error *e) {
  const PGresult *bad = failure(c);
  const PGresult *commit =
      c->pipe.is_implicit ? NULL : postgres_pipe_result(c, c->pipe.count - 1);
  bool answered = commit && PQresultStatus(commit) == PGRES_COMMAND_OK;
  /* The server answers in order: what it said of an earlier statement it said instead of COMMIT. A
   * farewell in place of COMMIT's own answer may have come behind the commit. */
  bool said = postgres_state_is(bad, "") && !(c->pipe.lost && bad == commit);
  /* A pooler reports a lost server in place of the first result, however far the server got. */
  if (c->pipe.lost && postgres_state_is(bad, "08")) said = false;
  enum ff_rc rc = FF_OK;
  bool has_committed = answered && strcmp(PQcmdStatus((PGresult *)commit), "COMMIT") == 0;
  if (c->pipe.is_implicit ? ok : has_committed) {
    ok = true;
    atomic_store_explicit(&c->store->has_written, true, memory_order_relaxed);
    if (c->unreplicated) all(groups, count, STORE_UNKNOWN);
    for (uint32_t i = 0; i < count; i++)
      if (groups[i].outcome == STORE_APPLIED) postgres_wrote(c, &groups[i]);
  } else if (answered || postgres_is_conflict(bad) || (said && c->pipe.lost)) {
    all(groups, count, STORE_CONFLICT); /* thrown out before the COMMIT: the batch runs again */
  } else if (c->pipe.too_large) {
    rc = error_set(e, FF_CODE_payload_too_large,
                   "%s: a row exceeds PostgreSQL's limit of %zu bytes", c->store->target.shown,
                   POSTGRES_VALUE_MAX);
  } else if (said) {
    rc = postgres_error(c->store, c->conn, bad, "write", e);
  } else if (!ok && c->pipe.sent) {
    all(groups, count, STORE_UNKNOWN);
  } else {
    all(groups, count, STORE_CONFLICT); /* nothing left this process */
  }
  if (c->pipe.lost) {
    postgres_session_drop(c);
  } else {
    postgres_pipe_clear(c);
    if (ok) c->in_transaction = false;
  }
  return rc;
}

/* The server's clock, when the proof of guesses has read it. */
static void take_clock(struct postgres_session *c, uint32_t entry) {
  const PGresult *r = entry == UINT32_MAX ? NULL : postgres_pipe_result(c, entry);
  if (r && PQntuples(r) == 1)
    server_clock_refine(&c->store->clock, postgres_get_i64(PQgetvalue(r, 0, 0)), c->pipe.began_us);
}

static bool is_empty(const struct store_group *g) {
  return !g->changes.write_count && !g->changes.event_count && !g->changes.merge_count;
}

static void queue_commit(struct postgres_session *c) {
  c->unreplicated = false;
  if (!c->pipe.is_implicit) (void)postgres_pipe_add(c, POSTGRES_ST_FIXED(POSTGRES_COMMIT), NULL, 0);
}

/* Starts the last pipeline of a batch. Returns the entry that reads the clock, or UINT32_MAX. */
static uint32_t begin_with_guard(struct postgres_session *c, const struct store_group *g) {
  /* Committing a row lock would wait for the disk, so a batch that needs no commit uses ROLLBACK. */
  bool only_locks = c->guess_count && is_empty(g) && !g->acknowledges;
  postgres_pipe_begin(c);
  c->pipe.is_implicit = !c->in_transaction && !only_locks;
  if (!c->in_transaction && only_locks)
    (void)postgres_pipe_add(c, POSTGRES_ST_FIXED(POSTGRES_BEGIN), NULL, 0);
  uint32_t clock = c->guessed ? postgres_prove(c, g) : UINT32_MAX;
  c->in_transaction = true;
  return clock;
}

/* Nothing is written, but what was answered may rest on guesses, and on the commit of an earlier call that no standby
 * has yet: it waits for that one. */
static enum ff_rc prove_alone(struct postgres_session *c, struct store_group *g,
                              struct ff_error *e) {
  enum ff_rc rc = FF_OK;
  g->outcome = STORE_APPLIED;
  uint32_t clock = begin_with_guard(c, g);
  postgres_tree_add_version(c);
  c->unreplicated = false;
  if (g->acknowledges) {
    (void)postgres_pipe_add(c, POSTGRES_ST_FIXED(POSTGRES_REPLICATED), NULL, 0);
    queue_commit(c);
  } else if (!c->pipe.is_implicit) {
    (void)postgres_pipe_add(c, POSTGRES_ST_FIXED(POSTGRES_ROLLBACK), NULL, 0);
  }
  if (postgres_pipe_run(c)) {
    take_clock(c, clock);
    c->in_transaction = false;
    if (c->unreplicated) g->outcome = STORE_UNKNOWN;
  } else if (c->pipe.lost && !failure(c) && c->conn && PQstatus(c->conn) == CONNECTION_OK) {
    g->outcome = STORE_UNKNOWN; /* the server still waits */
  } else if (c->pipe.lost || postgres_is_conflict(failure(c))) {
    g->outcome = postgres_absence_refuted(c) ? STORE_OUTRUN : STORE_CONFLICT;
  } else {
    rc = postgres_error(c->store, c->conn, failure(c), "read", e);
  }
  if (c->pipe.lost) postgres_session_drop(c);
  postgres_pipe_clear(c);
  return rc;
}

/* Returns the entry of the merge, if there is one. */
static uint32_t add_changes(struct postgres_session *c, const struct store_group *g) {
  struct store_group sorted = *g;
  if (c->guess_count > 1) sorted.changes.writes = postgres_in_order(c, g);
  struct store_group tree = {.changes = postgres_tree_take_writes(c, &sorted.changes)};
  add_group(c, &sorted);
  /* After all other writes, so that the holder of the tree's locks never waits for a row. */
  postgres_tree_add_version(c);
  if (tree.changes.write_count) add_group(c, &tree);
  uint32_t merge = g->changes.merge_count ? postgres_merge_add(c, &g->changes) : 0;
  add_deadline(c, g);
  return merge;
}

/* The usual case: one group, whose conflict undoes the whole transaction. */
static enum ff_rc apply_one(struct postgres_session *c, struct store_group *g, struct ff_error *e) {
  if (too_late(c, g)) {
    g->outcome = STORE_CONFLICT;
    return FF_OK;
  }
  if (is_empty(g)) return prove_alone(c, g, e);
  uint32_t clock = begin_with_guard(c, g);
  bool merges = g->changes.merge_count > 0;
  uint32_t merge = add_lone_update(c, g) ? 0 : add_changes(c, g);
  queue_commit(c);
  g->outcome = STORE_APPLIED;
  bool ok = postgres_pipe_run(c);
  if (ok) take_clock(c, clock);
  if (ok) postgres_tree_read_version(c);
  g->limit_due = ok && merges && *PQgetvalue(postgres_pipe_result(c, merge), 0, 0);
  bool outrun = postgres_absence_refuted(c) || (merges && !c->pipe.lost);
  TRY(conclude(c, g, 1, ok, e));
  if (outrun && g->outcome == STORE_CONFLICT) g->outcome = STORE_OUTRUN;
  return FF_OK;
}

/* One of several groups, between savepoints. */
static enum ff_rc apply_group(struct postgres_session *c, struct store_group *g,
                              struct ff_error *e) {
  g->outcome = STORE_CONFLICT;
  if (too_late(c, g)) return FF_OK;
  postgres_pipe_begin(c);
  (void)postgres_pipe_add(c, POSTGRES_ST_FIXED(POSTGRES_SAVEPOINT), NULL, 0);
  add_group(c, g);
  add_deadline(c, g);
  bool ok = postgres_pipe_run(c), conflict = postgres_is_conflict(failure(c));
  if (ok) g->outcome = STORE_APPLIED;
  enum ff_rc rc = FF_OK;
  if (!ok && (c->pipe.lost || !conflict))
    rc = postgres_error(c->store, c->conn, failure(c), "write", e);
  if (!rc && conflict) {
    postgres_pipe_begin(c);
    (void)postgres_pipe_add(c, POSTGRES_ST_FIXED(POSTGRES_ROLLBACK_TO), NULL, 0);
    if (!postgres_pipe_run(c)) rc = postgres_error(c->store, c->conn, failure(c), "write", e);
  }
  bool lost = c->pipe.lost;
  postgres_pipe_clear(c);
  if (lost) postgres_session_drop(c);
  return rc;
}

static enum ff_rc apply_many(struct postgres_session *c, struct store_group *groups,
                             uint32_t count, struct ff_error *e) {
  for (uint32_t i = 0; i < count; i++) {
    enum ff_rc rc = apply_group(c, &groups[i], e);
    if (rc) return rc;
  }
  postgres_pipe_begin(c);
  postgres_tree_add_version(c);
  queue_commit(c);
  bool ok = postgres_pipe_run(c);
  return conclude(c, groups, count, ok, e);
}

/* A session that guesses has one group, which may be empty. */
static enum ff_rc apply_groups(struct postgres_session *c, struct store_group *groups,
                               uint32_t count, struct ff_error *e) {
  enum ff_rc rc = FF_OK;
  int64_t now;
  if (!c->in_transaction && c->guessed) {
    rc = postgres_session_ready(c, e);
  } else if (!c->in_transaction) {
    struct arena none;
    arena_init(&none);
    rc = postgres_fetch((struct store_session *)c, &none, NULL, 0, NULL, 0, &now, e);
    arena_fini(&none);
  }
  if (rc) return rc;
  /* Before anything is sent it is certain that nothing was applied: the batch runs again. */
  if (c->doomed || postgres_is_left(c) || !postgres_alive(c->conn)) {
    all(groups, count, c->doomed ? STORE_OUTRUN : STORE_CONFLICT);
    if (!c->doomed) postgres_session_drop(c);
    return FF_OK;
  }
  return count == 1 ? apply_one(c, groups, e) : apply_many(c, groups, count, e);
}

enum ff_rc postgres_apply(struct store_session *session, struct store_group *groups,
                          uint32_t group_count, struct ff_error *e) {
  struct postgres_session *c = postgres_session_of(session);
  INVARIANT(c->writer && (group_count == 1 || !c->recalls));
  enum ff_rc rc = FF_OK;
  arena_reset(&c->scratch);
  bool takes_turn = c->guess_count > 0;
  bool turn =
      postgres_tree_before_apply(c, groups, group_count) && (!takes_turn || postgres_turn_take(c));
  bool used_cache = c->guessed || c->tree.role == TREE_OWNER;
  if (!turn) groups->outcome = STORE_OUTRUN;
  else if (group_count == 1 && is_empty(groups) && !used_cache && !groups->acknowledges)
    groups->outcome = STORE_APPLIED;
  else if (group_count) rc = apply_groups(c, groups, group_count, e);
  if (takes_turn && turn) postgres_turn_end(c);
  if (c->tree.sent && groups->outcome == STORE_CONFLICT) groups->outcome = STORE_OUTRUN;
  bool applied = c->recalls && !rc && groups->outcome == STORE_APPLIED;
  if (applied) groups->exclusive = c->tree.role == TREE_OWNER && c->tree.changes;
  if (c->recalls) postgres_learn_applied(c, groups, applied);
  postgres_rollback(c);
  postgres_early_end(c);
  postgres_tree_end_batch(c, applied ? &groups->changes : NULL);
  postgres_free_forgotten(c);
  return rc;
}
