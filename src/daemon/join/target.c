/*
 * See target.h. The file names are those of the Python and Rust SDKs, so all of them find the same server.
 */
#include "daemon/join/target.h"

#include "base/net/password.h"
#include "daemon/database_url.h"
#include "daemon/join/salted_name.h"
#include "daemon/join/system.h"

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

/* Includes HOST:PORT and connection strings, whose passwords would otherwise become part of a file name. */
static bool is_meant_as_url(const char *store) {
  static const char *const prefixes[] = {
      "sqlite:", "memory:", ":memory:", "file:", "valkey:", "postgresql:", "postgres:", "redis:"};
  char stripped[4096];
  for (size_t i = 0; i < ARRAY_LEN(prefixes); i++)
    if (strncmp(store, prefixes[i], strlen(prefixes[i])) == 0) return true;
  if (strstr(store, "://")) return true;
  if (access(store, F_OK) == 0) return false;
  const char *colon = strchr(store, ':');
  bool starts_with_host = colon && strcspn(store, "/\\") > (size_t)(colon - store) && colon[1] &&
                          colon[1] != '/' && colon[1] != '\\';
  if (starts_with_host && (!colon[1 + strspn(colon + 1, "0123456789")] || strchr(colon, '@')))
    return true;
  int len = snprintf(stripped, sizeof stripped, "%s", store);
  password_strip_message(stripped);
  return len < (int)sizeof stripped && strcmp(stripped, store) != 0;
}

/* A `?` would start the parameters, and only the form `file:` can escape it. */
static const char *sqlite_url(struct arena *arena, const char *path) {
  if (!strchr(path, '?')) return arena_printf(arena, "sqlite:%s", path).ptr;
  char *escaped = arena_zalloc(arena, 3 * strlen(path) + 1), *end = escaped;
  for (; *path; path++) {
    if (*path == '?' || *path == '%') end += snprintf(end, 4, "%%%02X", *path);
    else *end++ = *path;
  }
  return arena_printf(arena, "sqlite:file:%s", escaped).ptr;
}

static bool find_file(struct arena *arena, const char *store, struct join_target *t,
                      struct join_failure *failure) {
  struct stat found;
  if (!*store || is_meant_as_url(store)) {
    *failure = config_failure(TEXT_LIT("the store is not a file name or a supported URL"),
                              "pass a file name such as shop.db, a postgres:// or valkey:// URL, "
                              "or the http(s):// URL of an ff-server");
    return false;
  }
  const char *path = join_real_path(arena, store); /* the socket is not next to a link */
  *t = (struct join_target){JOIN_FILE, .name = path ? path : store};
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
  } else {
    t->url = sqlite_url(arena, path);
    name_files(arena, path, t);
  }
  return t->url != NULL;
}

/* Earlier releases took a connection string for a file name, so the file may have runs. */
static bool find_misnamed_file(struct arena *arena, const char *store, struct join_target *t,
                               struct join_failure *failure) {
  if (!find_file(arena, store, t, failure)) return false;
  t->warning =
      "the store is a PostgreSQL connection string, but a SQLite file with that name exists and is "
      "used instead; to use the database, transfer the runs with `ff move` and delete the file";
  return true;
}

bool join_target_find(struct arena *arena, const char *store, struct join_target *t,
                      struct join_failure *failure) {
  struct database_url url;
  enum database_url_outcome outcome = database_url_parse(ff_text(store), arena, &url);
  if (outcome == DATABASE_URL_OTHER && connection_string_parse(store, arena, &url)) {
    if (access(store, F_OK) == 0) return find_misnamed_file(arena, store, t, failure);
    outcome = DATABASE_URL_OK;
  }
  if (outcome == DATABASE_URL_INVALID) {
    *failure =
        config_failure(arena_printf(arena, "the %s:// URL is not valid", url.scheme),
                       arena_printf(arena,
                                    "use the form %s://USER:PASSWORD@HOST:PORT/DATABASE, and "
                                    "percent-encode special characters",
                                    url.scheme)
                           .ptr);
    return false;
  }
  if (outcome == DATABASE_URL_OK)
    *t = (struct join_target){JOIN_DATABASE, .name = url.shown.ptr, .url = url.secret.ptr};
  else if (strcmp(store, "memory:") == 0)
    *t = (struct join_target){JOIN_MEMORY, .name = store, .url = store};
  else return find_file(arena, store, t, failure);
  if (name_private_files(arena, t)) return true;
  *failure = join_lock_failure(arena, t);
  return false;
}

/* ---- failures ---- */

struct join_failure join_lock_failure(struct arena *arena, const struct join_target *t) {
  int problem = errno;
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
  if (text_equal_c(log.code, "store_full"))
    return (struct join_failure){"store_full",
                                 arena_printf(arena, "%s is on a disk that is full", t->name).ptr,
                                 "free up disk space", false};
  for (size_t i = 0; i < ARRAY_LEN(wordings); i++)
    if (strstr(log.message, wordings[i].logged))
      return config_failure(arena_printf(arena, "%s %s", t->name, wordings[i].problem),
                            wordings[i].advice);
  return config_failure(arena_printf(arena, "cannot open %s: %s", t->name, log.message), "");
}
