/*
 * A copy of the parts of the admission tree that were read: nodes, limits, shares, and the first runs of each node.
 *
 * It is correct only if it sees every change (postgres/tree_owner.c, recall.h). It isn't thread-safe.
 */
#ifndef STORE_TREE_CACHE_H
#define STORE_TREE_CACHE_H

#include "store/btree.h"
#include "store/store.h"

enum { TREE_CACHE_MAX_BYTES = 16 << 20 }; /* its user empties a larger cache */

struct tree_cache {
  struct slab slab;
  struct btree rows;    /* by kind and key; the value is the packed record, or NULL if it is absent */
  struct btree entries; /* by index and index key; the value is the same packed record */
  struct btree ranges;  /* by index and prefix; the value says how far `entries` has no gaps */
  size_t row_bytes;
  struct arena scratch;
};

void tree_cache_init(struct tree_cache *);
void tree_cache_fini(struct tree_cache *);
size_t tree_cache_bytes(const struct tree_cache *);

/* Whether the scan is of the kind that the cache holds. */
bool tree_cache_takes(const struct record_scan *);
/* These answer the request as a fetch does, or return false if it has to be loaded. */
bool tree_cache_get(struct tree_cache *, struct record_get *, struct arena *);
bool tree_cache_scan(struct tree_cache *, struct record_scan *, struct arena *);
/* How many rows to load beyond the limit of a scan that the cache couldn't answer. */
uint32_t tree_cache_read_ahead(struct tree_cache *, const struct record_scan *);

/* These ignore anything that doesn't belong to the tree. */
void tree_cache_add_get(struct tree_cache *, const struct record_get *);
void tree_cache_add_scan(struct tree_cache *, const struct record_scan *);
void tree_cache_add_write(struct tree_cache *, const struct record_write *);

#endif
