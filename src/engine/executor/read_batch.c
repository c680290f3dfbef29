/*
 * Runs a batch of reads (read_batch.h). A read is pending while its rc is FF_MISS.
 */
#include "engine/executor/read_batch.h"

#include "engine/common/clock.h"
#include "engine/common/counts.h"
#include "engine/executor/call.h"
#include "engine/executor/read.h"
#include "record/key_hash.h"

struct read_batch {
  struct engine *engine;
  struct arena *arena;
  struct read **pending;
  uint32_t count;
  uint32_t *scan_positions; /* of each read's scans, in order, among the merged ones */
};

static void declare_row(struct declare *d, const void *args, const void *prep) {
  const struct record_get *row = args;
  (void)prep;
  declare_get(d, row->kind, row->key);
}

static void begin_read(struct read_batch *b, struct read *r) {
  const struct op_config *config = &b->engine->config;
  const struct op_code *code = op_infos[r->op].code;
  error_none(&r->error);
  r->prep = arena_zalloc(b->arena, code->prep_size + 1);
  r->rc = code->prepare ? code->prepare(config, r->args, r->prep, b->arena, &r->error) : FF_OK;
  b->pending[b->count++] = r;
  if (r->rc != FF_OK) return;
  r->rc = FF_MISS;
  r->result = arena_alloc(b->arena, op_infos[r->op].result_size);
  r->overlay = overlay_new(b->arena, config);
  overlay_declare(r->overlay, code, r->args, r->prep);
  if (r->extra_row)
    overlay_declare(r->overlay, &(struct op_code){.declare = declare_row}, r->extra_row, NULL);
  b->engine->counts->reads++;
}

static void remove_finished(struct read_batch *b) {
  uint32_t left = 0;
  for (uint32_t i = 0; i < b->count; i++) {
    struct read *r = b->pending[i];
    if (r->rc == FF_MISS) b->pending[left++] = r;
    else if (r->on_done) r->on_done(b->engine, r);
  }
  b->count = left;
}

/* Reads of runs in one queue ask for the same few ranges, so a short search finds the duplicates. */
static uint32_t merge_scan(struct read_loads *all, const struct record_scan *scan) {
  enum { SEARCHED_MAX = 16 };
  for (uint32_t i = 0; i < all->scan_count && i < SEARCHED_MAX; i++) {
    const struct record_scan *other = &all->scans[i];
    if (other->index == scan->index && other->after == scan->after &&
        other->listing == scan->listing && other->backwards == scan->backwards &&
        other->limit == scan->limit && other->keys_only == scan->keys_only &&
        other->may_skip_unfinished == scan->may_skip_unfinished &&
        record_equal(index_infos[scan->index].kind, other->from, scan->from))
      return i;
  }
  all->scans[all->scan_count] = *scan;
  return all->scan_count++;
}

static struct read_loads merge_loads(struct read_batch *b) {
  size_t gets = 0, scans = 0;
  for (uint32_t i = 0; i < b->count; i++) {
    struct read_loads *l = &b->pending[i]->loads;
    overlay_wants(b->pending[i]->overlay, &l->gets, &l->get_count, &l->scans, &l->scan_count);
    gets += l->get_count;
    scans += l->scan_count;
  }
  struct read_loads all = {.gets = ARENA_ARRAY(b->arena, struct record_get, gets + 1),
                           .scans = ARENA_ARRAY(b->arena, struct record_scan, scans + 1)};
  uint32_t *position = b->scan_positions = ARENA_ARRAY(b->arena, uint32_t, scans + 1);
  for (uint32_t i = 0; i < b->count; i++) {
    const struct read_loads *l = &b->pending[i]->loads;
    for (uint32_t k = 0; k < l->get_count; k++) all.gets[all.get_count++] = l->gets[k];
    for (uint32_t k = 0; k < l->scan_count; k++) *position++ = merge_scan(&all, &l->scans[k]);
  }
  return all;
}

static void split_loads(const struct read_batch *b, struct read_loads all) {
  const uint32_t *position = b->scan_positions;
  for (uint32_t i = 0; i < b->count; i++) {
    const struct read_loads *l = &b->pending[i]->loads;
    for (uint32_t k = 0; k < l->get_count; k++) l->gets[k] = *all.gets++;
    for (uint32_t k = 0; k < l->scan_count; k++) l->scans[k] = all.scans[*position++];
  }
}

static void run_loaded(struct engine *e, struct read *r, int64_t now) {
  const struct op_info *info = &op_infos[r->op];
  struct overlay_run run = {.code = info->code,
                            .args = r->args,
                            .prep = r->prep,
                            .result = r->result,
                            .caller = r->caller,
                            .op = r->op,
                            .company = 1,
                            .read_only = info->how == OP_HOW_READER};
  if (r->on_loaded) r->on_loaded(r->user, &r->loads);
  overlay_fetched(e, r->overlay, now);
  r->rc = overlay_run(r->overlay, &run, info->result_size, &r->wrote, &r->error);
}

static void run_with_known_run(struct engine *e, struct read *r) {
  struct read_loads *l = &r->loads;
  overlay_wants(r->overlay, &l->gets, &l->get_count, &l->scans, &l->scan_count);
  INVARIANT(l->get_count == 1 && !l->scan_count);
  l->gets->record = r->known_run;
  run_loaded(e, r, r->known_run->last_mutation_at);
}

bool read_find_row(const struct read_loads *rows, struct record_get *get) {
  for (const struct record_get *g = rows->gets; g < rows->gets + rows->get_count; g++) {
    if (g->kind != get->kind || !record_key_equal(g->kind, g->key, get->key)) continue;
    get->record = g->record;
    return true;
  }
  return false;
}

static bool find_range(const struct read_loads *rows, struct record_scan *scan) {
  for (const struct record_scan *s = rows->scans; s < rows->scans + rows->scan_count; s++) {
    if (s->index != scan->index || s->after != scan->after ||
        !record_equal(index_infos[s->index].kind, s->from, scan->from))
      continue;
    *scan = *s;
    return true;
  }
  return false;
}

void read_run_on_rows(struct engine *e, struct read *r, const struct read_loads *rows,
                      struct arena *arena) {
  struct read_loads *l = &r->loads;
  begin_read(&(struct read_batch){e, arena, ARENA_NEW(arena, struct read *), 0, NULL}, r);
  for (int round = 0; r->rc == FF_MISS && round < READ_ROUNDS_MAX; round++) {
    overlay_wants(r->overlay, &l->gets, &l->get_count, &l->scans, &l->scan_count);
    for (uint32_t i = 0; i < l->get_count; i++)
      if (!read_find_row(rows, &l->gets[i])) return;
    for (uint32_t i = 0; i < l->scan_count; i++)
      if (!find_range(rows, &l->scans[i])) return;
    run_loaded(e, r, store_now(e));
  }
}

static void run_round(struct read_batch *b) {
  struct read_loads all = merge_loads(b);
  struct ff_error error;
  int64_t now = 0;
  enum ff_rc rc = reader_fetch(b->engine, &all, b->arena, &now, &error);
  /* A range with too many corrupt rows must fail only the read that asked for it. */
  bool one_by_one = rc != FF_OK && error.code == FF_CODE_corruption && b->count > 1;
  if (rc == FF_OK) split_loads(b, all);
  for (uint32_t i = 0; i < b->count; i++) {
    struct read *r = b->pending[i];
    r->rc = one_by_one ? reader_fetch(b->engine, &r->loads, b->arena, &now, &error) : rc;
    if (r->rc == FF_OK) run_loaded(b->engine, r, now);
    else r->error = error;
  }
}

void read_batch_run(struct engine *e, struct read *reads, uint32_t count, struct arena *arena) {
  struct read_batch b = {e, arena, ARENA_ARRAY(arena, struct read *, count + 1), 0, NULL};
  for (uint32_t i = 0; i < count; i++) {
    begin_read(&b, &reads[i]);
    if (reads[i].known_run && reads[i].rc == FF_MISS) run_with_known_run(e, &reads[i]);
  }
  remove_finished(&b);
  for (int round = 0; b.count && round < READ_ROUNDS_MAX; round++) {
    run_round(&b);
    remove_finished(&b);
  }
  for (uint32_t i = 0; i < b.count; i++) b.pending[i]->rc = read_too_deep(&b.pending[i]->error);
  remove_finished(&b);
}
