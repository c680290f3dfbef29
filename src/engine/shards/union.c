/*
 * The union's sessions and vtable: see union.h.
 */
#include "engine/shards/union.h"

#include "base/error.h"
#include "store/calls.h"

#include <stdlib.h>

static const struct union_options *options_of(const struct store *store) {
  return &((const struct union_store *)store)->options;
}

static struct store *home_of(const struct store *store) {
  return options_of(store)->members[options_of(store)->shards];
}

static enum ff_rc open_session(struct store *store, enum store_session_kind kind,
                               struct store_session **out, struct ff_error *e) {
  struct union_session *session = heap_zalloc(sizeof *session);
  INVARIANT(kind == STORE_READER);
  (void)e;
  session->store = (struct union_store *)store;
  *out = (struct store_session *)session;
  return FF_OK;
}

static void close_session(struct store_session *base) {
  struct union_session *session = (struct union_session *)base;
  for (uint32_t i = 0; i < UNION_MEMBERS_MAX; i++) store_session_close(session->members[i]);
  free(session);
}

enum ff_rc union_member_session(struct union_session *session, uint32_t member,
                                struct store_session **out, struct ff_error *e) {
  const struct union_options *options = &session->store->options;
  if (options->check_member) TRY(options->check_member(options->user, member, e));
  *out = session->members[member];
  if (*out) return FF_OK;
  TRY(store_session_open(options->members[member], STORE_READER, out, e));
  session->members[member] = *out;
  return FF_OK;
}

static enum ff_rc find_other_engines(struct store *store, bool *any, struct ff_error *e) {
  *any = false;
  for (uint32_t i = options_of(store)->shards + 1; i-- > 0 && !*any;)
    TRY(store_others(options_of(store)->members[i], any, e));
  return FF_OK;
}

static double fullness(const struct store_use *use) {
  return (double)use->used / (double)(use->limit ? use->limit : UINT64_MAX);
}

/* A sum would hide one full server, which already rejects writes. */
static enum ff_rc measure_fullest(struct store *store, struct store_use *out, struct ff_error *e) {
  TRY(store_room(home_of(store), out, e));
  for (uint32_t i = 0; i < options_of(store)->shards; i++) {
    struct store_use use;
    TRY(store_room(options_of(store)->members[i], &use, e));
    const char *risk = out->risk ? out->risk : use.risk;
    if (fullness(&use) > fullness(out)) *out = use;
    out->risk = risk;
  }
  return FF_OK;
}

static enum ff_rc listen_to_shards(struct store *store, store_hint_fn fn, void *user,
                                   struct ff_error *e) {
  ((struct union_store *)store)->on_hint = fn;
  ((struct union_store *)store)->listener = user;
  for (uint32_t i = 0; i < options_of(store)->shards; i++)
    TRY(store_listen(options_of(store)->members[i], fn, user, e));
  return FF_OK;
}

static void stop_listening(struct store *store, void *user) {
  for (uint32_t i = 0; i < options_of(store)->shards; i++)
    store_unlisten(options_of(store)->members[i], user);
}

void union_replace_member(struct store *store, uint32_t member, struct store *replacement) {
  struct union_store *all = (struct union_store *)store;
  struct ff_error ignored; /* hints may be lost */
  store_unlisten(all->options.members[member], all->listener);
  all->options.members[member] = replacement;
  (void)!store_listen(replacement, all->on_hint, all->listener, &ignored);
}

static void close_store(struct store *store) { free(store); }

/* Writes and schema changes go to the members themselves, so their entries are absent. */
static const struct store_vtable vtable = {.close = close_store,
                                           .session_open = open_session,
                                           .session_close = close_session,
                                           .fetch = union_fetch,
                                           .find_line = union_find_line,
                                           .count_line = union_count_line,
                                           .read_log = union_read_log,
                                           .others = find_other_engines,
                                           .room = measure_fullest,
                                           .programs = store_no_programs,
                                           .classify = store_unclassified,
                                           .listen = listen_to_shards,
                                           .unlisten = stop_listening};

struct store *union_open(const struct union_options *options) {
  struct union_store *store = heap_zalloc(sizeof *store);
  const struct store_traits *home = &options->members[options->shards]->traits;
  store->options = *options;
  store->base.vtable = &vtable;
  store->base.time.given = true; /* the members have already turned their clocks into times */
  store->base.traits.backend = home->backend;
  store->base.traits.remote = home->remote;
  store->base.traits.raised_format = home->raised_format;
  store->base.traits.shared = true;
  return &store->base;
}
