/*
 * The redo log: what append acknowledged is replayed, in order and once, whatever happens to the
 * process, the power and the disk; what cannot be the work of a crash is reported.
 *
 * Only FF_SOAK=1 tries every cut point.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "store/sqlite/redo.h"
#include "test/lib/sqlite_fixture.h"
#include "test/lib/vfs_fault.h"

#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define MIB ((size_t)1 << 20)

/* A log and what it must hold: the entries (released, last]. */
struct world {
  struct fixture f;
  struct redo *log;
  uint64_t released, last, seen;
  size_t (*length)(uint64_t sequence);
  struct buffer bytes;
};

static bool smoke(void) {
  return getenv("FF_SOAK") == NULL;
}

static size_t length_small(uint64_t sequence) {
  return hash_mix64(sequence) % 9000;
}
static size_t length_third(uint64_t sequence) {
  return MIB / 3 + hash_mix64(sequence) % 9000;
}

/* Every entry has bytes of its own. */
static struct ff_bytes content(struct world *w, uint64_t sequence) {
  size_t len = w->length(sequence);
  uint64_t words[512];
  buffer_clear(&w->bytes);
  while (w->bytes.len < len) {
    words[0] = hash_mix64(sequence + w->bytes.len);
    for (unsigned i = 1; i < 512; i++) words[i] = words[i - 1] * 5 + 1;
    size_t left = len - w->bytes.len;
    buffer_append(&w->bytes, words, left < sizeof words ? left : sizeof words);
  }
  return (struct ff_bytes){(const uint8_t *)w->bytes.ptr, len};
}

static enum ff_rc see(void *user, uint64_t sequence, struct ff_bytes entry, struct ff_error *e) {
  struct world *w = user;
  (void)e;
  if (sequence != ++w->seen)
    fail_msg("entry %llu comes as %llu", (unsigned long long)w->seen, (unsigned long long)sequence);
  struct ff_bytes expected = content(w, sequence);
  assert_int_equal(entry.len, expected.len);
  if (entry.len) assert_memory_equal(entry.ptr, expected.ptr, entry.len);
  return FF_OK;
}

static void world_init(struct world *w, size_t (*length)(uint64_t)) {
  *w = (struct world){.length = length};
  fixture_init(&w->f);
  buffer_init(&w->bytes);
  int fd = open(w->f.path, O_CREAT | O_WRONLY | O_CLOEXEC, 0600);
  assert_true(fd >= 0);
  close(fd);
}

static void world_fini(struct world *w) {
  redo_close(w->log);
  buffer_fini(&w->bytes);
  fixture_fini(&w->f);
}

static enum ff_rc start(struct world *w, bool sync) {
  redo_close(w->log);
  w->log = NULL;
  enum ff_rc rc = redo_open(NULL, w->f.path, sync, &w->log, &w->f.error);
  if (rc) return rc;
  w->seen = w->released;
  rc = redo_replay(w->log, w->released, &(struct redo_reader){see, w}, &w->f.error);
  if (!rc) return FF_OK;
  redo_close(w->log);
  w->log = NULL;
  return rc;
}

/* Opens again and finds exactly what must be there. */
static void restart(struct world *w) {
  if (start(w, true)) fail_msg("replay: %s", w->f.error.detail);
  assert_int_equal(w->seen, w->last);
}

static enum ff_rc append(struct world *w) {
  uint64_t sequence = 0;
  enum ff_rc rc = redo_append(w->log, content(w, w->last + 1), &sequence, &w->f.error);
  if (rc) return rc;
  assert_int_equal(sequence, w->last + 1);
  w->last = sequence;
  return FF_OK;
}

static void append_many(struct world *w, unsigned n) {
  while (n--) assert_int_equal(append(w), FF_OK);
}

static void release(struct world *w, uint64_t sequence) {
  w->released = sequence;
  redo_release(w->log, sequence);
}

static size_t file_bytes(const struct world *w, unsigned i) {
  char path[256];
  struct stat st;
  snprintf(path, sizeof path, "%s-redo%u", w->f.path, i);
  assert_int_equal(stat(path, &st), 0);
  assert_int_equal(st.st_mode & 0777, 0600);
  return (size_t)st.st_size;
}

/* ---- on a healthy disk ---- */

static size_t length_edges(uint64_t sequence) {
  static const size_t lengths[] = {0,      1,      7,      8,       31,          32,
                                   4039,   4040,   4041,   8136,    126919,      126920,
                                   126921, 126922, 126976, MIB - 1, 3 * MIB + 5, 30 * MIB};
  return lengths[sequence % ARRAY_LEN(lengths)];
}

static void test_every_size_comes_back(void **state) {
  (void)state;
  struct world w;
  world_init(&w, length_edges);
  restart(&w);
  for (unsigned i = 0; i < 33; i++) {
    append_many(&w, 1);
    if (i % 5 == 0) restart(&w);
    if (i % 7 == 0) release(&w, w.last - i % 3);
  }
  restart(&w);
  world_fini(&w);
}

static void test_space_is_used_again(void **state) {
  (void)state;
  struct world w;
  world_init(&w, length_small);
  restart(&w);
  for (unsigned i = 0; i < 4000; i++) {
    append_many(&w, 1);
    if (w.last > w.released + 40) release(&w, w.last - hash_mix64(i) % 40);
    if (hash_mix64(i) % 97 == 0) restart(&w);
  }
  assert_true(file_bytes(&w, 0) + file_bytes(&w, 1) <= 6 * MIB);
  assert_true(redo_size(w.log) > 0 && redo_size(w.log) < 41 * 3 * 4096);
  release(&w, w.last);
  assert_int_equal(redo_size(w.log), 0);
  restart(&w);
  append_many(&w, 3);
  restart(&w);
  world_fini(&w);
}

static void test_files_shrink_after_a_burst(void **state) {
  (void)state;
  struct world w;
  world_init(&w, length_third);
  restart(&w);
  append_many(&w, 120);
  assert_true(file_bytes(&w, 0) + file_bytes(&w, 1) >= 40 * MIB);
  release(&w, w.last);
  append_many(&w, 1);
  assert_true(file_bytes(&w, 0) + file_bytes(&w, 1) <= 3 * MIB);
  restart(&w);
  world_fini(&w);
}

static void test_a_higher_start_ignores_what_is_there(void **state) {
  (void)state;
  struct world w;
  world_init(&w, length_small);
  restart(&w);
  append_many(&w, 20);
  w.released = w.last = 5000;
  restart(&w);
  append_many(&w, 3);
  assert_int_equal(w.last, 5003);
  restart(&w);
  world_fini(&w);
}

/* ---- while another thread releases ---- */

struct releasing {
  struct redo *log;
  _Atomic uint64_t appended, released;
};

static void *release_all(void *user) {
  struct releasing *r = user;
  for (uint64_t done = 0; done < 3000;) {
    uint64_t last = atomic_load(&r->appended);
    if (last == done) continue;
    redo_release(r->log, last);
    atomic_store(&r->released, last);
    (void)redo_size(r->log);
    done = last;
  }
  return NULL;
}

static void test_release_beside_append(void **state) {
  (void)state;
  struct world w;
  world_init(&w, length_small);
  assert_int_equal(start(&w, false), FF_OK);
  struct releasing r = {.log = w.log};
  pthread_t thread;
  assert_int_equal(pthread_create(&thread, NULL, release_all, &r), 0);
  while (w.last < 3000) {
    append_many(&w, 1);
    atomic_store(&r.appended, w.last);
  }
  pthread_join(thread, NULL);
  assert_int_equal(redo_size(w.log), 0);
  w.released = w.last;
  append_many(&w, 10);
  restart(&w);
  world_fini(&w);
}

/* ---- damage ---- */

static void damage(const struct world *w, unsigned file, size_t at) {
  char path[256], byte;
  snprintf(path, sizeof path, "%s-redo%u", w->f.path, file);
  int fd = open(path, O_RDWR | O_CLOEXEC);
  assert_true(fd >= 0);
  assert_int_equal(pread(fd, &byte, 1, (off_t)at), 1);
  byte ^= 0x10;
  assert_int_equal(pwrite(fd, &byte, 1, (off_t)at), 1);
  close(fd);
}

static size_t length_page(uint64_t sequence) {
  (void)sequence;
  return 4000;
}

static void test_damage_is_told_from_a_crash(void **state) {
  (void)state;
  for (unsigned page = 0; page < 6; page++) {
    for (unsigned in_page = 0; in_page < 4096; in_page += 1000) {
      struct world w;
      world_init(&w, length_page);
      restart(&w);
      append_many(&w, 6);
      redo_close(w.log);
      w.log = NULL;
      damage(&w, 0, page * 4096u + in_page);
      if (page < 5) {
        assert_int_equal(start(&w, true), FF_VALIDATION);
        assert_int_equal(w.f.error.code, FF_CODE_corruption);
        assert_int_equal(w.seen, 0);
      } else { /* what a crash does */
        w.last = 5;
        restart(&w);
        append_many(&w, 2);
        restart(&w);
      }
      world_fini(&w);
    }
  }
}

static void test_an_older_database_is_refused(void **state) {
  (void)state;
  struct world w;
  world_init(&w, length_third);
  restart(&w);
  append_many(&w, 4);
  release(&w, 4);
  append_many(&w, 8);
  release(&w, 12);
  append_many(&w, 1);
  w.released = 2;
  assert_int_equal(start(&w, true), FF_VALIDATION);
  assert_int_equal(w.f.error.code, FF_CODE_corruption);
  world_fini(&w);
}

/* ---- power loss ---- */

enum { STEPS = 30, LAG = 3 };

struct run {
  uint64_t started[STEPS + 1], done[STEPS + 1]; /* by sequence */
};

/* Appends up to STEPS entries, releasing as it goes, reopening once; stops at the first failure. */
static enum ff_rc run_steps(struct world *w, struct run *run) {
  while (w->last < STEPS) {
    uint64_t sequence = w->last + 1;
    run->started[sequence] = vfs_power_now();
    TRY(append(w));
    run->done[sequence] = vfs_power_now();
    if (sequence % 2 && sequence > LAG) release(w, sequence - LAG);
    if (sequence != STEPS / 2) continue;
    TRY(start(w, true));
    assert_int_equal(w->seen, w->last);
  }
  return FF_OK;
}

/* What the tables had taken when the entry was begun: a cut there finds as much released. */
static uint64_t released_at(uint64_t sequence) {
  uint64_t before = sequence - 1;
  if (before % 2 == 0 && before) before--;
  return before > LAG ? before - LAG : 0;
}

static void check_cut(struct world *image, const struct run *run, uint64_t cut, enum vfs_loss loss,
                      uint64_t seed) {
  uint64_t done = 0, begun = 0;
  while (done < STEPS && run->done[done + 1] <= cut) done++;
  while (begun < STEPS && run->started[begun + 1] < cut) begun++;
  vfs_power_image(cut, loss, seed, image->f.directory);
  vfs_fault_bypass(true); /* images are read with the system's VFS */
  image->released = released_at(done + 1);
  if (start(image, false))
    fail_msg("cut %llu loss %d seed %llu: %s", (unsigned long long)cut, (int)loss,
             (unsigned long long)seed, image->f.error.detail);
  if (image->seen < done || image->seen > (begun > done ? begun : done))
    fail_msg("cut %llu loss %d seed %llu: %llu entries, acknowledged %llu, begun %llu",
             (unsigned long long)cut, (int)loss, (unsigned long long)seed,
             (unsigned long long)image->seen, (unsigned long long)done, (unsigned long long)begun);
  image->last = image->seen;
  append_many(image, 2);
  restart(image);
  redo_close(image->log);
  image->log = NULL;
  vfs_fault_bypass(false);
}

static void test_every_cut_keeps_what_was_acknowledged(void **state) {
  (void)state;
  struct world w, image;
  struct run run = {{0}, {0}};
  world_init(&w, length_third);
  world_init(&image, length_third);
  vfs_fault_install();
  vfs_power_record();
  restart(&w);
  assert_int_equal(run_steps(&w, &run), FF_OK);
  uint64_t end = vfs_power_now(), step = smoke() ? 1 + end / 25 : 1, images = 0;
  for (uint64_t cut = 0; cut <= end; cut += step)
    for (int loss = 0; loss < VFS_LOSS_COUNT; loss++)
      for (uint64_t seed = 1; seed <= (loss < VFS_LOSS_TORN || smoke() ? 1 : 4); seed++, images++)
        check_cut(&image, &run, cut, (enum vfs_loss)loss, seed * 1000003 + cut);
  print_message("power loss: %llu operations, %llu images\n", (unsigned long long)end,
                (unsigned long long)images);
  redo_close(w.log);
  w.log = NULL;
  vfs_fault_remove();
  world_fini(&image);
  world_fini(&w);
}

/* ---- failing operations ---- */

/* Fails the nth operation, opens again on a healthy disk and goes on; then cuts the power at points
 * of that second life. */
static bool run_with_fault(enum vfs_op op, uint64_t nth, bool forever, int code) {
  struct world w, image;
  struct run run = {{0}, {0}};
  world_init(&w, length_third);
  world_init(&image, length_third);
  vfs_fault_reset();
  vfs_power_record();
  restart(&w);
  vfs_fault_fail(op, nth, forever, code);
  enum ff_rc rc = run_steps(&w, &run);
  bool hit = vfs_fault_hit();
  assert_int_equal(rc != FF_OK, hit);
  if (hit)
    assert_int_equal(w.f.error.code,
                     code == SQLITE_FULL ? FF_CODE_store_full : FF_CODE_transport);
  vfs_fault_disarm();
  /* Without room nothing was begun, and it goes on; else nothing is taken any more. */
  if (hit && w.log) assert_int_equal(append(&w) == FF_OK, redo_usable(w.log));
  uint64_t reopened = vfs_power_now();
  assert_int_equal(start(&w, true), FF_OK);
  assert_in_range(w.seen, w.last, w.last + 1);
  w.last = w.seen;
  if (w.last && !run.done[w.last]) run.done[w.last] = vfs_power_now();
  if (run_steps(&w, &run)) fail_msg("%s", w.f.error.detail);
  uint64_t end = vfs_power_now(), step = 1 + (end - reopened) / (smoke() ? 4 : 12);
  for (uint64_t cut = end; hit && cut > reopened + step; cut -= step)
    check_cut(&image, &run, cut, cut % 2 ? VFS_LOSS_ALL : VFS_LOSS_TORN, nth);
  redo_close(w.log);
  w.log = NULL;
  world_fini(&image);
  world_fini(&w);
  return hit;
}

static void sweep(enum vfs_op op, bool forever, int code) {
  uint64_t nth = 1, step = !smoke() ? 1 : op == VFS_SYNC ? 9 : 37;
  while (run_with_fault(op, nth, forever, code)) nth += step;
  assert_true(nth > 3 * step);
}

static void test_failing_syncs_and_writes(void **state) {
  (void)state;
  vfs_fault_install();
  sweep(VFS_SYNC, false, SQLITE_IOERR_FSYNC);
  sweep(VFS_SYNC, true, SQLITE_IOERR_FSYNC);
  sweep(VFS_WRITE, false, SQLITE_IOERR_WRITE);
  sweep(VFS_WRITE, true, SQLITE_FULL);
  vfs_fault_remove();
}

int main(void) {
  /* Syncs are simulated here; in memory the images cost nothing but time. */
  if (access("/dev/shm", W_OK) == 0) setenv("TMPDIR", "/dev/shm", 0);
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_every_size_comes_back),
      cmocka_unit_test(test_space_is_used_again),
      cmocka_unit_test(test_files_shrink_after_a_burst),
      cmocka_unit_test(test_a_higher_start_ignores_what_is_there),
      cmocka_unit_test(test_release_beside_append),
      cmocka_unit_test(test_damage_is_told_from_a_crash),
      cmocka_unit_test(test_an_older_database_is_refused),
      cmocka_unit_test(test_every_cut_keeps_what_was_acknowledged),
      cmocka_unit_test(test_failing_syncs_and_writes),
  };
  return cmocka_run_group_tests_name("redo log", tests, NULL, NULL);
}
