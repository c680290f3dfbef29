/*
 * The store's SQL: identifiers, DDL and numbered statements.
 */
#ifndef STORE_POSTGRES_SQL_H
#define STORE_POSTGRES_SQL_H

#include "store/postgres/index_key.h"
#include "store/postgres/layout.h"
#include "store/postgres/windows.h"

#include <libpq-fe.h>

/* ---- name.c ---- */
/* A quoted identifier. */
void postgres_name(struct buffer *out, const char *name);
/* "schema"."name" followed by `suffix` inside the second quotes. */
void postgres_table(struct buffer *out, const char *schema, const char *name, const char *suffix);
/* The columns of a SELECT, each with `alias`. */
void postgres_columns(struct buffer *out, enum record_kind kind, const char *alias);
/* The columns of unclaimed runs, and one column with all others, which is NULL if they are at their defaults. */
void postgres_fresh_columns(struct buffer *out, enum record_kind kind, const char *alias);
const char *postgres_type(const struct field *f);
/* The value of a column whose field is unset: NULL, or this literal. */
bool postgres_default_is_null(const struct field *f);
void postgres_default(struct buffer *out, const struct field *f);
/* A function's argument that names the sequence of event ids. */
void postgres_event_sequence(const char *schema, struct buffer *out);
void postgres_sequence(const char *schema, const char *sequence, struct buffer *out);
/* The key of an advisory lock, such as those for event writers, engines and migrations. */
int64_t postgres_lock_key(const char *schema, const char *what);

/* ---- horizon.c: how far the event log is safe to read ---- */
/* The function event_horizon. */
void postgres_horizon_ddl(const char *schema, struct buffer *out);
/* The SELECT that a writer runs before it draws ids. */
void postgres_horizon_hold(const char *schema, struct buffer *out);
/* The first half of the keys of such locks. */
int32_t postgres_horizon_class(const char *schema);

/* ---- tag_events.c ---- */
#define POSTGRES_EARLIER_TAGS "earlier_tags" /* a column of the table event */
/* $1 is the result of tag_events_plan, and $2 has all the events. */
void postgres_tag_events_insert(const char *schema, struct buffer *out);
/* What follows FROM in the view of events. */
void postgres_tag_events_source(const char *schema, struct buffer *out);

/* ---- sql.c ---- */
/* date_part avoids the slower numeric arithmetic of extract. */
#define POSTGRES_CLOCK_MS "floor(date_part('epoch',clock_timestamp())*1000)::int8"
/* A restore keeps the fingerprint, but gives the table meta a new OID. */
#define POSTGRES_SCHEMA_IDENTITY "(fingerprint#meta.tableoid::int8)"
/* The due time at which this statement can start to read submissions. The parameter is a JSON object with the earliest
 * due time of each transaction (submission_floor.c). */
#define POSTGRES_SUBMISSION_FLOOR(param)                                   \
  "(SELECT min(value::int8) FROM json_each_text(" param "::text::json) " \
  "WHERE pg_visible_in_snapshot(key::xid8,pg_current_snapshot()))"
#define POSTGRES_ROW_CHANGED "another transaction changed the same row"
#define POSTGRES_GUESS_MS 2000 /* how far an estimated time may lag when the commit checks it */
enum postgres_kind_statement {
  POSTGRES_GET,
  POSTGRES_GET_LOCK,
  POSTGRES_GET_FREE, /* also locks, but skips rows that are already locked */
  POSTGRES_COUNT,    /* counts the rows, including locked ones */
  POSTGRES_DELETE,
  POSTGRES_PROVE,
  POSTGRES_PROVE_FREE, /* the same, and checks that no other transaction has locked them */
  POSTGRES_PROVE_ABSENT,
  POSTGRES_PROVE_CURRENT, /* a check of the guard: rows have these versions, or are absent if the version is 0 */
  POSTGRES_WRITE, /* an INSERT or UPDATE for each shape */
  POSTGRES_WRITE_LAST = POSTGRES_WRITE + POSTGRES_TYPES - 1,
  POSTGRES_KIND_STATEMENTS
};
/* The three GET statements of these kinds take a further parameter, which leaves the data empty. Their last column
 * is the number of omitted bytes. */
static inline bool postgres_can_omit_data(enum record_kind kind) {
  return kind == RECORD_KIND_payload || kind == RECORD_KIND_result;
}
enum postgres_scan_statement { /* bits */
  POSTGRES_SCAN_AFTER = 1,
  POSTGRES_SCAN_LOCK = 2,
  POSTGRES_SCAN_BACKWARDS = 4, /* never locks */
  POSTGRES_SCAN_MANY = 6,      /* a value, not bits: scans several prefixes, and numbers each row's prefix */
  POSTGRES_SCAN_PROVE_EMPTY,   /* a value of its own too: fails if the range has a row */
  POSTGRES_SCAN_MANY_LOCKED,   /* POSTGRES_SCAN_MANY for a claim */
  POSTGRES_SCAN_PROVE_COUNT,   /* a check of the guard: ranges have these numbers of rows */
  POSTGRES_SCAN_UNTIL,         /* POSTGRES_SCAN_AFTER with a last time, which is the last parameter */
  POSTGRES_SCAN_FROM_FLOOR,    /* of submission_due; the floor is the last parameter */
  POSTGRES_SCAN_MANY_BACKWARDS, /* POSTGRES_SCAN_MANY from the end of each range */
  /* Four values for record/finished_scan.h: add 1 for a scan after a record, and 2 for one that goes backwards. */
  POSTGRES_SCAN_FINISHED,
  POSTGRES_SCAN_STATEMENTS = POSTGRES_SCAN_FINISHED + 4
};
enum postgres_fixed_statement {
  POSTGRES_BEGIN,
  POSTGRES_BEGIN_READ,
  POSTGRES_LOCK_QUEUES, /* held.c; waits */
  POSTGRES_TRY_QUEUES,  /* the same, without waiting */
  POSTGRES_COMMIT,
  POSTGRES_REPLICATED, /* makes the next COMMIT wait for the standbys, even without writes */
  POSTGRES_ROLLBACK,
  POSTGRES_SAVEPOINT,
  POSTGRES_ROLLBACK_TO,
  POSTGRES_CLOCK,
  POSTGRES_CLOCK_CHECK, /* reads the clock and the schema's identity */
  POSTGRES_VALID_UNTIL,
  POSTGRES_PROVE_CACHE, /* guard_sql.c */
  POSTGRES_PROVE_NO_NEW_RUNS, /* windows_sql.c */
  POSTGRES_FIND_WINDOWS, /* these four: windows_sql.c */
  POSTGRES_UPDATE_WINDOWS,
  POSTGRES_SCAN_LINE_WINDOWS,
  POSTGRES_SCAN_LANE_WINDOWS,
  POSTGRES_LIST_LINES, /* these six: lines_sql.c */
  POSTGRES_LIST_ROOTS,
  POSTGRES_LIST_IDLE_LINES,
  POSTGRES_PROVE_NO_LINES,
  POSTGRES_CHANGED, /* increments the change counter */
  POSTGRES_SUBTREES, /* up to POSTGRES_MERGE: admission_sql.c */
  POSTGRES_SUBTREES_RESERVING,
  POSTGRES_RESERVE,
  POSTGRES_TREE_ADVANCE,
  POSTGRES_TREE_START,
  POSTGRES_TREE_ADVANCE_OWNED,
  POSTGRES_TREE_VERIFY,
  POSTGRES_MERGE,
  POSTGRES_PACK_INSERT, /* up to POSTGRES_PACK_DELETE_EMPTY: event_pack_sql.c */
  POSTGRES_PACK_ERASE,
  POSTGRES_PACK_DELETE_EMPTY,
  POSTGRES_LOG_TAGS,
  POSTGRES_LOG_END,
  POSTGRES_LOG_HORIZON,
  POSTGRES_LOG_READ,
  POSTGRES_LOG_TRIM,
  POSTGRES_LOG_DELETE,
  POSTGRES_LOG_RESTORE,
  POSTGRES_LOG_RESUME, /* makes IDs continue after the restored ones */
  POSTGRES_FIXED_STATEMENTS
};
/* A statement's number. */
#define POSTGRES_ST_KIND(kind, which) ((unsigned)(kind) * POSTGRES_KIND_STATEMENTS + (which))
#define POSTGRES_ST_SCANS (RECORD_KIND_COUNT * POSTGRES_KIND_STATEMENTS)
#define POSTGRES_ST_SCAN(index, bits) \
  (POSTGRES_ST_SCANS + (unsigned)(index) * POSTGRES_SCAN_STATEMENTS + (bits))
#define POSTGRES_ST_FIXED0 POSTGRES_ST_SCAN(POSTGRES_LINE_INDEX + 1, 0)
#define POSTGRES_ST_FIXED(which) (POSTGRES_ST_FIXED0 + (which))
/* Statements whose SQL depends on the data. A session prepares the first POSTGRES_VARIANTS of each family. */
enum postgres_family {
  POSTGRES_TEXTS,
  POSTGRES_GUARDS,
  POSTGRES_RUN_UPDATES,
  POSTGRES_SINGLE_INSERTS,
  POSTGRES_SMALL_BATCHES,
  POSTGRES_LARGE_BATCHES,
  POSTGRES_FAMILIES
};
#define POSTGRES_VARIANTS 32
#define POSTGRES_ST_VARIANT(family, slot) \
  (POSTGRES_ST_FIXED(POSTGRES_FIXED_STATEMENTS) + (unsigned)(family) * POSTGRES_VARIANTS + (slot))
#define POSTGRES_ST_COUNT POSTGRES_ST_VARIANT(POSTGRES_FAMILIES, 0)
/* For all statements except the variants and the checks of the guard (guard.h). */
void postgres_sql(const char *schema, unsigned statement, struct buffer *out);
/* What precedes an insert's column names, and what follows its SELECT. Events must select from `l`. */
void postgres_insert_begin(const char *schema, enum record_kind kind, struct buffer *out);
void postgres_insert_end(const char *schema, enum record_kind kind, struct buffer *out);
/* The function raise_conflict, which statements call when a check fails. */
void postgres_conflict_ddl(const char *schema, struct buffer *out);
/* Follows `CASE WHEN condition`. The reason is for the operator who reads PostgreSQL's log. */
void postgres_else_conflict(const char *schema, const char *reason, struct buffer *out);
/* An expression that raises a conflict if the time in this parameter has passed. */
void postgres_deadline_sql(const char *schema, unsigned param, struct buffer *out);
/* Selects the first row of the range whose prefix is k.p1, k.p2 and so on, without any columns. */
void postgres_range_head_sql(const char *schema, unsigned index, struct buffer *out);
/* The same for the first k.n rows, with their columns. */
void postgres_range_rows_sql(const char *schema, unsigned index, const char *filter,
                             struct buffer *out);
/* Inserts the missing rows of execution_fixed, which older schemas lack. */
void postgres_fill_aside(const char *schema, struct buffer *out);

/* ---- admission_sql.c ---- */
void postgres_admission_ddl(const char *schema, struct buffer *out);
void postgres_admission_sql(const char *schema, enum postgres_fixed_statement, struct buffer *out);

/* ---- limit_stripes.c ---- */
void postgres_stripes_ddl(const char *schema, struct buffer *out);
/* What follows FROM to read records of this kind. It needs an alias. */
void postgres_read_source(struct buffer *out, const char *schema, enum record_kind kind);
/* Follows `WITH u AS (… named_limit AS t … RETURNING `, and deletes the stripes of those limits. */
void postgres_stripes_delete(const char *schema, struct buffer *out);

/* ---- view.c, submit.c ---- */
void postgres_view_ddl(const char *schema, enum record_kind kind, struct buffer *out);
void postgres_submit_ddl(const char *schema, struct buffer *out);

/* ---- lines_sql.c ---- */
static inline bool postgres_reads_lines(unsigned statement) {
  return statement >= POSTGRES_ST_FIXED(POSTGRES_LIST_LINES) &&
         statement <= POSTGRES_ST_FIXED(POSTGRES_PROVE_NO_LINES);
}
/* For a check, this is the listing that must be empty. */
void postgres_lines_sql(const char *schema, unsigned fixed_statement, struct buffer *out);
/* The function ready_lines. */
void postgres_lines_ddl(const char *schema, struct buffer *out);
/* The condition that a run is in the line of $1 to $5, or of k.p1 to k.p5. */
const char *postgres_line_condition(bool uses_row);

/* ---- windows_sql.c ---- */
/* A row has a line and a priority as in a listing, two values, and this kind. A search adds the stamp and the key of
 * each window's first run. */
enum window_row {
  WINDOW_ROW_WINDOW,           /* the values are its first and last creation time */
  WINDOW_ROW_FIRST_RUN,        /* of a line's old windows: its creation time, and the window's subscript */
  WINDOW_ROW_OPEN_TRANSACTION, /* its ID */
  WINDOW_ROW_XMAX
};
void postgres_windows_sql(const char *schema, enum postgres_fixed_statement, struct buffer *out);
/* The condition under which POSTGRES_PROVE_NO_NEW_RUNS fails. */
void postgres_new_runs_sql(const char *schema, struct buffer *out);

#endif
