/*
 * Who owns a SQLite file: finding the file, creating it, and the lock on `<file>.lock`.
 *
 * The lock lives as long as its descriptor: a killed owner leaves none. The file itself is never
 * opened here once it exists, because closing any descriptor of it would drop the locks SQLite
 * holds on it in this process.
 */
#define _GNU_SOURCE /* realpath */
#include "store/sqlite/connection.h"

#include "base/descriptor.h"
#include "base/os/file.h"
#include "store/file_use.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static char *directory_of(const char *path) {
  const char *slash = os_last_separator(path);
  struct ff_str part = !slash          ? TEXT_LIT(".")
                       : slash == path ? TEXT_LIT("/")
                                       : text_of(path, (size_t)(slash - path));
  char *directory = heap_zalloc(part.len + 1);
  memcpy(directory, part.ptr, part.len);
  return directory;
}

/* What root makes in the folder of a service is the service's, which could not open it otherwise.
 * SQLite does so with the files it adds. */
static void give_to_owner_of(const char *path, int fd) {
  struct stat st;
  if (geteuid() == 0 && stat(path, &st) == 0) (void)!fchown(fd, st.st_uid, st.st_gid);
}

/* Names the first thing that is wrong with the directory a new file would go to. */
static enum ff_rc directory_check(const char *path, struct ff_error *e) {
  char *directory = directory_of(path);
  struct stat st;
  enum ff_rc rc = FF_OK;
  if (stat(directory, &st) != 0)
    rc = error_set(e, FF_CODE_transport, "cannot open %s: directory %s: %s", path, directory,
                   strerror(errno));
  else if (!S_ISDIR(st.st_mode))
    rc = error_set(e, FF_CODE_transport, "cannot open %s: %s is not a directory", path, directory);
  free(directory);
  return rc;
}

static enum ff_rc create_empty(const char *path, struct ff_error *e) {
  TRY(file_use_check_name(path, e));
  int fd = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (fd >= 0) {
    char *directory = directory_of(path);
    give_to_owner_of(directory, fd);
    free(directory);
    close(fd);
    return FF_OK;
  }
  if (errno == EEXIST)
    return FF_OK; /* another process was faster; a dangling link is found by the next step */
  if (errno == EACCES || errno == EROFS || errno == EPERM)
    return error_set(e, FF_CODE_store_read_only, "cannot create %s: %s", path, strerror(errno));
  if (file_use_no_room(errno))
    return error_set(e, FF_CODE_store_full, "cannot create %s: %s", path, strerror(errno));
  return error_set(e, FF_CODE_transport, "cannot create %s: %s", path, strerror(errno));
}

enum ff_rc sqlite_file_locate(const char *path, bool create, char **canonical, struct ff_error *e) {
  enum ff_rc rc = directory_check(path, e);
  if (!rc) rc = file_use_check_gone(path, e);
  if (rc) return rc;
  *canonical = realpath(path, NULL);
  if (!*canonical && errno == ENOENT && create) {
    rc = create_empty(path, e);
    if (rc) return rc;
    *canonical = realpath(path, NULL);
  }
  if (!*canonical)
    return error_set(e, FF_CODE_transport, "cannot open %s: %s", path, strerror(errno));
  struct stat st;
  if (stat(*canonical, &st) == 0 && S_ISREG(st.st_mode))
    rc = file_use_check_database(*canonical, e);
  else rc = error_set(e, FF_CODE_transport, "cannot open %s: not a regular file", path);
  if (!rc) return FF_OK;
  free(*canonical);
  *canonical = NULL;
  return rc;
}

/* The text `pid command` of the owner, as far as it can be read. */
static enum ff_rc busy(const char *canonical, int fd, struct ff_error *e) {
  char owner[128] = "";
  ssize_t n = pread(fd, owner, sizeof owner - 1, 0);
  while (n > 0 && owner[n - 1] == '\n') owner[--n] = 0;
  close(fd);
  char *space = strchr(owner, ' ');
  if (space) *space = 0;
  uint64_t pid = 0;
  enum ff_rc rc;
  if (parse_u64(ff_text(owner), &pid) && pid == (uint64_t)getpid())
    rc = error_set(e, FF_CODE_store_busy, "%s is already open in this process (pid %s)", canonical,
                   owner);
  else
    rc = error_set(
        e, FF_CODE_store_busy,
        "%s is open in process %s (%s), and only one process can write; stop that process, or read "
        "with ?mode=ro",
        canonical, owner[0] ? owner : "?", space ? space + 1 : "?");
  error_context(e, "owner_pid", "%s", owner);
  return rc;
}

/* ---- forks ---- */

/* Whoever owns a file. A lock is held as long as any process has a copy of its descriptor: a child gives its copies up,
 * and does not write to what belongs to its parent. */
static struct sqlite_store *owners;
/* What was open when this process was forked. SQLite goes on to count the locks and to share the memory of its parent,
 * so that it cannot open such a file here a second time. */
static struct inherited {
  struct inherited *next;
  char name[];
} *inherited;
static pthread_mutex_t owners_lock = PTHREAD_MUTEX_INITIALIZER;

/* What SQLite locks for the whole process, in the order in which it does. A thread that is at work during the fork does
 * not exist in the child, and would keep it from opening any file. */
static const int shared_locks[] = {SQLITE_MUTEX_STATIC_OPEN, SQLITE_MUTEX_STATIC_PRNG,
                                   SQLITE_MUTEX_STATIC_MAIN, SQLITE_MUTEX_STATIC_VFS1,
                                   SQLITE_MUTEX_STATIC_LRU,  SQLITE_MUTEX_STATIC_PMEM,
                                   SQLITE_MUTEX_STATIC_MEM};

static void before_fork(void) {
  pthread_mutex_lock(&owners_lock);
  sqlite_registry_fork();
  for (size_t i = 0; i < ARRAY_LEN(shared_locks); i++)
    sqlite3_mutex_enter(sqlite3_mutex_alloc(shared_locks[i]));
}

static void let_go(bool child) {
  for (size_t i = ARRAY_LEN(shared_locks); i-- > 0;)
    sqlite3_mutex_leave(sqlite3_mutex_alloc(shared_locks[i]));
  sqlite_registry_forked(child);
  pthread_mutex_unlock(&owners_lock);
}

static void after_fork(void) { let_go(false); }
static void in_child(void) {
  for (struct sqlite_store *s = owners; s; s = s->next_owner) {
    close(s->lock_fd);
    if (s->redo_lock_fd >= 0) close(s->redo_lock_fd);
    s->lock_fd = s->redo_lock_fd = -1;
    sqlite_poison(s, SQLITE_MISUSE);
    struct inherited *i = heap_alloc(sizeof *i + strlen(s->name) + 1);
    memcpy(i->name, s->name, strlen(s->name) + 1);
    i->next = inherited;
    inherited = i;
  }
  owners = NULL;
  let_go(true);
}
static void watch_forks(void) { (void)pthread_atfork(before_fork, after_fork, in_child); }

static void owner_add(struct sqlite_store *s, int fd) {
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  pthread_once(&once, watch_forks);
  pthread_mutex_lock(&owners_lock);
  s->lock_fd = fd;
  s->next_owner = owners;
  owners = s;
  pthread_mutex_unlock(&owners_lock);
}

static enum ff_rc refuse_inherited(const char *canonical, struct ff_error *e) {
  for (const struct inherited *i = inherited; i; i = i->next)
    if (strcmp(i->name, canonical) == 0)
      return error_set(e, FF_CODE_unavailable,
                       "%s was open when this process was forked, so SQLite cannot reopen it here; "
                       "fork or daemonize first, then open the store",
                       canonical);
  return FF_OK;
}

/* ---- taking and dropping ---- */

#define OWNER_BYTES 96

/* Else it is anybody's file of that name, or one linked here for root to spoil: locked, but never written. */
static bool is_lock_file(int fd) {
  struct stat st;
  return fstat(fd, &st) == 0 && st.st_nlink == 1 && st.st_size < OWNER_BYTES;
}

static enum ff_rc reject_second_owner(const char *canonical, struct ff_error *e) {
  return error_set(e, FF_CODE_store_busy,
                   "%s is open in another process, although its lock file was deleted; stop that "
                   "process, or read with ?mode=ro",
                   canonical);
}

/* Waits briefly, because file_use_is_owned takes the lock for an instant, and an exiting owner releases it last. */
static bool try_redo_lock(int fd) {
  for (int attempt = 0; attempt < 50; attempt++) {
    if (os_lock(fd, OS_LOCK_EXCLUSIVE, false)) return true;
    usleep(10000);
  }
  return false;
}

enum ff_rc sqlite_lock_redo(struct sqlite_store *s, struct ff_error *e) {
  if (s->redo_lock_fd >= 0) return FF_OK;
  struct buffer name;
  buffer_init(&name);
  buffer_printf(&name, "%s-redo0", s->name);
  pthread_mutex_lock(&owners_lock);
  s->redo_lock_fd = descriptor_above(open(name.ptr, O_RDWR | O_CLOEXEC));
  pthread_mutex_unlock(&owners_lock);
  buffer_fini(&name);
  if (s->redo_lock_fd < 0) return FF_OK; /* there is no log yet, or redo_open reports the error */
  if (try_redo_lock(s->redo_lock_fd)) return FF_OK;
  sqlite_unlock_redo(s);
  return reject_second_owner(s->name, e);
}

void sqlite_unlock_redo(struct sqlite_store *s) {
  if (s->redo_lock_fd < 0) return;
  pthread_mutex_lock(&owners_lock);
  os_unlock(s->redo_lock_fd);
  close(s->redo_lock_fd);
  s->redo_lock_fd = -1;
  pthread_mutex_unlock(&owners_lock);
}

void sqlite_lock_touch(struct sqlite_store *s) {
  char first;
  if (s->lock_fd >= 0 && is_lock_file(s->lock_fd) && pread(s->lock_fd, &first, 1, 0) == 1)
    (void)!pwrite(s->lock_fd, &first, 1, 0);
}

enum ff_rc sqlite_lock_take(struct sqlite_store *s, struct ff_error *e) {
  const char *canonical = s->name;
  size_t len = strlen(canonical);
  char *name = heap_alloc(len + sizeof ".lock");
  memcpy(name, canonical, len);
  memcpy(name + len, ".lock", sizeof ".lock");
  int fd = descriptor_above(open(name, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600));
  int problem = errno;
  if (fd < 0) {
    enum ff_code code = problem == EACCES || problem == EROFS || problem == EPERM
                            ? FF_CODE_store_read_only
                        : file_use_no_room(problem) ? FF_CODE_store_full
                                                                 : FF_CODE_transport;
    enum ff_rc rc = error_set(e, code, "cannot open the lock file %s: %s", name, strerror(problem));
    free(name);
    return rc;
  }
  free(name);
  bool ours = is_lock_file(fd);
  if (ours) give_to_owner_of(canonical, fd);
  if (!os_lock(fd, OS_LOCK_EXCLUSIVE, false)) {
    if (errno == EWOULDBLOCK) return busy(canonical, fd, e);
    problem = errno;
    close(fd);
    return error_set(e, FF_CODE_transport, "cannot lock %s.lock: %s", canonical, strerror(problem));
  }
  enum ff_rc refused = refuse_inherited(canonical, e);
  if (refused) {
    close(fd);
    return refused;
  }
  char owner[OWNER_BYTES];
  int n = snprintf(owner, sizeof owner, "%ld %s\n", (long)getpid(), os_program_name());
  if (n > (int)sizeof owner - 1) n = (int)sizeof owner - 1;
  /* Only for people who are refused: a full disk must not keep the owner out. */
  if (ours && (ftruncate(fd, 0) != 0 || pwrite(fd, owner, (size_t)n, 0) != n)) {
  }
  owner_add(s, fd);
  enum ff_rc rc = sqlite_lock_redo(s, e);
  if (rc) sqlite_lock_drop(s);
  return rc;
}

enum ff_rc sqlite_left_behind(const char *canonical, struct ff_error *e) {
  struct buffer name;
  struct stat st;
  bool left = false;
  buffer_init(&name);
  for (int i = 0; i < 2; i++) {
    buffer_clear(&name);
    buffer_printf(&name, "%s-redo%d", canonical, i);
    left |= stat(name.ptr, &st) == 0 && st.st_size > 0;
  }
  buffer_fini(&name);
  if (!left || file_use_is_owned(canonical)) return FF_OK;
  return error_set(e, FF_CODE_unavailable,
                   "%s needs recovery, because the process that owned it crashed; open it for "
                   "writing once, for example with `ff schema upgrade`",
                   canonical);
}

void sqlite_lock_drop(struct sqlite_store *s) {
  if (s->lock_fd < 0) return;
  sqlite_unlock_redo(s);
  pthread_mutex_lock(&owners_lock);
  struct sqlite_store **at = &owners;
  while (*at != s) at = &(*at)->next_owner;
  *at = s->next_owner;
  pthread_mutex_unlock(&owners_lock);
  if (is_lock_file(s->lock_fd) && ftruncate(s->lock_fd, 0) != 0) {
  }
  os_unlock(s->lock_fd); /* a child made without the C library's fork has its copy still */
  close(s->lock_fd);
  s->lock_fd = -1;
}
