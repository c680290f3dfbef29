/*
 * See crash_log.h.
 */
#include "daemon/join/crash_log.h"

#include "daemon/users.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

enum { SAVED_BYTES = 64 << 10, FILE_MAX_BYTES = 4 << 20, RECENT_MS = 60000 };

static struct ff_str read_end(struct arena *arena, const char *path) {
  char *text = arena_alloc(arena, SAVED_BYTES);
  FILE *file = fopen(path, "rbe");
  if (!file) return TEXT_LIT("");
  (void)fseeko(file, -SAVED_BYTES, SEEK_END); /* fails in a shorter file */
  size_t len = fread(text, 1, SAVED_BYTES, file);
  fclose(file);
  return text_of(text, len);
}

bool crash_log_save(struct arena *arena, const struct join_target *t) {
  long pid = users_take_dead_server(t->users);
  if (!pid) return false;
  struct stat about;
  struct ff_str log = read_end(arena, t->log);
  struct ff_str entry =
      arena_printf(arena, TEXT_FMT "---- the server above (pid %ld) exited without shutting down\n",
                   TEXT_ARG(log), pid);
  bool is_full = stat(t->crash_log, &about) == 0 && about.st_size > FILE_MAX_BYTES;
  int fd =
      open(t->crash_log, O_WRONLY | O_CREAT | O_CLOEXEC | (is_full ? O_TRUNC : O_APPEND), 0600);
  if (fd < 0) return true;
  (void)!write(fd, entry.ptr, (unsigned)entry.len);
  close(fd);
  return true;
}

bool crash_log_is_recent(const struct join_target *t) {
  struct stat about;
  return stat(t->crash_log, &about) == 0 &&
         clock_wall_ms() - (int64_t)about.st_mtime * 1000 < RECENT_MS;
}

const char *crash_log_warning(struct arena *arena, const struct join_target *t) {
  return arena_printf(arena,
                      "the embedded server of %s has crashed or was killed, and a new one replaces "
                      "it; the old server's log is in %s",
                      t->name, t->crash_log)
      .ptr;
}
