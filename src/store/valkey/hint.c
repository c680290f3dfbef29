/*
 * Hints (hints.h) by pub/sub: one connection that hears, one that tells, because who subscribes may
 * say nothing else. In a cluster by sharded pub/sub, in the slot of the deployment; the names of all channels
 * begin with ff_, by which operators allow them.
 */
#include "store/valkey/valkey.h"

#include <stdlib.h>

#define PING_US 5000000

struct link {
  struct valkey_store *store;
  struct valkey_wire *hears, *tells;
  struct arena arena; /* of the message under way */
  uint32_t demotions; /* the store's when it connected */
  int64_t ping_at_us; /* monotonic */
  bool awaits_pong;
};

static void disconnect(void *connection) {
  struct link *l = connection;
  valkey_wire_close(l->hears);
  valkey_wire_close(l->tells);
  arena_fini(&l->arena);
  free(l);
}

static void put(const struct valkey_store *s, struct buffer *request, const char *command,
                const char *channel, const char *payload) {
  char sharded[VALKEY_PREFIX_MAX + 64], verb[16];
  snprintf(sharded, sizeof sharded, "%s{%s}", channel, s->target.prefix);
  snprintf(verb, sizeof verb, "%s%s", s->cluster ? "S" : "", command);
  valkey_command(request, verb, s->cluster ? sharded : channel, payload, NULL);
}

static void *connect_hints(struct store *store, const char *channel) {
  struct valkey_store *s = valkey_store_of(store);
  struct link *l = heap_zalloc(sizeof *l);
  struct buffer request;
  const struct valkey_reply *r;
  struct ff_error ignored;
  l->store = s;
  l->demotions = atomic_load(&s->demotions);
  l->ping_at_us = clock_monotonic_us() + PING_US;
  arena_init(&l->arena);
  buffer_init(&request);
  put(s, &request, "SUBSCRIBE", channel, NULL);
  bool ok = valkey_connect(s, &l->hears, &ignored) == FF_OK &&
            valkey_ask(s, l->hears, &request, &l->arena, &r, 1, "listen", &ignored) == FF_OK;
  buffer_fini(&request);
  arena_reset(&l->arena);
  if (ok) return l;
  disconnect(l);
  return NULL;
}

static bool publish(void *connection, const char *channel, const char *payload) {
  struct link *l = connection;
  struct buffer request;
  struct arena arena;
  const struct valkey_reply *r;
  struct ff_error ignored;
  if (l->demotions != atomic_load(&l->store->demotions)) return false;
  if (!l->tells && valkey_connect(l->store, &l->tells, &ignored) != FF_OK) return false;
  buffer_init(&request);
  arena_init(&arena);
  put(l->store, &request, "PUBLISH", channel, payload);
  bool ok = valkey_ask(l->store, l->tells, &request, &arena, &r, 1, "notify", &ignored) == FF_OK;
  buffer_fini(&request);
  arena_fini(&arena);
  return ok;
}

/* A subscriber would not notice that its connection has gone silent, or stayed with an old primary. */
static bool ping_if_due(struct link *l) {
  static const char ping[] = "*1\r\n$4\r\nPING\r\n";
  if (clock_monotonic_us() < l->ping_at_us) return true;
  if (l->awaits_pong || l->demotions != atomic_load(&l->store->demotions)) return false;
  l->awaits_pong = true;
  l->ping_at_us = clock_monotonic_us() + PING_US;
  return valkey_wire_send(l->hears, ping, strlen(ping));
}

static bool receive(void *connection, void (*take)(void *user, const char *payload), void *user) {
  struct link *l = connection;
  for (;;) {
    const struct valkey_reply *r;
    if (!valkey_wire_poll(l->hears, &l->arena, &r)) return false;
    if (!r) return ping_if_due(l);
    l->awaits_pong = false;
    const struct valkey_reply *what = valkey_item(r, 0), *payload = valkey_item(r, 2);
    /* The slot has moved away: who serves it now is to be asked. */
    if (valkey_is(what, VALKEY_STRING, 0) && text_equal_c(what->text, "sunsubscribe")) return false;
    bool told = valkey_is(what, VALKEY_STRING, 0) &&
                (text_equal_c(what->text, "message") || text_equal_c(what->text, "smessage"));
    if (told && valkey_is(payload, VALKEY_STRING, 0)) take(user, payload->text.ptr);
    arena_reset(&l->arena);
  }
}

static int socket_of(void *connection) {
  return valkey_wire_socket(((struct link *)connection)->hears);
}

static int64_t due_us(void *connection) { return ((struct link *)connection)->ping_at_us; }

const struct hints_link valkey_hints_link = {connect_hints, publish,    receive,
                                             socket_of,     disconnect, due_us};

enum ff_rc valkey_listen(struct store *store, store_hint_fn fn, void *user, struct ff_error *e) {
  (void)e;
  hints_listen(valkey_store_of(store)->hints, fn, user);
  return FF_OK;
}

void valkey_unlisten(struct store *store, void *user) {
  hints_unlisten(valkey_store_of(store)->hints, user);
}

void valkey_notify(struct store *store, const void *sender_user, const struct store_hint *hints,
                   uint32_t count) {
  hints_notify(valkey_store_of(store)->hints, sender_user, hints, count);
}
