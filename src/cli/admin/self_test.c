/*
 * See self_test.h. A second process owns the store. This one submits runs through it, makes it exit without closing
 * the store, and then looks for those runs.
 */
#include "self_test.h"

#include "cli/args.h"
#include "cli/connect/store.h"

#include "base/os/file.h"
#include "base/os/process.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define OWNER_VARIABLE "FF_SELF_TEST_DIRECTORY"
enum { RUNS = 20, SYNCS = 10, PATH_SIZE = 4200, UNLOCK_WAIT_MS = 10000, UNLOCK_POLL_MS = 10 };

struct self_test {
  char directory[PATH_SIZE - 300];
  self_test_report *report;
  void *user;
  struct ff_id runs[RUNS];
  int submitted;
};

static bool CLI_PRINTF(4, 5)
    conclude(struct self_test *t, const char *check, bool passed, const char *format, ...) {
  char detail[PATH_SIZE + 600];
  va_list values;
  va_start(values, format);
  vsnprintf(detail, sizeof detail, format, values);
  va_end(values);
  t->report(t->user, check, passed, detail);
  return passed;
}

static bool fail_with(struct self_test *t, const char *check, const struct ff_error *error) {
  char text[512];
  ff_error_format(error, text, sizeof text);
  return conclude(t, check, false, "%s", text);
}

static int open_in(const char *directory, const char *name) {
  char path[PATH_SIZE];
  snprintf(path, sizeof path, "%s/%s", directory, name);
  return open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
}

static enum ff_rc open_store(const char *directory, bool share, struct ff_engine **engine,
                             struct ff_error *error) {
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  char url[3 * PATH_SIZE] = "sqlite:file:";
  size_t len = strlen(url);
  for (const char *c = directory; *c; c++)
    len += (size_t)snprintf(url + len, 4, *c == '?' || *c == '%' ? "%%%02X" : "%c", *c);
  snprintf(url + len, sizeof url - len, "/test.db");
  options.share = share;
  return ff_open(url, &options, engine, error);
}

/* ---- the owner ---- */

void self_test_serve_if_owner(void) {
  const char *directory = getenv(OWNER_VARIABLE);
  struct ff_engine *engine;
  struct ff_error error;
  char text[512] = "ready";
  if (!directory) return;
  if (!os_lock(open_in(directory, "owner"), OS_LOCK_EXCLUSIVE, true))
    snprintf(text, sizeof text, "cannot lock a file: %s", strerror(errno));
  else if (open_store(directory, true, &engine, &error) != FF_OK)
    ff_error_format(&error, text, sizeof text);
  printf("%s\n", text);
  fflush(stdout);
  (void)os_lock(open_in(directory, "tester"), OS_LOCK_EXCLUSIVE, true);
  _Exit(0); /* like a crash, this flushes and closes nothing */
}

/* Returns the process ID. The owner runs for as long as the file `tester` is locked. */
static int start_owner(struct self_test *t, char *line, size_t size) {
  char program[PATH_SIZE], doctor[] = "doctor", option[] = "--self-test";
  int ends[2];
  size_t len = 0;
  snprintf(line, size, "cannot start a second process");
  if (!os_executable_path(program, sizeof program) || !os_pipe(ends)) return -1;
  setenv(OWNER_VARIABLE, t->directory, 1);
  int pid = os_spawn_detached(program, (char *[]){program, doctor, option, NULL}, ends[1], ends[1]);
  unsetenv(OWNER_VARIABLE);
  close(ends[1]);
  for (char c; len < size - 1 && read(ends[0], &c, 1) == 1 && c != '\n';) line[len++] = c;
  if (len) line[len] = '\0';
  close(ends[0]);
  return pid;
}

/* ---- the checks ---- */

static void check_syncing(struct self_test *t) {
  static const char block[4096];
  int fd = open_in(t->directory, "synced"), done = 0;
  int64_t started_ms = cli_now_ms();
  while (fd >= 0 && done < SYNCS && write(fd, block, sizeof block) > 0 && os_sync(fd) == 0) done++;
  double each_ms = (double)(cli_now_ms() - started_ms) / SYNCS;
  int problem = done < SYNCS ? errno : os_sync_directory(t->directory);
  if (fd >= 0) close(fd);
  if (problem) conclude(t, "syncing", false, "cannot sync a file: %s", strerror(problem));
  else conclude(t, "syncing", true, "a write and its sync take %.1f ms", each_ms);
}

static void check_connection(struct self_test *t) {
  struct ff_engine *engine;
  struct ff_error error;
  if (open_store(t->directory, false, &engine, &error) != FF_OK) {
    fail_with(t, "connection", &error);
    return;
  }
  bool is_remote = cli_is_remote(engine);
  for (; is_remote && t->submitted < RUNS; t->submitted++) {
    struct ff_submit_args args = FF_ARGS(submit);
    struct ff_submit_result result;
    args.execution_kind = ff_text("self-test");
    if (ff_submit(engine, &args, &result, &error) != FF_OK) break;
    t->runs[t->submitted] = result.execution_id;
    ff_clear(&result);
  }
  ff_close(engine);
  if (!is_remote) conclude(t, "connection", false, "two processes own the store at the same time");
  else if (t->submitted < RUNS) fail_with(t, "connection", &error);
  else
    conclude(t, "connection", true, "submitted %d runs to another process over %s", RUNS,
             os_is_portable() ? "loopback TCP" : "a Unix socket");
}

/* Windows releases the locks of a process some time after it has exited. */
static bool wait_for_lock(int fd) {
  for (int ms = 0; ms < UNLOCK_WAIT_MS; ms += UNLOCK_POLL_MS) {
    if (os_lock(fd, OS_LOCK_EXCLUSIVE, false)) return true;
    cli_sleep_ms(UNLOCK_POLL_MS);
  }
  return false;
}

static void check_recovery(struct self_test *t) {
  struct ff_engine *engine;
  struct ff_error error;
  int found = 0;
  if (open_store(t->directory, true, &engine, &error) != FF_OK) {
    fail_with(t, "recovery", &error);
    return;
  }
  for (int i = 0; i < t->submitted; i++) {
    struct ff_read_execution_state_args args = FF_ARGS(read_execution_state);
    struct ff_read_execution_state_result result;
    args.execution_id = ff_text(t->runs[i].text);
    if (ff_read_execution_state(engine, &args, &result, NULL) != FF_OK) continue;
    found += result.outcome != FF_outcome_none;
    ff_clear(&result);
  }
  ff_close(engine);
  conclude(t, "recovery", found == RUNS, "found %d of %d runs after that process crashed", found,
           RUNS);
}

static void check_with_owner(struct self_test *t) {
  char line[512] = "cannot lock a file";
  int tester = open_in(t->directory, "tester"), owner = open_in(t->directory, "owner");
  int pid = os_lock(tester, OS_LOCK_EXCLUSIVE, false) ? start_owner(t, line, sizeof line) : -1;
  bool is_ready = strcmp(line, "ready") == 0;
  bool excludes = is_ready && !os_lock(owner, OS_LOCK_SHARED, false) && errno == EWOULDBLOCK;
  if (is_ready) check_connection(t);
  close(tester);
  if (pid > 0) (void)os_process_wait(pid);
  if (!is_ready) conclude(t, "locking", false, "%s", line);
  else if (!excludes) conclude(t, "locking", false, "a lock does not exclude another process");
  else if (!wait_for_lock(owner)) conclude(t, "locking", false, "a lock outlives its process");
  else conclude(t, "locking", true, "a lock excludes other processes and ends with its owner");
  close(owner);
  if (is_ready) check_recovery(t);
}

static void remove_directory(const char *directory) {
  char path[PATH_SIZE];
  DIR *files = opendir(directory);
  for (struct dirent *file; files && (file = readdir(files));) {
    snprintf(path, sizeof path, "%.3900s/%.290s", directory, file->d_name);
    if (file->d_name[0] != '.') (void)unlink(path);
  }
  if (files) closedir(files);
  (void)rmdir(directory);
}

void self_test_run(const char *parent, self_test_report *report, void *user) {
  struct self_test t = {.report = report, .user = user};
  snprintf(t.directory, sizeof t.directory, "%.3800s/.flowfabric-self-test-%ld", parent,
           (long)getpid());
  if (mkdir(t.directory, 0700) != 0) {
    conclude(&t, "directory", false, "cannot create %s: %s", t.directory, strerror(errno));
    return;
  }
  check_syncing(&t);
  check_with_owner(&t);
  remove_directory(t.directory);
}
