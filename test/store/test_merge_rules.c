/*
 * Compares admission.sql and contention.lua with the reference (src/store/memory/merge_rules.h).
 *
 * Each seed draws rows in three states: as a batch loads them, as a rival then leaves them, and as
 * the batch wants them. The server and the memory store must agree on the outcome and on every row.
 *
 * usage: test_merge_rules [postgres|valkey]; FF_SEED sets the first seed.
 */
#include "op/limit/window.h"
#include "test/lib/seed.h"
#include "test/store/faults.h"

#include <stdlib.h>

enum { SEEDS = 600, SEEDS_SOAK = 20000, ROWS_MAX = 12, ROUND = 1 << 20, NOW = 1000000 };

/* NULL means absent. If `theirs` is `base`, the rival doesn't write the row. */
struct row {
  enum record_kind kind;
  const void *key, *base, *theirs, *ours;
  bool is_merged;
};

static struct row rows[ROWS_MAX];
static uint32_t row_count;
static uint64_t seed, draws;

/* ---- drawing ---- */

static uint32_t draw(uint32_t sides) {
  return (uint32_t)(hash_mix64(hash_mix64(seed) + ++draws) % sides);
}

static struct ff_str unique_name(const char *suffix) {
  return arena_printf(&arena, "n%llu%s", (unsigned long long)seed, suffix);
}

static struct uuid unique_id(uint8_t number) {
  struct uuid id = {{number}};
  memcpy(id.b + 8, &seed, sizeof seed);
  return id;
}

static void *new_record(enum record_kind kind) {
  void *record = arena_alloc(&arena, record_infos[kind].size);
  record_init(kind, record);
  return record;
}

static void add_fixed_row(enum record_kind kind, const void *record) {
  rows[row_count++] = (struct row){kind, record, record, record, NULL, false};
}

static void *changed_copy(enum record_kind kind, const void *record, void (*change)(void *)) {
  void *copy = record_clone(kind, record, &arena);
  change(copy);
  return copy;
}

static struct row *add_merged_row(enum record_kind kind, const void *key, void (*change)(void *)) {
  struct row *row = &rows[row_count++];
  *row = (struct row){.kind = kind, .key = key, .is_merged = true};
  if (draw(6)) key = row->base = changed_copy(kind, key, change);
  if (draw(6)) row->theirs = draw(5) ? changed_copy(kind, key, change) : row->base;
  if (draw(6) || !row->base) row->ours = changed_copy(kind, key, change);
  return row;
}

static struct ff_str draw_rate(void) {
  static const char *const rates[] = {"1000=4", "1000=6 60000=5", "2000=9"};
  return ff_text(rates[(seed + !draw(20)) % ARRAY_LEN(rates)]);
}

static void define_limit(struct named_limit *l) {
  l->defined_at = 1 + draw(2);
  l->max_running = draw(3) ? (int64_t)draw(4) : -1;
  l->max_open = draw(2) ? (int64_t)draw(5) : -1;
  l->per = draw_rate();
}

static void change_limit(void *record) {
  static const int64_t delays_ms[] = {0, 0, 40, 1024, 1056, 5000};
  struct named_limit *l = record;
  if (draw(2)) l->running = draw(3);
  if (draw(2)) l->open = draw(3);
  if (seed % 2 && draw(8)) {
    struct ff_str rate = draw_rate();
    int64_t at = NOW + delays_ms[draw(ARRAY_LEN(delays_ms))];
    l->starts = windows_add_many(rate, l->starts, at, 1 + draw(2), &arena);
  }
  if (!draw(12)) l->starts = (struct ff_bytes){0};
  if (!draw(3)) l->closes ^= 1;
  if (!draw(6)) l->steps_wait ^= 1;
  if (!draw(4)) l->next_due_at = (int64_t)draw(4) * NOW / 2;
  if (!draw(4)) l->turns = ff_text(draw(2) ? "7" : "8");
  if (!draw(40)) define_limit(l);
  if (!draw(40)) l->definitions = TEXT_LIT("1 0 ");
  if (!draw(40)) l->settled_to = TEXT_LIT("key");
  if (!draw(12) && server.kind != SERVER_POSTGRES) l->permits = ff_text(draw(2) ? "1 2" : "2 1");
}

static struct named_limit *new_limit(const char *suffix) {
  struct named_limit *l = new_record(RECORD_KIND_named_limit);
  l->name = unique_name(suffix);
  return l;
}

/* PostgreSQL adds this counter to a stripe. */
static void draw_total_of_keys(void) {
  struct named_limit *states[3];
  for (size_t i = 0; i < ARRAY_LEN(states); i++) {
    states[i] = new_limit("");
    states[i]->running = 3 + draw(3);
    states[i]->open = 3 + draw(3);
  }
  rows[row_count++] =
      (struct row){RECORD_KIND_named_limit, states[0], states[0], states[1], states[2], true};
}

static struct ff_str draw_limit(void) {
  bool has_key = draw(3);
  struct named_limit *l = new_limit(has_key ? ":key" : ""), *each = new_limit(":*");
  if (!draw(has_key ? 5 : 2)) define_limit(l);
  define_limit(each);
  if (draw(8)) add_fixed_row(RECORD_KIND_named_limit, each);
  struct named_limit *ours = (void *)add_merged_row(RECORD_KIND_named_limit, l, change_limit)->ours;
  if (ours && !draw(4)) *(draw(2) ? &ours->running : &ours->open) = UINT32_MAX; /* -1 */
  if (has_key && draw(2)) draw_total_of_keys();
  struct step *step = new_record(RECORD_KIND_step);
  step->execution_id = unique_id(1);
  step->name = step->step_key = step->throttled_by = l->name;
  if (!draw(3)) add_fixed_row(RECORD_KIND_step, step);
  return l->name;
}

static void change_share(void *record) {
  struct lane_share *share = record;
  share->turn += draw(5) * ROUND / 3;
  share->latest += (int64_t)draw(2) * ROUND;
  share->queues = draw(3);
  if (!draw(3)) share->weight = draw(4);
}

static void draw_share(const char *name) {
  struct lane_share *share = new_record(RECORD_KIND_lane_share);
  share->lane_id = unique_name("");
  share->name = ff_text(name);
  add_merged_row(RECORD_KIND_lane_share, share, change_share)->is_merged = draw(2);
}

static struct ff_str limit_name;

static void change_node(void *record) {
  struct queue *node = record;
  if (!draw(3)) node->closed_by = draw(3) ? limit_name : (struct ff_str){0};
  if (node->closed_by.len) node->closed_at = 1 + draw(2);
  if (!draw(3)) node->idle ^= 1;
  if (!draw(3)) node->turn = (int64_t)draw(3) * ROUND;
  if (!draw(3)) node->priority = (int32_t)draw(3);
  if (!draw(3)) node->created_at = draw(3);
  node->shut = node->idle || node->closed_by.len;
}

static void draw_node(uint8_t depth) {
  static const char *const places[] = {"a", "a b", "a b /s", "a b /s b:key"};
  struct queue *node = new_record(RECORD_KIND_queue);
  node->id = unique_id(depth + 2);
  node->around = unique_id(depth + 1);
  node->lane_id = unique_name("");
  node->required_capabilities = TEXT_LIT("");
  node->place = ff_text(places[depth]);
  add_merged_row(RECORD_KIND_queue, node, change_node)->is_merged = draw(5);
  struct execution *run = numbered(0);
  run->id = run->queue_id = node->id;
  run->eligibility_state = FF_eligibility_state_eligible_in_turn;
  run->priority = (int32_t)draw(3);
  run->created_at = draw(3);
  if (draw(2)) add_fixed_row(RECORD_KIND_execution, run);
}

static void draw_rows(void) {
  draws = row_count = 0;
  limit_name = draw_limit();
  draw_share("");
  draw_share("s");
  uint8_t depth = (uint8_t)draw(3);
  draw_node(depth + 1);
  draw_node(depth);
}

/* ---- merging ---- */

struct subject {
  struct place rival, engine;
  struct store_session *batch;
};

static void load_rows(struct store_session *session, struct record_get gets[ROWS_MAX]) {
  int64_t now;
  for (uint32_t i = 0; i < row_count; i++)
    gets[i] = (struct record_get){.kind = rows[i].kind, .key = rows[i].key};
  assert_fine(store_fetch(session, &arena, gets, row_count, NULL, 0, &now, &error));
}

static const void *next_version(const struct record_get *loaded, const void *wanted) {
  if (!wanted) return NULL;
  struct record_head *head = record_clone(loaded->kind, wanted, &arena);
  *head = loaded->record ? *(const struct record_head *)loaded->record : (struct record_head){0};
  head->version++;
  return head;
}

static struct record_write write_of(const struct record_get *loaded, const void *wanted) {
  const struct record_head *old = loaded->record;
  if (!wanted) return (struct record_write){RECORD_DELETE, loaded->kind, old, old->version, false};
  return (struct record_write){old ? RECORD_UPDATE : RECORD_INSERT, loaded->kind,
                               next_version(loaded, wanted), old ? old->version : 0, false};
}

static void write_rows(struct store_session *session, bool as_rival) {
  struct record_get gets[ROWS_MAX];
  struct record_write writes[ROWS_MAX];
  struct store_group group = {.changes = {.writes = writes, .valid_until = INT64_MAX}};
  const void *wanted[ROWS_MAX];
  uint32_t count = 0;
  int64_t now;
  for (const struct row *row = rows; row < rows + row_count; row++) {
    wanted[count] = as_rival ? row->theirs : row->base;
    if (wanted[count] != (as_rival ? row->base : NULL))
      gets[count++] = (struct record_get){.kind = row->kind, .key = row->key};
  }
  assert_fine(store_fetch(session, &arena, gets, count, NULL, 0, &now, &error));
  for (uint32_t i = 0; i < count; i++) writes[i] = write_of(&gets[i], wanted[i]);
  group.changes.write_count = count;
  assert_fine(store_apply(session, &group, 1, &error));
  assert_int_equal(group.outcome, STORE_APPLIED);
}

struct merge_result {
  bool is_applied, is_due;
  struct record_get rows[ROWS_MAX];
};

static struct merge_result merge_rows(struct subject *s) {
  struct record_get gets[ROWS_MAX];
  struct record_merge merges[ROWS_MAX];
  struct record_write claims[ROWS_MAX];
  struct store_group group = {
      .changes = {.writes = claims, .merges = merges, .valid_until = INT64_MAX, .merged_at = NOW}};
  write_rows(s->rival.writer, false);
  s->engine.store->traits.merges = true; /* Valkey merges only after it has met contention */
  load_rows(s->batch, gets);
  write_rows(s->rival.writer, true);
  for (uint32_t i = 0; i < row_count; i++) {
    if (rows[i].kind == RECORD_KIND_execution)
      claims[group.changes.write_count++] = write_of(&gets[i], gets[i].record);
    if (!rows[i].is_merged) continue;
    merges[group.changes.merge_count++] =
        (struct record_merge){rows[i].kind, gets[i].record, next_version(&gets[i], rows[i].ours)};
  }
  assert_fine(store_apply(s->batch, &group, 1, &error));
  struct merge_result result = {.is_applied = group.outcome == STORE_APPLIED,
                                .is_due = group.limit_due};
  load_rows(s->rival.reader, result.rows);
  return result;
}

/* ---- comparing ---- */

static void print_record(const char *label, enum record_kind kind, const void *record) {
  struct buffer out;
  buffer_init(&out);
  if (record) record_dump(kind, record, &out);
  else buffer_append_c(&out, "absent");
  fprintf(stderr, "%-10s %.*s\n", label, (int)out.len, buffer_text(&out).ptr);
  buffer_fini(&out);
}

static bool results_agree(const struct merge_result *expected, const struct merge_result *found) {
  bool agree = expected->is_applied == found->is_applied && expected->is_due == found->is_due;
  for (uint32_t i = 0; i < row_count; i++) {
    const void *a = expected->rows[i].record, *b = found->rows[i].record;
    if (a && b ? record_equal(rows[i].kind, a, b) : a == b) continue;
    print_record("base", rows[i].kind, rows[i].base);
    print_record("theirs", rows[i].kind, rows[i].theirs);
    print_record("ours", rows[i].kind, rows[i].ours);
    print_record("reference", rows[i].kind, a);
    print_record("server", rows[i].kind, b);
    agree = false;
  }
  return agree;
}

static void open_subject(struct subject *s, const char *url) {
  const struct store_options options = {.dev_mode = true};
  place_open(&s->rival, url, &options);
  place_open(&s->engine, url, &options);
  enum store_session_kind kind = s->engine.store->traits.recalls ? STORE_RECALLER : STORE_WRITER;
  assert_fine(store_session_open(s->engine.store, kind, &s->batch, &error));
}

static void close_subject(struct subject *s) {
  store_session_close(s->batch);
  place_close(&s->engine);
  place_close(&s->rival);
}

static void the_server_merges_like_the_reference(void **state) {
  struct subject reference, tested;
  uint32_t count = getenv("FF_SOAK") ? SEEDS_SOAK : SEEDS, applied = 0, due = 0;
  (void)state;
  arena_init(&arena);
  open_subject(&reference, arena_printf(&arena, "memory:%s", server_name(server.kind)).ptr);
  open_subject(&tested, server.url);
  for (uint32_t i = 0; i < count; i++) {
    seed = test_first_seed() + i;
    arena_reset(&arena);
    draw_rows();
    struct merge_result expected = merge_rows(&reference), found = merge_rows(&tested);
    if (!results_agree(&expected, &found))
      fail_msg("seed %llu differs from the reference: applied %d, due %d; expected %d, %d",
               (unsigned long long)seed, found.is_applied, found.is_due, expected.is_applied,
               expected.is_due);
    applied += found.is_applied;
    due += found.is_due;
  }
  print_message("%u merges, %u applied, %u made a limit due\n", count, applied, due);
  assert_true(due > 0 && applied > due && applied < count);
  close_subject(&tested);
  close_subject(&reference);
  arena_fini(&arena);
}

int main(int argc, char **argv) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(the_server_merges_like_the_reference)};
  const char *only = argc > 1 ? argv[1] : "";
  int status = strcmp(only, "valkey") != 0 ? test_server(SERVER_POSTGRES, tests, 1) : 0;
  return status || strcmp(only, "postgres") == 0 ? status : test_server(SERVER_VALKEY, tests, 1);
}
