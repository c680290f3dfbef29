/*
 * If a program's stdin, stdout and stderr are closed, the library must not reuse their descriptors. The program's
 * output would otherwise go to the library's files.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/base.h"
#include "flowfabric/flowfabric.h"
#include "flowfabric/runtime.h"
#include "flowfabric/transfer.h"

#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define FILE_URL "sqlite:descriptors.db"
#define COPY "descriptors.backup"

static struct ff_error error;

/* SQLite itself puts /dev/null there. */
static bool some_is_taken(void) {
  struct stat null, st;
  if (stat("/dev/null", &null) != 0) return true;
  for (int fd = 0; fd <= 2; fd++)
    if (fstat(fd, &st) == 0 && st.st_rdev != null.st_rdev) return true;
  return false;
}

static int status_of(int (*work)(void)) {
  int status;
  pid_t child = fork();
  if (child == 0) {
    for (int fd = 0; fd <= 2; fd++) close(fd);
    _exit(work());
  }
  assert_int_equal(waitpid(child, &status, 0), child);
  assert_true(WIFEXITED(status));
  return WEXITSTATUS(status);
}

/* ---- a backup, while it is written ---- */

static bool check_descriptors(void *user, const struct ff_transfer_progress *p) {
  bool *seen = user;
  (void)p;
  *seen |= some_is_taken();
  return true;
}

static int back_up(void) {
  struct ff_transfer_report report = {.size = sizeof report};
  struct ff_submit_result made;
  struct ff_engine *engine;
  bool seen = false;
  struct ff_transfer_options options = {.size = sizeof options,
                                        .portable = true,
                                        .force = true,
                                        .progress = check_descriptors,
                                        .progress_user = &seen};
  if (ff_open(FILE_URL, NULL, &engine, &error) != FF_OK) return 2;
  if (ff_submit(engine, FF_WITH(submit, .lane_id = ff_text("l")), &made, &error) != FF_OK) return 3;
  ff_clear(&made);
  ff_close(engine);
  if (ff_backup(FILE_URL, COPY, &options, &report, &error) != FF_OK) return 4;
  return seen ? 1 : 0;
}

static void a_backup_is_not_written_to(void **state) {
  (void)state;
  assert_int_equal(status_of(back_up), 0);
}

/* ---- descriptors that a handler can wait on ---- */

static struct ff_runtime *runtime;

static int handle(struct ff_job *job, void *user) {
  int *fd = user;
  *fd = ff_job_cancel_fd(job);
  ff_runtime_stop(runtime, UINT32_MAX);
  return 0;
}

static int run_job(void) {
  struct ff_runtime_options options = FF_RUNTIME_OPTIONS_INIT;
  struct ff_str lane = ff_text("l");
  struct ff_submit_result made;
  struct ff_engine *engine;
  int fd = -1;
  options.lane_ids = (struct ff_strs){&lane, 1};
  if (ff_open("memory:", NULL, &engine, &error) != FF_OK) return 2;
  if (ff_submit(engine, FF_WITH(submit, .lane_id = lane), &made, &error) != FF_OK) return 3;
  ff_clear(&made);
  if (ff_runtime_new(engine, &options, &runtime, &error) != FF_OK) return 4;
  ff_runtime_on(runtime, NULL, handle, &fd);
  if (ff_runtime_run(runtime, &error) != FF_OK) return 5;
  ff_runtime_free(runtime);
  ff_close(engine);
  return fd > 2 ? 0 : 1;
}

static void a_handler_waits_for_one_of_ours(void **state) {
  (void)state;
  assert_int_equal(status_of(run_job), 0);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(a_backup_is_not_written_to),
                                     cmocka_unit_test(a_handler_waits_for_one_of_ours)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
