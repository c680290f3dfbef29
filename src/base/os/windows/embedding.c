/*
 * See embedding.h.
 */
#include "base/os/embedding.h"

#include "base/os/process.h"

#include <signal.h>
#include <sys/stat.h>

bool os_spawn_orphan(const char *path, char *const *argv, int out, int err) {
  return os_spawn_detached(path, argv, out, err) > 0;
}

void os_ignore_group_signals(void) {
  signal(SIGINT, SIG_IGN);
  signal(SIGBREAK, SIG_IGN);
}

bool os_read_link(const char *path, char *out, size_t size) {
  (void)path, (void)out, (void)size;
  return false;
}

unsigned os_user_id(void) { return 0; }

/* The files in it have their own access lists. */
bool os_is_private_directory(const char *path) {
  struct stat found;
  return stat(path, &found) == 0 && S_ISDIR(found.st_mode);
}

bool os_alias_socket(const char *path, char *out, size_t size) {
  (void)path, (void)out, (void)size;
  return false;
}

void os_stop_embedded_server(int pid) { (void)pid; }
