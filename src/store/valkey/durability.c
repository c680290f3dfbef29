/*
 * Whether the server can lose an acknowledged write, and whether the user has accepted that (CP-8).
 *
 * The check runs when a store opens and whenever a writer connects, because a restart, a failover or a slot migration
 * can lead to a server with other settings. Health checks run it too, and a failure makes the writers reconnect. Calls
 * on an established connection pay nothing for it.
 */
#include "store/valkey/connection.h"

/* The order matters, because a server that restarts with appendonly newly set ignores its snapshot and starts empty. */
#define TURN_ON_AOF                                                                              \
  "run `CONFIG SET appendonly yes appendfsync always`, wait for the AOF rewrite, then run `CONFIG " \
  "REWRITE` or edit the config file"
#define KEEP_SYNCING                                                                        \
  "run `CONFIG SET appendfsync always no-appendfsync-on-rewrite no`, then run `CONFIG REWRITE` " \
  "or edit the config file"
#define CAN_LOSE(remedy) \
  "the store can lose runs in a crash; " remedy "; or add ?wait=0 to the URL to accept that"
#define MANAGED_REMEDY \
  "this server blocks CONFIG, so turn on persistence in your provider's settings if it is " \
  "offered, or rely on two replicas and wait=1"

enum ff_rc valkey_read_settings(struct valkey_store *s, struct valkey_wire *w, struct arena *arena,
                                struct valkey_settings *out, struct ff_error *e) {
  static const char doing[] = "query the server's status";
  const struct valkey_reply *replies[4];
  struct buffer request;
  buffer_init(&request);
  valkey_command(&request, "INFO", NULL);
  valkey_command(&request, "CONFIG", "GET", "appendfsync", NULL);
  valkey_command(&request, "CONFIG", "GET", "save", NULL);
  valkey_command(&request, "CONFIG", "GET", "no-appendfsync-on-rewrite", NULL);
  bool is_sent = valkey_wire_send(w, request.ptr, request.len);
  buffer_fini(&request);
  *out = (struct valkey_settings){.info = TEXT_LIT("")};
  for (size_t i = 0; i < ARRAY_LEN(replies); i++) {
    replies[i] = is_sent ? valkey_wire_receive(w, arena) : NULL;
    if (!replies[i]) return valkey_lost(s, w, doing, e);
  }
  if (replies[0]->type == VALKEY_ERROR) return valkey_error(s, replies[0], doing, e);
  *out = (struct valkey_settings){
      .info = replies[0]->text,
      .has_aof = text_equal_c(valkey_info(replies[0]->text, "aof_enabled"), "1"),
      .fsync = valkey_text(valkey_item(replies[1], 1)),
      .save = valkey_text(valkey_item(replies[2], 1)),
      .pauses_syncs = text_equal_c(valkey_text(valkey_item(replies[3], 1)), "yes")};
  return FF_OK;
}

static bool syncs_every_write(const struct valkey_settings *set) {
  return set->has_aof && text_equal_c(set->fsync, "always") && !set->pauses_syncs;
}

static const char *name_durability(const struct valkey_settings *set) {
  if (syncs_every_write(set)) return "fsync (appendfsync=always)";
  if (!set->has_aof) return set->save.len ? "none (snapshots alone)" : "none (no persistence)";
  if (text_equal_c(set->fsync, "always")) return "appendfsync=always, not in rewrites";
  if (text_equal_c(set->fsync, "everysec"))
    return set->pauses_syncs ? "appendfsync=everysec, not in rewrites" : "appendfsync=everysec";
  return set->fsync.ptr ? "appendfsync=no" : "appendfsync unknown";
}

/* With appendfsync no, the server waits for a sync that never comes. */
const char *valkey_explain_missing_aof(const struct valkey_settings *set) {
  if (!set->has_aof && !set->fsync.ptr)
    return "wait=aof requires an append-only file; turn it on in your provider's settings";
  if (!set->has_aof) return "wait=aof requires an append-only file; " TURN_ON_AOF;
  if (!text_equal_c(set->fsync, "no")) return NULL;
  return "wait=aof requires appendfsync everysec or always on the server";
}

void valkey_describe_durability(struct valkey_store *s, const struct valkey_settings *set) {
  struct store_traits *t = &s->base.traits;
  char replicas[26] = "";
  t->durable = syncs_every_write(set) || (set->has_aof && s->target.wait_aof);
  if (s->target.wait_replicas)
    snprintf(replicas, sizeof replicas, " and %u replicas", s->target.wait_replicas);
  snprintf(t->durability, sizeof t->durability, "%s%s",
           s->target.wait_aof ? "fsync (wait=aof)" : name_durability(set), replicas);
  if (!set->fsync.ptr) t->remedy = MANAGED_REMEDY;
  else t->remedy = set->has_aof ? KEEP_SYNCING ", or add wait=aof to the URL" : TURN_ON_AOF;
}

static bool needs_synced_writes(const struct valkey_store *s) {
  return !s->target.read_only && (s->target.wait_aof || (!s->target.has_wait && !s->dev_mode));
}

/* NULL if there is no risk, or if the user has accepted it. */
static const char *explain_risk(const struct valkey_store *s, const struct valkey_settings *set) {
  if (!needs_synced_writes(s) || syncs_every_write(set)) return NULL;
  if (s->target.wait_aof) return valkey_explain_missing_aof(set);
  if (!set->fsync.ptr)
    return "the store may lose runs in a crash, and blocks CONFIG; turn on its append-only file "
           "and add ?wait=aof to the URL, or add ?wait=0 to accept the risk";
  return set->has_aof ? CAN_LOSE(KEEP_SYNCING) : CAN_LOSE(TURN_ON_AOF);
}

enum ff_rc valkey_reject_settings(struct valkey_store *s, enum ff_code code, const char *problem,
                                  struct ff_error *e) {
  struct valkey_node node = s->target.seeds[0];
  if (s->cluster) TRY(valkey_route_find(s, &node, e));
  /* A long host name is cut, because half of a remedy could lose data. */
  int host_max = (int)(sizeof e->detail - sizeof "valkey :65535: " - strlen(problem));
  return error_set(e, code, "valkey %.*s:%u: %s", host_max, node.host, node.port, problem);
}

enum ff_rc valkey_require_durability(struct valkey_store *s, const struct valkey_settings *set,
                                     struct ff_error *e) {
  const char *risk = explain_risk(s, set);
  atomic_store(&s->is_unsafe, risk != NULL);
  if (!risk) return FF_OK;
  if (!s->base.traits.durable) return valkey_reject_settings(s, FF_CODE_config, risk, e);
  /* The store was durable when it opened, so this is an outage, and workers wait for its end. */
  enum ff_rc rc = valkey_reject_settings(s, FF_CODE_transport, risk, e);
  error_context(e, "waits_for", "persistence");
  return rc;
}

enum ff_rc valkey_recheck_durability(struct valkey_store *s, struct valkey_wire *w,
                                     struct ff_error *e) {
  struct valkey_settings set;
  struct arena arena;
  if (!needs_synced_writes(s)) return FF_OK;
  arena_init(&arena);
  enum ff_rc rc = valkey_read_settings(s, w, &arena, &set, e);
  if (!rc) rc = valkey_require_durability(s, &set, e);
  arena_fini(&arena);
  return rc;
}

enum ff_rc valkey_check_commits(struct store *store, const char **reason, struct ff_error *e) {
  struct valkey_store *s = valkey_store_of(store);
  struct valkey_wire *w;
  (void)reason;
  if (!needs_synced_writes(s)) return FF_OK;
  TRY(valkey_connect(s, &w, e));
  enum ff_rc rc = valkey_recheck_durability(s, w, e);
  valkey_wire_close(w);
  return rc;
}
