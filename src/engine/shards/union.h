/*
 * The union: a read-only store that presents the members of a sharded store as one ordinary store.
 *
 * A read goes to the members that can hold its records (residence.h), and ranges are merged in index
 * order. Operations therefore page, filter and count as on any other store. A read fails if a member
 * that it needs fails. Members are read in turn, so a fetch is not a snapshot across members.
 */
#ifndef ENGINE_SHARDS_UNION_H
#define ENGINE_SHARDS_UNION_H

#include "store/store.h"

enum { UNION_MEMBERS_MAX = 17 };

struct union_options {
  uint32_t shards;
  /* The shards and then home. They outlive the union. */
  struct store *_Atomic members[UNION_MEMBERS_MAX];
  /* The functions can be NULL. */
  enum ff_rc (*check_member)(void *user, uint32_t member, struct ff_error *e); /* before a read */
  bool (*omits_member)(void *user, uint32_t member); /* a fetch then treats it as empty */
  int64_t (*now_ms)(void *user);
  void (*skipped_event)(void *user, const struct ff_error *why);
  void *user;
};

/* Close it with store_close. */
struct store *union_open(const struct union_options *options);
/* No session may have read the member yet. */
void union_replace_member(struct store *store, uint32_t member, struct store *replacement);

/* ---- shared by the union's own files ---- */

struct union_store {
  struct store base;
  struct union_options options;
  store_hint_fn on_hint;
  void *listener;
};

struct union_session {
  struct union_store *store;
  struct store_session *members[UNION_MEMBERS_MAX]; /* each is opened when it is first needed */
};

enum ff_rc union_member_session(struct union_session *session, uint32_t member,
                                struct store_session **out, struct ff_error *e) MUST_USE;
/* A copy of a shard's event, with an ID that is unique in the whole store. */
const struct event *union_event(const struct event *event, uint32_t shard, uint32_t shards,
                                struct arena *arena);

enum ff_rc union_fetch(struct store_session *session, struct arena *arena, struct record_get *gets,
                       uint32_t get_count, struct record_scan *scans, uint32_t scan_count,
                       int64_t *now, struct ff_error *e);
enum ff_rc union_find_line(struct store_session *, struct line_count *, struct arena *,
                           struct ff_error *);
enum ff_rc union_count_line(struct store_session *, struct line_count *, struct ff_error *);
enum ff_rc union_read_log(struct store_session *session, struct arena *arena,
                          struct ff_bytes cursor, uint32_t limit, const struct event ***events,
                          uint32_t *count, struct ff_bytes *next, bool *dropped,
                          struct ff_error *e);

#endif
