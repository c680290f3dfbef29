/*
 * The union's event log, which interleaves the logs of the shards by time: see union.h.
 * Its cursor has one position for each shard (store/log_cursor.h).
 */
#include "engine/shards/union.h"
#include "store/calls.h"
#include "store/log_cursor.h"

struct shard_page {
  const struct event **events;
  uint32_t count, taken;
  uint64_t end; /* the position after these events */
  bool dropped;
};

const struct event *union_event(const struct event *event, uint32_t shard, uint32_t shards,
                                struct arena *arena) {
  struct event *unique = record_clone(RECORD_KIND_event, event, arena);
  unique->event_id = event->event_id * shards + shard;
  return unique;
}

/* Subscriptions narrow a read that meets a corrupt event down to one event, and then skip it. */
static bool skip_corrupt_event(const struct union_options *options, const struct ff_error *why,
                               struct shard_page *page) {
  const char *row = why->code == FF_CODE_corruption ? ff_error_context_get(why, "row") : NULL;
  *page = (struct shard_page){0};
  if (!options->skipped_event || !row || !parse_u64(ff_text(row), &page->end) || !page->end)
    return false;
  options->skipped_event(options->user, why);
  return true;
}

static enum ff_rc read_shard(struct union_session *session, uint32_t shard, struct arena *arena,
                             struct ff_bytes cursor, uint32_t limit, struct shard_page *page,
                             struct ff_error *e) {
  const struct union_store *store = session->store;
  struct store_session *member = NULL;
  struct ff_bytes next;
  struct ff_error why;
  bool is_beginning = false;
  TRY(log_cursor_of_shard(arena, &cursor, shard, store->options.shards, e));
  TRY(union_member_session(session, shard, &member, e));
  enum ff_rc rc = store_read_log(member, arena, cursor, limit, &page->events, &page->count, &next,
                                 &page->dropped, &why);
  if (rc == FF_OK)
    return log_cursor_read(next, store->base.traits.backend, &page->end, &is_beginning, e);
  if (limit == 1 && skip_corrupt_event(&store->options, &why, page)) return FF_OK;
  if (e) *e = why;
  return rc;
}

static const struct event *next_event(const struct shard_page *page) {
  return page->taken < page->count ? page->events[page->taken] : NULL;
}

static const struct event *take_oldest(struct shard_page *pages, uint32_t shards,
                                       struct arena *arena) {
  const struct event *oldest = NULL;
  uint32_t shard = 0;
  for (uint32_t i = 0; i < shards; i++) {
    const struct event *event = next_event(&pages[i]);
    if (!event || (oldest && oldest->at <= event->at)) continue;
    oldest = event;
    shard = i;
  }
  if (!oldest) return NULL;
  pages[shard].taken++;
  return union_event(oldest, shard, shards, arena);
}

enum ff_rc union_read_log(struct store_session *session, struct arena *arena,
                          struct ff_bytes cursor, uint32_t limit, const struct event ***events,
                          uint32_t *count, struct ff_bytes *next, bool *dropped,
                          struct ff_error *e) {
  struct union_session *own = (struct union_session *)session;
  uint32_t shards = own->store->options.shards;
  struct shard_page pages[UNION_MEMBERS_MAX] = {0};
  uint64_t positions[UNION_MEMBERS_MAX] = {0};
  for (uint32_t i = 0; i < shards; i++) TRY(read_shard(own, i, arena, cursor, limit, &pages[i], e));
  *events = ARENA_ARRAY(arena, const struct event *, limit);
  for (*count = 0; *count < limit; ++*count) {
    (*events)[*count] = take_oldest(pages, shards, arena);
    if (!(*events)[*count]) break;
  }
  *dropped = false;
  for (uint32_t i = 0; i < shards; i++) {
    const struct event *unread = next_event(&pages[i]);
    positions[i] = unread ? unread->event_id - 1 : pages[i].end;
    *dropped |= pages[i].dropped;
  }
  *next = log_cursor_mint_sharded(arena, own->store->base.traits.backend, positions, shards);
  return FF_OK;
}
