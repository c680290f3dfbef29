/*
 * Copies with a sharded store on either side: see sharded.h.
 *
 * Members commit separately, so an interrupted copy can leave gaps. Each row is therefore looked up
 * before it is inserted. The source is read the same number of times for any number of shards.
 */
#include "engine/transfer/sharded.h"

#include "base/error.h"
#include "engine/shards/membership.h"
#include "engine/transfer/reshard.h"
#include "store/calls.h"

enum { BATCH_MAX = 512 };

struct row_batch {
  enum record_kind kind;
  const void **records;
  uint32_t count;
};

struct copy;
typedef enum ff_rc visit_fn(struct copy *c, struct row_batch batch, struct ff_error *e);

struct copy {
  struct record_source from;
  struct transfer_side *to;
  struct dump_writer *dump; /* instead of `to` */
  struct reshard reshard;
  struct arena arena; /* of one batch */
  /* the current pass */
  struct transfer_phase phase;
  visit_fn *visit;
  bool inserts;
  uint64_t read[RECORD_KIND_COUNT];
  uint64_t expected[UNION_MEMBERS_MAX][RECORD_KIND_COUNT];
};

/* ---- one pass over the source ---- */

static enum ff_rc visit_batch(struct copy *c, struct row_batch all, struct ff_error *e) {
  for (uint32_t at = 0; at < all.count; at += BATCH_MAX) {
    uint32_t count = all.count - at < BATCH_MAX ? all.count - at : BATCH_MAX;
    arena_reset(&c->arena);
    TRY(c->visit(c, (struct row_batch){all.kind, all.records + at, count}, e));
    c->read[all.kind] += count;
    if (!transfer_progress(&c->phase, all.kind, count))
      return error_set(e, FF_CODE_unavailable, "interrupted");
  }
  return FF_OK;
}

static enum ff_rc visit_store(struct copy *c, struct ff_error *e) {
  struct copy_walk walk;
  enum ff_rc rc = FF_OK;
  copy_walk_init(&walk, c->from.side->reader);
  for (unsigned kind = 0; kind < RECORD_KIND_COUNT && !rc; kind++) {
    copy_walk_begin(&walk, (enum record_kind)kind);
    do {
      rc = copy_walk_next(&walk, e);
      if (!rc) rc = visit_batch(c, (struct row_batch){walk.kind, walk.records, walk.count}, e);
    } while (!rc && walk.count);
  }
  copy_walk_fini(&walk);
  return rc;
}

static enum ff_rc visit_file(struct copy *c, struct ff_error *e) {
  struct dump_reader reader;
  struct row_batch batch = {.count = 1};
  if (fseeko(c->from.file, 0, SEEK_SET) != 0)
    return error_field(e, FF_CODE_config, "file", "%s must be a regular file", c->from.path);
  enum ff_rc rc = dump_open(&reader, c->from.file, c->from.path, e);
  while (!rc && batch.count) {
    rc = dump_next(&reader, &batch.kind, &batch.records, &batch.count, e);
    if (!rc) rc = visit_batch(c, batch, e);
  }
  dump_reader_fini(&reader);
  return rc;
}

static enum ff_rc run_pass(struct copy *c, const char *name, visit_fn *visit, struct ff_error *e) {
  bool is_first = !c->visit;
  c->visit = visit;
  c->phase = (struct transfer_phase){c->phase.options, name, 0, c->phase.done};
  memset(c->read, 0, sizeof c->read);
  memset(c->expected, 0, sizeof c->expected);
  memset(c->reshard.last_event, 0, sizeof c->reshard.last_event);
  TRY(c->from.side ? visit_store(c, e) : visit_file(c, e));
  if (is_first || c->phase.done == c->phase.total) return FF_OK;
  return error_set(e, FF_CODE_store_busy,
                   "%s changed during the copy; stop everything that writes to it and try again",
                   c->from.side ? c->from.side->shown : c->from.path);
}

static enum ff_rc observe_batch(struct copy *c, struct row_batch batch, struct ff_error *e) {
  (void)e;
  for (uint32_t i = 0; i < batch.count; i++)
    reshard_observe(&c->reshard, batch.kind, batch.records[i], &c->arena);
  return FF_OK;
}

static struct row_batch convert_batch(struct copy *c, uint32_t member, struct row_batch batch) {
  struct row_batch rows = {batch.kind, ARENA_ARRAY(&c->arena, const void *, batch.count), 0};
  for (uint32_t i = 0; i < batch.count; i++) {
    const void *row = reshard_convert(&c->reshard, member, batch.kind, batch.records[i], &c->arena);
    if (row) rows.records[rows.count++] = row;
  }
  c->expected[member][batch.kind] += rows.count;
  return rows;
}

static void release(struct copy *c) {
  tally_fini(&c->reshard.tally);
  arena_fini(&c->arena);
}

/* ---- into a store ---- */

/* Converted events have consecutive IDs, so one range finds them. */
static enum ff_rc find_stored(struct store_session *reader, struct row_batch rows,
                              struct arena *arena, struct record_get *gets, struct ff_error *e) {
  int64_t now = 0;
  for (uint32_t i = 0; i < rows.count; i++)
    gets[i] = (struct record_get){.kind = rows.kind, .key = rows.records[i]};
  if (rows.kind != RECORD_KIND_event)
    return store_fetch(reader, arena, gets, rows.count, NULL, 0, &now, e);
  struct event before = {.event_id = ((const struct event *)rows.records[0])->event_id - 1};
  struct record_scan scan = {
      .index = INDEX_walk_event, .from = &before, .after = true, .limit = rows.count};
  TRY(store_fetch(reader, arena, NULL, 0, &scan, 1, &now, e));
  for (uint32_t i = 0; i < scan.count; i++) gets[i].record = scan.records[i];
  return FF_OK;
}

static enum ff_rc store_rows(struct copy *c, struct transfer_side *member, struct row_batch rows,
                             struct ff_error *e) {
  struct record_get *gets = ARENA_ARRAY(&c->arena, struct record_get, rows.count);
  uint32_t missing = 0;
  TRY(find_stored(member->reader, rows, &c->arena, gets, e));
  for (uint32_t i = 0; i < rows.count; i++) {
    const void *row = rows.records[i];
    const void *stored = gets[i].record;
    if (!stored && c->inserts) rows.records[missing++] = row;
    else if (!stored || !record_equal(rows.kind, row, stored))
      return copy_mismatch(c->to->shown, rows.kind, row,
                           stored ? "differs from the source" : "is missing", e);
  }
  TRY(copy_insert(member->writer, rows.kind, rows.records, missing, e));
  for (bool more = missing > 0; more;) store_idle(member->writer, &more);
  return FF_OK;
}

static enum ff_rc store_batch(struct copy *c, struct row_batch batch, struct ff_error *e) {
  for (uint32_t i = 0; i <= c->to->shards; i++) {
    struct row_batch rows = convert_batch(c, i, batch);
    if (rows.count) TRY(store_rows(c, transfer_member(c->to, i), rows, e));
  }
  return FF_OK;
}

static enum ff_rc check_no_extra_rows(struct copy *c, struct ff_error *e) {
  for (uint32_t i = 0; i <= c->to->shards; i++) {
    uint64_t counts[RECORD_KIND_COUNT];
    TRY(copy_count(transfer_member(c->to, i)->reader, counts, e));
    for (unsigned kind = 0; kind < RECORD_KIND_COUNT; kind++)
      if (counts[kind] != c->expected[i][kind])
        return error_set(e, FF_CODE_corruption, "%s has %s records that the source does not have",
                         c->to->shown, record_infos[kind].name);
  }
  return FF_OK;
}

enum ff_rc sharded_copy(struct record_source from, struct transfer_side *to,
                        const struct ff_transfer_options *options,
                        uint64_t source_counts[RECORD_KIND_COUNT], struct ff_error *e) {
  struct copy c = {.from = from, .to = to, .reshard.shards = to->shards, .phase.options = options};
  enum ff_rc rc = run_pass(&c, "count", observe_batch, e);
  if (!rc && c.reshard.partitions && c.reshard.partitions < to->shards)
    rc = error_field(e, FF_CODE_config, "url",
                     "shards must be at most the source's number of partitions (%u), got %u",
                     c.reshard.partitions, to->shards);
  c.inserts = true;
  if (!rc) rc = run_pass(&c, "copy", store_batch, e);
  c.inserts = false;
  for (uint32_t i = 0; !rc && to->shards && i <= to->shards; i++)
    rc = membership_save(to->members[i].reader, to->members[i].writer, i, to->shards, e);
  if (!rc) rc = run_pass(&c, "verify", store_batch, e);
  if (!rc) rc = check_no_extra_rows(&c, e);
  memcpy(source_counts, c.read, sizeof c.read);
  release(&c);
  return rc;
}

/* ---- into a file ---- */

static enum ff_rc dump_batch(struct copy *c, struct row_batch batch, struct ff_error *e) {
  struct row_batch rows = convert_batch(c, 0, batch);
  for (uint32_t i = 0; i < rows.count; i++)
    TRY(dump_record(c->dump, rows.kind, rows.records[i], e));
  return FF_OK;
}

enum ff_rc sharded_dump(struct transfer_side *from, struct dump_writer *to,
                        const struct ff_transfer_options *options, struct ff_error *e) {
  struct copy c = {.from.side = from, .dump = to, .phase.options = options};
  enum ff_rc rc = run_pass(&c, "count", observe_batch, e);
  if (!rc) rc = run_pass(&c, "copy", dump_batch, e);
  release(&c);
  return rc ? rc : dump_end(to, e);
}
