/*
 * What may still be written after the server has reached maxmemory.
 *
 * A full store can recover only by finishing and deleting runs. Those writes use functions that the
 * server allows beyond its limit. The reserve bounds them, so that the machine keeps some memory.
 */
#include "store/valkey/connection.h"

enum { RESERVE_PERCENT = 25, RESERVE_MIN_BYTES = 16 << 20 };

/* The server doesn't count the buffers for its replicas and its append-only file. */
void valkey_memory_describe(struct ff_str info, struct store_use *out) {
  uint64_t used, limit, uncounted;
  if (!parse_u64(valkey_info(info, "maxmemory"), &limit) ||
      !parse_u64(valkey_info(info, "used_memory"), &used))
    return;
  if (!parse_u64(valkey_info(info, "mem_not_counted_for_evict"), &uncounted)) uncounted = 0;
  if (!parse_u64(valkey_info(info, "used_memory_peak"), &out->peak)) out->peak = 0;
  out->used = used > uncounted ? used - uncounted : 0;
  out->limit = limit;
  out->is_full = limit && out->used > limit;
}

enum ff_rc valkey_check_reserve(struct valkey_store *s, struct valkey_wire *w,
                                enum store_purpose purpose, struct ff_error *e) {
  struct store_use use = {0};
  struct arena arena;
  struct ff_str info;
  arena_init(&arena);
  enum ff_rc rc = valkey_read_info(s, w, "memory", &arena, &info, e);
  if (!rc) valkey_memory_describe(info, &use);
  arena_fini(&arena);
  uint64_t reserve = use.limit / 100 * RESERVE_PERCENT;
  if (reserve < RESERVE_MIN_BYTES) reserve = RESERVE_MIN_BYTES;
  if (purpose == STORE_ENDS_WORK) reserve /= 2; /* cancelling a backlog must not stop other runs */
  if (!use.is_full || use.used - use.limit <= reserve) return rc;
  return error_set(e, FF_CODE_store_full,
                   "%s: the server's memory is full, including the reserve for this write (%llu "
                   "bytes used, maxmemory is %llu); delete queued runs with `ff discard`, delete "
                   "finished runs, or raise maxmemory",
                   s->target.shown, (unsigned long long)use.used, (unsigned long long)use.limit);
}
