/*
 * Results that are handed on: a step finds in $FF_RESULTS a file for every step it needs, with what that has written to
 * its standard output. Files, so that nothing of it ever becomes part of a command.
 *
 * The members of a matrix are one file, in the order of the matrix. A result that is too large or has expired becomes
 * a dangling link, so that reading it fails even through a glob.
 */
#include "cli/folder.h"
#include "flow.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static bool write_all(int fd, const char *data, size_t size) {
  while (size) {
    ssize_t put = write(fd, data, size);
    if (put < 0 && errno == EINTR) continue;
    if (put <= 0) return false;
    data += put;
    size -= (size_t)put;
  }
  return true;
}

/* Appends the result of one member. Sets *missing to the reason if that result is not available. */
static bool add_result(struct run *run, const struct run_line *from, bool several, int fd,
                       const char **missing, struct ff_error *error) {
  struct ff_get_execution_result_args args = FF_ARGS(get_execution_result);
  struct ff_get_execution_result_result found;
  args.execution_id = ff_text(from->id.text);
  if (ff_get_execution_result(run->cli->engine, &args, &found, error) != FF_OK) return false;
  const char *data = found.payload.ptr;
  size_t size = found.outcome == FF_outcome_ok ? found.payload.len : 0;
  if (text_equal_c(found.encoding, RUN_CUT)) *missing = "is larger than 1 MiB";
  if (text_equal_c(found.encoding, RUN_EXPIRED)) *missing = "has expired (see ff help rerun)";
  bool good = !size || write_all(fd, data, size);
  if (good && several && size && data[size - 1] != '\n') good = write_all(fd, "\n", 1);
  int problem = errno;
  ff_clear(&found);
  errno = problem;
  return good;
}

static bool write_step(struct run *run, const struct run_line *reader, const struct flow_step *step,
                       const char *folder, struct ff_error *error) {
  char path[PATH_MAX];
  const char *missing = NULL;
  bool good = true;
  snprintf(path, sizeof(path), "%s/%.*s", folder, (int)step->name.len, step->name.ptr);
  int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (fd < 0) return false;
  for (size_t i = 0; i < step->count && !missing && good; i++)
    good = add_result(run, &run->lines[step->first + i], step->count > 1, fd, &missing, error);
  int problem = errno;
  if (close(fd) != 0 && good) good = false, problem = errno;
  errno = problem;
  if (!missing || !good) return good;
  run_show_event(run, reader, "note: the result of \"" TEXT_FMT "\" %s, so reading its file fails",
                 TEXT_ARG(step->name), missing);
  return unlink(path) == 0 && symlink("/nonexistent/result", path) == 0;
}

bool run_results_write(struct run *run, const struct run_line *line, char *out, size_t out_size,
                       struct ff_error *error) {
  const struct flow_step *step = line->job->step;
  *out = '\0';
  if (!step || !step->need_count) return true;
  snprintf(out, out_size, "%s/XXXXXX", run->runner.tasks.folder);
  if (!mkdtemp(out)) {
    *out = '\0';
    return false;
  }
  for (size_t i = 0; i < step->need_count; i++)
    if (!write_step(run, line, step->needs[i].step, out, error)) return false;
  return true;
}
