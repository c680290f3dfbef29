/*
 * Splits a fetch of the union among the members, and merges their results: see union.h.
 *
 * A relay is an event's delivery to the shards that don't have the event yet. Reads of deliveries
 * therefore include relays. Relays are read first, because one is deleted only after the deliveries
 * that replace it have been committed.
 */
#include "base/error.h"
#include "engine/shards/residence.h"
#include "engine/shards/union.h"
#include "record/ready.h"
#include "store/calls.h"
#include "store/line_count.h"

static_assert(sizeof(struct event_relay) == sizeof(struct event_delivery),
              "a relay has the fields of a delivery");

/* One member's part of a range. */
struct partial_range {
  struct partial_range *next;
  const struct record_scan *scan;
  uint32_t taken;
  struct ff_str key; /* the index key of the next record; absent after the last */
};

struct fetch {
  struct union_session *session;
  struct arena *arena;
  uint32_t shards;
  struct record_get *gets;
  struct record_scan *scans;
  uint32_t get_count, scan_count;
  struct partial_range **parts; /* a list for each scan, in the order in which members were read */
  int64_t now;
};

/* What one member is asked for. The origins are positions in the fetch's arrays. */
struct member_fetch {
  uint32_t member;
  bool reads_relays;
  struct record_get *gets;
  struct record_scan *scans;
  uint32_t *get_origins, *scan_origins;
  uint32_t get_count, scan_count;
};

static const void *combine(enum record_kind kind, const void *first, const void *row,
                           struct arena *arena) {
  struct residence residence = residence_of(kind);
  if (!first || !row || !residence.combine) return first ? first : row;
  void *combined = record_clone(kind, first, arena);
  residence.combine(combined, row, arena);
  return combined;
}

/* ---- asking one member ---- */

static void select_gets(const struct fetch *f, struct member_fetch *m) {
  for (uint32_t i = 0; i < f->get_count; i++) {
    struct record_get get = {.kind = f->gets[i].kind, .key = f->gets[i].key};
    if (m->reads_relays && get.kind != RECORD_KIND_event_delivery) continue;
    if (m->reads_relays) get.kind = RECORD_KIND_event_relay;
    if (!(residence_members_of_key(get.kind, get.key, f->shards) >> m->member & 1)) continue;
    if (!m->gets) m->gets = ARENA_ARRAY(f->arena, struct record_get, f->get_count - i);
    m->get_origins[m->get_count] = i;
    m->gets[m->get_count++] = get;
  }
}

static const struct event *event_in_shard(const struct fetch *f, const struct event *after,
                                          uint32_t shard) {
  struct event *local = record_clone(RECORD_KIND_event, after, f->arena);
  local->event_id = after->event_id < shard ? 0 : (after->event_id - shard) / f->shards;
  return local;
}

static void select_scans(const struct fetch *f, struct member_fetch *m) {
  for (uint32_t i = 0; i < f->scan_count; i++) {
    struct record_scan scan = f->scans[i];
    enum record_kind kind = index_infos[scan.index].kind;
    if (m->reads_relays && kind != RECORD_KIND_event_delivery) continue;
    if (m->reads_relays)
      scan.index =
          scan.index == INDEX_delivery_by_age ? INDEX_relay_by_age : INDEX_walk_event_relay;
    if (!(residence_members_of_range(scan.index, scan.from, f->shards) >> m->member & 1)) continue;
    if (kind == RECORD_KIND_event && scan.after)
      scan.from = event_in_shard(f, scan.from, m->member);
    if (scan.listing) {
      scan.listing = ARENA_NEW(f->arena, struct ready_listing);
      scan.listing->lanes = f->scans[i].listing->lanes;
    }
    if (!m->scans) m->scans = ARENA_ARRAY(f->arena, struct record_scan, f->scan_count - i);
    m->scan_origins[m->scan_count] = i;
    m->scans[m->scan_count++] = scan;
  }
}

static void collect_get(const struct fetch *f, struct record_get *get,
                        const struct record_get *part) {
  if (part->unreadable) get->unreadable = part->unreadable;
  get->record = get->unreadable ? NULL : combine(get->kind, get->record, part->record, f->arena);
}

static void collect_scan(const struct fetch *f, struct partial_range **list,
                         struct record_scan *part, uint32_t member) {
  if (index_infos[part->index].kind == RECORD_KIND_event)
    for (uint32_t i = 0; i < part->count; i++)
      part->records[i] = union_event(part->records[i], member, f->shards, f->arena);
  while (*list) list = &(*list)->next;
  *list = ARENA_NEW(f->arena, struct partial_range);
  (*list)->scan = part;
}

static enum ff_rc fetch_member(struct fetch *f, struct member_fetch m, struct ff_error *e) {
  struct store_session *session = NULL;
  int64_t now = 0;
  const struct union_options *options = &f->session->store->options;
  if (options->omits_member && options->omits_member(options->user, m.member)) return FF_OK;
  select_gets(f, &m);
  select_scans(f, &m);
  if (!m.get_count && !m.scan_count) return FF_OK;
  TRY(union_member_session(f->session, m.member, &session, e));
  TRY(store_fetch(session, f->arena, m.gets, m.get_count, m.scans, m.scan_count, &now, e));
  if (now > f->now) f->now = now;
  for (uint32_t i = 0; i < m.get_count; i++) collect_get(f, &f->gets[m.get_origins[i]], &m.gets[i]);
  for (uint32_t i = 0; i < m.scan_count; i++)
    collect_scan(f, &f->parts[m.scan_origins[i]], &m.scans[i], m.member);
  return FF_OK;
}

/* ---- merging a range ---- */

static void load_key(struct partial_range *part, struct arena *arena) {
  enum index_id index = part->scan->index;
  unsigned key_parts = index_infos[index].part_count;
  part->key = (struct ff_str){0};
  if (part->taken == part->scan->count) return;
  const void *record = part->scan->records[part->taken];
  uint8_t *key = arena_alloc(arena, index_key_size(index, record, key_parts) + 1);
  part->key = text_of((const char *)key, index_key_encode(index, record, key_parts, key));
}

/* Absent if every part is exhausted, or if a member has unread records that could come first. */
static struct ff_str next_key(const struct partial_range *parts, bool backwards) {
  struct ff_str first = {0};
  for (const struct partial_range *part = parts; part; part = part->next) {
    if (!part->key.ptr && !part->scan->complete) return (struct ff_str){0};
    if (part->key.ptr && (!first.ptr || (text_compare(part->key, first) > 0) == backwards))
      first = part->key;
  }
  return first;
}

static const void *take_record(struct partial_range *parts, enum record_kind kind,
                               struct ff_str key, struct arena *arena) {
  const void *record = NULL;
  for (struct partial_range *part = parts; part; part = part->next) {
    if (!part->key.ptr || !text_equal(part->key, key)) continue;
    record = combine(kind, record, part->scan->records[part->taken++], arena);
    load_key(part, arena);
  }
  return record;
}

/* A listing may repeat a line. */
static enum ff_rc merge_listing(struct record_scan *scan, const struct partial_range *parts,
                                struct arena *arena) {
  ready_listing_reset(scan);
  for (const struct partial_range *part = parts; part; part = part->next)
    for (uint32_t i = 0; i < part->scan->listing->count; i++)
      (void)ready_listing_add(scan->listing, &part->scan->listing->lines[i], arena);
  return FF_OK;
}

static enum ff_rc merge_range(struct record_scan *scan, struct partial_range *parts,
                              struct arena *arena, struct ff_error *e) {
  if (scan->listing) return merge_listing(scan, parts, arena);
  store_scan_reset(scan);
  for (struct partial_range *part = parts; part; part = part->next) {
    load_key(part, arena);
    for (uint32_t i = 0; i < part->scan->unreadable_count; i++)
      TRY(store_scan_step_over(scan, part->scan->unreadable[i], arena, e));
  }
  while (scan->count < scan->limit) {
    struct ff_str key = next_key(parts, scan->backwards);
    if (!key.ptr) break;
    store_scan_push(scan, take_record(parts, index_infos[scan->index].kind, key, arena), arena);
  }
  scan->complete = true;
  for (const struct partial_range *part = parts; part; part = part->next)
    scan->complete &= !part->key.ptr && part->scan->complete;
  return FF_OK;
}

enum ff_rc union_fetch(struct store_session *session, struct arena *arena, struct record_get *gets,
                       uint32_t get_count, struct record_scan *scans, uint32_t scan_count,
                       int64_t *now, struct ff_error *e) {
  const struct union_options *options = &((struct union_session *)session)->store->options;
  struct fetch f = {.session = (struct union_session *)session,
                    .arena = arena,
                    .shards = options->shards,
                    .gets = gets,
                    .scans = scans,
                    .get_count = get_count,
                    .scan_count = scan_count,
                    .parts = ARENA_ARRAY(arena, struct partial_range *, scan_count + 1),
                    .now = options->now_ms ? options->now_ms(options->user) : 0};
  struct member_fetch m = {.reads_relays = true,
                           .get_origins = ARENA_ARRAY(arena, uint32_t, get_count + 1),
                           .scan_origins = ARENA_ARRAY(arena, uint32_t, scan_count + 1)};
  for (uint32_t i = 0; i < get_count; i++) {
    gets[i].record = NULL;
    gets[i].unreadable = NULL;
  }
  for (m.member = 0; m.member < f.shards; m.member++) TRY(fetch_member(&f, m, e));
  m.reads_relays = false;
  for (m.member = f.shards + 1; m.member-- > 0;) TRY(fetch_member(&f, m, e)); /* home is first */
  for (uint32_t i = 0; i < scan_count; i++) TRY(merge_range(&scans[i], f.parts[i], arena, e));
  *now = f.now;
  return FF_OK;
}

enum ff_rc union_find_line(struct store_session *session, struct line_count *count,
                           struct arena *arena, struct ff_error *e) {
  struct union_session *all = (struct union_session *)session;
  struct store_session *member = NULL;
  TRY(union_member_session(all, count->member, &member, e));
  TRY(store_find_line(member, count, arena, e));
  if (count->is_done && count->member + 1 < all->store->options.shards)
    *count = (struct line_count){.member = count->member + 1};
  return FF_OK;
}

enum ff_rc union_count_line(struct store_session *session, struct line_count *count,
                            struct ff_error *e) {
  struct union_session *all = (struct union_session *)session;
  struct store_session *member = NULL;
  TRY(union_member_session(all, count->member, &member, e));
  TRY(store_count_line(member, count, e));
  if (!count->is_done) return FF_OK;
  count->at = *count->start;
  count->awaited = 0;
  count->is_done = ++count->member == all->store->options.shards;
  return FF_OK;
}
