/*
 * The route of publish_event, and the duty that finishes its copies: see relay.h.
 */
#include "engine/common/clock.h"
#include "engine/common/log.h"
#include "engine/executor/internal.h"
#include "engine/executor/read.h"
#include "engine/executor/state.h"
#include "engine/shards/shards.h"
#include "op/publish/relay.h"

enum { RELAY_PAGE = 64, RELAY_POLL_MS = 1000, COMMIT_DELAY_MAX_MS = 10000 };

static uint32_t other_shards(const struct shard *origin) {
  return ((1U << origin->shards->count) - 1) & ~(1U << origin->index);
}

static enum ff_rc fetch(struct shard *shard, struct read_loads loads, struct arena *arena,
                        struct ff_error *e) {
  int64_t now = 0;
  return reader_fetch(shard->engine, &loads, arena, &now, e);
}

/* The call waits for replicas even if it changes nothing, because another shard will rely on it. */
static enum ff_rc commit(struct engine *e, struct call *call, struct ff_error *error) {
  call->acknowledges = true;
  TRY(internal_run(e, call, error));
  if (call->requests[0].rc != FF_OK) *error = call->requests[0].error;
  return call->requests[0].rc;
}

static enum ff_rc apply_page(struct shard *shard, enum op_id op, const struct relayed_events *page,
                             struct ff_error *e) {
  const struct caller *publisher = caller_swap(NULL);
  struct call call = {.op = OP_run_scanner};
  arena_init(&call.arena);
  call_reserve(&call, 1);
  call_request(shard->engine, &call, op, page);
  enum ff_rc rc = commit(shard->engine, &call, e);
  arena_fini(&call.arena);
  caller_swap(publisher);
  return rc;
}

/* Loads the relays that follow `after`, with their events. */
static enum ff_rc load_page(struct shard *origin, const struct event_relay *after, bool one_topic,
                            struct arena *arena, struct relayed_events *page, struct ff_error *e) {
  struct record_scan scan = {
      .index = INDEX_walk_event_relay, .from = after, .after = true, .limit = RELAY_PAGE};
  struct record_get gets[RELAY_PAGE];
  uint32_t count = 0;
  *page = (struct relayed_events){0};
  TRY(fetch(origin, (struct read_loads){.scans = &scan, .scan_count = 1}, arena, e));
  for (; count < scan.count; count++) {
    const struct event_relay *relay = scan.records[count];
    if (one_topic && !uuid_equal(relay->topic, after->topic)) break;
    struct published_event key = {.partition = relay->partition, .id = relay->event};
    gets[count] = (struct record_get){.kind = RECORD_KIND_published_event,
                                      .key = arena_copy(arena, &key, sizeof key)};
  }
  if (!count) return FF_OK;
  TRY(fetch(origin, (struct read_loads){.gets = gets, .get_count = count}, arena, e));
  page->relays = ARENA_ARRAY(arena, const struct event_relay *, count);
  page->events = ARENA_ARRAY(arena, const struct published_event *, count);
  for (; page->count < count; page->count++) {
    const struct event_relay *relay = page->relays[page->count] = scan.records[page->count];
    const struct published_event *event = gets[page->count].record;
    if (event && event->position == relay->position) page->events[page->count] = event;
  }
  return FF_OK;
}

/* ---- calls to a target, which the duty abandons if the target stops responding ---- */

struct target_call {
  struct shard *target;
  const struct relayed_events *page; /* to copy, or NULL to load `gets` into `arena` */
  struct record_get *gets;
  uint32_t get_count;
  struct arena *arena;
};

static const struct relayed_events *clone_page(const struct relayed_events *page,
                                               struct arena *arena) {
  struct relayed_events *copy = arena_copy(arena, page, sizeof *page);
  copy->relays = ARENA_ARRAY(arena, const struct event_relay *, page->count);
  copy->events = ARENA_ARRAY(arena, const struct published_event *, page->count);
  for (uint32_t i = 0; i < page->count; i++) {
    copy->relays[i] = record_copy(RECORD_KIND_event_relay, page->relays[i], arena);
    if (page->events[i])
      copy->events[i] = record_copy(RECORD_KIND_published_event, page->events[i], arena);
  }
  return copy;
}

static enum ff_rc run_at_target(struct route_part *part) {
  const struct target_call *own = part->args;
  struct read_loads loads = {.gets = own->gets, .get_count = own->get_count};
  if (own->page) return apply_page(part->shard, OP_copy_events, own->page, &part->error);
  return fetch(part->shard, loads, &part->call->arena, &part->error);
}

static enum ff_rc collect_from_target(struct routed_call *call) {
  const struct target_call *wanted = call->state, *own = call->parts[wanted->target->index]->args;
  TRY(route_check(call));
  for (uint32_t i = 0; i < own->get_count; i++) {
    const struct record_get *get = &own->gets[i];
    wanted->gets[i].record =
        get->record ? record_copy(get->kind, get->record, wanted->arena) : NULL;
  }
  return FF_OK;
}

static enum ff_rc send_to_target(struct routed_call *call) {
  const struct target_call *wanted = call->state;
  struct target_call *own = arena_copy(&call->arena, wanted, sizeof *wanted);
  if (own->page) own->page = clone_page(own->page, &call->arena);
  else own->gets = arena_copy(&call->arena, own->gets, own->get_count * sizeof *own->gets);
  for (uint32_t i = 0; i < own->get_count; i++)
    own->gets[i].key = record_copy(own->gets[i].kind, own->gets[i].key, &call->arena);
  struct route_part *part = route_job(call, own->target, run_at_target);
  part->args = own;
  part->may_abandon = true;
  return route_then(call, collect_from_target);
}

static enum ff_rc call_target(struct target_call call, struct ff_error *e) {
  if (shard_is_down(call.target)) return shard_error(call.target, e);
  return route_run_stages(call.target->shards, send_to_target, &call, e);
}

/* ---- the duty ---- */

int64_t relay_first_due_at(const struct engine *home, uint32_t member) {
  /* Timers wait for a pass of their own engine (op/publish/timer_hold.c). */
  bool scans = home->due->scanners_started &&
               (engine_scans(home, SCANNER_EVENTS) || engine_scans(home, SCANNER_PROMOTE));
  return scans && member < home->config.shard_count ? 0 : INT64_MAX;
}

/* Returns 0 if the shard is unreachable. An outdated mark can only postpone a copy. */
static int64_t read_erasure_mark(struct shard *shard, struct arena *arena) {
  struct setting key = {.name = TEXT_LIT(ERASURE_MARK_SETTING)};
  struct record_get get = {.kind = RECORD_KIND_setting, .key = &key};
  struct ff_error error;
  struct target_call read = {.target = shard, .gets = &get, .get_count = 1, .arena = arena};
  return call_target(read, &error) == FF_OK ? erasure_mark_of(get.record) : 0;
}

/* For each relay, finds the position in its topic that all remaining targets have reached. */
static enum ff_rc read_common_positions(struct shard *origin, const struct record_scan *relays,
                                        int64_t *positions, struct ff_error *e) {
  struct relay_pass *pass = &origin->relays;
  struct record_get gets[RELAY_PAGE];
  struct target_call read = {.gets = gets, .get_count = relays->count, .arena = &pass->arena};
  for (uint32_t i = 0; i < relays->count; i++) {
    const struct event_relay *relay = relays->records[i];
    struct event_topic key = {.partition = relay->partition, .topic = relay->topic};
    gets[i] = (struct record_get){.kind = RECORD_KIND_event_topic,
                                  .key = arena_copy(&pass->arena, &key, sizeof key)};
    positions[i] = INT64_MAX;
  }
  for (uint32_t left = other_shards(origin) & ~pass->failed; left; left &= left - 1) {
    read.target = &origin->shards->members[__builtin_ctz(left)];
    TRY(call_target(read, e));
    for (uint32_t i = 0; i < relays->count; i++) {
      const struct event_topic *topic = gets[i].record;
      if (!topic || topic->position < positions[i]) positions[i] = topic ? topic->position : 0;
    }
  }
  return FF_OK;
}

/* Advances by age to the next relay that a target lacks. The copy must start after *from, because
 * a gap in a topic would lose events. */
static enum ff_rc find_uncopied(struct shard *origin, struct event_relay *from, bool *is_found,
                                struct ff_error *e) {
  struct relay_pass *pass = &origin->relays;
  for (*is_found = false;; arena_reset(&pass->arena)) {
    struct record_scan scan = {
        .index = INDEX_relay_by_age, .from = &pass->after, .after = true, .limit = RELAY_PAGE};
    int64_t positions[RELAY_PAGE];
    TRY(fetch(origin, (struct read_loads){.scans = &scan, .scan_count = 1}, &pass->arena, e));
    if (!scan.count) return FF_OK;
    TRY(read_common_positions(origin, &scan, positions, e));
    for (uint32_t i = 0; i < scan.count; i++) {
      const struct event_relay *relay = scan.records[i];
      *from = (struct event_relay){
          .partition = relay->partition, .topic = relay->topic, .position = positions[i]};
      /* The copy of an erased event doesn't advance the target's position. */
      if (uuid_equal(relay->topic, pass->last_copied.topic))
        from->position = later_position(from->position, pass->last_copied.position);
      if (relay->published_at > pass->began_at[origin->index] + RELAY_POLL_MS) return FF_OK;
      *is_found = from->position < relay->position;
      if (*is_found) return FF_OK;
      record_copy_key(RECORD_KIND_event_relay, relay, &pass->after);
      pass->after.published_at = relay->published_at;
    }
  }
}

/* The first load only saves an idle shard from reading the marks. */
static enum ff_rc load_confirmed_page(struct shard *shard, struct ff_error *e) {
  struct relay_pass *pass = &shard->relays;
  struct event_relay from = pass->after;
  bool is_found = false;
  if (pass->skipped) TRY(find_uncopied(shard, &from, &is_found, e));
  else TRY(load_page(shard, &from, false, &pass->arena, &pass->page, e));
  if (!is_found && !pass->page.count) return FF_OK;
  for (uint32_t i = 0; i < shard->shards->count; i++)
    pass->erasure_marks[i] = read_erasure_mark(&shard->shards->members[i], &pass->arena);
  TRY(load_page(shard, &from, is_found, &pass->arena, &pass->page, e));
  if (is_found && !pass->page.count)
    return error_set(e, FF_CODE_store_busy, "another engine has deleted the relays");
  /* A read can return a commit that a failover will lose. */
  return apply_page(shard, OP_confirm_events, &pass->page, e);
}

static void begin_pass(struct shard *origin) {
  struct relay_pass *pass = &origin->relays;
  uint32_t skipped = 0;
  for (uint32_t i = 0; i < origin->shards->count; i++) {
    const struct shard *target = &origin->shards->members[i];
    bool rejects_copies = !shard_accepts_new_runs(target) && pass->failed & 1U << i;
    pass->began_at[i] = store_now(target->engine);
    if (target != origin && (shard_is_down(target) || rejects_copies)) skipped |= 1U << i;
  }
  if (skipped != pass->skipped || shard_is_down(origin)) pass->complete_before = 0;
  pass->failed = pass->skipped = skipped;
  pass->after = pass->last_copied = (struct event_relay){.published_at = pass->complete_before};
  pass->is_under_way = true;
}

/* A shard that has missed no page has every event that was stored before the pass began. */
static void report_complete_pass(struct shard *origin) {
  if (origin->relays.failed == origin->relays.skipped)
    origin->relays.complete_before = origin->relays.began_at[origin->index] - COMMIT_DELAY_MAX_MS;
  for (uint32_t i = 0; i < origin->shards->count; i++)
    if (!(origin->relays.failed & 1U << i))
      origin->shards->members[i].relayed_through[origin->index] = origin->relays.began_at[i];
}

static void begin_page(struct shard *shard) {
  struct relay_pass *pass = &shard->relays;
  struct ff_error error;
  arena_reset(&pass->arena);
  if (!pass->is_under_way) begin_pass(shard);
  enum ff_rc rc = load_confirmed_page(shard, &error);
  if (rc == FF_OK && !pass->page.count) report_complete_pass(shard);
  pass->pending = other_shards(shard) & ~pass->failed;
  if (rc == FF_OK && pass->page.count && pass->pending) {
    const struct event_relay *last = pass->page.relays[pass->page.count - 1];
    record_copy_key(RECORD_KIND_event_relay, last, &pass->last_copied);
    if (pass->skipped) return;
    pass->after = pass->last_copied;
    /* Newer events are left to another pass, or a busy topic would keep this pass from ending. */
    if (last->published_at > pass->began_at[shard->index]) pass->after.position = INT64_MAX;
    return;
  }
  arena_fini(&pass->arena);
  pass->is_under_way = false;
  pass->page.count = 0;
  pass->due_at = engine_now(shard->engine) + RELAY_POLL_MS;
}

static bool try_page(struct shard *shard, enum op_id op, const struct relayed_events *page) {
  struct ff_error error;
  if (shard_is_down(shard)) return false;
  struct target_call copy = {.target = shard, .page = page};
  enum ff_rc rc =
      op == OP_copy_events ? call_target(copy, &error) : apply_page(shard, op, page, &error);
  if (rc == FF_OK || shard->shards->front.gate.closing) return rc == FF_OK;
  shard_note_error(shard, &error);
  scan_log_failure(shard->engine, SCANNER_EVENTS, &error);
  return false;
}

void relay_run(struct shard *shard) {
  struct relay_pass *pass = &shard->relays;
  pass->due_at = engine_now(shard->engine);
  if (!pass->page.count) {
    begin_page(shard);
  } else if (pass->pending) {
    uint32_t target = (uint32_t)__builtin_ctz(pass->pending);
    pass->pending &= ~(1U << target);
    pass->page.erasure_mark = pass->erasure_marks[target];
    if (!try_page(&shard->shards->members[target], OP_copy_events, &pass->page))
      pass->failed |= 1U << target;
  } else {
    if (!pass->failed) (void)try_page(shard, OP_delete_relays, &pass->page);
    pass->page.count = 0;
  }
}

/* ---- publish_event ---- */

struct publication {
  struct shard *origin;
  struct event_topic topic;
  struct relayed_events page; /* the topic's events that still have a relay */
};

/* The run's shard has a copy of every event. */
static enum ff_rc load_cause(struct routed_call *call, struct publish_context *context,
                             struct ff_error *e) {
  const struct ff_publish_event_args *args = call->args;
  uint32_t partitions = call->shards->front.config.flow_partitions;
  struct exec_id id;
  if (!args->run.len || exec_id_parse(args->run, "run", partitions, &id, NULL) != FF_OK)
    return FF_OK;
  struct shard *shard = shard_of_partition(call->shards, id.partition);
  TRY(shard_check_usable(shard, e));
  struct execution run = {.partition = id.partition, .id = id.uuid};
  struct record_get get = {.kind = RECORD_KIND_execution, .key = &run};
  TRY(fetch(shard, (struct read_loads){.gets = &get, .get_count = 1}, &call->arena, e));
  context->run = get.record;
  if (!context->run || uuid_is_nil(context->run->last_event)) return FF_OK;
  struct published_event cause = {.partition = context->run->last_event_partition,
                                  .id = context->run->last_event};
  get = (struct record_get){.kind = RECORD_KIND_published_event, .key = &cause};
  TRY(fetch(shard, (struct read_loads){.gets = &get, .get_count = 1}, &call->arena, e));
  context->cause = get.record;
  return FF_OK;
}

/* An event must follow the existing runs of every shard, even if that shard's clock is ahead. */
static int64_t newest_position(const struct shards *shards) {
  int64_t newest = 0;
  for (uint32_t i = 0; i < shards->count; i++) {
    const struct engine *e = shards->members[i].engine;
    newest = later_position(newest, event_position_at(store_now(e)));
    newest = later_position(newest, executor_of(e)->newest_event);
  }
  return newest;
}

static enum ff_rc commit_event(struct route_part *part, struct call *inner) {
  struct engine *e = part->shard->engine;
  struct publish_context context = {.newest_position = newest_position(part->call->shards)};
  TRY(engine_check_writable(e, &part->error));
  TRY(call_prepare(e, inner, &part->error));
  TRY(load_cause(part->call, &context, &part->error));
  publish_set_context(inner->requests[0].prep, &context);
  return commit(e, inner, &part->error);
}

/* Only this event and the earlier ones are known to have reached the replicas. */
static void cut_after(struct relayed_events *page, const struct ff_publish_event_result *result) {
  for (; page->count; page->count--) {
    const struct event_relay *last = page->relays[page->count - 1];
    struct ff_id id;
    exec_id_format_plain((struct exec_id){last->partition, last->event}, &id);
    if (strcmp(id.text, result->event.text) == 0) return;
  }
}

static enum ff_rc store_event(struct route_part *part) {
  struct routed_call *call = part->call;
  struct publication *p = call->state;
  struct call inner = {.op = OP_publish_event, .args = call->args, .out = call->result};
  arena_init(&inner.arena);
  enum ff_rc rc = commit_event(part, &inner);
  arena_fini(&inner.arena);
  TRY(rc);
  /* The event is durable, so later failures only leave its copies to the duty. */
  struct event_relay first = {.partition = p->topic.partition, .topic = p->topic.topic};
  struct ff_error ignored;
  (void)load_page(p->origin, &first, true, &call->arena, &p->page, &ignored);
  cut_after(&p->page, call->result);
  return FF_OK;
}

static enum ff_rc relay_page(struct route_part *part) {
  const struct publication *p = part->call->state;
  enum op_id op = part->shard == p->origin ? OP_delete_relays : OP_copy_events;
  return apply_page(part->shard, op, &p->page, &part->error);
}

static enum ff_rc finish_publication(struct routed_call *call) {
  (void)call;
  return FF_OK;
}

static enum ff_rc delete_relays_if_copied(struct routed_call *call) {
  const struct publication *p = call->state;
  for (uint32_t i = 0; i < call->shards->count; i++)
    if (!call->parts[i] || call->parts[i]->rc != FF_OK) return FF_OK;
  route_job(call, p->origin, relay_page);
  return route_then(call, finish_publication);
}

static enum ff_rc copy_to_other_shards(struct routed_call *call) {
  const struct publication *p = call->state;
  TRY(route_check(call));
  if (!p->page.count) return FF_OK;
  for (struct shard *shard = call->shards->members; shard != call->shards->home; shard++)
    if (shard != p->origin && !shard_is_down(shard))
      route_job(call, shard, relay_page)->may_abandon = true;
  return route_then(call, delete_relays_if_copied);
}

enum ff_rc route_publish_event(struct routed_call *call) {
  const struct ff_publish_event_args *args = call->args;
  struct publication *p = call->state = ARENA_NEW(&call->arena, struct publication);
  TRY(event_check_name(args->name, "name", &call->error));
  TRY(event_check_subject(args->subject, &call->error));
  p->topic = event_topic_key(&call->shards->front.config,
                             event_topic_id(&call->arena, args->name, args->subject));
  p->origin = shard_of_partition(call->shards, p->topic.partition);
  route_job(call, p->origin, store_event);
  return route_then(call, copy_to_other_shards);
}
