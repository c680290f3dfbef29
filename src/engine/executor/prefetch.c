/*
 * Loads the rows for opening a store together: see prefetch.h.
 */
#include "engine/executor/prefetch.h"

#include "engine/executor/read.h"
#include "engine/executor/state.h"

struct prefetch {
  struct arena arena;
  struct read_loads rows;
  _Atomic bool is_loaded; /* other members of a sharded store read it while home starts */
  uint64_t batches;       /* counts.batches when it was loaded */
};

static void free_prefetch(void *state) { arena_fini(&((struct prefetch *)state)->arena); }
static void init_prefetch(void *state) { arena_init(&((struct prefetch *)state)->arena); }

const struct module prefetch_module = {
    .state_size = sizeof(struct prefetch), .init = init_prefetch, .fini = free_prefetch};

/* ---- loading ---- */

static void declare_operations(struct overlay *o) {
  struct read_time_args time = {sizeof time, true};
  overlay_declare(o, op_infos[OP_read_time].code, &time, NULL);
  overlay_declare(o, op_infos[OP_read_settings].code, NULL, NULL);
  overlay_declare(o, op_infos[OP_install_secret].code, NULL, NULL);
  overlay_declare(o, op_infos[OP_read_rollback_window].code, NULL, NULL);
}

static bool is_readable(const struct read_loads *rows) {
  for (uint32_t i = 0; i < rows->get_count; i++)
    if (rows->gets[i].unreadable) return false;
  for (uint32_t i = 0; i < rows->scan_count; i++)
    if (rows->scans[i].unreadable_count) return false;
  return true;
}

enum ff_rc prefetch_begin(struct engine *e, const struct op_code *extra, struct ff_error *error) {
  struct prefetch *p = modules_of(e)->prefetch;
  struct read_loads *rows = &p->rows;
  struct overlay *o = overlay_new(&p->arena, &e->config);
  struct ff_error why;
  int64_t now;
  declare_operations(o);
  overlay_declare(o, extra, NULL, NULL);
  overlay_wants(o, &rows->gets, &rows->get_count, &rows->scans, &rows->scan_count);
  enum ff_rc rc = reader_fetch(e, rows, &p->arena, &now, &why);
  p->is_loaded = rc == FF_OK && is_readable(rows);
  p->batches = e->counts->batches;
  if (rc == FF_OK || why.code == FF_CODE_corruption) return FF_OK;
  if (error) *error = why;
  return rc;
}

void prefetch_end(struct engine *e) {
  struct prefetch *p = modules_of(e)->prefetch;
  p->is_loaded = false;
  arena_fini(&p->arena);
}

/* ---- answering ---- */

static const struct read_loads *current_rows(const struct engine *e) {
  const struct prefetch *p = modules_of(e)->prefetch;
  return p->is_loaded && p->batches == e->counts->batches ? &p->rows : NULL;
}

static bool find_row(const struct engine *e, struct record_get *get) {
  const struct read_loads *rows = current_rows(e);
  return rows && read_find_row(rows, get);
}

static bool run_on_rows(struct engine *e, struct read *read, struct arena *arena) {
  const struct read_loads *rows = current_rows(e);
  if (rows) read_run_on_rows(e, read, rows, arena);
  return rows && read->rc == FF_OK;
}

enum ff_rc prefetch_read(struct engine *e, enum op_id op, const void *args, void *result,
                         struct arena *arena, struct ff_error *error) {
  struct read read = {.op = op, .args = args};
  if (!run_on_rows(e, &read, arena)) return read_step(e, op, args, result, arena, error);
  memcpy(result, read.result, op_infos[op].result_size);
  return FF_OK;
}

enum ff_rc prefetch_get(struct engine *e, struct record_get *get, struct arena *arena,
                        struct ff_error *error) {
  int64_t now;
  if (find_row(e, get)) return FF_OK;
  return reader_fetch(e, &(struct read_loads){.gets = get, .get_count = 1}, arena, &now, error);
}

bool prefetch_lacks_setting(struct engine *e, const char *name) {
  struct setting key = {.name = ff_text(name)};
  struct record_get get = {.kind = RECORD_KIND_setting, .key = &key};
  return find_row(e, &get) && !get.record;
}

bool prefetch_makes_redundant(struct engine *e, enum op_id op, const void *args) {
  struct read read = {.op = op, .args = args};
  struct arena arena;
  arena_init(&arena);
  bool is_redundant = run_on_rows(e, &read, &arena) && !read.wrote;
  arena_fini(&arena);
  return is_redundant;
}
