/*
 * See system.h.
 */
#include "daemon/join/system.h"

#include "base/descriptor.h"
#include "base/os/embedding.h"
#include "base/os/file.h"
#include "base/os/process.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

enum { DIRECTORIES_MAX = 100, ARGUMENTS_MAX = 16, LINKS_MAX = 40, PATH_SIZE = 4096 };

int join_lock(const char *path, bool exclusive) {
  int fd = descriptor_above(open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (fd < 0 || os_lock(fd, exclusive ? OS_LOCK_EXCLUSIVE : OS_LOCK_SHARED, true)) return fd;
  int problem = errno;
  close(fd);
  errno = problem;
  return -1;
}

const char *join_real_path(struct arena *arena, const char *path) {
  char real[PATH_SIZE], target[PATH_SIZE];
  for (int links = 0; links < LINKS_MAX;
       links++) { /* a link may point to a file that is yet to be created */
    if (realpath(path, real)) return arena_printf(arena, "%s", real).ptr;
    if (errno != ENOENT) return NULL;
    const char *slash = os_last_separator(path), *name = slash ? slash + 1 : path;
    if (!realpath(arena_printf(arena, "%.*s.", (int)(name - path), path).ptr, real)) return NULL;
    if (real[strlen(real) - 1] == '/') real[strlen(real) - 1] = '\0'; /* the root */
    if (!os_read_link(path, target, sizeof target))
      return arena_printf(arena, "%s/%s", real, name).ptr;
    if (target[0] == '/') path = arena_printf(arena, "%s", target).ptr;
    else path = arena_printf(arena, "%s/%s", real, target).ptr;
  }
  errno = ELOOP;
  return NULL;
}

/* The order of Python's tempfile.gettempdir. */
static const char *temporary_directory(struct arena *arena) {
  const char *choices[] = {
      getenv("TMPDIR"), getenv("TEMP"), getenv("TMP"), "/tmp", "/var/tmp", "/usr/tmp", "."};
  for (size_t i = 0; i < ARRAY_LEN(choices); i++)
    if (choices[i] && access(choices[i], W_OK | X_OK) == 0)
      return join_real_path(arena, choices[i]);
  return NULL;
}

/* Every user can create names in the temporary directory, so a name that is not ours alone is skipped. */
const char *join_private_directory(struct arena *arena) {
  const char *parent = temporary_directory(arena);
  for (int number = 0; parent && number < DIRECTORIES_MAX; number++) {
    const char *suffix = number ? arena_printf(arena, "-%d", number).ptr : "";
    const char *path = arena_printf(arena, "%s/flowfabric-%u%s", parent, os_user_id(), suffix).ptr;
    if (mkdir(path, 0700) != 0 && errno != EEXIST) return NULL;
    if (os_is_private_directory(path)) return path;
  }
  errno = EACCES;
  return NULL;
}

bool join_spawn_self(const char *const *arguments, const char *log) {
  char program[PATH_SIZE], *argv[ARGUMENTS_MAX] = {program}, c = 0;
  int output[2];
  for (int i = 0; arguments[i]; i++) argv[i + 1] = (char *)(uintptr_t)arguments[i];
  int errors = descriptor_above(open(log, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
  if (errors < 0) return false;
  bool has_pipe = os_executable_path(program, sizeof program) && os_pipe(output);
  if (!has_pipe || !os_spawn_orphan(program, argv, output[1], errors)) {
    char text[200];
    snprintf(text, sizeof text, "cannot start ff-server (%s)\n", strerror(errno));
    (void)!write(errors, text, (unsigned)strlen(text));
  }
  close(errors);
  if (!has_pipe) return false;
  close(output[1]);
  while (c != '\n' && read(output[0], &c, 1) == 1) continue;
  close(output[0]);
  return c == '\n';
}
