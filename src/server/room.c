/*
 * Limits the memory held by large requests and responses. Requests over the limit are rejected, so that the process
 * doesn't run out of memory.
 *
 * A request counts from its headers until the engine responds, and a response until it is sent. Small ones don't
 * count. The available memory is derived from the address space limit and the cgroup limit.
 */
#include "server/impl.h"

#include "base/os/memory.h"

#include <stdlib.h>

#define NO_MEMORY "the server has no memory free for large requests and responses; retry later"
#define COUNTED_FROM 65536
#define OCTETS_MAX ((size_t)256 << 20)
#define COPIES \
  16 /* of each counted byte: as received, as arguments, in the store, and headroom for other responses */
#define COPIES_OF_ONE 8                   /* the same, of a request that is alone */
#define LOOK_MS 20                        /* interval between checks of memory usage */

void room_init(struct server *s) {
  struct os_memory limits = os_memory_limits();
  s->space_max = limits.address_space;
  s->memory_max = limits.resident;
  size_t least = s->space_max && (!s->memory_max || s->space_max < s->memory_max) ? s->space_max
                                                                                  : s->memory_max;
  s->octets_max = least && least / COPIES < OCTETS_MAX ? least / COPIES : OCTETS_MAX;
  /* A single request is always admitted, so its own limit has to fit into the process. */
  size_t fits = least / COPIES_OF_ONE;
  if (fits < s->options.many_max) fits = s->options.many_max;
  if (least && s->options.value_max > fits) s->options.value_max = fits;
}

static bool is_near(size_t bytes, size_t max) { return max && bytes > max - max / 8; }

/* The allocator may still hold freed memory, so that is returned to the system before a request is rejected. */
static bool is_short(struct server *s) {
  if (!s->space_max && !s->memory_max) return false;
  int64_t now_ms = clock_monotonic_us() / 1000, at_ms = s->looked_ms;
  if (now_ms < at_ms + LOOK_MS || !atomic_compare_exchange_strong(&s->looked_ms, &at_ms, now_ms))
    return s->is_short;
  for (int look = 0; look < 2; look++) {
    struct os_memory used = os_memory_used();
    s->is_short =
        is_near(used.address_space, s->space_max) || is_near(used.resident, s->memory_max);
    if (!s->is_short) break;
    if (!look) os_memory_trim();
  }
  return s->is_short;
}

void room_leave(struct connection *c) {
  c->loop->server->octets -= c->reserved;
  c->reserved = 0;
}

enum ff_rc room_take(struct connection *c, size_t octets, const char *pool, struct ff_error *e) {
  struct server *s = c->loop->server;
  room_leave(c);
  if (octets <= COUNTED_FROM) return FF_OK;
  c->reserved = octets;
  size_t before = atomic_fetch_add(&s->octets, octets);
  if (!is_short(s) && (!before || before + octets <= s->octets_max)) return FF_OK;
  room_leave(c);
  (void)error_set(e, FF_CODE_resource_exhausted, NO_MEMORY);
  error_context(e, "pool", "%s", pool);
  error_context(e, "max", "%zu", s->octets_max);
  return e->rc;
}

/* A response's size is unknown until it is built, so potentially large reads are rejected while memory is short. */
bool room_is_left(struct connection *c) {
  static const char *const large[] = {"read_stream",  "tail_stream",      "claim_task",
                                      "claim_tasks",  "observe_signals",  "list_steps",
                                      "read_history", "read_run_history", "read_open_histories"};
  size_t i = 0;
  while (i < ARRAY_LEN(large) && strcmp(c->request.op->name, large[i]) != 0) i++;
  return i == ARRAY_LEN(large) || room_for_large_answer(c);
}

bool room_for_large_answer(struct connection *c) {
  struct ff_error e;
  if (!is_short(c->loop->server)) return true;
  (void)error_set(&e, FF_CODE_resource_exhausted, NO_MEMORY);
  error_context(&e, "pool", "answers");
  error_context(&e, "max", "%zu", c->loop->server->octets_max);
  answer_error(c, &e);
  return false;
}
