/*
 * Connections to a file: whose it is, who else has it open, what its schema is, and the statements of a session.
 */
#ifndef STORE_SQLITE_CONNECTION_H
#define STORE_SQLITE_CONNECTION_H

#include "store/sqlite/state.h"

/* ---- error.c ---- */
enum ff_code sqlite_code(int code); /* of a result code, extended or not */
/* Extended codes after which nothing of the last write is there, and the next one may be taken. What a failed sync
 * leaves behind nobody knows. */
bool sqlite_write_refused(int code);
/* The typed error of a failed SQLite call; `doing` says what was tried. */
enum ff_rc sqlite_error(struct sqlite_store *s, sqlite3 *db, int code, const char *doing,
                        struct ff_error *e);
/* Nothing is trusted from here on: the store refuses everything until it is opened again. */
void sqlite_poison(struct sqlite_store *s, int code);
enum ff_rc sqlite_usable(struct sqlite_store *s, struct ff_error *e) MUST_USE;

/* ---- row.c ---- */
#define SQLITE_HOT_MAX 64
#define SQLITE_HOT_WORDS 128 /* of the struct */
/* Words of the struct, and the bits of them that count. */
struct sqlite_blank {
  uint16_t count, word[SQLITE_HOT_WORDS];
  uint64_t bits[SQLITE_HOT_WORDS];
};
struct sqlite_column_list {
  uint16_t count; /* 0 = this kind has no such list */
  bool has_cold;
  const struct field *fields[SQLITE_HOT_MAX];
  struct sqlite_blank omitted; /* the other hot fields */
};
struct sqlite_layout {
  uint16_t hot_count;
  uint16_t hot_size; /* of the struct: where its cold fields begin */
  bool log;          /* append-only: its key is the rowid, and it has no version */
  const struct field *hot[SQLITE_HOT_MAX]; /* keys first */
  uint16_t open_count;
  const struct field *open[SQLITE_HOT_MAX]; /* those of them that may change */
  uint16_t text_count, hot_text_count;
  const struct field **texts; /* TEXT and BYTES fields, hot ones first */
  const void *blank;          /* a record with every field at its default */
  struct sqlite_column_list inserted[SQLITE_COLUMNS_COUNT];
  /* What is at its default before and after most changes: an UPDATE that leaves it out has fewer indexes to look at. */
  uint16_t still_count, moving_count; /* moving: the others that may change */
  const struct field *still[SQLITE_HOT_MAX], *moving[SQLITE_HOT_MAX];
  struct sqlite_blank still_blank; /* what must be at its default for that */
};
const struct sqlite_layout *sqlite_layout(enum record_kind kind);
enum sqlite_columns sqlite_columns_for(enum record_kind kind, const void *record);
bool sqlite_is_still(enum record_kind kind, const void *record);
/* Binds one field at parameter `at`; texts and bytes must stay until the statement is reset. */
void sqlite_bind_field(struct sqlite_prepared *p, int at, const struct field *f,
                       const void *record);
/* Several, from parameter `at` on; answers the next free one. */
int sqlite_bind_fields(struct sqlite_prepared *p, int at, const struct field *const *fields,
                       unsigned count, const void *record);
/* The current row of a SELECT made by statement.c as a record in the arena. */
enum ff_rc sqlite_row_load(sqlite3_stmt *st, enum record_kind kind, struct arena *arena,
                           const void **record, struct ff_error *e) MUST_USE;

/* ---- view.c ---- */
bool sqlite_has_view(enum record_kind);
void sqlite_view_ddl(enum record_kind kind, struct buffer *out);

/* ---- statement.c ---- */
void sqlite_index_name(enum index_id index, struct buffer *out);
/* Which records are in a partial index: the same text where it is made and where it is read. */
void sqlite_index_condition(enum index_id index, struct buffer *out);
enum ff_rc sqlite_prepare_kind(struct sqlite_session *c, enum record_kind kind,
                               enum sqlite_statement which, struct sqlite_prepared **out,
                               struct ff_error *e) MUST_USE;
enum ff_rc sqlite_prepare_scan(struct sqlite_session *c, enum index_id index, unsigned level,
                               bool backwards, struct sqlite_prepared **out,
                               struct ff_error *e) MUST_USE;
enum ff_rc sqlite_prepare_fixed(struct sqlite_session *c, enum sqlite_fixed_statement which,
                                sqlite3_stmt **out, struct ff_error *e) MUST_USE;
/* Runs a statement without parameters and rows; answers the SQLite code. */
int sqlite_run_fixed(struct sqlite_session *c, enum sqlite_fixed_statement which);
void sqlite_finalize_all(struct sqlite_session *c);
/* The SQL of each, for tests that look at query plans. */
void sqlite_kind_sql(enum record_kind kind, enum sqlite_statement which, struct buffer *out);
void sqlite_scan_sql(enum index_id index, unsigned level, bool backwards, bool has_index,
                     struct buffer *out);
/* Answers a code of SQLite. */
int sqlite_has_index(sqlite3 *db, enum index_id index, bool *has);
/* Levels that continue an index scan behind a record: how many runs of equal direction its order
 * has. */
unsigned sqlite_scan_levels(enum index_id index);
/* Order parts [*first, *end) of the run a level compares; those before are compared for equality.
 */
void sqlite_scan_run(enum index_id index, unsigned level, unsigned *first, unsigned *end);

/* ---- connect.c ---- */
enum ff_rc sqlite_connect(struct sqlite_store *s, bool writer, sqlite3 **out,
                          struct ff_error *e) MUST_USE;
/* Leaving WAL mode fails with store_busy while any other connection has the file open. */
enum ff_rc sqlite_set_journal_mode(struct sqlite_store *s, sqlite3 *db, bool wal,
                                   struct ff_error *e) MUST_USE;
struct sqlite_session *sqlite_session_new(struct sqlite_store *s, sqlite3 *db);
/* Leaves the connection open. */
void sqlite_session_free(struct sqlite_session *c);

/* ---- schema.c ---- */
/* The generation stored in the file, 0 when it holds no schema of ours; refuses databases of other
 * programs. */
enum ff_rc sqlite_schema_read(struct sqlite_store *s, sqlite3 *db, int64_t *generation,
                              uint64_t *fingerprint, struct ff_error *e) MUST_USE;
enum ff_rc sqlite_schema_migrate(struct sqlite_store *s, bool *applied,
                                 struct ff_error *e) MUST_USE;
/* Whether the tables are as this program declares them. */
enum ff_rc sqlite_schema_current(struct sqlite_store *s, bool *current,
                                 struct ff_error *e) MUST_USE;
/* Refuses to go on unless the file has exactly the generation this code knows. */
enum ff_rc sqlite_schema_check(struct sqlite_store *s, sqlite3 *db, struct ff_error *e) MUST_USE;
/* For who only looks: refuses a file, before anything is written, that has not the schema of this program. */
enum ff_rc sqlite_schema_keep(struct sqlite_store *s, int64_t generation, uint64_t fingerprint,
                              struct ff_error *e) MUST_USE;
/* For a connection that only reads: what the file has not yet reads as empty. */
enum ff_rc sqlite_schema_read_as_it_is(struct sqlite_store *s, sqlite3 *db,
                                       struct ff_error *e) MUST_USE;

/* ---- place.c ---- */
/* transport when the file of the connection that writes is no longer under its name. */
enum ff_rc sqlite_in_place(const struct sqlite_store *s, struct ff_error *e) MUST_USE;

/* ---- hint.c: stores that this process has open ---- */
void sqlite_registry_add(struct sqlite_store *s);
void sqlite_registry_remove(struct sqlite_store *s);
/* Whom sqlite_hear tells. */
void sqlite_listener_add(struct sqlite_store *s, store_hint_fn fn, void *user);
/* Tells who listens to this store; any thread. */
void sqlite_hear(struct sqlite_store *s, const struct store_hint *hint);
/* Tells who reads the file in this process. */
void sqlite_tables_changed(const struct sqlite_store *owner);
/* Around a fork: so that the child does not find it locked for ever. */
void sqlite_registry_fork(void);
void sqlite_registry_forked(bool child);
void sqlite_unlisten(struct store *, void *user);
void sqlite_notify(struct store *, const void *sender_user, const struct store_hint *hints,
                   uint32_t count);

/* ---- lock.c: one process owns a file ---- */
/* Canonical path of the file, created empty (0600) when it is missing and `create` says so. */
enum ff_rc sqlite_file_locate(const char *path, bool create, char **canonical,
                              struct ff_error *e) MUST_USE;
/* For the store's name, in lock_fd. In a child of this process the store is of no use, and the lock its parent's. */
enum ff_rc sqlite_lock_take(struct sqlite_store *s, struct ff_error *e) MUST_USE;
void sqlite_lock_drop(struct sqlite_store *s);
/* Refuses a file whose owner died with work acknowledged that only an owner can put into the tables. */
enum ff_rc sqlite_left_behind(const char *canonical, struct ff_error *e) MUST_USE;

/* ---- catch_up.c ---- */
/* Waits until the tables have every write that the file's owner, if any, acknowledged before this
 * call. Fails with store_busy on timeout. */
enum ff_rc sqlite_await_owner(struct sqlite_store *s, sqlite3 *db, int timeout_ms,
                              struct ff_error *e) MUST_USE;

/* ---- alone.c: a database file without its logs ---- */
/* Around a checkpoint: what the file has of it says that it is not alone, what the log has does not. SQLite's codes. */
int sqlite_alone_say(sqlite3 *db);
int sqlite_alone_unsay(sqlite3 *db);
int sqlite_alone_forget(sqlite3 *db); /* nothing is beside it */
int sqlite_alone_says(sqlite3 *db, bool *out);
/* With a rollback journal: records that the file has a redo log, until sqlite_alone_forget. */
enum ff_rc sqlite_alone_mark_open(struct sqlite_session *c, struct ff_error *e) MUST_USE;
/* corruption when the file has lost its logs, a warning when it has lost one. Before anything makes new ones. */
enum ff_rc sqlite_alone_check(struct sqlite_store *s, sqlite3 *db, struct ff_error *e) MUST_USE;
/* corruption when a dead owner's log is another file's. Before a connection that would write it to this one. */
enum ff_rc sqlite_alone_check_log(struct sqlite_store *s, struct ff_error *e) MUST_USE;

/* ---- recover.c, room.c ---- */
enum ff_rc sqlite_harden_log(struct sqlite_store *s, struct ff_error *e) MUST_USE;
enum ff_rc sqlite_room(struct store *, struct store_use *out, struct ff_error *);

#endif
