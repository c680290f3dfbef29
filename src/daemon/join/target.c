/*
 * See target.h. The file names must not change, because the previous release looks for the same server.
 */
#include "daemon/join/target.h"

#include "daemon/join/salted_name.h"
#include "daemon/join/system.h"
#include "open/selection.h"
#include "open/variables.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
  NAME_MAX_BYTES = 80
}; /* with /proc/PID/fd/N/ and .sock, it must fit into a socket address */
enum { LOG_MAX_BYTES = 16384 };

extern char **environ;

static struct join_failure config_failure(struct ff_str message, const char *advice) {
  return (struct join_failure){"config", message.ptr, advice, false};
}

static void name_files(struct arena *arena, const char *base, struct join_target *t) {
  t->socket = arena_printf(arena, "%s.sock", base).ptr;
  t->users = arena_printf(arena, "%s.users", base).ptr;
  t->log = arena_printf(arena, "%s.log", base).ptr;
  t->crash_log = arena_printf(arena, "%s.crash.log", base).ptr;
}

/* ---- databases and memory ---- */

static int compare_strings(const void *a, const void *b) {
  return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static bool selects_server(struct ff_str variable) {
  return text_starts_with(variable, "PG") || text_starts_with(variable, "SSL_CERT_");
}

/* The URL and the variables that select the server, separated by NUL. */
static void append_identity(struct arena *arena, const char *url, struct buffer *out) {
  size_t count = 0;
  while (environ[count]) count++;
  const char **sorted = arena_copy(arena, environ, (count + 1) * sizeof *environ);
  qsort(sorted, count, sizeof *sorted, compare_strings);
  buffer_append_c(out, url);
  for (size_t i = 0; i < count; i++) {
    if (!selects_server(ff_text(sorted[i]))) continue;
    buffer_append_char(out, '\0');
    buffer_append_c(out, sorted[i]);
  }
}

static bool name_private_files(struct arena *arena, struct join_target *t) {
  struct buffer identity;
  const char *directory = join_private_directory(arena);
  if (!directory) return false;
  buffer_init(&identity);
  append_identity(arena, t->url, &identity);
  if (t->kind == JOIN_MEMORY) buffer_append_u64(&identity, random_u64()); /* never shared */
  const char *base = join_salted_name(arena, directory, buffer_text(&identity));
  if (base) name_files(arena, base, t);
  buffer_fini(&identity);
  return base != NULL;
}

/* ---- files ---- */

static bool find_file(struct arena *arena, const struct store_url *store, struct join_target *t,
                      struct join_failure *failure) {
  struct stat found;
  const char *path = join_real_path(arena, store->path); /* the socket is not next to a link */
  *t = (struct join_target){JOIN_FILE, .name = path ? path : store->path};
  if (!path) {
    *failure = join_lock_failure(arena, t);
  } else if (stat(path, &found) == 0 && S_ISDIR(found.st_mode)) {
    *failure = config_failure(arena_printf(arena, "%s is a directory", path),
                              "pass a file name such as shop.db");
  } else if (strlen(strrchr(path, '/') + 1) > NAME_MAX_BYTES) {
    *failure = config_failure(
        arena_printf(arena, "the file name of %s is %zu bytes long, and the limit is %d", path,
                     strlen(strrchr(path, '/') + 1), NAME_MAX_BYTES),
        "use a shorter name");
  } else if (strstr(store->query, "mode=ro")) {
    *failure = config_failure(TEXT_LIT("an embedded server cannot open a file with mode=ro"),
                              "remove that parameter");
  } else {
    t->url = store_url_of_file(arena, path, store->query);
    name_files(arena, path, t);
  }
  return t->url != NULL;
}

/* The advice of such an error follows a semicolon. */
static struct join_failure setting_failure(struct arena *arena, const struct ff_error *error) {
  const char *advice = strstr(error->detail, "; ");
  size_t len = advice ? (size_t)(advice - error->detail) : strlen(error->detail);
  return config_failure(arena_text(arena, text_of(error->detail, len)),
                        arena_text(arena, ff_text(advice ? advice + 2 : "")).ptr);
}

bool join_target_find(struct arena *arena, const char *text, struct join_target *t,
                      struct join_failure *failure) {
  struct store_url store;
  struct ff_error error;
  if (variables_reject_misspelled(VARIABLES_OF_DATA, &error) != FF_OK ||
      selection_resolve(text, arena, &store, &error) != FF_OK) {
    *failure = setting_failure(arena, &error);
    return false;
  }
  if (store.kind == STORE_URL_SERVER) {
    *failure = config_failure(TEXT_LIT("the store is the URL of a server"),
                              "connect to that server instead of embedding one");
    return false;
  }
  if (store.path) return find_file(arena, &store, t, failure);
  bool is_database = store.kind == STORE_URL_POSTGRES || store.kind == STORE_URL_VALKEY;
  *t = (struct join_target){is_database ? JOIN_DATABASE : JOIN_MEMORY, .name = store.name,
                            .url = store.url};
  if (name_private_files(arena, t)) return true;
  *failure = join_lock_failure(arena, t);
  return false;
}

/* ---- failures ---- */

static bool is_disk_full(int problem) { return problem == ENOSPC || problem == EDQUOT; }

static struct join_failure full_disk_failure(struct arena *arena, const struct join_target *t) {
  return (struct join_failure){"store_full",
                               arena_printf(arena, "%s is on a disk that is full", t->name).ptr,
                               "free up disk space", false};
}

/* A server on a full disk can't log why it failed. */
static bool is_log_on_full_disk(const struct join_target *t) {
  FILE *log = fopen(t->log, "abe");
  return log && (fputc('\n', log), fclose(log) != 0) && is_disk_full(errno);
}

struct join_failure join_lock_failure(struct arena *arena, const struct join_target *t) {
  int problem = errno;
  if (t->kind == JOIN_FILE && is_disk_full(problem)) return full_disk_failure(arena, t);
  if (t->kind != JOIN_FILE)
    return config_failure(arena_printf(arena,
                                       "cannot create the embedded server's files in the "
                                       "temporary directory (%s)",
                                       strerror(problem)),
                          "set TMPDIR to a writable directory");
  bool is_foreign = problem == EACCES && t->users && access(t->users, F_OK) == 0;
  return config_failure(
      arena_printf(arena, "cannot open %s (%s)", t->name, strerror(problem)),
      is_foreign ? "another user has opened this file, so run as that user or pass the URL of an "
                   "ff-server"
                 : "make sure that its directory exists and is writable by this user");
}

static char *read_log(struct arena *arena, const char *path) {
  char *text = arena_zalloc(arena, LOG_MAX_BYTES + 1);
  FILE *log = fopen(path, "rb");
  size_t len = log ? fread(text, 1, LOG_MAX_BYTES, log) : 0;
  if (log) fclose(log);
  text[len] = '\0';
  return text;
}

/* What a server has logged before it exited. See users_report_open_error. */
struct start_log {
  const char *message; /* the last line */
  struct ff_str code;  /* empty unless the store did not open */
  bool is_retryable;
};

static struct start_log read_start_log(struct arena *arena, const char *path) {
  char *text = read_log(arena, path);
  size_t len = strlen(text);
  while (len && isspace((unsigned char)text[len - 1])) text[--len] = '\0';
  const char *line = strrchr(text, '\n') ? strrchr(text, '\n') + 1 : text;
  if (strncmp(line, "ff-server: ", 11) == 0) line += 11;
  char code[64] = "", retryable[6] = "";
  const char *report = strstr(text, "{\"open_error\":");
  if (report)
    (void)sscanf(report, "{\"open_error\":\"%63[^\"]\",\"retryable\":%5[a-z]", code, retryable);
  return (struct start_log){len ? line : "ff-server exited without a message",
                            arena_text(arena, ff_text(code)), strcmp(retryable, "true") == 0};
}

bool join_has_open_error(struct arena *arena, const struct join_target *t) {
  return read_start_log(arena, t->log).code.len > 0;
}

static struct join_failure database_failure(struct arena *arena, const char *name,
                                            const struct start_log *log) {
  const char *reason = log->message;
  if (log->is_retryable)
    return (struct join_failure){"transport",
                                 arena_printf(arena, "cannot reach %s (%s)", name, reason).ptr,
                                 "check that the database is running and reachable", true};
  static const char not_ready[] = "backend not ready: unavailable: "; /* waiting would not help */
  if (strncmp(reason, not_ready, strlen(not_ready)) == 0) reason += strlen(not_ready);
  return config_failure(arena_printf(arena, "cannot open %s: %s", name, reason), "");
}

struct join_failure join_open_failure(struct arena *arena, const struct join_target *t,
                                      const struct ff_error *error) {
  bool is_retryable = error->code == FF_CODE_transport || error->code == FF_CODE_store_busy;
  struct start_log log = {.message = error->detail, .is_retryable = is_retryable};
  return database_failure(arena, t->name, &log);
}

struct join_failure join_start_failure(struct arena *arena, const struct join_target *t) {
  static const struct {
    const char *logged, *problem, *advice;
  } wordings[] = {
      {"file is not a database", "is not a SQLite database", "use a different file name"},
      {"of another program", "is a database that belongs to another program",
       "use a different file name"},
      {"ermission denied", "is not writable by this user",
       "change its owner or permissions, or use another file"},
      {"store_read_only", "is not writable by this user",
       "make both the file and its directory writable"},
      {"schema_too_new", "was written by a newer version of FlowFabric", "upgrade FlowFabric"},
  };
  struct start_log log = read_start_log(arena, t->log);
  if (t->kind != JOIN_FILE) return database_failure(arena, t->name, &log);
  if (text_equal_c(log.code, "store_busy")) /* its last owner may be shutting down */
    return (struct join_failure){
        "store_busy", arena_printf(arena, "%s is in use by another program", t->name).ptr,
        "stop that program first", true};
  if (text_equal_c(log.code, "store_full") || is_log_on_full_disk(t))
    return full_disk_failure(arena, t);
  for (size_t i = 0; i < ARRAY_LEN(wordings); i++)
    if (strstr(log.message, wordings[i].logged))
      return config_failure(arena_printf(arena, "%s %s", t->name, wordings[i].problem),
                            wordings[i].advice);
  return config_failure(arena_printf(arena, "cannot open %s: %s", t->name, log.message), "");
}
