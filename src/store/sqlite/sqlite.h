/*
 * The entry points of the SQLite store, and their functions for reading the tables.
 */
#ifndef STORE_SQLITE_SQLITE_H
#define STORE_SQLITE_SQLITE_H

#include "store/sqlite/flush.h"

/* ---- table.c: a session reads one snapshot of the tables until sqlite_table_leave ---- */
enum ff_rc sqlite_table_view(struct sqlite_session *c, struct ff_error *e) MUST_USE;
enum ff_rc sqlite_table_get(struct sqlite_session *c, struct arena *arena, struct record_get *g,
                            struct ff_error *e) MUST_USE;
/* lines.c; needs a view of the tables. */
enum ff_rc sqlite_list_lines(struct sqlite_session *, struct arena *, struct record_scan *,
                             struct ff_error *) MUST_USE;
struct ready_line sqlite_read_line(sqlite3_stmt *, bool is_root);
enum ff_rc sqlite_table_scan(struct sqlite_session *c, struct arena *arena, struct record_scan *s,
                             struct ff_error *e) MUST_USE;
void sqlite_table_leave(struct sqlite_session *c);

/* ---- the entries of the vtable ---- */
enum ff_rc sqlite_fetch(struct store_session *, struct arena *, struct record_get *gets,
                        uint32_t get_count, struct record_scan *scans, uint32_t scan_count,
                        int64_t *now, struct ff_error *);
enum ff_rc sqlite_find_line(struct store_session *, struct line_count *, struct arena *,
                            struct ff_error *);
enum ff_rc sqlite_count_line(struct store_session *, struct line_count *, struct ff_error *);
enum ff_rc sqlite_apply(struct store_session *, struct store_group *groups, uint32_t group_count,
                        struct ff_error *);
enum ff_rc sqlite_read_log(struct store_session *, struct arena *, struct ff_bytes cursor,
                           uint32_t limit, const struct event ***events, uint32_t *count,
                           struct ff_bytes *next, bool *dropped, struct ff_error *);
enum ff_rc sqlite_delete_events(struct store_session *session, const uint64_t *ids,
                                uint32_t count, struct ff_error *e);
enum ff_rc sqlite_trim_log(struct store_session *, int64_t before, uint64_t keep, uint32_t limit,
                           uint32_t *removed, struct ff_error *);
enum ff_rc sqlite_restore_log(struct store_session *, const struct event *const *events,
                              uint32_t count, uint64_t end, struct ff_error *);
enum ff_rc sqlite_listen(struct store *, store_hint_fn, void *user, struct ff_error *);

/* ---- watch.c: commits of other processes ---- */
void sqlite_watch_stop(struct sqlite_watch *w); /* NULL is fine */

/* ---- sqlite.c ---- */
/* The connection that writes, s->db, on a file that is ours or empty. */
enum ff_rc sqlite_connect_owner(struct sqlite_store *s, struct ff_error *e) MUST_USE;

#endif
