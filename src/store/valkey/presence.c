/*
 * Who is at work on a deployment: connections carry names, and the server lists them.
 *
 * An engine's writers are named after the deployment and their store, and look for a guard; a guard
 * is named first and looks for engines then. Whoever comes second sees the other, and a name is gone
 * with its connection. Behind the token of the store an engine says its version and the format it knows.
 *
 * Where the server rejects CLIENT, the two roles count each other's subscriptions instead.
 */
#include "store/valkey/connection.h"

#include <unistd.h>

#define LISTING_FAILED "list the connected clients"
#define CHANNEL_MAX (VALKEY_PREFIX_MAX + 64)
#define LOOKS 20
#define LOOK_PAUSE_US 25000

enum role { ROLE_ENGINE, ROLE_GUARD };

static void name_of(const struct valkey_store *s, enum role role, char out[64]) {
  static const char *const roles[] = {"engine", "guard"};
  char place[VALKEY_PREFIX_MAX + 16];
  int n = snprintf(place, sizeof place, "%u/%s", s->target.database, s->target.prefix);
  snprintf(out, 64, "ff_%s_%016llx_", roles[role],
           (unsigned long long)hash_fnv1a64(place, (size_t)n));
}

/* Is a connection of that role there that is not this store's own? */
static bool is_there(const struct valkey_store *s, enum role role, struct ff_str list) {
  char name[64], own[32], wanted[96];
  name_of(s, role, name);
  snprintf(wanted, sizeof wanted, " name=%s", name);
  snprintf(own, sizeof own, "%016llx", (unsigned long long)s->token);
  for (const char *p = list.ptr; (p = strstr(p, wanted)) != NULL;) {
    p += strlen(wanted);
    if (strncmp(p, own, strlen(own)) != 0) return true;
  }
  return false;
}

/* Hosted services remove or forbid CLIENT. Other errors are those of a server that is starting or busy. */
static bool is_blocked(const struct valkey_reply *r) {
  return r && (valkey_error_is(r, "ERR") || valkey_error_is(r, "NOPERM"));
}

/* Names the connection, then looks who of the other role is there. *blocked: the server rejects CLIENT. */
static enum ff_rc enter_by_name(struct valkey_store *s, struct valkey_wire *w, enum role role,
                                bool *other, bool *blocked, struct ff_error *e) {
  char name[64], full[96];
  struct buffer request;
  struct arena arena;
  const struct valkey_reply *replies[2] = {NULL};
  name_of(s, role, name);
  snprintf(full, sizeof full, "%s%016llx_%s_%d", name, (unsigned long long)s->token,
           PROGRAM_VERSION, RECORD_FORMAT);
  buffer_init(&request);
  arena_init(&arena);
  valkey_command(&request, "CLIENT", "SETNAME", full, NULL);
  valkey_command(&request, "CLIENT", "LIST", "TYPE", "normal", NULL);
  enum ff_rc rc = valkey_ask(s, w, &request, &arena, replies, 2, LISTING_FAILED, e);
  *blocked = replies[1] && (is_blocked(replies[0]) || is_blocked(replies[1]));
  if (!rc && replies[1]->type != VALKEY_STRING) rc = valkey_strange(s, LISTING_FAILED, e);
  if (!rc) *other = is_there(s, role == ROLE_ENGINE ? ROLE_GUARD : ROLE_ENGINE, replies[1]->text);
  buffer_fini(&request);
  arena_fini(&arena);
  return *blocked ? FF_OK : rc;
}

/* Every engine subscribes to the channel of the hints (hint.c), and a guard to one of its own. */
static void channel_of(const struct valkey_store *s, enum role role, char out[CHANNEL_MAX]) {
  char hints[32];
  hints_channel(s->target.prefix, hints);
  int n = role == ROLE_ENGINE
              ? snprintf(out, CHANNEL_MAX, "%s", hints)
              : snprintf(out, CHANNEL_MAX, "%s_guard_%u", hints, s->target.database);
  if (s->cluster) snprintf(out + n, (size_t)(CHANNEL_MAX - n), "{%s}", s->target.prefix);
}

/* *blocked: the server does not count subscribers for us. */
static enum ff_rc has_subscriber(struct valkey_store *s, struct valkey_wire *w, enum role role,
                                 bool *any, bool *blocked, struct ff_error *e) {
  char channel[CHANNEL_MAX];
  struct buffer request;
  struct arena arena;
  const struct valkey_reply *r = NULL;
  channel_of(s, role, channel);
  buffer_init(&request);
  arena_init(&arena);
  valkey_command(&request, "PUBSUB", s->cluster ? "SHARDNUMSUB" : "NUMSUB", channel, NULL);
  enum ff_rc rc = valkey_ask(s, w, &request, &arena, &r, 1, LISTING_FAILED, e);
  const struct valkey_reply *count = valkey_item(r, 1);
  *any = valkey_is(count, VALKEY_INTEGER, 0) && count->integer > 0;
  *blocked = is_blocked(r);
  buffer_fini(&request);
  arena_fini(&arena);
  return rc;
}

enum ff_rc valkey_enter(struct valkey_store *s, struct valkey_wire *w, struct ff_error *e) {
  bool guarded = false, blocked;
  if (s->visitor) return FF_OK;
  TRY(enter_by_name(s, w, ROLE_ENGINE, &guarded, &blocked, e));
  if (blocked) {
    atomic_store(&s->nameless, true);
    enum ff_rc rc = has_subscriber(s, w, ROLE_GUARD, &guarded, &blocked, e);
    if (rc && !blocked) return rc; /* where PUBSUB is blocked too, no guard can start */
  }
  if (!guarded) return FF_OK;
  return error_set(e, FF_CODE_store_busy,
                   "%s: the store is being moved, backed up or restored; retry when that has "
                   "finished",
                   s->target.shown);
}

/* A subscribed connection can ask nothing, so another one counts the engines. */
static enum ff_rc guard_by_subscription(struct valkey_store *s, struct valkey_wire *guard,
                                        bool *any, struct ff_error *e) {
  char channel[CHANNEL_MAX];
  struct valkey_wire *w = NULL;
  struct buffer request;
  struct arena arena;
  const struct valkey_reply *r;
  bool blocked;
  channel_of(s, ROLE_GUARD, channel);
  buffer_init(&request);
  arena_init(&arena);
  valkey_command(&request, s->cluster ? "SSUBSCRIBE" : "SUBSCRIBE", channel, NULL);
  enum ff_rc rc = valkey_ask(s, guard, &request, &arena, &r, 1, "subscribe", e);
  if (!rc) rc = valkey_connect(s, &w, e);
  *any = true;
  for (int i = 0; i < LOOKS && !rc && *any; i++) {
    if (i) usleep(LOOK_PAUSE_US);
    rc = has_subscriber(s, w, ROLE_ENGINE, any, &blocked, e);
  }
  valkey_wire_close(w);
  buffer_fini(&request);
  arena_fini(&arena);
  return rc;
}

/* A server with a `timeout` closes connections that have nothing to say, but none that waits for an answer: this
 * one waits for an entry of a list that nobody makes. */
static void wait_for_ever(struct valkey_store *s, struct valkey_wire *w) {
  char key[VALKEY_PREFIX_MAX + 16];
  struct buffer request;
  snprintf(key, sizeof key, "{%s}:guard", s->target.prefix);
  buffer_init(&request);
  valkey_command(&request, "BLPOP", key, "0", NULL);
  (void)!valkey_wire_send(w, request.ptr, request.len);
  buffer_fini(&request);
}

/* A connection that was just closed may still be there for a moment. */
enum ff_rc valkey_others(struct store *store, bool *any, struct ff_error *e) {
  struct valkey_store *s = valkey_store_of(store);
  struct valkey_wire *guard;
  *any = true;
  enum ff_rc rc = valkey_connect(s, &guard, e);
  bool blocked = false;
  for (int i = 0; i < LOOKS && !rc && *any && !blocked; i++) {
    if (i) usleep(LOOK_PAUSE_US);
    rc = enter_by_name(s, guard, ROLE_GUARD, any, &blocked, e);
  }
  if (blocked) rc = guard_by_subscription(s, guard, any, e);
  valkey_wire_close(s->guard); /* of an earlier look */
  s->guard = NULL;
  if (!rc && !*any) {
    if (!blocked) wait_for_ever(s, guard); /* subscribers are exempt from the timeout */
    s->guard = guard;
  } else {
    valkey_wire_close(guard); /* who is at work may connect again */
  }
  return rc;
}

/* ---- which programs ---- */

/* One line of the list, with a blank or its end behind each word. An older program says nothing behind its token, which
 * has 16 digits. */
static void report_engine(const char *line, const char *said,
                          void (*each)(void *user, const struct ff_program *), void *user) {
  char version[16] = "", address[80] = "";
  unsigned format = 0;
  (void)sscanf(said + 16, "_%15[^_ ]_%3u", version, &format);
  const char *at = strstr(line, " addr=");
  if (at && at < said) (void)sscanf(at, " addr=%79[^ ]", address);
  char *port = strrchr(address, ':');
  if (port) *port = '\0';
  each(user, &(struct ff_program){.name = "",
                                  .version = version,
                                  .address = address,
                                  .connections = 1,
                                  .format = format});
}

enum ff_rc valkey_programs(struct store *store,
                           void (*each)(void *user, const struct ff_program *), void *user,
                           struct ff_error *e) {
  struct valkey_store *s = valkey_store_of(store);
  char name[64], wanted[96];
  struct valkey_wire *w;
  struct buffer request;
  struct arena arena;
  const struct valkey_reply *reply = NULL;
  TRY(valkey_connect(s, &w, e));
  name_of(s, ROLE_ENGINE, name);
  snprintf(wanted, sizeof wanted, " name=%s", name);
  buffer_init(&request);
  arena_init(&arena);
  valkey_command(&request, "CLIENT", "LIST", "TYPE", "normal", NULL);
  enum ff_rc rc = valkey_ask(s, w, &request, &arena, &reply, 1, LISTING_FAILED, e);
  if (is_blocked(reply))
    rc = error_set(e, FF_CODE_unavailable,
                   "%s: the connected programs cannot be listed, because the server does not allow "
                   "CLIENT LIST",
                   s->target.shown);
  if (!rc && reply->type != VALKEY_STRING) rc = valkey_strange(s, LISTING_FAILED, e);
  for (const char *line = rc ? NULL : reply->text.ptr; line; line = strchr(line, '\n')) {
    if (*line == '\n') line++;
    const char *end = strchr(line, '\n'), *found = strstr(line, wanted);
    if (found && (!end || found < end)) report_engine(line, found + strlen(wanted), each, user);
  }
  buffer_fini(&request);
  arena_fini(&arena);
  valkey_wire_close(w);
  return rc;
}
