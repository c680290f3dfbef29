/*
 * Runs probes (probe.h). A store that has no query for them loads the records instead.
 */
#include "store/probe.h"

#include "store/calls.h"

static int64_t first_time(const struct record_scan *scan) {
  const struct field *field = probe_time_field(scan->index);
  int64_t time = 0;
  if (scan->unreadable_count) return 0;
  if (!scan->count) return PROBE_NOTHING;
  if (field) memcpy(&time, (const char *)scan->records[0] + field->offset, sizeof time);
  return time;
}

static enum ff_rc probe_by_fetch(struct store_session *session, struct arena *arena,
                                 struct store_probe *probes, uint32_t count, struct ff_error *e) {
  struct record_get *gets = ARENA_ARRAY(arena, struct record_get, count);
  struct record_scan *scans = ARENA_ARRAY(arena, struct record_scan, count);
  uint32_t get_count = 0, scan_count = 0;
  int64_t now;
  for (const struct store_probe *p = probes; p < probes + count; p++) {
    if (p->is_range)
      scans[scan_count++] = (struct record_scan){.index = p->index, .from = p->key, .limit = 1};
    else gets[get_count++] = (struct record_get){.kind = p->kind, .key = p->key};
  }
  enum ff_rc rc = store_fetch(session, arena, gets, get_count, scans, scan_count, &now, e);
  for (uint32_t i = 0; i < count && rc == FF_OK; i++)
    probes[i].value = probes[i].is_range ? first_time(scans++) : probe_value_of(gets++);
  return rc;
}

enum ff_rc store_probe(struct store_session *session, struct store_probe *probes, uint32_t count,
                       struct ff_error *e) {
  struct store *store = store_of(session);
  if (!count) return FF_OK;
  if (store->vtable->probe) {
    int64_t began_us = clock_monotonic_us();
    enum ff_rc rc = store->vtable->probe(session, probes, count, e);
    store_counted(METRIC_store_fetch, clock_monotonic_us() - began_us, rc, e);
    if (rc == FF_TRANSPORT) atomic_store(&store->time.unreachable, true);
    return rc;
  }
  struct arena arena;
  arena_init(&arena);
  enum ff_rc rc = probe_by_fetch(session, &arena, probes, count, e);
  arena_fini(&arena);
  return rc;
}
