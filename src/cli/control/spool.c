/*
 * An array that overflows into a temporary file: see spool.h.
 */
#include "cli/cli.h"

#include "base/base.h"
#include "cli/args.h"
#include "spool.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { RECORDS_IN_MEMORY = 2048 };

static const char *temporary_folder(void) {
  const char *folder = getenv("TMPDIR");
  return folder && *folder ? folder : "/tmp";
}

static void open_file(struct cli_spool *spool) {
  char path[PATH_MAX];
  snprintf(path, sizeof path, "%s/ff-runs-XXXXXX", temporary_folder());
  spool->file = mkostemp(path, O_CLOEXEC);
  spool->has_file = spool->file >= 0;
  if (spool->has_file) (void)unlink(path);
}

/* Other threads may still be calling the engine, so exit handlers must not run. */
static void exit_after_file_error(int number) {
  fflush(stdout);
  _Exit(cli_error(CLI_UNREACHABLE,
                  "cannot store the selected runs in %s: %s; free some space or set $TMPDIR, and "
                  "repeat the command",
                  temporary_folder(), strerror(number)));
}

void cli_spool_extend(struct cli_spool *spool, size_t added) {
  spool->count += added;
  if (spool->has_file || spool->count <= spool->capacity) return;
  if (spool->count > RECORDS_IN_MEMORY) open_file(spool);
  if (spool->has_file) return;
  size_t used = spool->capacity * spool->record_size;
  if (!spool->capacity) spool->capacity = 1;
  while (spool->capacity < spool->count) spool->capacity *= 2;
  spool->memory = cli_grow(spool->memory, spool->capacity * spool->record_size);
  memset(spool->memory + used, 0, spool->capacity * spool->record_size - used);
}

void cli_spool_append(struct cli_spool *spool, const void *record) {
  cli_spool_extend(spool, 1);
  cli_spool_set(spool, spool->count - 1, record);
}

static int64_t file_offset(const struct cli_spool *spool, size_t index) {
  return (int64_t)(index - spool->capacity) * (int64_t)spool->record_size;
}

void cli_spool_get(const struct cli_spool *spool, size_t index, void *record) {
  INVARIANT(index < spool->count);
  if (index < spool->capacity) {
    memcpy(record, spool->memory + index * spool->record_size, spool->record_size);
    return;
  }
  memset(record, 0, spool->record_size); /* the file ends with the last record that was set */
  if (pread(spool->file, record, spool->record_size, file_offset(spool, index)) < 0)
    exit_after_file_error(errno);
}

void cli_spool_set(struct cli_spool *spool, size_t index, const void *record) {
  INVARIANT(index < spool->count);
  if (index < spool->capacity) {
    memcpy(spool->memory + index * spool->record_size, record, spool->record_size);
    return;
  }
  ssize_t written = pwrite(spool->file, record, spool->record_size, file_offset(spool, index));
  if (written != (ssize_t)spool->record_size) exit_after_file_error(written < 0 ? errno : ENOSPC);
}

void cli_spool_fini(struct cli_spool *spool) {
  free(spool->memory);
  if (spool->has_file) close(spool->file);
}
