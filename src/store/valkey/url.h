/*
 * The parsed URL of a Valkey store.
 */
#ifndef STORE_VALKEY_URL_H
#define STORE_VALKEY_URL_H

#include "store/store.h"

#define VALKEY_URL_PREFIX_MAX 64
#define VALKEY_PREFIX_MAX (VALKEY_URL_PREFIX_MAX + 24) /* with the suffix of a shard */

#define VALKEY_SEEDS_MAX 16

/* A server's address. */
struct valkey_node {
  char host[256];
  uint16_t port;
};
struct valkey_target {
  struct valkey_node seeds[VALKEY_SEEDS_MAX]; /* the URL's nodes; only a cluster has several */
  uint32_t seed_count;
  char user[128], password[512];
  uint32_t database;
  bool tls, tls_insecure;
  char ca_file[512], cert_file[512], key_file[512];
  char prefix[VALKEY_PREFIX_MAX + 1]; /* the hash tag */
  char shown[400];                    /* host:port/database, for messages; no secret in it */
  uint32_t writers, shards;
  int64_t timeout_ms;
  bool read_only;
  bool ordinary_rows; /* compact=0 */
  bool has_wait;      /* the user has chosen the durability, even with wait=0 */
  bool wait_aof;
  uint32_t wait_replicas;
  bool reached; /* a server has passed the checks, so later errors may be temporary */
};
static inline bool valkey_node_equal(const struct valkey_node *a, const struct valkey_node *b) {
  return a->port == b->port && strcmp(a->host, b->host) == 0;
}
/* How long a write waits for confirmation. The server must give up before the connection does. */
static inline int64_t valkey_patience_ms(const struct valkey_target *t) {
  return t->timeout_ms * 3 / 4;
}
/* Doesn't connect. */
enum ff_rc valkey_target_parse(struct ff_str url, struct valkey_target *out,
                               struct ff_error *e) MUST_USE;
/* Changes the prefix to the hash tag of a shard. Stored keys depend on the result. */
void valkey_target_select_shard(struct valkey_target *, uint32_t index, uint32_t count);

#endif
