/*
 * Decides which of a commit's events are packed (event_pack.h), and encodes them.
 */
#include "store/postgres/event_pack.h"

#include "record/difference.h"
#include "store/postgres/transaction.h"

enum {
  STRING_BYTES_MAX = 128,          /* keeps a pack small enough to be stored without compression */
  EVENTS_PER_PACK_MIN = 3,         /* on average; emptier packs save nothing */
  EVENTS_PER_STATEMENT_MIN = 8,    /* packing this many pays for one more statement */
  EVENTS_PER_STATEMENT_MAX = 1024, /* slicing an array of strings takes linear time */
  STATEMENTS_MAX = 16              /* a pipeline has a fixed capacity */
};

struct pack {
  int64_t bounds[PACK_BOUNDS];
};

/* Consecutive events that can all be packed. */
struct packing {
  const struct event *const *events;
  uint32_t count;
  struct pack *packs;
  uint32_t pack_count;
};

static bool all_have_role(const struct field_list *fields, enum event_pack_role least) {
  for (unsigned i = 0; i < fields->count; i++)
    if (postgres_pack_role(&record_infos[RECORD_KIND_event].fields[fields->positions[i]]) < least)
      return false;
  return true;
}

/* Finding a run's events reads the packs of all runs that were created with it, so each run may
 * have only two packed events: the start of its first lease, and a finish within that lease. */
static bool is_candidate(const struct event *event) {
  return event->lease_epoch == 1 &&
         (event->lease_event == FF_lease_event_acquired || event->completion) &&
         event->execution_created_at >= 0 && event->tags.len <= STRING_BYTES_MAX &&
         event->reason.len <= STRING_BYTES_MAX;
}

static bool add_to_last_pack(struct packing *packing, const struct event *event) {
  if (!packing->pack_count) return false;
  int64_t *bounds = packing->packs[packing->pack_count - 1].bounds;
  int64_t created_at = event->execution_created_at;
  int64_t from = created_at < bounds[PACK_CREATED_FROM] ? created_at : bounds[PACK_CREATED_FROM];
  int64_t to = created_at > bounds[PACK_CREATED_TO] ? created_at : bounds[PACK_CREATED_TO];
  if (bounds[PACK_LAST] - bounds[PACK_FIRST] + 1 == EVENT_PACK_SLOTS) return false;
  if (to - from > EVENT_PACK_SPAN_MS) return false;
  struct field_list differences;
  record_list_differences(RECORD_KIND_event, ALL_FIELDS, packing->events[packing->count - 1], event,
                          &differences);
  if (!all_have_role(&differences, PACK_LISTS)) return false;
  bounds[PACK_LAST] = ++packing->count;
  bounds[PACK_CREATED_FROM] = from;
  bounds[PACK_CREATED_TO] = to;
  return true;
}

static bool start_pack(struct packing *packing, const struct event *event) {
  struct field_list set;
  record_list_set_fields(RECORD_KIND_event, ALL_FIELDS, event, &set);
  if (!all_have_role(&set, PACK_SHARES)) return false;
  int64_t position = ++packing->count, created_at = event->execution_created_at;
  packing->packs[packing->pack_count++] =
      (struct pack){{position, position, created_at, created_at}};
  return true;
}

static struct packing pack_leading_events(const struct event *const *events, uint32_t count,
                                          struct pack *packs) {
  struct packing packing = {.events = events, .packs = packs};
  while (packing.count < count && packing.count < EVENTS_PER_STATEMENT_MAX) {
    const struct event *event = events[packing.count];
    if (!is_candidate(event)) break;
    if (!add_to_last_pack(&packing, event) && !start_pack(&packing, event)) break;
  }
  return packing;
}

static struct postgres_param encode_field(struct postgres_session *c, const struct packing *packing,
                                          const struct field *f) {
  bool is_listed = postgres_pack_role(f) == PACK_LISTS, is_null = f->flags & FIELD_OPT;
  uint32_t count = is_listed ? packing->count : packing->pack_count;
  struct buffer *array = &c->out[0];
  for (uint32_t i = 0; i < packing->count && is_null; i++)
    is_null = field_is_default(f, packing->events[i]);
  if (is_null) return (struct postgres_param){NULL, 0}; /* reads like an array of NULLs */
  buffer_clear(array);
  postgres_put_array(array, postgres_type_oid(f), count);
  for (uint32_t i = 0; i < count; i++) {
    int64_t position = is_listed ? i : packing->packs[i].bounds[PACK_FIRST] - 1;
    postgres_put_column(array, f, packing->events[position], true);
  }
  return postgres_param_copy(c, array->ptr, array->len);
}

static void queue_packs(struct postgres_session *c, const struct packing *packing) {
  const struct record_info *info = &record_infos[RECORD_KIND_event];
  struct postgres_param params[PACK_BOUNDS + POSTGRES_HOT_MAX];
  struct buffer *array = &c->out[0];
  int count = 0;
  for (unsigned bound = 0; bound < PACK_BOUNDS; bound++) {
    buffer_clear(array);
    postgres_put_array(array, OID_INT8, packing->pack_count);
    for (uint32_t i = 0; i < packing->pack_count; i++)
      postgres_put_i64_element(array, packing->packs[i].bounds[bound]);
    params[count++] = postgres_param_copy(c, array->ptr, array->len);
  }
  for (const struct field *f = info->fields; f < info->fields + info->field_count; f++)
    if (postgres_pack_role(f) != PACK_OMITS) params[count++] = encode_field(c, packing, f);
  (void)postgres_pipe_add(c, POSTGRES_ST_FIXED(POSTGRES_PACK_INSERT), params, count);
}

/* Each statement draws its own IDs, so the statements follow the order of the events. */
void postgres_append_events(struct postgres_session *c, const struct event *const *events,
                            uint32_t count) {
  if (!count) return;
  struct pack *packs = arena_alloc(&c->scratch, count * sizeof *packs);
  uint32_t written = 0, next = 0;
  unsigned allowed = store_is_compact(&c->store->base) ? STATEMENTS_MAX : 0;
  while (allowed && next + EVENTS_PER_STATEMENT_MIN <= count) {
    struct packing packing = pack_leading_events(events + next, count - next, packs);
    uint32_t end = next + packing.count, statements = 1U + (written < next) + (end < count);
    if (packing.count >= statements * EVENTS_PER_STATEMENT_MIN &&
        packing.count >= packing.pack_count * EVENTS_PER_PACK_MIN) {
      postgres_write_events(c, events + written, next - written);
      queue_packs(c, &packing);
      written = end;
      allowed--;
    }
    next = packing.count ? end : next + 1;
  }
  postgres_write_events(c, events + written, count - written);
}
