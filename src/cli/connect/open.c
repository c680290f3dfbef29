/*
 * Opening the store for a verb: which file, how, and what to do when another process owns it.
 *
 * One process owns a SQLite file. When it shares the file, ff_open makes us its client. Else a verb that only reads
 * goes on beside the owner with mode=ro and says so; a verb that writes waits a moment, because the owner may be
 * another short command, and then shows the error.
 */
#include "cli/args.h"
#include "base/net/password.h"
#include "base/net/store_url.h"
#include "base/os/os.h"
#include "open/open.h"
#include "store.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { WRITE_PATIENCE_MS = 5000, WRITE_PAUSE_MS = 50 };
enum { ANSWER_MIN_MS = 1000, ANSWER_MAX_MS = 30000 };
enum { TABLES_PATIENCE_MS = 1000, TABLES_PAUSE_MS = 20 };

bool cli_store_is_memory(const struct cli *cli) {
  return cli->url && (strncmp(cli->url, "memory:", 7) == 0 ||
                      strncmp(cli->url, "sqlite::memory:", 15) == 0);
}

bool cli_store_path(const struct cli *cli, char *out, size_t out_size) {
  struct store_url store = {.path = ""};
  struct arena arena;
  arena_init(&arena);
  bool is_file = (!cli->url || store_url_parse(cli->url, &arena, &store, NULL) == FF_OK) &&
                 store.path &&
                 (*store.path ? (size_t)snprintf(out, out_size, "%s", store.path) < out_size
                              : cli_default_file(out, out_size));
  arena_fini(&arena);
  return is_file;
}

const char *cli_url_shown(const struct cli *cli, char *out, size_t out_size) {
  return password_strip_url(cli->url ? cli->url : "the default file", out, out_size);
}

/* cli->url with mode=ro added; without one that of the default file, `path`. */
static char *read_only_url(const struct cli *cli, const char *path) {
  const char *scheme = cli->url ? "" : "sqlite:", *base = cli->url ? cli->url : path;
  size_t size = strlen(base) + 32;
  char *url = cli_alloc(size);
  snprintf(url, size, "%s%s%cmode=ro", scheme, base, cli->url && strchr(base, '?') ? '&' : '?');
  return url;
}

bool cli_store_is_server(const struct cli *cli) {
  return cli->url && (strncmp(cli->url, "http", 4) == 0 || strncmp(cli->url, "unix:", 5) == 0);
}

bool cli_store_is_database(const struct cli *cli) {
  return cli->url && strstr(cli->url, "://") && !cli_store_is_server(cli);
}

static bool asks_read_only(const struct cli *cli) {
  const char *parameters = cli->url ? strchr(cli->url, '?') : NULL;
  return parameters && strstr(parameters, "mode=ro") != NULL;
}

static bool begins(const char *text, const char *with) {
  return strncmp(text, with, strlen(with)) == 0;
}

/* --timeout holds for the answers of a server and of a database too, where the URL does not say how long they may take;
 * what a verb waits for comes on top, and `wait --timeout 0` is a question that needs its answer. Else NULL. */
static char *patient_url(const struct cli *cli, const char *url) {
  if (!url || cli->timeout_ms < 0 || strstr(url, "timeout_ms=")) return NULL;
  bool postgres = begins(url, "postgres://");
  bool valkey = begins(url, "valkey");
  if (!postgres && !valkey && !begins(url, "http:") && !begins(url, "https:")) return NULL;
  int64_t ms = cli->timeout_ms < ANSWER_MIN_MS ? ANSWER_MIN_MS : cli->timeout_ms;
  if (ms > ANSWER_MAX_MS) ms = ANSWER_MAX_MS;
  size_t size = strlen(url) + 80;
  char *out = cli_alloc(size), glue = strchr(url, '?') ? '&' : '?';
  if (!postgres) {
    snprintf(out, size, "%s%ctimeout_ms=%" PRId64, url, glue, ms);
    return out;
  }
  /* A connection is given up when a statement has taken twice as long as it may. */
  int n = snprintf(out, size, "%s%cstatement_timeout_ms=%" PRId64, url, glue, ms / 2);
  if (!strstr(url, "connect_timeout="))
    snprintf(out + n, size - (size_t)n, "&connect_timeout=%" PRId64, (ms + 999) / 1000);
  return out;
}

const char *cli_timed_url(const struct cli *cli, const char *url) {
  static char *kept[2]; /* a move has two */
  static unsigned turn;
  char **timed = &kept[turn++ % CLI_COUNT(kept)];
  free(*timed);
  url = cli_plain_url(url);
  *timed = patient_url(cli, url);
  return *timed ? *timed : url;
}

static enum ff_rc open_read_only(struct cli *cli, const char *path, struct ff_error *error) {
  char *url = read_only_url(cli, path), *patient = patient_url(cli, url);
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  options.no_scanners = true;
  enum ff_rc rc = ff_open(patient ? patient : url, &options, &cli->engine, error);
  free(patient);
  free(url);
  cli->read_only = rc == FF_OK;
  return rc;
}

/* Opens as the owner; waits `patience_ms` while somebody else owns the file. The directory of a default file is made by
 * ff_open, that of this directory's own by us. */
static enum ff_rc open_owner(struct cli *cli, const struct ff_open_options *options,
                             int64_t patience_ms, struct ff_error *error) {
  int64_t until = cli_monotonic_ms() + patience_ms;
  struct ff_open_options full = *options;
  full.api_token = cli->token;
  char *patient = patient_url(cli, cli->url);
  enum ff_rc rc;
  if (cli->url && strcmp(cli->url, CLI_RUN_URL) == 0) (void)cli_make_own_store();
  while ((rc = ff_open(patient ? patient : cli->url, &full, &cli->engine, error)) != FF_OK &&
         error->code == FF_CODE_store_busy && cli_monotonic_ms() < until)
    cli_sleep_ms(WRITE_PAUSE_MS);
  if (rc == FF_OK) cli->read_only = asks_read_only(cli);
  if (rc == FF_OK) cli_name_default_store(cli);
  free(patient);
  return rc;
}

/* Others work there, perhaps of another version: a look changes nothing, and waits as well as any. */
static enum ff_rc open_database(struct cli *cli, struct ff_error *error) {
  bool asked = asks_read_only(cli);
  enum ff_rc rc = open_read_only(cli, "", error);
  cli->read_only = rc == FF_OK && asked;
  return rc;
}

static bool is_silent(const struct ff_error *error) {
  return error->code == FF_CODE_store_busy && ff_error_context_get(error, "owner");
}

static bool has_other_schema(const struct ff_error *error) {
  const char *waits = ff_error_context_get(error, "waits_for");
  return waits && strcmp(waits, "schema") == 0;
}

/* Why a file that cannot be owned may still be read; NULL = it may not. */
static const char *why_read_only(const struct ff_error *error) {
  if (is_silent(error))
    return "the process that owns the file is not responding (its latest changes may be missing)";
  if (error->code == FF_CODE_store_busy) return "another process owns the file";
  return error->code == FF_CODE_store_read_only ? "the file is not writable" : NULL;
}

static enum ff_rc open_reader(struct cli *cli, const char *path, struct ff_error *error) {
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  options.no_scanners = options.keep_schema = true;
  enum ff_rc rc = open_owner(cli, &options, 0, error);
  if (rc == FF_OK) return rc;
  /* This needs no note, because the next command that writes updates the schema. */
  if (has_other_schema(error)) return open_read_only(cli, path, error);
  const char *why = why_read_only(error);
  if (!why) return rc;
  cli->owner_hangs = is_silent(error);
  rc = open_read_only(cli, path, error);
  if (rc == FF_OK) cli_note(cli, "ff: note: opened read-only because %s", why);
  return rc;
}

/* A store that does not open is a store failure, whatever the code says. */
static int not_opened(const struct cli *cli, const struct ff_error *error) {
  int code = cli_fail(cli, error);
  return code == CLI_REFUSED ? CLI_UNREACHABLE : code;
}

/* A look makes none. Was it moved while in use, then the store says so. */
static int no_file(struct cli *cli, const char *path, int why) {
  struct ff_error error = {0};
  bool named = cli->url_from != CLI_URL_DEFAULT;
  if (open_read_only(cli, path, &error) != FF_OK && error.code == FF_CODE_corruption)
    return not_opened(cli, &error);
  cli_close(cli);
  if (named || why != ENOENT)
    cli_error(CLI_UNREACHABLE, "transport: cannot open %s: %s", path, strerror(why));
  else cli_error(CLI_UNREACHABLE, "no store was found in this directory or at %s", path);
  bool has_run = strcmp(OS_NAME, "Windows") != 0;
  if (named)
    fprintf(stderr, "    hint: check --url, or create the file with `ff submit`%s\n",
            has_run ? " or `ff run`" : "");
  else
    fprintf(stderr,
            "    hint: %s create a store; to open an existing one, pass --url sqlite:FILE or set "
            "FF_URL\n",
            has_run ? "`ff dev`, `ff submit` and `ff run`" : "`ff dev` and `ff submit`");
  return CLI_UNREACHABLE;
}

/* Sets *missing to errno, and opens nothing, if a command that only reads finds no file at `path`. */
static enum ff_rc open_chosen(struct cli *cli, enum cli_access access, char path[4096],
                              int *missing, struct ff_error *error) {
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  options.no_scanners = true;
  cli_choose_store(cli, NULL, access == CLI_WRITE ? CLI_TO_WRITE : CLI_TO_READ);
  if (cli->watch) access = CLI_WATCH;
  bool file = cli_store_path(cli, path, 4096);
  struct stat about;
  *missing = file && access != CLI_WRITE && stat(path, &about) != 0 ? errno : 0;
  if (*missing) return ff_code_family(FF_CODE_transport);
  if (file && access == CLI_WATCH) return open_read_only(cli, path, error);
  if (file) cli_hold_embedded_server(path);
  if (file && access == CLI_READ) return open_reader(cli, path, error);
  if (access != CLI_WRITE && cli_store_is_database(cli)) return open_database(cli, error);
  return open_owner(cli, &options, file ? WRITE_PATIENCE_MS : 0, error);
}

int cli_open(struct cli *cli, enum cli_access access) {
  struct ff_error error = {0};
  char path[4096];
  int missing;
  if (open_chosen(cli, access, path, &missing, &error) == FF_OK) return CLI_OK;
  return missing ? no_file(cli, path, missing) : not_opened(cli, &error);
}

enum ff_rc cli_try_open(struct cli *cli, enum cli_access access, struct ff_error *error) {
  char path[4096];
  int missing;
  enum ff_rc rc = open_chosen(cli, access, path, &missing, error);
  if (!missing) return rc;
  *error = (struct ff_error){.rc = rc, .code = FF_CODE_transport};
  snprintf(error->detail, sizeof error->detail, "cannot open %.140s: %.40s; check --url", path,
           strerror(missing));
  return rc;
}

int cli_open_upgrade(struct cli *cli) {
  struct ff_error error = {0};
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  options.no_scanners = options.upgrade = true;
  cli_choose_store(cli, NULL, CLI_TO_WRITE);
  if (cli_store_is_server(cli))
    return cli_usage(cli, "schema upgrade requires the URL of the store, not the URL of a server");
  enum ff_rc rc = open_owner(cli, &options, WRITE_PATIENCE_MS, &error);
  return rc == FF_OK ? CLI_OK : not_opened(cli, &error);
}

static int look_for_flow(struct ff_engine *engine, const char *id) {
  struct ff_error error;
  struct ff_get_flow_tags_args args = FF_ARGS(get_flow_tags);
  struct ff_get_flow_tags_result found;
  args.flow_id = ff_text(id);
  if (ff_get_flow_tags(engine, &args, &found, &error) != FF_OK) return -1;
  bool there = found.outcome != FF_outcome_none;
  ff_clear(&found);
  return there;
}

static int look_for_key(struct ff_engine *engine, const char *key) {
  struct ff_error error;
  struct ff_id found;
  enum ff_rc rc = cli_resolve_run(engine, NULL, key, false, &found, &error);
  if (rc == FF_OK || error.code == FF_CODE_invalid_input) return 1; /* or several */
  return rc == FF_NOT_FOUND ? 0 : -1;
}

int cli_look_for(struct ff_engine *engine, const char *id) {
  struct ff_error error;
  struct ff_read_execution_state_args args = FF_ARGS(read_execution_state);
  struct ff_read_execution_state_result found;
  if (!cli_is_id(id)) return look_for_key(engine, id);
  if (id[0] != '{' && !strchr(id, '.')) {
    int flow = look_for_flow(engine, id);
    return flow ? flow : look_for_key(engine, id) == 1;
  }
  args.execution_id = ff_text(id);
  if (ff_read_execution_state(engine, &args, &found, &error) != FF_OK) return -1;
  bool there = found.outcome != FF_outcome_none;
  ff_clear(&found);
  return there;
}

bool cli_open_silently(struct cli *cli, enum cli_access access) {
  struct ff_error error;
  char path[4096] = "";
  bool file = cli_store_path(cli, path, sizeof(path)); /* else it is a server */
  return (file && access == CLI_WATCH ? open_read_only(cli, path, &error)
          : cli_store_is_database(cli)          ? open_database(cli, &error)
                                      : open_reader(cli, path, &error)) == FF_OK;
}

/* Who reads beside the owner sees what was just acknowledged a moment later (doc/reference/stores.md). */
static void await_tables(const struct cli *cli, const char *id) {
  int64_t until = cli_monotonic_ms() + TABLES_PATIENCE_MS;
  while (cli_look_for(cli->engine, id) == 0 && cli_monotonic_ms() < until)
    cli_sleep_ms(TABLES_PAUSE_MS);
}

int cli_open_of(struct cli *cli, enum cli_access how, const char *id) {
  cli_choose_store(cli, id, CLI_TO_SAY);
  int code = cli_open(cli, how);
  if (code == CLI_OK && cli->read_only && id) await_tables(cli, id);
  return code;
}

int cli_open_worker(struct cli *cli, const struct ff_open_options *options) {
  struct ff_error error = {0};
  open_require_ownership();
  cli_choose_store(cli, NULL, CLI_TO_WRITE);
  enum ff_rc rc = open_owner(cli, options, WRITE_PATIENCE_MS, &error);
  return rc == FF_OK ? CLI_OK : not_opened(cli, &error);
}

int cli_open_beside(struct cli *cli) {
  struct ff_error error = {0};
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  options.share = true;
  cli_choose_store(cli, NULL, CLI_TO_WRITE);
  return open_owner(cli, &options, 0, &error) == FF_OK ? CLI_OK : not_opened(cli, &error);
}

void cli_close(struct cli *cli) {
  ff_close(cli->engine);
  cli->engine = NULL;
  cli_release_embedded_server();
}
