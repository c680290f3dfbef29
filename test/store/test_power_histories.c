/*
 * A power loss keeps every acknowledged write of a random history (power_history.h). That includes losses during and
 * just after a recovery, a schema upgrade, an erasure, a compaction, a backup and a restore.
 *
 * usage: test_power_histories [CASE]; FF_SEED sets the first seed, and FF_SOAK=1 runs more seeds.
 */
#include "test/store/power_history.h"

#include "flowfabric/flowfabric.h"
#include "test/lib/seed.h"

#include <glob.h>
#include <spawn.h>
#include <sys/wait.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { SOAK_FACTOR = 4, BOOTS = 3 };

extern char **environ;

static void run_seeds(void (*check)(uint64_t seed), uint64_t count) {
  if (getenv("FF_SOAK")) count *= SOAK_FACTOR;
  power_totals = (struct power_totals){0};
  vfs_fault_bypass(false);
  for (uint64_t i = 0; i < count; i++) check(test_first_seed() + i);
  print_message("%llu seeds, %u cuts\n", (unsigned long long)count, power_totals.cuts);
}

static void check_workload(uint64_t seed) {
  struct power_history h;
  power_history_init(&h, seed);
  for (uint64_t boot = 0; boot < BOOTS; boot++) {
    power_start_recording(&h);
    power_boot(&h);
    if (boot == seed % 5) power_wrap_log(&h);
    power_run_steps(&h, 10 + power_draw(&h.random, 40));
    power_check_cuts(&h);
  }
  fixture_fini(&h.disk);
}

static void test_workloads(void **state) {
  (void)state;
  run_seeds(check_workload, 4);
  assert_true(power_totals.evictions && power_totals.idle_periods && power_totals.wraps);
}

static void test_concurrent_callers(void **state) {
  (void)state;
  run_seeds(power_check_concurrent_callers, 3);
}

/* ---- upgrades ---- */

static glob_t released_stores;

static void check_upgrade(uint64_t seed) {
  struct power_history h;
  pid_t tar;
  int status;
  power_history_init(&h, seed);
  char *archive = released_stores.gl_pathv[seed % released_stores.gl_pathc];
  char *command[] = {"tar",
                     "-xzf",
                     archive,
                     "-C",
                     h.disk.directory,
                     "--wildcards",
                     "--transform=s,.*store.db,test.db,",
                     "*store.db*",
                     NULL};
  assert_int_equal(posix_spawnp(&tar, "tar", NULL, NULL, command, environ), 0);
  assert_int_equal(waitpid(tar, &status, 0), tar);
  assert_int_equal(status, 0);
  power_start_recording(&h);
  power_boot(&h);
  assert_true(h.commits[0].digest);
  power_run_steps(&h, 3);
  power_check_cuts(&h);
  fixture_fini(&h.disk);
}

static void test_upgrades(void **state) {
  (void)state;
  char pattern[1024];
  const char *source = getenv("SOURCE_DIR");
  snprintf(pattern, sizeof pattern, "%s/test/released/*/{store,crashed}.tar.gz",
           source ? source : ".");
  assert_int_equal(glob(pattern, GLOB_BRACE, NULL, &released_stores), 0);
  run_seeds(check_upgrade, released_stores.gl_pathc);
  globfree(&released_stores);
}

/* ---- backups and restores ---- */

/* A backup is synced and named outside SQLite's VFS, so the linker redirects those two calls. */
static struct published_backup {
  char temporary_name[64];
  uint64_t named_at;
  bool is_name_synced;
} published;

int __real_link(const char *from, const char *to);
int __wrap_link(const char *from, const char *to);
int __wrap_fsync(int fd);

int __wrap_link(const char *from, const char *to) {
  published = (struct published_backup){.named_at = vfs_power_now()};
  snprintf(published.temporary_name, sizeof published.temporary_name, "%s", strrchr(from, '/') + 1);
  return __real_link(from, to);
}

int __wrap_fsync(int fd) {
  char descriptor[32], path[256] = "";
  struct stat st;
  snprintf(descriptor, sizeof descriptor, "/proc/self/fd/%d", fd);
  if (fstat(fd, &st) != 0 || readlink(descriptor, path, sizeof path - 1) < 0) return -1;
  if (S_ISDIR(st.st_mode)) published.is_name_synced = true;
  else vfs_power_note_sync(path);
  return 0;
}

/* The backup must be complete from the moment at which its name can reach the disk. */
static void check_published_backup(struct power_history *h, uint64_t digest) {
  struct fixture image;
  assert_true(published.is_name_synced);
  fixture_init(&image);
  vfs_power_image(published.named_at, VFS_LOSS_ALL, 0, image.directory);
  snprintf(image.path, sizeof image.path, "%s/%s", image.directory, published.temporary_name);
  vfs_fault_bypass(true);
  power_recover_image(&image, false, "the backup");
  assert_int_equal(power_digest(h, image.reader), digest);
  fixture_fini(&image);
  vfs_fault_bypass(false);
}

/* Returns the digest of the backup's records. */
static uint64_t check_backup(struct power_history *h, const char *file, bool is_portable) {
  struct ff_transfer_options options = FF_TRANSFER_OPTIONS_INIT;
  char url[256];
  options.portable = is_portable;
  power_start_recording(h);
  power_boot(h);
  power_run_steps(h, 15);
  uint64_t started = vfs_power_now(), digest = power_digest(h, h->model_reader);
  if (is_portable) fixture_close(&h->disk);
  else if (!h->flushes_in_background) fixture_rest(&h->disk);
  power_url(h, url);
  POWER_MUST(h, ff_backup(url, file, &options, NULL, &h->error));
  power_plan_cuts(h, started, 2);
  power_check_cuts(h);
  if (!is_portable) check_published_backup(h, digest);
  return digest;
}

static void check_backup_and_restore(uint64_t seed) {
  struct power_history h;
  struct fixture folder;
  const char *file = folder.path;
  char url[256];
  power_history_init(&h, seed);
  fixture_init(&folder);
  snprintf(folder.path, sizeof folder.path, "%s/backup", folder.directory);
  uint64_t digest = check_backup(&h, file, seed % 5 == 3);
  if (seed % 5 < 2) { /* like the backups of earlier releases, this file opens without a write */
    vfs_fault_bypass(true);
    assert_int_equal(fixture_open(&folder, ""), FF_OK);
    fixture_close(&folder);
    vfs_fault_bypass(false);
  }
  fixture_fini(&h.disk);
  fixture_init(&h.disk);
  power_url(&h, url);
  power_start_recording(&h);
  POWER_MUST(&h, ff_restore(file, url, NULL, NULL, &h.error));
  h.restored_at = vfs_power_now();
  power_plan_cuts(&h, h.booted_at, 6);
  power_boot(&h);
  assert_int_equal(h.commits[0].digest, digest);
  power_run_steps(&h, 3);
  power_check_cuts(&h);
  fixture_fini(&h.disk);
  fixture_fini(&folder);
}

static void test_backups_and_restores(void **state) {
  (void)state;
  run_seeds(check_backup_and_restore, 3);
}

int main(int argc, char **argv) {
  if (argc > 1) cmocka_set_test_filter(argv[1]);
  if (access("/dev/shm", W_OK) == 0) setenv("TMPDIR", "/dev/shm", 0);
  sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0); /* for speed, as in ff and ff-server */
  vfs_fault_install();
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_workloads), cmocka_unit_test(test_concurrent_callers),
      cmocka_unit_test(test_upgrades), cmocka_unit_test(test_backups_and_restores)};
  return cmocka_run_group_tests_name("power histories", tests, NULL, NULL);
}
