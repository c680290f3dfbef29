/*
 * Copies home's definitions to a shard (op/shard/definitions.h).
 *
 * A copy reads the shard's stamps first, then home's, and then the rows of each kind whose stamps
 * differ. It commits only if the shard still has the same stamps. So any engine can repeat a copy,
 * and a slow one cannot undo a newer one.
 *
 * Rows that are newer than the stamps are saved under a stamp that home never has. Otherwise a
 * failover could take home back to those stamps, and the shard would keep the lost rows.
 */
#include "base/lines.h"
#include "engine/common/clock.h"
#include "engine/common/log.h"
#include "engine/executor/internal.h"
#include "engine/executor/read.h"
#include "engine/shards/membership.h"
#include "op/shard/definitions.h"
#include "op/signal/keystore.h"

enum {
  PAGE_ROWS = 500,
  /* The second attempt reads stamps that were written during this call. If another copy replaces those too, it has
   * read home after the call began, so the shard has every change that the caller is waiting for. */
  ATTEMPTS_MAX = 2,
  /* The engine that changes a definition copies it. These checks cover its crash. */
  CHECK_AFTER_HINT_MS = 2000,
  CHECK_INTERVAL_MS = 60000,
  RETRY_MS = 500
};

static enum ff_rc fetch(struct shard *member, const struct read_loads *loads, struct arena *arena,
                        struct ff_error *error) {
  int64_t now;
  return reader_fetch(member->engine, loads, arena, &now, error);
}

/* Also loads `page`, unless it is NULL, at the same instant. */
static enum ff_rc read_stamps(struct shard *member, struct record_scan *page, struct arena *arena,
                              struct ff_str *stamps, struct ff_error *error) {
  struct setting key = {.name = TEXT_LIT(DEFINITION_STAMPS_SETTING)};
  struct record_get get = {.kind = RECORD_KIND_setting, .key = &key};
  struct read_loads loads = {
      .gets = &get, .get_count = 1, .scans = page, .scan_count = page != NULL};
  TRY(fetch(member, &loads, arena, error));
  *stamps = get.record ? ((const struct setting *)get.record)->value : (struct ff_str){0};
  return FF_OK;
}

/* ---- comparing the rows of one kind ---- */

struct row_cursor {
  struct shard *member;
  struct record_scan page;
  struct arena arena; /* of the page */
  uint32_t position;
  const void *row; /* NULL at the end */
  struct ff_str key;
  struct ff_str expected_stamp;
  bool has_other_stamp; /* a page was read under another stamp */
};

static enum ff_rc advance(struct row_cursor *c, struct arena *arena, struct ff_error *error) {
  enum record_kind kind = index_infos[c->page.index].kind;
  if (c->position == c->page.count && !c->page.complete) {
    c->page.after = c->row != NULL;
    c->page.from =
        c->row ? record_copy(kind, c->row, arena) : arena_zalloc(arena, record_infos[kind].size);
    c->position = 0;
    arena_reset(&c->arena);
    struct ff_str stamps;
    TRY(read_stamps(c->member, &c->page, &c->arena, &stamps, error));
    c->has_other_stamp |= !text_equal(definition_stamp(stamps, kind), c->expected_stamp);
  }
  c->row = c->position < c->page.count ? c->page.records[c->position++] : NULL;
  if (!c->row) return FF_OK;
  uint8_t *key = arena_alloc(&c->arena, record_key_size(kind, c->row));
  c->key = text_of((const char *)key, record_key_encode(kind, c->row, key));
  return FF_OK;
}

struct copy {
  struct shard *shard;
  struct arena arena;
  struct buffer changes; /* of struct definition_change */
  struct ff_str new_stamps;
  struct ff_error *error;
};

static enum ff_rc compare_rows(struct copy *copy, const struct definition_kind *type,
                               struct row_cursor *home, struct row_cursor *local) {
  for (int order = 0;;) {
    if (order <= 0) TRY(advance(home, &copy->arena, copy->error));
    if (order >= 0) TRY(advance(local, &copy->arena, copy->error));
    if (!home->row && !local->row) return FF_OK;
    order = !home->row ? 1 : !local->row ? -1 : text_compare(home->key, local->key);
    const void *original = order <= 0 ? home->row : NULL, *stored = order >= 0 ? local->row : NULL;
    if (!definition_differs(type, &copy->shard->engine->config, stored, original)) continue;
    const void *key = record_copy(type->kind, original ? original : stored, &copy->arena);
    struct definition_change change = {type, key, original ? key : NULL};
    buffer_append(&copy->changes, &change, sizeof change);
  }
}

static void check_within(struct shard *shard, int64_t delay_ms) {
  shard_duty_due(shard, &shard->copy_at, engine_now(&shard->shards->front) + delay_ms);
}

/* The first line of a kind is its stamp. */
static void invalidate_stamp(struct copy *copy, enum record_kind kind) {
  struct ff_str line = arena_printf(&copy->arena, "%s\tunknown", record_infos[kind].name);
  copy->new_stamps = lines_prepend(&copy->arena, copy->new_stamps, line);
  check_within(copy->shard, RETRY_MS);
}

static enum ff_rc find_changes(struct copy *copy, const struct definition_kind *type) {
  struct record_scan all = {.index = INDEX_WALK(type->kind), .limit = PAGE_ROWS};
  struct row_cursor home = {.member = copy->shard->shards->home, .page = all};
  struct row_cursor local = {.member = copy->shard, .page = all};
  home.expected_stamp = definition_stamp(copy->new_stamps, type->kind);
  arena_init(&home.arena);
  arena_init(&local.arena);
  enum ff_rc rc = compare_rows(copy, type, &home, &local);
  if (home.has_other_stamp) invalidate_stamp(copy, type->kind);
  arena_fini(&home.arena);
  arena_fini(&local.arena);
  return rc;
}

/* ---- copying ---- */

/* The error must not be mistaken for one of the shard that is being updated. */
static enum ff_rc read_home_stamps(struct copy *copy, struct ff_str *stamps) {
  struct shard *home = copy->shard->shards->home;
  struct ff_error error;
  TRY(shard_check_usable(home, copy->error));
  enum ff_rc rc = read_stamps(home, NULL, &copy->arena, stamps, &error);
  /* A copy from an emptied home would delete the shard's definitions. */
  if (rc == FF_OK && !stamps->len) rc = membership_check(home->engine, &error);
  if (rc == FF_OK) return FF_OK;
  shard_note_error(home, &error);
  if (membership_is_lost(&error)) return shard_error(home, copy->error);
  if (copy->error) *copy->error = error;
  return rc;
}

static enum ff_rc try_copy(struct copy *copy, bool *is_current) {
  struct engine *e = copy->shard->engine;
  struct copy_definitions_args args = {0};
  struct copy_definitions_result result;
  TRY(read_stamps(copy->shard, NULL, &copy->arena, &args.old_stamps, copy->error));
  TRY(read_home_stamps(copy, &args.new_stamps));
  if (!args.new_stamps.len) args.new_stamps = TEXT_LIT("restored\t0");
  *is_current = text_equal(args.old_stamps, args.new_stamps);
  if (*is_current) return FF_OK;
  copy->new_stamps = args.new_stamps;
  if (!args.old_stamps.len) TRY(find_changes(copy, &definition_lost_schedules));
  for (size_t i = 0; i < definition_kind_count; i++) {
    enum record_kind kind = definition_kinds[i].kind;
    if (!args.old_stamps.len || !text_equal(definition_stamp(args.old_stamps, kind),
                                            definition_stamp(args.new_stamps, kind)))
      TRY(find_changes(copy, &definition_kinds[i]));
  }
  args.new_stamps = copy->new_stamps;
  args.changes = (const void *)copy->changes.ptr;
  args.count = copy->changes.len / sizeof *args.changes;
  TRY(run_step(e, OP_copy_definitions, &args, &result, copy->error));
  *is_current = result.is_applied;
  return FF_OK;
}

enum ff_rc shard_copy_definitions(struct shard *shard, struct ff_error *error) {
  bool is_current = false;
  enum ff_rc rc = FF_OK;
  const struct caller *caller = caller_swap(NULL); /* a copy includes other callers' changes */
  for (int attempt = 0; attempt < ATTEMPTS_MAX && rc == FF_OK && !is_current; attempt++) {
    struct copy copy = {.shard = shard, .error = error};
    arena_init(&copy.arena);
    buffer_init(&copy.changes);
    rc = try_copy(&copy, &is_current);
    buffer_fini(&copy.changes);
    arena_fini(&copy.arena);
  }
  caller_swap(caller);
  check_within(shard, is_current ? CHECK_INTERVAL_MS : RETRY_MS);
  return rc;
}

/* ---- routes ---- */

enum ff_rc definitions_copy_job(struct route_part *part) {
  return shard_copy_definitions(part->shard, &part->error);
}

enum ff_rc route_copy_definitions(struct routed_call *call) {
  for (uint32_t i = 0; i < call->shards->count; i++)
    route_job(call, &call->shards->members[i], definitions_copy_job);
  return route_then(call, route_check);
}

static enum ff_rc copy_after_change(struct routed_call *call) {
  TRY(route_adopt(call, call->parts[call->shards->count]));
  return route_copy_definitions(call);
}

enum ff_rc route_definition(struct routed_call *call) {
  route_send(call, call->shards->home, call->op, call->args);
  return route_then(call, copy_after_change);
}

/* A seed replaces the store's random key if that has signed nothing, which only the shards know. */
static enum ff_rc report_key_use(struct route_part *part) {
  static const struct definition_kind keys = {.kind = RECORD_KIND_token_key};
  struct shard *home = part->shard;
  struct arena *arena = &part->call->arena;
  struct record_get get = {.kind = keys.kind, .key = &(struct token_key){.kid = TEXT_LIT("k1")}};
  struct read_loads loads = {.gets = &get, .get_count = 1};
  struct ff_str stamps;
  TRY(read_stamps(home, NULL, arena, &stamps, &part->error));
  TRY(fetch(home, &loads, arena, &part->error));
  const struct token_key *key = get.record;
  if (!key || key->expires_at != KEY_UNUSED) return FF_OK;
  for (struct shard *shard = home->shards->members; shard < home; shard++) {
    TRY(fetch(shard, &loads, arena, &part->error));
    key = get.record;
    if (!key || key->expires_at == KEY_UNUSED) continue;
    struct definition_change change = {&keys, key, key};
    struct copy_definitions_args args = {stamps, stamps, &change, 1};
    struct copy_definitions_result result;
    TRY(run_step(home->engine, OP_copy_definitions, &args, &result, &part->error));
    if (result.is_applied) break;
    return error_set(&part->error, FF_CODE_retry_exhausted,
                     "the call conflicted with a concurrent write; retry it");
  }
  return FF_OK;
}

static enum ff_rc seed_at_home(struct routed_call *call) {
  TRY(route_check(call));
  return route_definition(call);
}

enum ff_rc route_seed_waitpoint_hmac_secret(struct routed_call *call) {
  TRY(engine_check_writable(&call->shards->front, &call->error));
  route_job(call, call->shards->home, report_key_use);
  return route_then(call, seed_at_home);
}

/* ---- in the background ---- */

void definitions_check(struct shard *shard) {
  struct ff_error error;
  if (!shard->engine->is_writable || shard_copy_definitions(shard, &error) == FF_OK) return;
  if (error.rc != FF_TRANSPORT) /* the member's scanners report an outage */
    engine_log(shard->engine, FF_LOG_WARN, "cannot copy definitions to shard %u: %s", shard->index,
               error.detail);
}

static void check_all_within(struct shards *shards, int64_t delay_ms) {
  for (uint32_t i = 0; i < shards->count; i++) check_within(&shards->members[i], delay_ms);
}

void definitions_committed(struct shard *shard, const struct record_changes *changes) {
  for (uint32_t i = 0; shard == shard->shards->home && i < changes->write_count; i++) {
    const struct setting *row = changes->writes[i].record;
    if (changes->writes[i].record_kind == RECORD_KIND_setting &&
        text_equal_c(row->name, DEFINITION_STAMPS_SETTING))
      check_all_within(shard->shards, 0);
  }
}

void definitions_hinted(struct shard *shard, const struct store_hint *hint) {
  if (shard == shard->shards->home)
    check_all_within(shard->shards, hint->was_deaf ? 0 : CHECK_AFTER_HINT_MS);
  else if (hint->was_deaf) check_within(shard, 0);
}
