/*
 * Creates and removes temporary directories.
 */
#include "folder.h"

#include <errno.h>
#include <ftw.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

bool folder_make(const char *prefix, char *out, size_t out_size) {
  const char *parent = getenv("TMPDIR");
  if (!parent || *parent != '/' || strlen(parent) + strlen(prefix) + sizeof "/-XXXXXX" > out_size)
    parent = "/tmp";
  snprintf(out, out_size, "%s/%s-XXXXXX", parent, prefix);
  if (mkdtemp(out)) return true;
  *out = '\0';
  return false;
}

static int remove_one(const char *path, const struct stat *about, int type, struct FTW *where) {
  (void)about, (void)type, (void)where;
  return remove(path) != 0 && errno == ENOTDIR;
}

void folder_remove(const char *folder) {
  if (*folder) nftw(folder, remove_one, 16, FTW_DEPTH | FTW_PHYS);
}
