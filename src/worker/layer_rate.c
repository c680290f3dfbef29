/*
 * The rate-limiting layer (Y-2): token buckets that fill evenly and hold a second's worth.
 *
 * A bucket counts in micro-tokens, so that a millionth of a second is worth something at every rate.
 */
#include "base/error.h"
#include "flowfabric/layer.h"

#include <pthread.h>
#include <stdlib.h>

#define TOKEN INT64_C(1000000)

struct bucket {
  char *name; /* NULL: for what has none */
  int64_t per_second;
  int64_t level; /* micro-tokens, at most per_second * TOKEN */
  int64_t at_us; /* when that was so */
};

struct rates {
  const char *(*classify)(void *user, const struct ff_operation *operation);
  void *user;
  pthread_mutex_t lock; /* guards the levels */
  size_t count;
  struct bucket buckets[];
};

static struct bucket *bucket_of(struct rates *r, const char *name) {
  struct bucket *other = NULL;
  for (size_t i = 0; i < r->count; i++) {
    if (!r->buckets[i].name) other = &r->buckets[i];
    else if (name && strcmp(r->buckets[i].name, name) == 0) return &r->buckets[i];
  }
  return other;
}

/* 0 = taken, else how many us until there is one. */
static int64_t take(struct bucket *b, int64_t now_us) {
  int64_t full = b->per_second * TOKEN, passed = now_us - b->at_us;
  b->level = passed >= 1000000 ? full : b->level + passed * b->per_second;
  if (b->level > full) b->level = full;
  b->at_us = now_us;
  if (b->level < TOKEN) return (TOKEN - b->level + b->per_second - 1) / b->per_second;
  b->level -= TOKEN;
  return 0;
}

static bool admit(void *user, struct ff_layer_call *call, struct ff_error *error) {
  struct rates *r = user;
  const char *method = call->operation->name;
  struct bucket *b = bucket_of(r, r->classify ? r->classify(r->user, call->operation) : method);
  if (!b) return true;
  pthread_mutex_lock(&r->lock);
  int64_t wait_us = take(b, clock_monotonic_us());
  pthread_mutex_unlock(&r->lock);
  if (!wait_us) return true;
  (void)error_set(error, FF_CODE_rate_limit_exceeded,
                  "%s: the client-side rate limit for %s (%lld per second) is exceeded", method,
                  b->name ? b->name : "all operations", (long long)b->per_second);
  error->retry_after_ms = wait_us / 1000 + 1;
  return false;
}

static void release(void *user) {
  struct rates *r = user;
  for (size_t i = 0; i < r->count; i++) free(r->buckets[i].name);
  pthread_mutex_destroy(&r->lock);
  free(r);
}

static int64_t within_range(uint32_t per_second) {
  return per_second < 1 ? 1 : per_second > 1000000 ? 1000000 : per_second;
}

struct ff_layer ff_layer_rate_limit(const struct ff_rate_limit *limits, size_t count,
                                    const char *(*classify)(void *user,
                                                            const struct ff_operation *),
                                    void *user) {
  struct rates *r = heap_zalloc(sizeof *r + count * sizeof *r->buckets);
  r->classify = classify;
  r->user = user;
  r->count = count;
  pthread_mutex_init(&r->lock, NULL);
  for (size_t i = 0; i < count; i++) {
    struct bucket *b = &r->buckets[i];
    b->per_second = within_range(limits[i].per_second);
    b->level = b->per_second * TOKEN;
    b->at_us = clock_monotonic_us();
    if (!limits[i].bucket) continue;
    size_t size = strlen(limits[i].bucket) + 1;
    b->name = memcpy(heap_alloc(size), limits[i].bucket, size);
  }
  return (struct ff_layer){.before = admit, .release = release, .user = r};
}
