/*
 * No call that takes a file name may read, replace or open a file of a store in use, under any name. The store must
 * keep its locks.
 */
#define _GNU_SOURCE /* F_OFD_GETLK */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "flowfabric/flowfabric.h"

static char folder[] = "file-use-XXXXXX";
static struct ff_error error;
static struct ff_engine *engine;
static struct ff_id id;
static int database, shared_index; /* our own descriptors, closed after the store */

/* Every name by which a user could refer to the open store, deliberately or not. */
static const char *const names[] = {"s.db",       "hard",         "soft",      "s.db-shm",
                                    "linked-shm", "s.db-wal",     "hard-redo", "s.db-redo0",
                                    "s.db.lock",  "s.db-journal", "s.db-redo1"};
#define DATABASE 3    /* the first names refer to the database */
#define WITH_LOCKS 5  /* the first names refer to files with locks */

static void open_store(void) {
  struct ff_submit_args args = FF_ARGS(submit);
  struct ff_submit_result result;
  if (ff_open("sqlite:s.db", NULL, &engine, &error)) fail_msg("%s", error.detail);
  args.lane_id = ff_text("default");
  args.execution_kind = ff_text("k");
  if (ff_submit(engine, &args, &result, &error)) fail_msg("%s", error.detail);
  id = result.execution_id;
  ff_clear(&result);
}

static int setup(void **state) {
  (void)state;
  if (!mkdtemp(folder) || chdir(folder)) return -1;
  open_store();
  database = open("s.db", O_RDWR);
  shared_index = open("s.db-shm", O_RDWR);
  if (link("s.db", "hard") || symlink("s.db", "soft") || link("s.db-shm", "linked-shm") ||
      link("s.db-redo0", "hard-redo"))
    return -1;
  return database < 0 || shared_index < 0;
}

static int teardown(void **state) {
  (void)state;
  ff_close(engine);
  close(database);
  close(shared_index);
  DIR *all = opendir(".");
  for (struct dirent *entry; all && (entry = readdir(all));) unlink(entry->d_name);
  closedir(all);
  return chdir("..") || rmdir(folder);
}

static bool locked(int fd) {
  struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
  assert_int_equal(fcntl(fd, F_OFD_GETLK, &lock), 0);
  return lock.l_type != F_UNLCK;
}

static ino_t inode(const char *path) {
  struct stat st;
  return lstat(path, &st) ? 0 : st.st_ino;
}

static void check_refused(enum ff_rc rc, const char *what, const char *name, ino_t before) {
  if (rc == FF_OK) fail_msg("%s took %s", what, name);
  if (!locked(database) || !locked(shared_index)) fail_msg("%s of %s: lock lost", what, name);
  if (inode(name) != before) fail_msg("%s replaced %s", what, name);
}

static void test_reading(void **state) {
  (void)state;
  for (size_t i = 0; i < WITH_LOCKS; i++) {
    ino_t was = inode(names[i]);
    check_refused(ff_restore(names[i], "sqlite:other.db", NULL, NULL, &error), "restore", names[i],
                  was);
    check_refused(ff_import(names[i], "sqlite:other.db", NULL, NULL, &error), "import", names[i],
                  was);
  }
  assert_int_equal(ff_check_file("s.db", false, &error), error.rc);
  assert_int_equal(error.code, FF_CODE_config);
  assert_int_equal(ff_check_file("other.db", false, &error), FF_OK);
}

static void test_writing(void **state) {
  struct ff_transfer_options options = FF_TRANSFER_OPTIONS_INIT;
  (void)state;
  options.force = true;
  for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
    ino_t was = inode(names[i]);
    check_refused(ff_backup("sqlite:s.db", names[i], &options, NULL, &error), "backup", names[i],
                  was);
    assert_int_equal(error.code, FF_CODE_config);
    check_refused(ff_check_file(names[i], true, &error), "check", names[i], was);
    if (i >= DATABASE) continue;
    check_refused(ff_export("sqlite:s.db", id.text, names[i], &options, NULL, &error), "export",
                  names[i], was);
    assert_int_equal(error.code, FF_CODE_config);
  }
  assert_int_equal(ff_backup("sqlite:s.db", "copy.db", &options, NULL, &error), FF_OK);
  assert_int_equal(ff_backup("sqlite:s.db", "copy.db", &options, NULL, &error), FF_OK);
}

/* Opening the database by another name would give it a second log. */
static void test_other_name(void **state) {
  struct ff_engine *second;
  (void)state;
  check_refused(ff_open("sqlite:hard", NULL, &second, &error), "open", "hard", inode("hard"));
  assert_int_equal(error.code, FF_CODE_store_busy);
  check_refused(ff_open("sqlite:hard?mode=ro", NULL, &second, &error), "open", "hard",
                inode("hard"));
  assert_int_equal(ff_open("sqlite:soft", NULL, &second, &error), FF_OK);
  ff_close(second);
  assert_int_equal(ff_open("sqlite:s.db?mode=ro", NULL, &second, &error), FF_OK);
  ff_close(second);
  assert_true(locked(database));
}

/* Side files left by a dead owner must not become part of a new file with the same name. */
static void test_left(void **state) {
  struct ff_transfer_options options = FF_TRANSFER_OPTIONS_INIT;
  (void)state;
  assert_int_equal(link("s.db-redo0", "dead.db-redo0"), 0);
  assert_int_not_equal(ff_backup("sqlite:s.db", "dead.db", &options, NULL, &error), FF_OK);
  assert_non_null(strstr(error.detail, "dead.db-redo0"));
  assert_int_equal(inode("dead.db"), 0);
}

/* ---- a process that names its own store, and is killed ---- */

#define VICTIM "sqlite:victim.db"
enum { BEFORE = 100, AFTER = 400, LINES = 4000 };

/* Prints the ID of each acknowledged run until it is killed. */
static int be_victim(void) {
  static char payload[65536];
  struct ff_submit_args args = FF_ARGS(submit);
  struct ff_submit_result result;
  args.lane_id = ff_text("default");
  args.input_payload = (struct ff_bytes){payload, sizeof payload};
  if (ff_open(VICTIM, NULL, &engine, &error)) return 2;
  for (int n = 0; ff_submit(engine, &args, &result, &error) == FF_OK; n++) {
    printf("%s\n", result.execution_id.text);
    fflush(stdout);
    ff_clear(&result);
    if (n != BEFORE) continue;
    if (ff_restore("victim.db", "sqlite:other.db", NULL, NULL, &error) == FF_OK) return 3;
    if (ff_import("victim.db", "sqlite:other.db", NULL, NULL, &error) == FF_OK) return 4;
  }
  return 5;
}

/* The last connection that closes a database removes its log: it must see that it is not the last. */
static void read_as_others_do(void) {
  sqlite3 *db;
  assert_int_equal(sqlite3_open("victim.db", &db), SQLITE_OK);
  sqlite3_busy_timeout(db, 10000);
  assert_int_equal(sqlite3_exec(db, "SELECT count(*) FROM execution", NULL, NULL, NULL), SQLITE_OK);
  assert_int_equal(sqlite3_close(db), SQLITE_OK);
}

static pid_t start_victim(FILE **told) {
  int ends[2];
  assert_int_equal(pipe(ends), 0);
  pid_t child = fork();
  if (child == 0) {
    dup2(ends[1], STDOUT_FILENO);
    close(ends[0]);
    close(ends[1]);
    execl("/proc/self/exe", "victim", "victim", (char *)NULL);
    _exit(9);
  }
  close(ends[1]);
  *told = fdopen(ends[0], "r");
  return child;
}

static void assert_there(struct ff_engine *e, char *line) {
  struct ff_read_execution_state_result found;
  line[strcspn(line, "\n")] = '\0';
  assert_int_equal(
      ff_read_execution_state(e, FF_WITH(read_execution_state, .execution_id = ff_text(line)),
                              &found, &error),
      FF_OK);
  if (found.outcome == FF_outcome_none) fail_msg("%s was acknowledged, and is gone", line);
  ff_clear(&found);
}

static void test_killed(void **state) {
  static char lines[LINES][64];
  size_t count = 0;
  struct ff_engine *after;
  FILE *told;
  (void)state;
  pid_t child = start_victim(&told);
  while (count < LINES && fgets(lines[count], sizeof lines[0], told)) {
    count++;
    if (count == BEFORE + 50 || count == AFTER) read_as_others_do();
    if (count == AFTER) kill(child, SIGKILL); /* its earlier output is still read */
  }
  fclose(told);
  assert_int_equal(waitpid(child, NULL, 0), child);
  assert_in_range(count, AFTER, LINES - 1);
  if (ff_open(VICTIM, NULL, &after, &error)) fail_msg("%s", error.detail);
  for (size_t i = 0; i < count; i++) assert_there(after, lines[i]);
  ff_close(after);
}

int main(int argc, char **argv) {
  if (argc == 2 && strcmp(argv[1], "victim") == 0) return be_victim();
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_reading),    cmocka_unit_test(test_writing),
      cmocka_unit_test(test_other_name), cmocka_unit_test(test_left),
      cmocka_unit_test(test_killed),
  };
  return cmocka_run_group_tests_name("file_use", tests, setup, teardown);
}
