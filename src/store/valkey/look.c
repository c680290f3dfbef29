/*
 * What the server is and promises: its version, its role, whether it may drop keys, how durable it
 * is. Looked at once, when a store is opened; how full it is, whenever somebody asks.
 */
#include "store/valkey/connection.h"

#define VALKEY_MIN "7.2"
#define REDIS_MIN "7.0"

/* major.minor as one number; -1 when it is none. */
static int version_number(struct ff_str version) {
  const char *dot = version.len ? memchr(version.ptr, '.', version.len) : NULL;
  uint64_t major, minor;
  if (!dot) return -1;
  struct ff_str rest = text_of(dot + 1, version.len - (size_t)(dot + 1 - version.ptr));
  size_t digits = 0;
  while (digits < rest.len && rest.ptr[digits] >= '0' && rest.ptr[digits] <= '9') digits++;
  if (!parse_u64(text_of(version.ptr, (size_t)(dot - version.ptr)), &major) ||
      !parse_u64(text_of(rest.ptr, digits), &minor) || major > 1000 || minor > 99)
    return -1;
  return (int)(major * 100 + minor);
}

static enum ff_rc look_at_version(struct valkey_store *s, struct ff_str text, struct ff_error *e) {
  struct ff_str version = valkey_info(text, "valkey_version");
  const char *product = "Valkey", *least = VALKEY_MIN;
  if (!version.ptr) {
    bool valkey = text_equal_c(valkey_info(text, "server_name"), "valkey");
    version = valkey_info(text, "redis_version");
    if (!valkey) product = "Redis", least = REDIS_MIN;
  }
  snprintf(s->base.traits.version, sizeof s->base.traits.version, "%s %.*s", product,
           version.len < 40 ? (int)version.len : 40, version.ptr ? version.ptr : "");
  if (version_number(version) >= version_number(ff_text(least))) return FF_OK;
  enum ff_rc rc = error_set(e, FF_CODE_config,
                            "%s: %s is not supported; upgrade the server to %s %s or later",
                            s->target.shown, s->base.traits.version, product, least);
  error_context(e, "waits_for", "upgrade");
  return rc;
}

static enum ff_rc look_at_role(struct valkey_store *s, struct ff_str text, struct ff_error *e) {
  if (!text_equal_c(valkey_info(text, "role"), "slave") || s->target.read_only) return FF_OK;
  return error_set(e, FF_CODE_store_read_only,
                   "%s: the server is a replica; connect to the primary, or read with mode=ro",
                   s->target.shown);
}

/* The server's maxmemory-policy if it may evict keys that never expire, as ours; else empty. */
static struct ff_str evicting_policy(struct ff_str info) {
  struct ff_str policy = valkey_info(info, "maxmemory_policy");
  return policy.len >= 7 && memcmp(policy.ptr, "allkeys", 7) == 0 ? policy : TEXT_LIT("");
}

static enum ff_rc look_at_memory(struct valkey_store *s, struct ff_str text, struct ff_error *e) {
  struct ff_str policy = evicting_policy(text);
  if (!policy.len) return FF_OK;
  return error_set(e, FF_CODE_config,
                   "%s: maxmemory-policy %.*s lets the server delete runs when memory is low; set "
                   "it to noeviction",
                   s->target.shown, (int)policy.len, policy.ptr);
}

static enum ff_rc look_at_wait(struct valkey_store *s, const struct valkey_settings *set,
                               struct ff_error *e) {
  if (!s->target.wait_aof) return FF_OK;
  bool is_old = version_number(valkey_info(set->info, "redis_version")) < 702;
  const char *problem =
      is_old ? "wait=aof requires Redis 7.2 or Valkey" : valkey_explain_missing_aof(set);
  return problem ? valkey_reject_settings(s, FF_CODE_config, problem, e) : FF_OK;
}

/* This is not an error, because a replica is briefly missing after every failover. */
static void warn_of_missing_replicas(const struct valkey_store *s, struct ff_str info) {
  const char *cause = valkey_missing_replicas(s, info);
  char warning[700];
  if (!cause || s->target.read_only) return;
  snprintf(warning, sizeof warning, "%s: writes cannot be confirmed: %s", s->target.shown, cause);
  valkey_warn(s, warning);
}

/* A visitor may only read, as a backup does, so its durability is checked when it opens a writer. */
static enum ff_rc look_closely(struct valkey_store *s, const struct valkey_settings *set,
                               struct ff_error *e) {
  TRY(look_at_role(s, set->info, e));
  TRY(look_at_memory(s, set->info, e));
  TRY(look_at_wait(s, set, e));
  if (!s->visitor) TRY(valkey_require_durability(s, set, e));
  valkey_describe_durability(s, set);
  warn_of_missing_replicas(s, set->info);
  return FF_OK;
}

enum ff_rc valkey_look(struct valkey_store *s, struct valkey_wire *w, struct ff_error *e) {
  struct valkey_settings set;
  struct arena arena;
  arena_init(&arena);
  enum ff_rc rc = valkey_read_settings(s, w, &arena, &set, e);
  if (!rc && valkey_is_sentinel(set.info)) rc = valkey_reject_sentinel(s, e);
  if (!rc) rc = look_at_version(s, set.info, e);
  if (!rc && !s->cluster && text_equal_c(valkey_info(set.info, "cluster_enabled"), "1")) {
    s->cluster = true; /* what else there is to see is at the node that serves the slot */
  } else if (!rc) {
    rc = look_closely(s, &set, e);
  }
  arena_fini(&arena);
  return rc;
}

/* A primary that a fail-over has left takes writes until it is told, which are lost then. The server says how many
 * replicas are good only when it asks for some; in a cluster it finds out by itself. */
static void look_at_replicas(struct ff_str text, struct store_use *out) {
  uint64_t replicas;
  if (!parse_u64(valkey_info(text, "connected_slaves"), &replicas) || !replicas ||
      valkey_info(text, "min_slaves_good_slaves").ptr ||
      text_equal_c(valkey_info(text, "cluster_enabled"), "1"))
    return;
  out->risk = "after a failover the old primary would accept writes and lose them; set "
              "min-replicas-to-write 1 and min-replicas-max-lag 2";
}

/* Settings can change after the store was opened, on a provider's settings page or by a failover. */
static enum ff_rc check_changed_settings(struct valkey_store *s, struct valkey_wire *w,
                                         struct arena *arena, struct store_use *out,
                                         struct ff_error *e) {
  struct valkey_settings set;
  struct ff_error why;
  TRY(valkey_read_settings(s, w, arena, &set, e));
  snprintf(out->eviction, sizeof out->eviction, TEXT_FMT, TEXT_ARG(evicting_policy(set.info)));
  if (!s->base.traits.durable) return FF_OK;
  bool synced = !set.fsync.ptr || text_equal_c(set.fsync, "always") || s->target.wait_aof;
  if (valkey_require_durability(s, &set, &why) != FF_OK)
    snprintf(out->unsafe, sizeof out->unsafe, "%s", why.detail);
  else if (!synced || !set.has_aof)
    out->risk = "a crash can now lose acknowledged work: appendonly or appendfsync has been "
                "changed; see doc/reference/stores.md#persistence";
  return FF_OK;
}

/* All keys of a deployment are on one node: that of a cluster which serves them is asked. A server that cannot
 * write its files says so to a PING. */
enum ff_rc valkey_room(struct store *store, struct store_use *out, struct ff_error *e) {
  struct valkey_store *s = valkey_store_of(store);
  struct valkey_wire *w;
  struct buffer request;
  struct arena arena;
  const struct valkey_reply *replies[2] = {NULL};
  *out = (struct store_use){.setting = "maxmemory"};
  TRY(valkey_connect(s, &w, e));
  buffer_init(&request);
  arena_init(&arena);
  valkey_command(&request, "INFO", NULL);
  valkey_command(&request, "PING", NULL);
  enum ff_rc rc = valkey_ask(s, w, &request, &arena, replies, 2, "query the server's status", e);
  struct ff_str info = valkey_text(replies[0]);
  if (info.ptr && replies[1] && valkey_error_is(replies[1], "MISCONF")) {
    rc = FF_OK;
    out->is_full = true;
    out->refuses = "the server cannot save its files; free space on its disk";
  } else if (text_equal_c(valkey_info(info, "role"), "slave")) {
    out->refuses = "the server is a replica";
  } else if (!rc) {
    valkey_memory_describe(info, out);
    valkey_replicas_describe(s, info, out);
    if (!out->refuses && !s->target.read_only && valkey_info(info, "min_slaves_good_slaves").ptr)
      valkey_replicas_check_minimum(s, w, &arena, out);
  }
  if (!rc && !s->target.wait_replicas) look_at_replicas(info, out);
  if (!rc) rc = check_changed_settings(s, w, &arena, out, e);
  if (!rc && s->cluster) rc = valkey_route_describe(s, w, &arena, out, e);
  buffer_fini(&request);
  arena_fini(&arena);
  valkey_wire_close(w);
  return rc;
}
