/*
 * Whether the primary has the replicas that the URL's `wait` requires.
 *
 * Without them, a write would be made but never confirmed. Once replicas are known to be missing,
 * each write therefore counts them first. A healthy store pays nothing for this.
 */
#include "store/valkey/connection.h"

#include <unistd.h>

enum {
  LAG_MAX_S = 10,   /* a working replica reports to its primary every second */
  GRACE_MS = 10000, /* for replicas that are still connecting after a start or a failover */
  POLL_MS = 100
};

/* Parses a line such as "ip=…,port=…,state=online,offset=…,lag=0". */
static bool is_stalled(struct ff_str line) {
  char text[512];
  uint64_t lag_s = 0;
  snprintf(text, sizeof text, TEXT_FMT, TEXT_ARG(line));
  if (strstr(text, "state=") && !strstr(text, "state=online")) return true;
  const char *lag = strstr(text, ",lag=");
  if (!lag) return false;
  lag += strlen(",lag=");
  return parse_u64(text_of(lag, strcspn(lag, ",")), &lag_s) && lag_s > LAG_MAX_S;
}

/* Returns UINT64_MAX if the server doesn't report its replicas. */
static uint64_t count_replicas(struct ff_str info) {
  uint64_t count;
  if (!parse_u64(valkey_info(info, "connected_slaves"), &count)) return UINT64_MAX;
  for (unsigned i = 0; count; i++) {
    char name[24];
    snprintf(name, sizeof name, "slave%u", i);
    struct ff_str line = valkey_info(info, name);
    if (!line.ptr) break;
    count -= is_stalled(line);
  }
  return count;
}

const char *valkey_missing_replicas(const struct valkey_store *s, struct ff_str info) {
  /* A demoted primary redirects the write or rejects it with its own error. */
  if (text_equal_c(valkey_info(info, "role"), "slave")) return NULL;
  if (count_replicas(info) >= s->target.wait_replicas) return NULL;
  if (s->target.wait_replicas == 1)
    return "the URL has wait=1, but a primary has 0 replicas; give each primary a replica, or "
           "change the URL to wait=0";
  return "a primary has fewer replicas than the URL's wait parameter requires; add replicas, or "
         "lower wait";
}

static void suspect_replicas(struct valkey_store *s, int64_t grace_ms) {
  int64_t unset = 0;
  if (s->target.wait_aof) return; /* writes then wait only for the disk */
  atomic_compare_exchange_strong(&s->replicas_due_us, &unset,
                                 clock_monotonic_us() + grace_ms * 1000);
}

void valkey_replicas_expect(struct valkey_store *s) {
  int64_t patience_ms = valkey_patience_ms(&s->target);
  if (s->target.wait_replicas) suspect_replicas(s, patience_ms < GRACE_MS ? patience_ms : GRACE_MS);
}

void valkey_replicas_describe(struct valkey_store *s, struct ff_str info, struct store_use *out) {
  const char *missing = valkey_missing_replicas(s, info);
  if (missing) {
    out->refuses = missing;
    suspect_replicas(s, 0);
  } else if (s->target.wait_replicas && count_replicas(info) == s->target.wait_replicas) {
    out->risk =
        "a primary has no spare replica, so losing one node would stop its writes; give "
        "each primary one more replica than the URL's wait parameter";
  } else if (s->cluster && !count_replicas(info)) {
    out->risk =
        "a primary has no replica, so the cluster cannot replace it if it fails; give each "
        "primary two replicas, and add wait=1 to the URL";
  }
}

/* CONFIG may be blocked, so this tries a write that changes nothing: the key never exists. */
void valkey_replicas_check_minimum(struct valkey_store *s, struct valkey_wire *w,
                                   struct arena *arena, struct store_use *out) {
  const struct valkey_reply *reply = NULL;
  struct buffer request;
  struct ff_error ignored;
  buffer_init(&request);
  valkey_command(&request, "DEL", arena_printf(arena, "{%s}/absent", s->target.prefix).ptr, NULL);
  enum ff_rc rc = valkey_ask(s, w, &request, arena, &reply, 1, "write", &ignored);
  if (rc && reply && valkey_error_is(reply, "NOREPLICAS"))
    out->refuses = "a primary has fewer replicas than min-replicas-to-write; add or restart one";
  buffer_fini(&request);
}

enum ff_rc valkey_replicas_require(struct valkey_store *s, struct valkey_wire *w,
                                   struct ff_error *e) {
  for (int64_t due_us; (due_us = s->replicas_due_us) != 0; usleep(POLL_MS * 1000)) {
    struct arena arena;
    struct ff_str info;
    arena_init(&arena);
    enum ff_rc rc = valkey_read_info(s, w, "replication", &arena, &info, e);
    const char *missing = rc ? NULL : valkey_missing_replicas(s, info);
    arena_fini(&arena);
    if (rc) return rc;
    if (!missing) {
      s->replicas_due_us = 0;
      break;
    }
    if (clock_monotonic_us() < due_us) continue;
    rc = error_set(e, FF_CODE_transport, "%s: cannot write: %s", s->target.shown, missing);
    error_context(e, "waits_for", "replica");
    return rc;
  }
  return FF_OK;
}

enum ff_rc valkey_check_wait_command(struct valkey_store *s, struct valkey_wire *w,
                                     struct ff_error *e) {
  const struct valkey_target *t = &s->target;
  const struct valkey_reply *reply = NULL;
  struct buffer request;
  struct arena arena;
  if (t->read_only || (!t->wait_aof && !t->wait_replicas)) return FF_OK;
  buffer_init(&request);
  arena_init(&arena);
  if (t->wait_aof) valkey_command(&request, "WAITAOF", "0", "0", "1", NULL);
  else valkey_command(&request, "WAIT", "0", "1", NULL);
  enum ff_rc rc = valkey_ask(s, w, &request, &arena, &reply, 1, "connect", e);
  if (reply && valkey_is_blocked(reply))
    rc = error_set(e, FF_CODE_config,
                   "%s: the URL's wait parameter needs the %s command, which this server blocks; "
                   "allow the command, or change the URL to wait=0",
                   t->shown, t->wait_aof ? "WAITAOF" : "WAIT");
  buffer_fini(&request);
  arena_fini(&arena);
  return rc;
}

bool valkey_append_wait(struct buffer *request, const struct valkey_target *t, int64_t timeout_ms) {
  char replicas[12], timeout[24];
  if (!t->wait_aof && !t->wait_replicas) return false;
  snprintf(replicas, sizeof replicas, "%u", t->wait_replicas);
  snprintf(timeout, sizeof timeout, "%lld", (long long)timeout_ms);
  if (t->wait_aof) valkey_command(request, "WAITAOF", "1", "0", timeout, NULL);
  else valkey_command(request, "WAIT", replicas, timeout, NULL);
  return true;
}
