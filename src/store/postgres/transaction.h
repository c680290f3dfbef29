/*
 * What a transaction depends on: the rows that it has locked, and the cached reads that its commit verifies.
 */
#ifndef STORE_POSTGRES_TRANSACTION_H
#define STORE_POSTGRES_TRANSACTION_H

#include "record/ready.h"
#include "store/postgres/guard.h"

/* Whether claims take runs from the head of this index. */
static inline bool postgres_gives_work(enum index_id index) {
  return index == INDEX_execution_eligible || index == INDEX_execution_ready;
}

/* ---- held.c ---- */
void postgres_held_none(struct postgres_session *c);
/* Records the rows that a load has locked, except for gets that the cache has served. */
void postgres_held_add(struct postgres_session *c, const struct record_get *gets, const bool *known,
                       uint32_t get_count, const struct record_scan *scans, uint32_t scan_count);
/* Queues statements that restart the transaction and lock the claims' heads again, unless another transaction has taken
 * them meanwhile. With `queues`, the admission tree is locked first. */
void postgres_held_restart(struct postgres_session *c, bool queues);
/* Fills `gets`, which needs held_count elements, with the other held rows. Returns their number. */
uint32_t postgres_held_ask(const struct postgres_session *c, struct record_get *gets);
/* Whether the reloaded rows still have the versions that the transaction saw. */
bool postgres_held_same(const struct record_get *gets, uint32_t count);

/* ---- early_reserve.c, in the order of a transaction ---- */
/* Returns how many runs the prefetch should lock, for claims of `runs` runs. */
uint32_t postgres_early_begin(struct postgres_session *, uint32_t runs);
void postgres_early_add(struct postgres_session *, const struct execution *, bool is_locked,
                        struct arena *);
/* Answers the request, or returns false if it has to be sent. */
bool postgres_early_answer(struct postgres_session *, struct record_reservation *);
void postgres_early_note_reservation(struct postgres_session *, const struct record_reservation *);
/* The locks have been released. */
void postgres_early_end(struct postgres_session *);

/* ---- subtree.c, merge.c: each `ask` or `add` queues one statement and returns its entry ---- */
uint32_t postgres_subtrees_ask(struct postgres_session *, const struct record_subtrees *,
                               uint32_t claimed_runs);
void postgres_subtrees_read(struct postgres_session *, const PGresult *, struct arena *,
                            struct record_subtrees *);
uint32_t postgres_reservation_ask(struct postgres_session *, const struct record_reservation *);
void postgres_reservation_read(const PGresult *, struct record_reservation *);
uint32_t postgres_merge_add(struct postgres_session *, const struct record_changes *);

/* ---- tree_owner.c, in the order of a batch ---- */
/* Returns the cache if the batch may use it. This can wait for another writer's batch. */
struct tree_cache *postgres_tree_before_fetch(struct postgres_session *, const struct record_get *,
                                              uint32_t get_count, const struct record_scan *,
                                              uint32_t scan_count);
/* Returns false if the batch must run again, because the ownership has begun or ended meanwhile. */
bool postgres_tree_before_apply(struct postgres_session *, const struct store_group *,
                                uint32_t count);
/* For an owner, queues the locks on waiting runs, and removes and returns the writes to the tree. Those must follow
 * postgres_tree_add_version. */
struct record_changes postgres_tree_take_writes(struct postgres_session *, struct record_changes *);
/* Queues the statement that advances or checks the tree's version, if the batch needs one. */
void postgres_tree_add_version(struct postgres_session *);
void postgres_tree_read_version(struct postgres_session *);
/* Call it outside a transaction. `applied` is NULL unless the commit is known to have succeeded. */
void postgres_tree_end_batch(struct postgres_session *, const struct record_changes *applied);

/* ---- lines.c ---- */
/* Encodes a list of lanes, in the session's scratch arena. */
struct postgres_param postgres_lanes_as_text(struct postgres_session *, struct ff_strs lanes);
/* Queues a listing, and returns its entry. `expects_none` affects only its cost. */
uint32_t postgres_lines_ask(struct postgres_session *, const struct ready_listing *,
                            bool expects_none);
/* Adds the check that these sorted lanes have no lines. */
void postgres_lines_add_check(struct postgres_session *, struct postgres_guard *,
                              struct ff_strs lanes);
struct ready_line postgres_read_line(const PGresult *, int row);
void postgres_lines_read(const PGresult *, struct arena *, struct record_scan *);

/* ---- old_snapshot.c ---- */
/* Updates the store's keeps_dead_rows if a check is due. Ignores errors, but may drop the connection. */
void postgres_check_old_snapshot(struct postgres_session *);
#define POSTGRES_SEARCH_EVERY_US INT64_C(60000000) /* a plain scan checks what the others have skipped */
/* `key` has the run's partition in four bytes, and then its UUID. */
void postgres_warn_of_missed_run(const struct postgres_store *, const char *what, const char *table,
                                 const char *key);

/* ---- submission_floor.c ---- */
struct postgres_floor_update {
  struct postgres_submission_floor old;
  int64_t injected_now; /* only if the store was given a clock */
  uint32_t generation, entry;
  bool searches;
};
/* Appends the parameter of POSTGRES_SUBMISSION_FLOOR. Without a floor, it skips nothing and this returns false. */
bool postgres_encode_submission_floor(struct postgres_store *, PGconn *, struct buffer *json);
bool postgres_uses_submission_floor(const struct postgres_session *);
/* Queues the statement that raises the floor. */
void postgres_submission_floor_ask(struct postgres_session *, struct postgres_floor_update *);
/* Saves the new floor. Returns the first due time, or INT64_MAX if there is none. */
int64_t postgres_submission_floor_read(struct postgres_session *,
                                       const struct postgres_floor_update *);

/* ---- windows_update.c ---- */
bool postgres_uses_windows(const struct postgres_store *);
/* Runs a pipeline, and returns false if it failed. Sets the session's `windows`, unless they can't be used. */
bool postgres_update_windows(struct postgres_session *);
/* Adds the check that these lanes have no ready runs, and that the first listed_count have no nodes either. It reads
 * only stamps, so it returns false and adds nothing if the lanes have windows. */
bool postgres_windows_add_check(struct postgres_session *, struct postgres_guard *,
                                struct ff_strs lanes, size_t listed_count);
/* Encodes the priorities and the first and last creation times as three arrays. */
void postgres_encode_windows(struct postgres_session *, const struct window_set *,
                             struct postgres_param params[3]);

/* ---- seen.c ---- */
/* Orders runs by key, which is also the order of their locks. */
int postgres_compare_runs(const struct execution *a, const struct execution *b);
int postgres_compare_run_pointers(const void *a, const void *b);
void postgres_see(struct postgres_session *c, const void *execution);
/* An execution as it is stored, if a fetch has returned that version since the last apply. */
const void *postgres_seen(struct postgres_session *c, const void *key, uint64_t version);
/* The same, for any version. */
const struct execution *postgres_seen_run(struct postgres_session *c, const void *key);
void postgres_unsee(struct postgres_session *c);

/* ---- columns.c ---- */
#define POSTGRES_STATEMENT_BYTES ((size_t)64 << 20) /* larger batches are divided */
#define POSTGRES_LARGE_BATCH 24                     /* rows */
/* One or more inserts, or one or more updates, of one kind of record. */
struct postgres_writes {
  const struct record_write *items;
  uint32_t count;
};
/* Returns the columns that the update of a run must set, which is at least one. */
uint64_t postgres_changed_columns(struct postgres_session *, const struct record_write *);
/* These queue one statement, or return false if the writes must be sent as whole rows. The update also checks
 * `deadline`, unless that is INT64_MAX. */
bool postgres_update_columns(struct postgres_session *, struct postgres_writes, uint64_t changed,
                             int64_t deadline);
bool postgres_insert_columns(struct postgres_session *, struct postgres_writes);

/* ---- write.c: these queue statements ---- */
void postgres_write_rows(struct postgres_session *, struct postgres_writes);
void postgres_write_events(struct postgres_session *, const struct event *const *, uint32_t count);

/* ---- event_pack.c ---- */
/* Queues a commit's events, as packs where that is cheaper. */
void postgres_append_events(struct postgres_session *, const struct event *const *, uint32_t count);

/* ---- range.c ---- */
struct postgres_answer {
  uint32_t entry; /* the statement */
  uint32_t place; /* the range's number within the statement, or 0 if it is the only one */
};
/* The scans of a load. */
struct postgres_ranges {
  struct postgres_session *c;
  struct arena *arena; /* for the loaded records */
  struct record_scan *scans;
  uint32_t count;
  uint32_t *extra; /* rows requested beyond each scan's limit, to replace unreadable ones */
  struct postgres_answer *answers;
};
void postgres_ranges_init(struct postgres_ranges *, struct postgres_session *, struct arena *,
                          struct record_scan *scans, uint32_t count);
/* Whether these scans are cheaper after postgres_update_windows. */
bool postgres_ranges_want_windows(const struct postgres_ranges *);
/* Queues the statements of [from, to); then reads their results. */
void postgres_ranges_ask(struct postgres_ranges *, uint32_t from, uint32_t to);
enum ff_rc postgres_ranges_read(struct postgres_ranges *, uint32_t from, uint32_t to,
                                struct ff_error *);
/* Returns true if unreadable rows left some scans short of their limits. The whole load is then repeated with higher
 * limits, so that it remains one snapshot. */
bool postgres_ranges_widen(struct postgres_ranges *);

/* ---- absence.c ---- */
/* These answer the request and record the assumption, or return false if it has to be loaded. */
bool postgres_assume_absent(struct postgres_session *, struct record_get *);
bool postgres_assume_empty(struct postgres_session *, struct record_scan *);
/* Whether a waiting claim has just received a run, so that its worker's next claim will probably find nothing. */
bool postgres_follows_handover(const struct postgres_session *);
bool postgres_expects_no_lines(struct postgres_absence *, const struct ready_listing *);
void postgres_absence_add_checks(struct postgres_session *, const struct record_changes *,
                                 struct postgres_guard *);
/* Whether one of those checks failed in the commit's pipeline. If so, the next batch loads instead. */
bool postgres_absence_refuted(struct postgres_session *);
void postgres_absence_loaded(struct postgres_session *, const struct record_get *gets,
                             uint32_t get_count, const struct record_scan *scans,
                             uint32_t scan_count);
/* Ends the assumptions of a batch, whatever its outcome. */
void postgres_absence_applied(struct postgres_session *, const struct record_changes *);

/* ---- cached_rows.c ---- */
/* These answer the request and record what the guard must check, or return false if it has to be loaded. */
bool postgres_serve_row(struct postgres_session *, struct arena *, struct record_get *);
bool postgres_serve_range(struct postgres_session *, struct arena *, struct record_scan *);
void postgres_served_add_checks(struct postgres_session *, const struct record_changes *,
                                struct postgres_guard *);
/* Ends a batch. Unless it was applied, the runs whose rows it used leave the cache. */
void postgres_served_end(struct postgres_session *, bool applied);

/* ---- guess.c ---- */
/* Serves gets from the cache and marks them in `known`. Returns true if the whole fetch was served,
 * including the time. */
bool postgres_guess(struct postgres_session *c, struct arena *arena, struct record_get *gets,
                    uint32_t get_count, struct record_scan *scans, uint32_t scan_count, bool *known,
                    int64_t *now);
/* For a fetch that opens the transaction and reads the change count. Fills in the cached lanes and settings, and
 * returns the count for which they are valid, or -1. */
int64_t postgres_guess_globals(struct postgres_session *c, struct arena *arena,
                               struct record_get *gets, uint32_t get_count, bool *known);
/* Sorts the cached runs, and waits until no other session of this process is changing any of them. They are locked by
 * several statements, so two sessions could deadlock. If it had to wait, the cached values are stale, so it ends the
 * transaction and returns false. */
bool postgres_turn_take(struct postgres_session *c);
void postgres_turn_end(struct postgres_session *c);
/* Queues the statements that fail if a guess was wrong. Returns the entry that reads the clock, or UINT32_MAX. */
uint32_t postgres_prove(struct postgres_session *c, const struct store_group *g);
/* The group's writes, with the executions sorted by key because they are not locked yet. */
const struct record_write *postgres_in_order(struct postgres_session *c,
                                            const struct store_group *g);
void postgres_learn_loaded(struct postgres_session *c, const struct record_get *gets,
                           uint32_t get_count, const struct record_scan *scans, uint32_t scan_count,
                           int64_t before, int64_t changes);
/* Caches the group's writes if they were applied, and clears the session's guesses. */
void postgres_learn_applied(struct postgres_session *c, const struct store_group *g, bool applied);

#endif
