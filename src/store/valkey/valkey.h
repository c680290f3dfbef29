/*
 * The entry points of the Valkey store.
 */
#ifndef STORE_VALKEY_VALKEY_H
#define STORE_VALKEY_VALKEY_H

#include "store/valkey/contention.h"

enum ff_rc valkey_fetch(struct store_session *, struct arena *, struct record_get *gets,
                        uint32_t get_count, struct record_scan *scans, uint32_t scan_count,
                        int64_t *now, struct ff_error *);
enum ff_rc valkey_find_line(struct store_session *, struct line_count *, struct arena *,
                            struct ff_error *);
enum ff_rc valkey_count_line(struct store_session *, struct line_count *, struct ff_error *);
enum ff_rc valkey_apply(struct store_session *, struct store_group *groups, uint32_t group_count,
                        struct ff_error *);
enum ff_rc valkey_read_log(struct store_session *, struct arena *, struct ff_bytes cursor,
                           uint32_t limit, const struct event ***events, uint32_t *count,
                           struct ff_bytes *next, bool *dropped, struct ff_error *);
enum ff_rc valkey_delete_events(struct store_session *session, const uint64_t *ids,
                                uint32_t count, struct ff_error *e);
enum ff_rc valkey_clear_scratch(struct store_session *session, struct ff_error *e);
enum ff_rc valkey_trim_log(struct valkey_session *, int64_t before, uint64_t keep, uint32_t limit,
                           uint32_t *removed, struct ff_error *);
enum ff_rc valkey_restore_log(struct valkey_session *, const struct event *const *events,
                              uint32_t count, uint64_t end, struct ff_error *);
enum ff_rc valkey_listen(struct store *, store_hint_fn, void *user, struct ff_error *);
void valkey_unlisten(struct store *, void *user);
void valkey_notify(struct store *, const void *sender_user, const struct store_hint *hints,
                   uint32_t count);
extern const struct hints_link valkey_hints_link;

#endif
