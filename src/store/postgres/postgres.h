/*
 * The entry points of the PostgreSQL store.
 */
#ifndef STORE_POSTGRES_POSTGRES_H
#define STORE_POSTGRES_POSTGRES_H

#include "store/postgres/transaction.h"

/* ---- vacuum.c ---- */
void postgres_vacuum_init(struct postgres_vacuum *v);
void postgres_vacuum_fini(struct postgres_vacuum *v); /* waits for its thread */
/* Counts changed executions. Thread-safe. */
void postgres_vacuum_note(struct postgres_store *s, uint32_t changes);

/* ---- the entries of the vtable ---- */
enum ff_rc postgres_fetch(struct store_session *, struct arena *, struct record_get *gets,
                          uint32_t get_count, struct record_scan *scans, uint32_t scan_count,
                          int64_t *now, struct ff_error *);
enum ff_rc postgres_find_line(struct store_session *, struct line_count *, struct arena *,
                              struct ff_error *);
enum ff_rc postgres_count_line(struct store_session *, struct line_count *, struct ff_error *);
enum ff_rc postgres_probe(struct store_session *, struct store_probe *, uint32_t count,
                          struct ff_error *);
enum ff_rc postgres_apply(struct store_session *, struct store_group *groups, uint32_t group_count,
                          struct ff_error *);
enum ff_rc postgres_read_log(struct store_session *, struct arena *, struct ff_bytes cursor,
                             uint32_t limit, const struct event ***events, uint32_t *count,
                             struct ff_bytes *next, bool *dropped, struct ff_error *);
enum ff_rc postgres_delete_events(struct store_session *session, const uint64_t *ids,
                                  uint32_t count, struct ff_error *e);
enum ff_rc postgres_trim_log(struct store_session *, int64_t before, uint64_t keep, uint32_t limit,
                             uint32_t *removed, struct ff_error *);
enum ff_rc postgres_restore_log(struct store_session *, const struct event *const *events,
                                uint32_t count, uint64_t end, struct ff_error *);
enum ff_rc postgres_listen(struct store *, store_hint_fn, void *user, struct ff_error *);
void postgres_unlisten(struct store *, void *user);
bool postgres_notify_on(struct store_session *, const void *sender_user);
void postgres_notify(struct store *, const void *sender_user, const struct store_hint *hints,
                     uint32_t count);
extern const struct hints_link postgres_hints_link;

#endif
