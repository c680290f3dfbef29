/*
 * Earlier runs of a file: see place.h.
 */
#include "place.h"

#include "cli/args.h"
#include "cli/output/out.h"
#include "cli/output/style.h"
#include "origin.h"
#include "pointer.h"
#include "cli/connect/store.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { LOOKED_AT = 100 };

/* Finds the directory that has cli->url as its own store. */
static bool own_directory(const struct cli *cli, char out[PATH_MAX]) {
  static const char name[] = "/" CLI_RUN_PATH;
  char path[PATH_MAX];
  if (!cli->url || !cli_store_path(cli, path, sizeof(path))) return false;
  char *slash = strrchr(path, '/');
  const char *file = slash ? slash + 1 : path;
  char folder[PATH_MAX];
  snprintf(folder, sizeof(folder), "%.*s", slash ? (int)(slash - path) : 1, slash ? path : ".");
  if (!realpath(slash == path ? "/" : folder, out)) return false;
  size_t len = strlen(out), end = strlen("/" CLI_RUN_DIRECTORY);
  if (len < end || strcmp(out + len - end, "/" CLI_RUN_DIRECTORY) != 0) return false;
  out[len - end] = '\0';
  return strcmp(file, strrchr(name, '/') + 1) == 0;
}

/* ---- a file's path in the store ---- */

static bool has_lane(const char *url, const char *known, const char *kind, const char *key) {
  struct cli look = {.url = url, .quiet = true, .timeout_ms = -1};
  struct ff_query_executions_args args = FF_ARGS(query_executions);
  struct ff_query_executions_result found;
  char lane[80];
  run_lane_of(kind, known, key, lane, sizeof(lane));
  if (!cli_open_silently(&look, CLI_READ)) return false;
  args.lane_id = ff_text(lane);
  args.limit = 1;
  bool any = ff_query_executions(look.engine, &args, &found, NULL) == FF_OK;
  if (any) {
    any = found.executions.count > 0;
    ff_clear(&found);
  }
  cli_close(&look);
  return any;
}

/* Whether a file next to or above a directory has moved along with it. The store must know the old path, and no file
 * may remain there. */
static bool moved_along(const struct cli *cli, const char *path, const char *directory,
                        const char *origin, const char *kind, const char *key,
                        char out[2 * PATH_MAX]) {
  size_t now = strlen(directory), was = strlen(origin);
  while (now && was && directory[now - 1] == origin[was - 1]) now--, was--;
  while (directory[now] && directory[now] != '/') now++, was++;
  if (strncmp(path, directory, now) != 0 || path[now] != '/') return false;
  snprintf(out, 2 * PATH_MAX, "%.*s%s", (int)was, origin, path + now);
  return access(out, F_OK) != 0 && has_lane(cli->url, out, kind, key);
}

static char *known_path(const struct cli *cli, const char *path, const char *kind,
                        const char *key) {
  char directory[PATH_MAX], origin[PATH_MAX], moved[2 * PATH_MAX];
  const char *known = path;
  if (own_directory(cli, directory) && run_origin_find(cli->url, directory, origin)) {
    size_t above = strlen(directory);
    bool inside = strncmp(path, directory, above) == 0 && path[above] == '/';
    if (inside) snprintf(moved, sizeof(moved), "%s%s", origin, path + above);
    if (inside || (strcmp(directory, origin) != 0 &&
                   moved_along(cli, path, directory, origin, kind, key, moved)))
      known = moved;
  }
  return cli_copy(known, strlen(known));
}

void run_place_keep(const struct cli *cli, const char *path) {
  char directory[PATH_MAX];
  if (!own_directory(cli, directory)) return;
  run_origin_keep(directory);
  size_t len = strlen(directory);
  if (strncmp(path, directory, len) != 0 || path[len] != '/') run_pointer_keep(path, directory);
}

/* ---- the store that knows the file ---- */

static bool store_knows_file(const char *url, const char *path, const char *kind, const char *key) {
  struct cli look = {.url = url};
  char *known = known_path(&look, path, kind, key);
  bool any = has_lane(url, known, kind, key);
  free(known);
  return any;
}

/* Ignores a store that another user has planted. */
static bool is_own_store(const char *path) {
  struct stat about;
  return stat(path, &about) == 0 && S_ISREG(about.st_mode) && about.st_uid == geteuid() &&
         access(path, R_OK | W_OK) == 0;
}

/* Tries the own store of another directory. If `kind` is NULL, only checks that one exists, without selecting it. */
static bool find_in(struct cli *cli, const char *directory, const char *path, const char *kind,
                    const char *key) {
  static char url[PATH_MAX + 64]; /* must live until the program exits */
  char here[PATH_MAX], store[PATH_MAX + 32];
  if (!realpath(".", here) || strcmp(directory, here) == 0) return false;
  snprintf(store, sizeof(store), "%s/" CLI_RUN_PATH, directory);
  if (strpbrk(store, "?%") || !is_own_store(store)) return false;
  snprintf(url, sizeof(url), "sqlite:%s", store);
  if (kind && !store_knows_file(url, path, kind, key)) return false;
  if (kind) cli->url = url;
  return true;
}

/* Searches the file's directory, its parents, and the directory that the file was last run from. */
static bool find_elsewhere(struct cli *cli, const char *path, const char *kind, const char *key) {
  char directory[PATH_MAX];
  snprintf(directory, sizeof(directory), "%s", path);
  for (char *slash; (slash = strrchr(directory, '/')) && slash != directory;) {
    *slash = '\0';
    if (find_in(cli, directory, path, kind, key)) return true;
  }
  return run_pointer_find(path, directory) && find_in(cli, directory, path, kind, key);
}

char *run_place_find(struct cli *cli, const char *path, const char *kind, const char *key) {
  bool choice = !cli->url && find_elsewhere(cli, path, NULL, NULL);
  if (choice && access(CLI_RUN_PATH, F_OK) == 0)
    choice = !store_knows_file(CLI_RUN_URL, path, kind, key);
  if (!choice || !find_elsewhere(cli, path, kind, key)) cli_choose_run_store(cli);
  return known_path(cli, path, kind, key);
}

void run_place_recover(struct run *run) {
  struct run_file *file = &run->file;
  const char *kind = run->plan ? "flow" : "run";
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  struct ff_engine *engine;
  char directory[PATH_MAX], lane[80];
  if (!own_directory(run->cli, directory) || !run_origin_missing(directory)) return;
  options.no_scanners = true;
  if (ff_open(run->cli->url, &options, &engine, NULL) != FF_OK) return;
  ff_close(engine);
  free(file->known_path);
  file->known_path = known_path(run->cli, file->path, kind, run->flow_key);
  run_lane_of(kind, file->known_path, run->flow_key, lane, sizeof(lane));
  for (uint32_t i = 0; i < file->lane_count; i++) memcpy(file->lanes[i], lane, strlen(lane));
}

/* ---- files that ran under another path ---- */

static bool same_command(struct ff_engine *engine, const struct ff_execution *e,
                         struct ff_str command) {
  struct ff_read_execution_context_args args = FF_ARGS(read_execution_context);
  struct ff_read_execution_context_result found;
  args.execution_id = ff_text(e->execution_id.text);
  if (ff_read_execution_context(engine, &args, &found, NULL) != FF_OK) return false;
  bool same = found.input_payload.len == command.len &&
              memcmp(found.input_payload.ptr, command.ptr, command.len) == 0;
  ff_clear(&found);
  return same;
}

void run_place_note(struct run *run) {
  const struct run_job *job = run->file.jobs;
  struct ff_query_executions_args args = FF_ARGS(query_executions);
  struct ff_query_executions_result found;
  char number[16];
  if (!run->file.job_count) return;
  for (size_t i = 0; i < run->file.job_count; i++)
    if (run->lines[i].duplicate) return;
  snprintf(number, sizeof(number), "%" PRIu32, job->line);
  args.execution_kind = ff_text(run->plan ? "ff-flow" : "ff-run");
  args.tag_key = ff_text(run->plan ? "flow.step" : "run.line");
  args.tag_value = run->plan ? job->name : ff_text(number);
  args.newest_first = true;
  args.limit = LOOKED_AT;
  if (ff_query_executions(run->cli->engine, &args, &found, NULL) != FF_OK) return;
  for (size_t i = 0; i < found.executions.count; i++) {
    const struct ff_execution *e = &found.executions.items[i];
    size_t len = strlen(run->file.lanes[0]);
    bool ours = e->lane_id.len >= len && memcmp(e->lane_id.ptr, run->file.lanes[0], len) == 0;
    if (ours || !same_command(run->cli->engine, e, job->command)) continue;
    /* Printed even with -q, because completed work will run again. */
    fprintf(stderr,
            "ff: note: this store has no runs for the file's path%s, so every command will run, "
            "although the first one already ran from another path%s (see ff get %s)\n",
            run->plan ? " without --key" : "", run->plan ? " or with a key" : "",
            cli_id(e->execution_id.text, (char[FF_ID_MAX]){0}));
    break;
  }
  ff_clear(&found);
}
