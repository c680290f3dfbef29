/*
 * list_event_readers: which tasks receive the values of which events, for the doctor. It reads all
 * subscriptions up to a bound, and a sample of the open waits.
 */
#include "base/lines.h"
#include "op/execution/task_and_queue.h"
#include "op/publish/subscriptions.h"
#include "op/publish/wait_name.h"
#include "op/step/open_steps.h"
#include "op/task/task.h"

enum { SUBSCRIPTIONS_MAX = 1000, LISTENERS_MAX = 200, READERS_MAX = 2000 };

struct readers {
  struct tx *tx;
  struct ff_event_reader *items;
  size_t count;
  bool is_sample;
};

static void add_reader(struct readers *r, struct ff_event_reader reader) {
  for (const struct ff_event_reader *seen = r->items; seen < r->items + r->count; seen++)
    if (text_equal(seen->event, reader.event) && text_equal(seen->task, reader.task) &&
        text_equal(seen->queue, reader.queue))
      return;
  if (r->count < READERS_MAX) r->items[r->count++] = reader;
  else r->is_sample = true;
}

static enum ff_rc add_subscribers(struct readers *r, const void *record) {
  const struct event_subscription *s = record;
  enum ff_rc worst = FF_OK;
  for (struct ff_str rest = subscription_starts(r->tx, s), name; lines_next(&rest, &name);) {
    const struct registered_task *task = NULL;
    tx_note(task_find(r->tx, name, &task), &worst);
    if (task) add_reader(r, (struct ff_event_reader){s->name, name, task->lane_id});
  }
  return worst;
}

static enum ff_rc add_open_waits(struct readers *r, const void *record) {
  const struct event_listener *listener = record;
  struct execution key = {.partition = listener->partition, .id = listener->execution_id};
  const struct execution *x = NULL;
  struct step_list open = {0};
  if (listener->open_waits) TRY(tx_get_execution(r->tx, &key, &x));
  if (!x) return FF_OK;
  TRY(steps_load_open(r->tx, x, false, &open));
  for (uint32_t i = 0; i < open.count; i++) {
    struct ff_str event = awaited_event_of(open.items[i]->signal).name;
    if (open.items[i]->listens)
      add_reader(r, (struct ff_event_reader){event, x->execution_kind, execution_queue(x)});
  }
  return FF_OK;
}

static enum ff_rc add_range(struct readers *r, enum index_id index, uint32_t limit,
                            enum ff_rc (*add)(struct readers *, const void *)) {
  const void *first = arena_zalloc(tx_arena(r->tx), record_infos[index_infos[index].kind].size);
  struct tx_scan scan;
  enum ff_rc worst = FF_OK;
  TRY(tx_scan_open(r->tx, index, first, false, limit + 1, &scan));
  for (const void *record = NULL;; limit--) {
    TRY(tx_scan_next(&scan, &record));
    r->is_sample |= record && !limit;
    if (!record || !limit) break;
    tx_note(add(r, record), &worst);
  }
  return worst;
}

static enum ff_rc run(struct tx *tx, const void *args, const void *prep, void *result,
                      struct ff_error *e) {
  struct list_event_readers_result *out = result;
  (void)args, (void)prep, (void)e;
  struct readers r = {.tx = tx,
                      .items = ARENA_ARRAY(tx_arena(tx), struct ff_event_reader, READERS_MAX)};
  enum ff_rc worst =
      add_range(&r, INDEX_walk_event_subscription, SUBSCRIPTIONS_MAX, add_subscribers);
  tx_note(add_range(&r, INDEX_walk_event_listener, LISTENERS_MAX, add_open_waits), &worst);
  out->readers = (struct ff_event_readers){r.items, r.count};
  out->is_sample = r.is_sample;
  return worst;
}

const struct op_code op_code_list_event_readers = {0, NULL, NULL, run};
