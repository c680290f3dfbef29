/*
 * Connections: let in, with their database.
 */
#include "store/valkey/connection.h"

#define PROBE_MS 2000

/* A server that cannot write its files says so to a PING, and still reads. */
static bool only_disk_full(const struct valkey_reply *const *replies, uint32_t ping) {
  for (uint32_t i = 0; i < ping; i++)
    if (!replies[i] || replies[i]->type == VALKEY_ERROR) return false;
  return replies[ping] && valkey_error_is(replies[ping], "MISCONF");
}

static enum ff_rc log_in(struct valkey_store *s, const struct valkey_target *t,
                         const struct valkey_node *node, const struct valkey_watchdog *watchdog,
                         struct valkey_wire **out, struct ff_error *e) {
  struct buffer request;
  struct arena arena;
  const struct valkey_reply *replies[3] = {NULL};
  uint32_t count = 0;
  char database[16];
  snprintf(database, sizeof database, "%u", t->database);
  *out = NULL;
  enum ff_rc rc = valkey_wire_open(t, node, watchdog, out, e);
  if (rc) return rc;
  buffer_init(&request);
  arena_init(&arena);
  if (t->password[0] && t->user[0]) {
    valkey_command(&request, "AUTH", t->user, t->password, NULL);
    count++;
  } else if (t->password[0]) {
    valkey_command(&request, "AUTH", t->password, NULL);
    count++;
  }
  if (t->database) {
    valkey_command(&request, "SELECT", database, NULL);
    count++;
  }
  valkey_command(&request, "PING", NULL);
  rc = valkey_ask(s, *out, &request, &arena, replies, count + 1, "connect", e);
  if (only_disk_full(replies, count)) rc = FF_OK;
  else if (rc && replies[count] && !s->target.reached) valkey_name_sentinel(s, *out, e);
  memset(request.ptr, 0, request.len); /* it held the password */
  buffer_fini(&request);
  arena_fini(&arena);
  if (!rc) return FF_OK;
  valkey_wire_close(*out);
  *out = NULL;
  return rc;
}

enum ff_rc valkey_connect_briefly(struct valkey_store *s, const struct valkey_node *node,
                                  int64_t timeout_ms, struct valkey_wire **out,
                                  struct ff_error *e) {
  struct valkey_target brief = s->target;
  if (timeout_ms < brief.timeout_ms) brief.timeout_ms = timeout_ms;
  return log_in(s, &brief, node, &(struct valkey_watchdog){0}, out, e);
}

/* A write that is held up by whatever can hold up ours: CLIENT PAUSE, or the wait for a replica or the disk. */
static bool completes_write(struct valkey_store *s, struct valkey_wire *w) {
  const struct valkey_target *t = &s->target;
  const struct valkey_reply *replies[2];
  struct buffer request;
  struct arena arena;
  struct ff_error ignored;
  buffer_init(&request);
  arena_init(&arena);
  valkey_command(&request, "SET", s->names.fixed[VALKEY_WAITS].ptr, "", "PX", "1000", NULL);
  uint32_t count = valkey_append_wait(&request, t, 0) ? 2 : 1;
  enum ff_rc rc = valkey_ask(s, w, &request, &arena, replies, count, "probe", &ignored);
  buffer_fini(&request);
  arena_fini(&arena);
  return rc == FF_OK;
}

/* The server runs commands in order. If it serves a new connection, it has had time for the older ones. */
static bool is_responsive(void *store, const struct valkey_node *node) {
  struct valkey_store *s = store;
  struct valkey_wire *w;
  struct ff_error ignored;
  if (valkey_connect_briefly(s, node, PROBE_MS, &w, &ignored) != FF_OK) return false;
  bool responds = s->target.read_only || completes_write(s, w);
  valkey_wire_close(w);
  return responds;
}

enum ff_rc valkey_connect_to(struct valkey_store *s, const struct valkey_node *node,
                             valkey_node_check_fn *is_replaced, struct valkey_wire **out,
                             struct ff_error *e) {
  const struct valkey_watchdog watchdog = {is_replaced, is_responsive, s, &s->demotions};
  return log_in(s, &s->target, node, &watchdog, out, e);
}
