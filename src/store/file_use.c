/*
 * Recognizes the files of SQLite databases: see file_use.h.
 *
 * An open connection holds record locks on its database and on the WAL index. Log files have no locks, so they are
 * recognized by their magic numbers and their names.
 */
#include "store/file_use.h"

#include "base/error.h"
#include "base/os/file.h"
#include "base/net/password.h"

#include <errno.h>
#include <fcntl.h>
#include <sqlite3.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static const char *const beside[] = {"-wal", "-redo0", "-redo1", "-journal",
                                     "-shm", ".lock",  ".sock"};
#define LOGS 4   /* the first suffixes are logs, which a new database of the same name would adopt */
#define NEWEST 3 /* the first of those logs, which never exist while the database is empty */

static bool same(int fd, const struct stat *file) {
  struct stat st;
  return fstat(fd, &st) == 0 && st.st_dev == file->st_dev && st.st_ino == file->st_ino;
}

static bool is_locked(const char *canonical, const char *suffix) {
  struct buffer name;
  buffer_init(&name);
  buffer_printf(&name, "%s%s", canonical, suffix);
  int fd = open(name.ptr, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
  buffer_fini(&name);
  bool held = fd >= 0 && !os_lock(fd, OS_LOCK_SHARED, false);
  if (fd >= 0) close(fd);
  return held;
}

bool file_use_is_owned(const char *canonical) {
  return is_locked(canonical, ".lock") || is_locked(canonical, "-redo0");
}

static bool has_redo_log(const char *canonical) {
  struct buffer name;
  buffer_init(&name);
  buffer_printf(&name, "%s-redo0", canonical);
  bool exists = access(name.ptr, F_OK) == 0;
  buffer_fini(&name);
  return exists;
}

static bool is_marked_open(const char *canonical) {
  sqlite3 *db = NULL;
  sqlite3_stmt *query = NULL;
  int code = sqlite3_open_v2(canonical, &db, SQLITE_OPEN_READONLY, NULL);
  if (!code) code = sqlite3_prepare_v2(db, LOG_ROW_IS(LOG_ROW_WITHOUT_WAL), -1, &query, NULL);
  if (!code) code = sqlite3_step(query);
  sqlite3_finalize(query);
  sqlite3_close(db);
  return code == SQLITE_ROW || code == SQLITE_BUSY;
}

/* A database with a rollback journal has no record locks between transactions. A hard link doesn't
 * lead to the lock file either, so only the database's contents show that it has an owner. */
static bool has_owner(const char *path, bool is_linked_without_wal) {
  char *canonical = realpath(path, NULL);
  if (!canonical) return false;
  bool is_owned = file_use_is_owned(canonical) ||
                  (is_linked_without_wal && !has_redo_log(canonical) && is_marked_open(canonical));
  free(canonical);
  return is_owned;
}

enum { WRITE_VERSION_OFFSET = 18 }; /* in a database's header; 1 means a rollback journal */

struct file_info {
  bool exists, here, locked;
  uint8_t head[20]; /* all zeros if the file is locked or unreadable */
};

static bool is_database(const struct file_info *file_info) {
  return file_info->locked || memcmp(file_info->head, "SQLite format 3", 16) == 0;
}

static struct file_info inspect_file(const char *path) {
  struct file_info file_info = {.exists = false};
  struct stat st;
  if (stat(path, &st) != 0) return file_info;
  file_info.exists = true;
  if (!S_ISREG(st.st_mode)) return file_info;
  int fd = os_find_descriptor(&st);
  file_info.here = fd >= 0;
  if (!file_info.here) fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  file_info.locked = fd >= 0 && os_has_database_lock(fd);
  if (fd >= 0 && !file_info.locked && pread(fd, file_info.head, sizeof file_info.head, 0) < 0)
    memset(file_info.head, 0, sizeof file_info.head);
  if (fd >= 0 && !file_info.here) close(fd);
  if (!file_info.locked && is_database(&file_info))
    file_info.locked =
        has_owner(path, st.st_nlink > 1 && file_info.head[WRITE_VERSION_OFFSET] == 1);
  return file_info;
}

/* Matches SQLite's write-ahead log in either byte order, its rollback journal, and the redo log. These exist only while
 * a database is in use, or if it was not closed. */
static bool is_log(const struct file_info *file_info) {
  return memcmp(file_info->head, "\x37\x7f\x06\x82", 4) == 0 ||
         memcmp(file_info->head, "\x37\x7f\x06\x83", 4) == 0 ||
         memcmp(file_info->head, "\xd9\xd5\x05\xf9\x20\xa1\x63\xd7", 8) == 0 ||
         memcmp(file_info->head, "FfRedo01", 8) == 0;
}

bool file_use_no_room(int problem) {
  return problem == ENOSPC || problem == EDQUOT || problem == EFBIG;
}

static enum ff_rc reject_url(const char *path, struct ff_error *e) {
  if (!path_is_url(path)) return FF_OK;
  return error_field(e, FF_CODE_config, "file", "expected the path of a file, got a %.*s URL",
                     (int)strcspn(path, ":"), path);
}

enum ff_rc file_use_check_read(const char *path, struct ff_error *e) {
  TRY(reject_url(path, e));
  struct file_info file_info = inspect_file(path);
  if (!file_info.here || !file_info.locked) return FF_OK;
  return error_field(e, FF_CODE_config, "file",
                     "cannot read %s while this process has it open as a database; read a backup "
                     "of it instead",
                     path);
}

/* A name such as `app.db-wal` beside a database `app.db`. */
enum ff_rc file_use_check_name(const char *path, struct ff_error *e) {
  size_t len = strlen(path);
  for (size_t i = 0; i < ARRAY_LEN(beside); i++) {
    size_t end = strlen(beside[i]);
    if (len <= end || strcmp(path + len - end, beside[i]) != 0) continue;
    char *database = heap_zalloc(len);
    memcpy(database, path, len - end);
    struct file_info file_info = inspect_file(database);
    enum ff_rc rc = FF_OK;
    if (is_database(&file_info))
      rc = error_field(e, FF_CODE_config, "file",
                       "the file name %s is reserved for the database %s; choose another "
                       "name",
                       path, database);
    free(database);
    return rc;
  }
  return FF_OK;
}

/* Finds the first log file that a database with this name has left behind. */
static bool find_left(const char *path, size_t kinds, struct buffer *name) {
  bool found = false;
  for (size_t i = 0; i < kinds && !found; i++) {
    buffer_clear(name);
    buffer_printf(name, "%s%s", path, beside[i]);
    struct file_info file_info = inspect_file(name->ptr);
    found = is_log(&file_info);
  }
  return found;
}

/* A leftover log would be mistaken for the new file's log. */
static enum ff_rc check_left(const char *path, struct ff_error *e) {
  enum ff_rc rc = FF_OK;
  struct buffer name;
  buffer_init(&name);
  if (find_left(path, LOGS, &name))
    rc = error_field(e, FF_CODE_config, "file",
                     "cannot write %s: the log %s of an unclosed database is in the way; open that "
                     "database once, or choose another name",
                     path, name.ptr);
  buffer_fini(&name);
  return rc;
}

static bool is_gone(const char *path) {
  struct stat st;
  return stat(path, &st) == 0 ? st.st_size == 0 : errno == ENOENT;
}

enum ff_rc file_use_check_gone(const char *path, struct ff_error *e) {
  if (!is_gone(path)) return FF_OK;
  enum ff_rc rc = FF_OK;
  struct buffer name;
  buffer_init(&name);
  /* Check the file again, because another process may be creating it, and creates the log afterwards. */
  if (find_left(path, NEWEST, &name) && is_gone(path))
    rc = error_set(e, FF_CODE_corruption,
                   "%s was moved or deleted while in use, and %s holds its latest writes; put the "
                   "file back, or delete %s-wal, -redo0 and -redo1 to start a new store",
                   path, name.ptr, path);
  buffer_fini(&name);
  return rc;
}

enum ff_rc file_use_check_write(const char *path, struct ff_error *e) {
  TRY(reject_url(path, e));
  struct file_info file_info = inspect_file(path);
  if (file_info.locked)
    return error_field(e, FF_CODE_config, "file",
                       "%s is a database that is in use; choose another file", path);
  if (is_log(&file_info))
    return error_field(e, FF_CODE_config, "file",
                       "%s is the log of a database that is in use or was not closed; choose "
                       "another file",
                       path);
  TRY(file_use_check_name(path, e));
  return check_left(path, e);
}

/* A process that uses the database under this name also holds a lock on its WAL index. */
static enum ff_rc check_links(const char *database, struct ff_error *e) {
  struct stat st;
  if (stat(database, &st) != 0 || st.st_nlink < 2 || !inspect_file(database).locked) return FF_OK;
  struct buffer name;
  buffer_init(&name);
  buffer_printf(&name, "%s-shm", database);
  bool by_this_name = inspect_file(name.ptr).locked || file_use_is_owned(database);
  buffer_fini(&name);
  if (by_this_name) return FF_OK;
  return error_set(e, FF_CODE_store_busy,
                   "%s is in use under another name (the file has %lu hard links); open it by that "
                   "name",
                   database, (unsigned long)st.st_nlink);
}

enum ff_rc file_use_check_database(const char *database, struct ff_error *e) {
  enum ff_rc rc = FF_OK;
  struct buffer name;
  buffer_init(&name);
  for (size_t i = 0; i <= ARRAY_LEN(beside) && !rc; i++) {
    struct stat st;
    buffer_clear(&name);
    buffer_printf(&name, "%s%s", database, i ? beside[i - 1] : "");
    if (stat(name.ptr, &st) != 0) continue;
    for (int fd = STDOUT_FILENO; fd <= STDERR_FILENO && !rc; fd++)
      if (same(fd, &st))
        rc = error_field(e, FF_CODE_config, "file",
                         "standard %s is redirected to %s, which belongs to the store; redirect it "
                         "to another file",
                         fd == STDOUT_FILENO ? "output" : "error", name.ptr);
  }
  buffer_fini(&name);
  return rc ? rc : check_links(database, e);
}
