/*
 * Pointers from files to the stores that ran them: see pointer.h.
 */
#include "pointer.h"

#include "cli/connect/store.h"
#include "file.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

static bool pointer_of(const char *path, char out[PATH_MAX]) {
  if (!cli_default_file(out, PATH_MAX)) return false;
  size_t len = (size_t)(strrchr(out, '/') - out), room = PATH_MAX - len;
  int more = snprintf(out + len, room, "/ran/%016" PRIx64, run_hash(path, strlen(path)));
  return more > 0 && (size_t)more < room;
}

void run_pointer_keep(const char *path, const char *directory) {
  char pointer[PATH_MAX], there[PATH_MAX];
  if (!pointer_of(path, pointer)) return;
  if (run_pointer_find(path, there) && strcmp(there, directory) == 0) return;
  char *name = strrchr(pointer, '/');
  *name = '\0';
  cli_make_directories(pointer);
  *name = '/';
  (void)unlink(pointer);
  (void)!symlink(directory, pointer);
}

bool run_pointer_find(const char *path, char directory[PATH_MAX]) {
  char pointer[PATH_MAX];
  ssize_t len = pointer_of(path, pointer) ? readlink(pointer, directory, PATH_MAX - 1) : -1;
  if (len <= 0) return false;
  directory[len] = '\0';
  return true;
}
