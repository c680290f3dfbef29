/*
 * SQLite store, rows that are on their way to the tables: whatever lies in memory, in the redo log and in
 * the tables, the store answers as one that holds everything in memory; and what it has acknowledged is
 * there after a death at any point.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "record/ready.h"
#include "store/sqlite/recent.h"
#include "test/lib/seed.h"
#include "test/lib/sqlite_fixture.h"

#include <stdlib.h>
#include <unistd.h>
#include <utime.h>

enum { KEYS = 60, ATTEMPTS = 4 };

/* The versions of what there is, 0 = absent. An execution owns its attempts: they go with it. */
struct versions {
  uint64_t execution[KEYS], attempt[KEYS][ATTEMPTS];
};

/* The store under test and the one that is right. */
struct pair {
  struct fixture f;
  struct store *memory;
  struct store_session *right_writer, *right_reader;
  struct versions versions;
  uint64_t random;
  uint32_t step;
};

static uint32_t draw(struct pair *p, uint32_t below) {
  p->random = hash_mix64(p->random);
  return (uint32_t)(p->random >> 33) % below;
}

static void open_pair(struct pair *p) {
  struct sqlite_store *s;
  assert_int_equal(fixture_open(&p->f, "?synchronous=off"), FF_OK);
  s = sqlite_store_of(p->f.store);
  /* Sometimes the thread writes all the time, sometimes never by itself. */
  s->flush_ms = draw(p, 3) ? 0 : 60000;
  s->recent->keep_bytes = draw(p, 2) ? 8000 : 200000;
}

static void check_equal(const struct pair *p, enum record_kind kind, const void *is,
                        const void *right) {
  const struct record_head *a = is, *b = right;
  if (!a != !b || (a && (!record_equal(kind, a, b) || a->version != b->version)))
    fail_msg("step %u: a %s differs: %d %d", p->step, record_infos[kind].name, a != NULL,
             b != NULL);
}

/* ---- what is written ---- */

static struct execution *any_execution(struct pair *p, uint32_t key, uint64_t version) {
  struct execution *x = fixture_execution(&p->f, key, 1000 + key / 4);
  x->head.version = version;
  x->priority = (int32_t)draw(p, 3);
  x->eligibility_state = draw(p, 2) ? FF_eligibility_state_eligible_now
                                    : FF_eligibility_state_not_applicable;
  x->next_due_at = draw(p, 2) ? 5000 + draw(p, 10) : 0;
  x->held_reason = draw(p, 4) ? (struct ff_str){0} : TEXT_LIT("held");
  return x;
}

static struct record_write write_of(enum record_kind kind, void *record, uint64_t *version,
                                   bool gone) {
  uint64_t old = *version;
  *version = gone ? 0 : old + 1;
  ((struct record_head *)record)->version = old + 1;
  enum record_write_kind what = !old ? RECORD_INSERT : gone ? RECORD_DELETE : RECORD_UPDATE;
  return (struct record_write){what, kind, record, old};
}

static struct attempt *attempt_of(struct pair *p, uint32_t key, uint32_t index) {
  struct attempt *t = ARENA_NEW(&p->f.arena, struct attempt);
  const struct execution *x = fixture_execution(&p->f, key, 1000 + key / 4);
  record_init(RECORD_KIND_attempt, t);
  t->partition = x->partition;
  t->execution_id = x->id;
  t->attempt_index = index;
  t->started_at = p->step;
  return t;
}

/* An execution or an attempt of one there is; how many writes that takes. */
static uint32_t any_write(struct pair *p, struct versions *v, uint32_t key,
                          struct record_write *w) {
  uint64_t *own = &v->execution[key], wrong = 0;
  uint32_t count = 0;
  if (*own && draw(p, 2)) {
    uint32_t index = draw(p, ATTEMPTS);
    uint64_t *version = &v->attempt[key][index];
    *w = write_of(RECORD_KIND_attempt, attempt_of(p, key, index), version,
                  *version && draw(p, 3) == 0);
    return 1;
  }
  if (*own && draw(p, 40) == 0) { /* there is one, so nothing of the group is applied */
    *w = write_of(RECORD_KIND_execution, any_execution(p, key, 1), &wrong, false);
    return 1;
  }
  if (*own && draw(p, 6) == 0) { /* a rewrite, after which the attempts remain */
    w[0] = write_of(RECORD_KIND_execution, any_execution(p, key, 1), own, true);
    w[1] = write_of(RECORD_KIND_execution, any_execution(p, key, 1), own, false);
    return 2;
  }
  bool gone = *own && draw(p, 4) == 0;
  for (uint32_t i = 0; gone && i < ATTEMPTS; i++)
    if (v->attempt[key][i])
      w[count++] = write_of(RECORD_KIND_attempt, attempt_of(p, key, i), &v->attempt[key][i], true);
  w[count++] = write_of(RECORD_KIND_execution, any_execution(p, key, 1), own, gone);
  return count;
}

static void write_something(struct pair *p) {
  struct store_group groups[3], right[3];
  uint32_t count = 1 + draw(p, 3);
  enum ff_rc rc;
  for (uint32_t g = 0; g < count; g++) {
    uint32_t writes = draw(p, 8), events = draw(p, 4);
    struct record_write *w = ARENA_ARRAY(&p->f.arena, struct record_write,
                                       writes * (ATTEMPTS + 1) + 1);
    const struct event **v = ARENA_ARRAY(&p->f.arena, const struct event *, events + 1);
    struct versions versions = p->versions;
    uint32_t write_count = 0;
    for (uint32_t i = 0; i < writes; i++)
      write_count += any_write(p, &versions, draw(p, KEYS), w + write_count);
    for (uint32_t i = 0; i < events; i++)
      v[i] = fixture_event(&p->f, fixture_execution(&p->f, draw(p, KEYS), 7), p->step);
    groups[g] = (struct store_group){.changes.writes = w,
                                     .changes.write_count = write_count,
                                     .changes.events = v,
                                     .changes.event_count = events,
                                     .changes.valid_until = draw(p, 30) ? INT64_MAX : 1};
    right[g] = groups[g];
    /* One by one, to know what the next may expect. */
    rc = p->memory->vtable->apply(p->right_writer, &right[g], 1, &p->f.error);
    assert_int_equal(rc, FF_OK);
    if (right[g].outcome == STORE_APPLIED) p->versions = versions;
  }
  rc = p->f.store->vtable->apply(p->f.writer, groups, count, &p->f.error);
  if (rc) fail_msg("step %u: %s", p->step, p->f.error.detail);
  for (uint32_t g = 0; g < count; g++)
    if (groups[g].outcome != right[g].outcome)
      fail_msg("step %u group %u: outcome %d, not %d", p->step, g, (int)groups[g].outcome,
               (int)right[g].outcome);
}

/* ---- what is read ---- */

static struct record_scan any_scan(struct pair *p) {
  static const enum index_id indexes[] = {
      INDEX_execution_eligible,   INDEX_execution_created, INDEX_execution_due,
      INDEX_walk_execution,       INDEX_event_by_id,       INDEX_event_by_execution};
  enum index_id index =
      draw(p, 2) ? INDEX_attempt_by_execution : indexes[draw(p, ARRAY_LEN(indexes))];
  struct execution *x = any_execution(p, draw(p, KEYS), 1);
  x->next_due_at = 5000 + draw(p, 10); /* what may have been a member */
  const void *from = x;
  if (index_infos[index].kind == RECORD_KIND_event) {
    struct event *v = fixture_event(&p->f, x, 1);
    v->event_id = draw(p, p->step + 1);
    from = v;
  }
  if (index == INDEX_attempt_by_execution) from = attempt_of(p, draw(p, KEYS), draw(p, ATTEMPTS));
  return (struct record_scan){
      .index = index, .from = from, .after = draw(p, 2), .limit = 1 + draw(p, draw(p, 2) ? 5 : 90)};
}

static void check_scan(const struct pair *p, const struct record_scan *is,
                       const struct record_scan *right) {
  const char *name = index_infos[is->index].name;
  if (is->count != right->count)
    fail_msg("step %u: %s after %d limit %u: %u records, not %u", p->step, name, is->after,
             is->limit, is->count, right->count);
  for (uint32_t i = 0; i < is->count; i++)
    check_equal(p, index_infos[is->index].kind, is->records[i], right->records[i]);
  if (is->complete && !right->complete) fail_msg("step %u: %s is not complete", p->step, name);
  assert_true(is->complete || is->count);
}

static void read_something(struct pair *p) {
  struct record_get gets[6], right_gets[6];
  struct record_scan scans[2], right_scans[2];
  uint32_t get_count = draw(p, 7), scan_count = draw(p, 3);
  bool writer = draw(p, 2);
  int64_t now;
  for (uint32_t i = 0; i < get_count; i++)
    right_gets[i] = gets[i] = (struct record_get){
        .kind = RECORD_KIND_execution, .key = any_execution(p, draw(p, KEYS), 1)};
  for (uint32_t i = 0; i < scan_count; i++) right_scans[i] = scans[i] = any_scan(p);
  struct arena *arena = &p->f.arena;
  enum ff_rc rc = p->f.store->vtable->fetch(writer ? p->f.writer : p->f.reader, arena, gets,
                                            get_count, scans, scan_count, &now, &p->f.error);
  if (rc) fail_msg("step %u: %s", p->step, p->f.error.detail);
  assert_int_equal(p->memory->vtable->fetch(p->right_reader, arena, right_gets, get_count,
                                            right_scans, scan_count, &now, &p->f.error),
                   FF_OK);
  for (uint32_t i = 0; i < get_count; i++)
    check_equal(p, RECORD_KIND_execution, gets[i].record, right_gets[i].record);
  for (uint32_t i = 0; i < scan_count; i++) check_scan(p, &scans[i], &right_scans[i]);
}

/* The whole log in pages. */
static void read_events(struct pair *p) {
  static const char tags[2] = {FF_backend_sqlite, FF_backend_memory};
  struct ff_bytes cursors[2] = {{&tags[0], 1}, {&tags[1], 1}}, next[2];
  uint32_t counts[2], limit = 1 + draw(p, 200);
  const struct event **events[2];
  bool dropped;
  do {
    assert_int_equal(p->f.store->vtable->read_log(p->f.reader, &p->f.arena, cursors[0], limit,
                                                  &events[0], &counts[0], &next[0], &dropped,
                                                  &p->f.error),
                     FF_OK);
    assert_int_equal(p->memory->vtable->read_log(p->right_reader, &p->f.arena, cursors[1], limit,
                                                 &events[1], &counts[1], &next[1], &dropped,
                                                 &p->f.error),
                     FF_OK);
    assert_int_equal(counts[0], counts[1]);
    for (uint32_t i = 0; i < counts[0]; i++)
      check_equal(p, RECORD_KIND_event, events[0][i], events[1][i]);
    memcpy(cursors, next, sizeof next);
  } while (counts[0]);
}

/* ---- what happens in between ---- */

static void trim_events(struct pair *p) {
  uint32_t removed, right, limit = 1 + draw(p, 50), keep = draw(p, 20);
  assert_int_equal(p->f.store->vtable->trim_log(p->f.writer, p->step, keep, limit, &removed,
                                                &p->f.error),
                   FF_OK);
  assert_int_equal(p->memory->vtable->trim_log(p->right_writer, p->step, keep, limit, &right,
                                               &p->f.error),
                   FF_OK);
  assert_int_equal(removed, right);
}

static void rest(struct pair *p) {
  for (bool more = true; more;) p->f.store->vtable->idle(p->f.writer, &more);
}

/* Closed as after a failure: nothing more is written, the next opening has the log alone. */
static void die(struct pair *p) {
  sqlite_poison(sqlite_store_of(p->f.store), SQLITE_IOERR);
  fixture_close(&p->f);
  open_pair(p);
}

static void take_step(struct pair *p) {
  uint32_t what = draw(p, 100);
  if (what < 50) write_something(p);
  else if (what < 90) read_something(p);
  else if (what < 92) read_events(p);
  else if (what < 94) assert_int_equal(sqlite_flush(sqlite_store_of(p->f.store), &p->f.error), 0);
  else if (what < 95) trim_events(p);
  else if (what < 97) rest(p);
  else if (what < 98) die(p);
  else if (what < 99) fixture_close(&p->f), open_pair(p);
  else usleep(2000);
  arena_reset(&p->f.arena);
}

static void run_history(uint64_t seed, uint32_t steps) {
  struct pair p = {.random = seed};
  char name[40];
  fixture_init(&p.f);
  snprintf(name, sizeof name, "right-%llu", (unsigned long long)seed);
  assert_int_equal(store_memory_open(ff_text(name), &(struct store_options){0}, &p.memory, NULL),
                   FF_OK);
  const struct store_vtable *v = p.memory->vtable;
  assert_int_equal(v->session_open(p.memory, STORE_WRITER, &p.right_writer, NULL), FF_OK);
  assert_int_equal(v->session_open(p.memory, STORE_READER, &p.right_reader, NULL), FF_OK);
  open_pair(&p);
  for (p.step = 1; p.step <= steps; p.step++) take_step(&p);
  v->session_close(p.right_reader);
  v->session_close(p.right_writer);
  v->close(p.memory);
  fixture_fini(&p.f);
}

static void test_it_answers_as_if_all_were_in_memory(void **state) {
  (void)state;
  uint64_t histories = getenv("FF_SOAK") ? 400 : 8;
  for (uint64_t i = 0; i < histories; i++) run_history(test_first_seed() + i, 600);
}

/* Each checkpoint writes a row of its own, after which what is in memory is as good as it was. */
static void test_a_checkpoint_is_no_foreign_write(void **state) {
  struct fixture f;
  (void)state;
  fixture_init(&f);
  assert_int_equal(fixture_open(&f, ""), FF_OK);
  struct sqlite_store *s = sqlite_store_of(f.store);
  s->hard_frames = 1;
  for (uint32_t i = 1; i <= 3; i++) {
    fixture_insert(&f, RECORD_KIND_execution, fixture_execution(&f, i, 1000));
    assert_int_equal(sqlite_flush(s, &f.error), FF_OK);
    assert_false(atomic_load(&s->recent->doubted));
  }
  char count[20];
  fixture_sql(&f, "INSERT INTO meta VALUES('mine',1)", count, sizeof count);
  fixture_insert(&f, RECORD_KIND_execution, fixture_execution(&f, 4, 1000));
  assert_int_equal(sqlite_flush(s, &f.error), FF_OK);
  assert_true(atomic_load(&s->recent->doubted));
  fixture_fini(&f);
}

static uint32_t count_listed_lines(struct fixture *f, const struct execution *x) {
  struct ready_listing listing = {.lanes = {&x->lane_id, 1}};
  struct record_scan scan = {
      .index = INDEX_execution_ready, .from = x, .limit = 1, .listing = &listing};
  int64_t now;
  assert_int_equal(
      f->store->vtable->fetch(f->writer, &f->arena, NULL, 0, &scan, 1, &now, &f->error), FF_OK);
  return listing.count;
}

/* A line is listed twice if both the tables and the memory are read. */
static void test_a_listing_reads_the_tables_only_after_an_eviction(void **state) {
  struct fixture f;
  (void)state;
  fixture_init(&f);
  assert_int_equal(fixture_open(&f, ""), FF_OK);
  struct sqlite_store *s = sqlite_store_of(f.store);
  const struct execution *x = fixture_execution(&f, 1, 1000);
  assert_int_equal(count_listed_lines(&f, x), 0);
  fixture_insert(&f, RECORD_KIND_execution, x);
  assert_int_equal(sqlite_flush(s, &f.error), FF_OK);
  assert_int_equal(count_listed_lines(&f, x), 1);
  sqlite_recent_evict(s->recent, 0, 10);
  assert_null(sqlite_recent_find(s->recent, RECORD_KIND_execution, x));
  assert_int_equal(count_listed_lines(&f, x), 1);
  fixture_rest(&f);
  assert_int_equal(count_listed_lines(&f, x), 1);
  fixture_fini(&f);
}

/* Updates more runs than one part of a flush holds. `sql` changes the table just before that flush. */
static void check_bulk_update(const char *sql, const char *first_row) {
  enum { RUNS = 300 };
  struct fixture f;
  struct record_write writes[RUNS];
  enum ff_rc rc;
  char answer[20];
  fixture_init(&f);
  assert_int_equal(fixture_open(&f, "?synchronous=off"), FF_OK);
  struct sqlite_store *s = sqlite_store_of(f.store);
  s->flush_ms = 60000;
  for (uint32_t i = 0; i < RUNS; i++) {
    struct execution *x = fixture_execution(&f, i, 1000 + i);
    fixture_insert(&f, RECORD_KIND_execution, x);
    x->head.version = 2;
    x->priority = (int32_t)(i % 5);
    if (i % 3) x->held_reason = x->claim_request_id = arena_printf(&f.arena, "%u", i);
    writes[i] = (struct record_write){RECORD_UPDATE, RECORD_KIND_execution, x, 1};
  }
  assert_int_equal(sqlite_flush(s, &f.error), FF_OK);
  assert_int_equal(fixture_apply(&f, writes, RUNS, NULL, 0, &rc), STORE_APPLIED);
  struct fixture shell = f;
  shell.writer = NULL; /* so that fixture_sql doesn't flush first */
  fixture_sql(&shell, sql, answer, sizeof answer);
  fixture_sql(&f, "SELECT min(row) FROM execution", answer, sizeof answer);
  if (first_row) assert_string_equal(answer, first_row);
  for (uint32_t i = 0; i < RUNS; i++) {
    const struct execution *x = fixture_get(&f, RECORD_KIND_execution, writes[i].record);
    assert_true(x && x->head.version == 2);
    assert_true(record_equal(RECORD_KIND_execution, x, writes[i].record));
  }
  fixture_sql(&f, "PRAGMA integrity_check", answer, sizeof answer);
  assert_string_equal(answer, "ok");
  fixture_fini(&f);
}

static void test_bulk_updates_survive_foreign_writes(void **state) {
  (void)state;
  check_bulk_update("SELECT 1", "1"); /* the rows are updated in place */
  check_bulk_update("DELETE FROM execution WHERE row=270", NULL);
  check_bulk_update("UPDATE execution SET version=7,payload=x'00' WHERE row=9", NULL);
}

static int delay_commit(void *user) {
  (void)user;
  usleep(300000);
  return 0;
}

static void test_a_slow_flush_extends_a_readers_wait(void **state) {
  struct fixture f;
  struct sqlite_owner_wait wait = {.timeout_ms = 1};
  char lock[256];
  (void)state;
  fixture_init(&f);
  assert_int_equal(fixture_open(&f, ""), FF_OK);
  struct sqlite_store *s = sqlite_store_of(f.store);
  snprintf(lock, sizeof lock, "%s.lock", f.path);
  assert_int_equal(utime(lock, &(struct utimbuf){1, 1}), 0);
  assert_true(sqlite_keep_waiting(s, &wait));
  assert_false(sqlite_keep_waiting(s, &wait));
  sqlite3_commit_hook(s->db, delay_commit, NULL);
  fixture_insert(&f, RECORD_KIND_execution, fixture_execution(&f, 1, 1000));
  assert_int_equal(sqlite_flush(s, &f.error), FF_OK);
  assert_true(sqlite_keep_waiting(s, &wait));
  fixture_fini(&f);
}

int main(void) {
  if (access("/dev/shm", W_OK) == 0) setenv("TMPDIR", "/dev/shm", 0);
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_it_answers_as_if_all_were_in_memory),
      cmocka_unit_test(test_a_checkpoint_is_no_foreign_write),
      cmocka_unit_test(test_a_listing_reads_the_tables_only_after_an_eviction),
      cmocka_unit_test(test_bulk_updates_survive_foreign_writes),
      cmocka_unit_test(test_a_slow_flush_extends_a_readers_wait),
  };
  return cmocka_run_group_tests_name("sqlite behind", tests, NULL, NULL);
}
