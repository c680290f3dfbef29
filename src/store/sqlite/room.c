/*
 * The disk usage of a store: its database file and its logs.
 */
#include "store/sqlite/connection.h"

#include "base/os/file.h"

#include <sys/stat.h>

enum ff_rc sqlite_room(struct store *store, struct store_use *out, struct ff_error *e) {
  static const char *const files[] = {"", "-wal", "-journal", "-redo0", "-redo1"};
  const struct sqlite_store *s = sqlite_store_of(store);
  (void)e;
  *out = (struct store_use){0};
  if (s->target.memory || !os_disk_space(s->name, &out->disk_free, &out->disk)) return FF_OK;
  for (size_t i = 0; i < ARRAY_LEN(files); i++) {
    struct buffer name;
    struct stat about;
    buffer_init(&name);
    buffer_printf(&name, "%s%s", s->name, files[i]);
    buffer_append_char(&name, '\0');
    if (stat(name.ptr, &about) == 0) out->used += (uint64_t)about.st_blocks * 512;
    buffer_fini(&name);
  }
  return FF_OK;
}
