/*
 * Finds a directory's original path: see origin.h.
 */
#include "origin.h"

#include "cli/args.h"
#include "cli/input/json.h"
#include "cli/connect/store.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <flowfabric/transfer.h>

#define ORIGIN "/" CLI_RUN_DIRECTORY "/origin"
enum { LANES_ASKED = 64, RECORD_MAX = 64 * 1024 * 1024 };

/* The origin that was derived from a directory's store, for run_origin_keep. */
static char asked[PATH_MAX], asked_of[PATH_MAX];

static bool read_origin(const char *directory, char out[PATH_MAX]) {
  char name[PATH_MAX + sizeof(ORIGIN)];
  snprintf(name, sizeof(name), "%s" ORIGIN, directory);
  int fd = open(name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
  ssize_t len = fd < 0 ? -1 : read(fd, out, PATH_MAX - 1);
  if (fd >= 0) close(fd);
  if (len <= 0) return false;
  out[len] = '\0';
  return out[0] == '/' && strlen(out) == (size_t)len;
}

void run_origin_keep(const char *directory) {
  const char *origin = strcmp(asked_of, directory) == 0 ? asked : directory;
  char name[PATH_MAX + sizeof(ORIGIN)];
  snprintf(name, sizeof(name), "%s" ORIGIN, directory);
  int fd = open(name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  /* It already exists or can't be created. Without it, a moved file counts as new. */
  if (fd < 0) return;
  size_t len = strlen(origin);
  bool whole = write(fd, origin, len) == (ssize_t)len;
  close(fd);
  if (!whole) (void)unlink(name);
}

/* ---- querying the store ---- */

/* Finds one run in each queue that `ff run` has created for a file. */
static size_t find_lines(const char *url, struct ff_id ids[LANES_ASKED]) {
  struct cli look = {.url = url, .quiet = true, .timeout_ms = -1};
  struct ff_list_lanes_args args = FF_ARGS(list_lanes);
  struct ff_list_lanes_result lanes;
  size_t count = 0;
  if (!cli_open_silently(&look, CLI_READ)) return 0;
  args.limit = 1000;
  if (ff_list_lanes(look.engine, &args, &lanes, NULL) == FF_OK) {
    for (size_t i = 0; i < lanes.lanes.count && count < LANES_ASKED; i++) {
      struct ff_query_executions_args query = FF_ARGS(query_executions);
      struct ff_query_executions_result found;
      query.lane_id = lanes.lanes.items[i].lane_id;
      query.limit = 1;
      if (query.lane_id.len < 4 || memcmp(query.lane_id.ptr, "run-", 4) != 0) continue;
      if (ff_query_executions(look.engine, &query, &found, NULL) != FF_OK) continue;
      if (found.executions.count) ids[count++] = found.executions.items[0].execution_id;
      ff_clear(&found);
    }
    ff_clear(&lanes);
  }
  cli_close(&look);
  return count;
}

/* Extracts the path from a key of run_file_key, PATH:LINE:HASH. */
static bool path_of_key(struct ff_str key, char out[PATH_MAX]) {
  size_t len = key.len;
  for (int part = 0; part < 2; part++) {
    while (len && key.ptr[len - 1] != ':') len--;
    if (!len--) return false;
  }
  if (!len || len >= PATH_MAX || key.ptr[0] != '/') return false;
  memcpy(out, key.ptr, len);
  out[len] = '\0';
  return true;
}

/* Finds the path in a run's exported records, which are JSON lines. */
static bool path_in(const char *records, size_t size, char out[PATH_MAX]) {
  const char *end = records + size;
  bool found = false;
  for (const char *at = records, *next; at < end && !found; at = next) {
    const char *newline = memchr(at, '\n', (size_t)(end - at));
    struct arena arena = {0};
    struct json_error error;
    next = newline ? newline + 1 : end;
    size_t len = (size_t)((newline ? newline : end) - at);
    const struct json *line = cli_json_parse(&arena, at, len, &error);
    const struct json *key = json_member(json_member(line, "record"), "idempotency_key");
    found = key && key->type == JSON_STRING && path_of_key(key->text, out);
    arena_fini(&arena);
  }
  return found;
}

/* Reads the run's key from the output of ff_export. */
static bool file_of_line(const char *url, const char *id, char out[PATH_MAX]) {
  const char *given = getenv("TMPDIR");
  char folder[PATH_MAX], name[PATH_MAX + 16], *data = NULL;
  size_t size;
  snprintf(folder, sizeof(folder), "%s/ff-run-XXXXXX", given && *given ? given : "/tmp");
  if (!mkdtemp(folder)) return false;
  snprintf(name, sizeof(name), "%s/line", folder);
  bool found = ff_export(url, id, name, NULL, NULL, NULL) == FF_OK &&
               cli_read_file(name, RECORD_MAX, &data, &size) && path_in(data, size, out);
  free(data);
  (void)unlink(name);
  (void)rmdir(folder);
  return found;
}

/* Derives the directory's former path from `file`, the former path of a file that it still contains. */
static bool find_former_path(const char *directory, const char *file, char out[PATH_MAX]) {
  char here[2 * PATH_MAX];
  for (const char *at = strchr(file + 1, '/'); at; at = strchr(at + 1, '/')) {
    snprintf(here, sizeof(here), "%s%s", directory, at);
    if (access(here, F_OK) != 0) continue;
    snprintf(out, PATH_MAX, "%.*s", (int)(at - file), file);
    return true;
  }
  return false;
}

static bool derive_origin(const char *url, const char *directory, char out[PATH_MAX]) {
  struct ff_id ids[LANES_ASKED];
  char file[PATH_MAX];
  size_t count = find_lines(url, ids), len = strlen(directory);
  bool moved = false;
  for (size_t i = 0; i < count; i++) {
    if (!file_of_line(url, ids[i].text, file)) continue;
    if (strncmp(file, directory, len) == 0 && file[len] == '/') return false;
    if (!moved) moved = find_former_path(directory, file, out);
  }
  return moved;
}

bool run_origin_missing(const char *directory) {
  char path[PATH_MAX + sizeof(CLI_RUN_PATH) + 1];
  if (strcmp(asked_of, directory) == 0 || read_origin(directory, path)) return false;
  snprintf(path, sizeof(path), "%s/" CLI_RUN_PATH, directory);
  return access(path, F_OK) == 0;
}

bool run_origin_find(const char *url, const char *directory, char out[PATH_MAX]) {
  if (read_origin(directory, out)) return true;
  if (strcmp(asked_of, directory) == 0) return snprintf(out, PATH_MAX, "%s", asked) > 0;
  if (!run_origin_missing(directory) || !derive_origin(url, directory, out)) return false;
  snprintf(asked, sizeof(asked), "%s", out);
  snprintf(asked_of, sizeof(asked_of), "%s", directory);
  return true;
}
