/*
 * Connections to a SQLite file: its owner, its other users, its schema, and the statements of a session.
 */
#ifndef STORE_SQLITE_CONNECTION_H
#define STORE_SQLITE_CONNECTION_H

#include "store/sqlite/state.h"

/* ---- error.c ---- */
enum ff_code sqlite_code(int code); /* of a result code, extended or not */
/* Whether this extended code means that nothing of the write was stored, so that later writes can proceed. After a
 * failed sync, the state is unknown. */
bool sqlite_write_refused(int code);
/* The typed error of a failed SQLite call; `doing` says what was tried. */
enum ff_rc sqlite_error(struct sqlite_store *s, sqlite3 *db, int code, const char *doing,
                        struct ff_error *e);
/* Marks the store as failed. It rejects every call until it is reopened. */
void sqlite_poison(struct sqlite_store *s, int code);
enum ff_rc sqlite_usable(struct sqlite_store *s, struct ff_error *e) MUST_USE;

/* ---- row.c ---- */
#define SQLITE_HOT_MAX 64
#define SQLITE_HOT_WORDS 128 /* of the struct */
/* Words of the struct, with a mask of the relevant bits in each. */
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
  /* Fields that are at their defaults before and after most changes. An UPDATE that omits them
   * maintains fewer indexes. */
  uint16_t still_count, moving_count; /* `moving` has the other mutable fields */
  const struct field *still[SQLITE_HOT_MAX], *moving[SQLITE_HOT_MAX];
  struct sqlite_blank still_blank; /* the fields that must be at their defaults for such an UPDATE */
};
const struct sqlite_layout *sqlite_layout(enum record_kind kind);
enum sqlite_columns sqlite_columns_for(enum record_kind kind, const void *record);
bool sqlite_is_still(enum record_kind kind, const void *record);
/* Binds one field at parameter `at`. Strings and bytes must stay valid until the statement is reset. */
void sqlite_bind_field(struct sqlite_prepared *p, int at, const struct field *f,
                       const void *record);
/* Binds several fields, starting at parameter `at`. Returns the next free parameter. */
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
/* The condition of a partial index. Its definition and its queries must use the same text. */
void sqlite_index_condition(enum index_id index, struct buffer *out);
enum ff_rc sqlite_prepare_kind(struct sqlite_session *c, enum record_kind kind,
                               enum sqlite_statement which, struct sqlite_prepared **out,
                               struct ff_error *e) MUST_USE;
enum ff_rc sqlite_prepare_scan(struct sqlite_session *c, const struct record_scan *, unsigned level,
                               struct sqlite_prepared **out,
                               struct ff_error *e) MUST_USE;
enum ff_rc sqlite_prepare_fixed(struct sqlite_session *c, enum sqlite_fixed_statement which,
                                sqlite3_stmt **out, struct ff_error *e) MUST_USE;
/* Runs a statement that has no parameters or rows. Returns a SQLite result code. */
int sqlite_run_fixed(struct sqlite_session *c, enum sqlite_fixed_statement which);
void sqlite_finalize_all(struct sqlite_session *c);
/* The SQL of each, for tests that look at query plans. */
void sqlite_kind_sql(enum record_kind kind, enum sqlite_statement which, struct buffer *out);
void sqlite_scan_sql(enum index_id index, unsigned level, bool backwards, bool has_index,
                     struct buffer *out);
/* Returns a SQLite result code. */
int sqlite_has_index(sqlite3 *db, enum index_id index, bool *has);
/* The number of levels needed to resume a scan after a record. There is one for each group of consecutive index parts
 * with the same direction. */
unsigned sqlite_scan_levels(enum index_id index);
/* The group of index parts [*first, *end) that a level compares. Earlier parts are compared for equality. */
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
/* Reads the file's schema generation, which is 0 if it has no schema yet. Rejects other programs' databases. */
enum ff_rc sqlite_schema_read(struct sqlite_store *s, sqlite3 *db, int64_t *generation,
                              uint64_t *fingerprint, struct ff_error *e) MUST_USE;
enum ff_rc sqlite_schema_migrate(struct sqlite_store *s, bool *applied,
                                 struct ff_error *e) MUST_USE;
/* Whether the tables are as this program declares them. */
enum ff_rc sqlite_schema_current(struct sqlite_store *s, bool *current,
                                 struct ff_error *e) MUST_USE;
/* Fails unless this program can use the file's schema generation. A reader also accepts some older generations. */
enum ff_rc sqlite_schema_check(struct sqlite_store *s, sqlite3 *db, struct ff_error *e) MUST_USE;
/* For callers that must not migrate. Rejects a file with another schema before anything is written. */
enum ff_rc sqlite_schema_keep(struct sqlite_store *s, int64_t generation, uint64_t fingerprint,
                              struct ff_error *e) MUST_USE;
/* For a read-only connection. Parts of the schema that the file lacks read as empty. */
enum ff_rc sqlite_schema_read_as_it_is(struct sqlite_store *s, sqlite3 *db,
                                       struct ff_error *e) MUST_USE;

/* ---- place.c ---- */
/* Fails with `transport` if the writer's file has been moved or deleted. */
enum ff_rc sqlite_in_place(const struct sqlite_store *s, struct ff_error *e) MUST_USE;

/* ---- hint.c: stores that this process has open ---- */
void sqlite_registry_add(struct sqlite_store *s);
void sqlite_registry_remove(struct sqlite_store *s);
/* Registers a listener for sqlite_hear. */
void sqlite_listener_add(struct sqlite_store *s, store_hint_fn fn, void *user);
/* Notifies this store's listeners. Thread-safe. */
void sqlite_hear(struct sqlite_store *s, const struct store_hint *hint);
/* Notifies the file's readers in this process. */
void sqlite_tables_changed(const struct sqlite_store *owner);
/* Called around a fork, so that the registry doesn't stay locked in the child. */
void sqlite_registry_fork(void);
void sqlite_registry_forked(bool child);
void sqlite_unlisten(struct store *, void *user);
void sqlite_notify(struct store *, const void *sender_user, const struct store_hint *hints,
                   uint32_t count);

/* ---- lock.c: one process owns a file ---- */
/* The file's canonical path. If `create` is set, a missing file is created empty, with mode 0600. */
enum ff_rc sqlite_file_locate(const char *path, bool create, char **canonical,
                              struct ff_error *e) MUST_USE;
/* Locks the store's name, using lock_fd. A forked child can't use the store, and the lock stays with the parent. */
enum ff_rc sqlite_lock_take(struct sqlite_store *s, struct ff_error *e) MUST_USE;
void sqlite_lock_drop(struct sqlite_store *s);
/* The owner also locks its open redo log, because the lock file looks disposable and may be deleted. */
enum ff_rc sqlite_lock_redo(struct sqlite_store *s, struct ff_error *e) MUST_USE;
void sqlite_unlock_redo(struct sqlite_store *s);
/* Updates the lock file's modification time, which shows waiting readers that a long flush is making progress. */
void sqlite_lock_touch(struct sqlite_store *s);
/* Rejects a file whose owner has died with acknowledged writes that only a new owner can recover. */
enum ff_rc sqlite_left_behind(const char *canonical, struct ff_error *e) MUST_USE;

/* ---- catch_up.c ---- */
#define SQLITE_READ_WAIT_MS 3000
#define SQLITE_COPY_WAIT_MS 10000
struct sqlite_owner_wait {
  int timeout_ms;
  int64_t deadline_us, touched_at;
};
/* Sleeps between two polls. Returns false once the owner has reported no progress for timeout_ms. */
bool sqlite_keep_waiting(const struct sqlite_store *s, struct sqlite_owner_wait *wait);
/* Waits until the tables have every write that the file's owner, if any, acknowledged before this
 * call. Fails with store_busy if the owner makes no progress for timeout_ms. */
enum ff_rc sqlite_await_owner(struct sqlite_store *s, sqlite3 *db, int timeout_ms,
                              struct ff_error *e) MUST_USE;

/* ---- alone.c: a database file without its logs ---- */
/* Set the marker before a checkpoint and clear it afterwards, so that it is set in the file but not in the WAL. These
 * functions return SQLite result codes. */
int sqlite_alone_mark(sqlite3 *db);
int sqlite_alone_clear(sqlite3 *db);
int sqlite_alone_forget(sqlite3 *db); /* the file no longer needs its logs */
int sqlite_alone_is_marked(sqlite3 *db, bool *out);
/* A backup gets a new redo mark when it is written, so that the original's log doesn't continue it. It gets another
 * when it becomes a store, so that this store's log doesn't continue a second copy of the same backup. */
int sqlite_alone_detach_backup(sqlite3 *db);
int sqlite_alone_adopt_backup(sqlite3 *db, bool *was_backup);
/* With a rollback journal: records that the file has a redo log, until sqlite_alone_forget. */
enum ff_rc sqlite_alone_mark_open(struct sqlite_session *c, struct ff_error *e) MUST_USE;
/* Fails with `corruption` if all logs are missing, and warns if only the redo log is. Call it
 * before logs are created. */
enum ff_rc sqlite_alone_check(struct sqlite_store *s, sqlite3 *db, struct ff_error *e) MUST_USE;
/* Fails with `corruption` if a dead owner's WAL belongs to another file. Call it before a
 * connection can apply that WAL. */
enum ff_rc sqlite_alone_check_log(struct sqlite_store *s, struct ff_error *e) MUST_USE;

/* ---- recover.c, room.c ---- */
enum ff_rc sqlite_harden_log(struct sqlite_store *s, struct ff_error *e) MUST_USE;
enum ff_rc sqlite_room(struct store *, struct store_use *out, struct ff_error *);

#endif
