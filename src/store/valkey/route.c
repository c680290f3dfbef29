/*
 * Clusters: all keys of a deployment share one slot, so one node serves it. Who that is the cluster
 * is asked when it is not known, and by its redirections.
 *
 * While a slot moves from node to node the server refuses commands whose keys are on both: they are
 * sent again until it has moved. Nothing of a redirected command was done.
 */
#include "store/valkey/connection.h"

#define SLOTS 16384u
#define PAUSE_MS 50

static uint32_t slot_of(const struct valkey_store *s) {
  return hash_crc16_xmodem(s->target.prefix, strlen(s->target.prefix)) % SLOTS;
}

static bool take_node(const struct valkey_reply *r, const struct valkey_node *asked,
                      struct valkey_node *out) {
  const struct valkey_reply *host = valkey_item(r, 0), *port = valkey_item(r, 1);
  if (!valkey_is(port, VALKEY_INTEGER, 0) || port->integer < 1 || port->integer > 65535)
    return false;
  *out = (struct valkey_node){.port = (uint16_t)port->integer};
  /* A node that does not know its own name means the one it was asked by. */
  bool named = valkey_is(host, VALKEY_STRING, 0) && host->text.len &&
               !text_equal_c(host->text, "?") && host->text.len < sizeof out->host;
  if (named) memcpy(out->host, host->text.ptr, host->text.len);
  else memcpy(out->host, asked->host, sizeof out->host);
  return true;
}

static void remember_node(struct valkey_route *r, const struct valkey_node *node) {
  for (uint32_t i = 0; i < r->count; i++)
    if (r->nodes[i].port == node->port && strcmp(r->nodes[i].host, node->host) == 0) return;
  if (r->count < VALKEY_NODES_MAX) r->nodes[r->count++] = *node;
}

/* Entries of CLUSTER SLOTS: first slot, last slot, the primary, its replicas. */
static bool take_slots(struct valkey_store *s, const struct valkey_reply *slots,
                       const struct valkey_node *asked) {
  struct valkey_route *r = &s->route;
  uint32_t slot = slot_of(s);
  r->count = 0;
  for (uint32_t i = 0; valkey_is(slots, VALKEY_ARRAY, i + 1); i++) {
    const struct valkey_reply *entry = slots->items[i], *first = valkey_item(entry, 0),
                              *last = valkey_item(entry, 1);
    struct valkey_node node;
    if (!valkey_is(first, VALKEY_INTEGER, 0) || !valkey_is(last, VALKEY_INTEGER, 0)) continue;
    for (uint32_t k = 2; k < entry->count; k++) {
      if (!take_node(entry->items[k], asked, &node)) continue;
      remember_node(r, &node);
      if (k > 2 || slot < first->integer || slot > last->integer) continue;
      r->node = node;
      r->known = true;
    }
  }
  return r->known;
}

static enum ff_rc ask_node(struct valkey_store *s, const struct valkey_node *node,
                           struct ff_error *e) {
  struct valkey_wire *w;
  struct buffer request;
  struct arena arena;
  const struct valkey_reply *slots;
  enum ff_rc rc = valkey_connect_to(s, node, &w, e);
  if (rc) return rc;
  buffer_init(&request);
  arena_init(&arena);
  valkey_command(&request, "CLUSTER", "SLOTS", NULL);
  rc = valkey_ask(s, w, &request, &arena, &slots, 1, "read the cluster's slots", e);
  if (!rc && !take_slots(s, slots, node))
    rc = error_set(e, FF_CODE_transport,
                   "%s: no cluster node serves hash slot %u, which holds the prefix {%s}; run "
                   "`valkey-cli --cluster check`", s->target.shown, slot_of(s), s->target.prefix);
  buffer_fini(&request);
  arena_fini(&arena);
  valkey_wire_close(w);
  return rc;
}

enum ff_rc valkey_route_find(struct valkey_store *s, struct valkey_node *out,
                             struct ff_error *e) {
  struct valkey_route *r = &s->route;
  struct valkey_node node = {.port = s->target.port}, nodes[VALKEY_NODES_MAX];
  enum ff_rc rc = FF_OK;
  memcpy(node.host, s->target.host, sizeof node.host);
  pthread_mutex_lock(&r->lock);
  if (!r->known) {
    uint32_t count = r->count;
    memcpy(nodes, r->nodes, sizeof nodes);
    rc = ask_node(s, &node, e);
    for (uint32_t i = 0; rc && i < count; i++) rc = ask_node(s, &nodes[i], e);
    if (rc) { /* nobody answered: the same are asked next time */
      memcpy(r->nodes, nodes, sizeof nodes);
      r->count = count;
    }
  }
  *out = r->node;
  pthread_mutex_unlock(&r->lock);
  return rc;
}

static void route_lost(struct valkey_store *s) {
  pthread_mutex_lock(&s->route.lock);
  s->route.known = false;
  pthread_mutex_unlock(&s->route.lock);
}

/* `MOVED <slot> <host>:<port>`; without a host it is another port of the node that answered. */
static void follow(struct valkey_store *s, const char *text) {
  struct valkey_route *r = &s->route;
  const char *host = strrchr(text, ' '), *port = host ? strrchr(host, ':') : NULL;
  struct valkey_node node = {0};
  uint64_t n = 0;
  size_t size = port ? (size_t)(port - ++host) : sizeof node.host;
  bool reads = size < sizeof node.host && parse_u64(ff_text(port + 1), &n) && n && n <= UINT16_MAX;
  pthread_mutex_lock(&r->lock);
  r->known = reads;
  if (reads) {
    node.port = (uint16_t)n;
    memcpy(node.host, size ? host : r->node.host, size ? size : sizeof node.host);
    remember_node(r, &node);
    r->node = node;
  }
  pthread_mutex_unlock(&r->lock);
}

bool valkey_route_redirected(struct valkey_store *s, const struct valkey_reply *r, bool *reconnect,
                             uint32_t *pause_ms) {
  *reconnect = valkey_error_is(r, "MOVED ");
  *pause_ms = *reconnect ? 0 : PAUSE_MS;
  if (*reconnect) follow(s, r->text.ptr);
  /* The slot is on its way: this node has some of the keys, or none any more. */
  return *reconnect || valkey_error_is(r, "ASK ") || valkey_error_is(r, "TRYAGAIN") ||
         valkey_error_is(r, "CLUSTERDOWN");
}

/* A node lets everybody in, whoever serves the slot; only a command with a key is redirected. Other refusals are left
 * to the calls, which wait for a slot that moves. */
static enum ff_rc check_node(struct valkey_store *s, struct valkey_wire *w, bool *moved,
                             struct ff_error *e) {
  struct buffer request;
  struct arena arena;
  const struct valkey_reply *r = NULL;
  buffer_init(&request);
  arena_init(&arena);
  valkey_command(&request, "GET", s->names.fixed[VALKEY_MARK].ptr, NULL);
  enum ff_rc rc = valkey_ask(s, w, &request, &arena, &r, 1, "connect", e);
  *moved = r && valkey_error_is(r, "MOVED ");
  if (*moved) follow(s, r->text.ptr);
  else if (r) rc = FF_OK;
  buffer_fini(&request);
  arena_fini(&arena);
  return rc;
}

/* In a cluster the node may have gone, or have lost the slot: others know who has its place. */
enum ff_rc valkey_connect(struct valkey_store *s, struct valkey_wire **out, struct ff_error *e) {
  struct valkey_node node = {.port = s->target.port};
  *out = NULL;
  memcpy(node.host, s->target.host, sizeof node.host);
  if (!s->cluster) return valkey_connect_to(s, &node, out, e);
  enum ff_rc rc = FF_OK;
  for (int tries = 2, i = 0; i < tries; i++) {
    bool moved = false;
    rc = valkey_route_find(s, &node, e);
    if (!rc) rc = valkey_connect_to(s, &node, out, e);
    if (!rc) rc = check_node(s, *out, &moved, e);
    if (!rc) return FF_OK;
    valkey_wire_close(*out);
    *out = NULL;
    if (moved) tries = 3; /* who was asked may not have heard the news yet */
    else route_lost(s);
  }
  return rc;
}

/* A primary has one entry for each of its ranges of slots. */
static uint32_t count_primaries(const struct valkey_reply *slots, const struct valkey_node *asked,
                                struct arena *arena) {
  struct valkey_node *nodes = ARENA_ARRAY(arena, struct valkey_node, slots->count + 1);
  uint32_t count = 0;
  for (uint32_t i = 0; valkey_is(slots, VALKEY_ARRAY, i + 1); i++) {
    const struct valkey_node *node = &nodes[count], *first = nodes;
    if (!take_node(valkey_item(slots->items[i], 2), asked, &nodes[count])) continue;
    while (first->port != node->port || strcmp(first->host, node->host) != 0) first++;
    count += first == node;
  }
  return count;
}

enum ff_rc valkey_route_describe(struct valkey_store *s, struct valkey_wire *w, struct arena *arena,
                                 struct store_use *out, struct ff_error *e) {
  struct valkey_node node;
  struct buffer request;
  const struct valkey_reply *slots;
  TRY(valkey_route_find(s, &node, e));
  snprintf(out->node, sizeof out->node, "%s:%u", node.host, node.port);
  out->slot = slot_of(s);
  buffer_init(&request);
  valkey_command(&request, "CLUSTER", "SLOTS", NULL);
  enum ff_rc rc = valkey_ask(s, w, &request, arena, &slots, 1, "read the cluster's slots", e);
  if (!rc) out->primaries = count_primaries(slots, &node, arena);
  buffer_fini(&request);
  return rc;
}
