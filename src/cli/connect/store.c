/*
 * Chooses the store for a command that names none. In order: the store that a server's variables select, the store
 * that `ff dev` serves in this directory, the directory's own store (created by `ff run` and `ff dev`), and the default
 * file.
 *
 * Stores that `ff dev` serves elsewhere, and the store of a parent directory, are only mentioned.
 */
#include "store.h"

#include "cli/args.h"
#include "cli/output/out.h"
#include "open/selection.h"
#include "open/variables.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define GITIGNORE CLI_RUN_DIRECTORY "/.gitignore"
#define UNENDED "waiting,delayed,rate_limited,waiting_children,active,suspended,resumable"
enum { URL_MAX = CLI_STORE_URL_MAX, STORES_MAX = 6 };

/* The existing stores, in order of preference. Only the first `here` can be chosen automatically. */
struct stores {
  const char *urls[STORES_MAX];
  size_t here, count;
  char served[URL_MAX], server[URL_MAX], usual[URL_MAX], all[STORES_MAX * URL_MAX];
  char elsewhere[STORES_MAX - 3][URL_MAX];
};

/* ---- stores that are named ---- */

static struct arena urls; /* cli->url points into this until the program exits */

const char *cli_plain_url(const char *url) {
  struct store_url store;
  return url && store_url_parse(url, &urls, &store, NULL) == FF_OK ? store.url : url;
}

int cli_check_named_store(struct cli *cli) {
  struct selection selection;
  struct ff_error error;
  if (!cli->verb || cli->verb->storeless) return CLI_OK;
  if (variables_reject_misspelled(VARIABLES_ALL, &error) != FF_OK) return cli_fail(cli, &error);
  if (cli->url && !*cli->url && cli->url_from == CLI_URL_OPTION)
    return cli_usage(cli, "--url is empty; pass the URL of a store or a server");
  enum ff_rc rc = cli->url && *cli->url
                      ? store_url_parse(cli->url, &urls, &selection.store, &error)
                      : selection_read(SELECTION_CLIENT, &urls, &selection, &error);
  if (rc != FF_OK) return cli_fail(cli, &error);
  if (cli->url) cli->url = selection.store.url;
  return CLI_OK;
}

/* The variable is NULL if they select nothing. cli_check_named_store has reported any error. */
static struct selection read_server_variables(void) {
  struct selection selection;
  if (selection_read(SELECTION_CLIENT, &urls, &selection, NULL) != FF_OK) selection.variable = NULL;
  return selection;
}

/* ---- the default file ---- */

bool cli_default_file(char *out, size_t out_size) {
  return selection_default_path(out, out_size, NULL) == FF_OK;
}

void cli_name_default_store(struct cli *cli) {
  static char url[URL_MAX]; /* must live until the program exits */
  char path[URL_MAX - 8];
  if (cli->url || !cli_default_file(path, sizeof path)) return;
  snprintf(url, sizeof url, "sqlite:%s", path);
  cli->url = url;
}

/* Whether its nearest existing directory is writable. Always true with FF_DATA_DIR, so that the user sees the error. */
static bool can_have_default_file(void) {
  const char *named = getenv("FF_DATA_DIR");
  char path[URL_MAX];
  if (named && *named) return true;
  if (!cli_default_file(path, sizeof path)) return false;
  for (char *slash; (slash = strrchr(path, '/')) && slash != path;) {
    *slash = '\0';
    if (access(path, W_OK | X_OK) == 0) return true;
    if (errno != ENOENT) return false;
  }
  return access("/", W_OK | X_OK) == 0;
}

/* ---- the directory's own store ---- */

/* Whether the store is writable and was not planted by another user. */
static bool is_ours(const char *path) {
  struct stat about;
  return stat(path, &about) == 0 && (about.st_uid == geteuid() || geteuid() == 0) &&
         access(path, W_OK) == 0 && access(CLI_RUN_DIRECTORY, W_OK | X_OK) == 0;
}

/* The store has outputs and a signing key, which must not be committed. An existing .gitignore is the user's choice. */
int cli_make_own_store(void) {
  static const char everything[] = "*\n";
  if (mkdir(CLI_RUN_DIRECTORY, 0700) != 0 && errno != EEXIST) return errno;
  int fd = open(GITIGNORE, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
  if (fd < 0) return 0;
  bool is_written = write(fd, everything, strlen(everything)) == (ssize_t)strlen(everything);
  close(fd);
  if (!is_written) (void)unlink(GITIGNORE); /* the next command tries again */
  return 0;
}

void cli_remove_own_store_if_empty(void) {
  size_t others = 0;
  DIR *folder = opendir(CLI_RUN_DIRECTORY);
  if (!folder) return;
  for (const struct dirent *entry; (entry = readdir(folder));)
    others += strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0 &&
              strcmp(entry->d_name, ".gitignore") != 0;
  closedir(folder);
  if (others) return;
  (void)unlink(GITIGNORE);
  if (rmdir(CLI_RUN_DIRECTORY) != 0)
    (void)cli_make_own_store(); /* another command has added a file */
}

const char *cli_own_store(void) {
  bool can_have = access(CLI_RUN_DIRECTORY, F_OK) == 0 || access(".", W_OK | X_OK) == 0;
  return can_have || !can_have_default_file() ? CLI_RUN_URL : NULL;
}

/* ---- choosing ---- */

bool cli_is_remote(const struct ff_engine *engine) {
  return strcmp(ff_durability(engine), "the server's") == 0;
}

static bool is_same_file(const char *a, const char *b) {
  struct stat one, other;
  return stat(a, &one) == 0 && stat(b, &other) == 0 && one.st_dev == other.st_dev &&
         one.st_ino == other.st_ino;
}

static const char *file_of(const char *url) {
  return strncmp(url, "sqlite:", 7) == 0 ? url + 7 : NULL;
}

static bool is_same_store(const char *a, const char *b) {
  const char *one = file_of(a), *other = file_of(b);
  return strcmp(a, b) == 0 || (one && other && is_same_file(one, other));
}

static void add_elsewhere(void *user, const char *url) {
  struct stores *s = user;
  size_t at = s->count - s->here;
  for (size_t i = 0; i < s->count; i++)
    if (is_same_store(s->urls[i], url)) return;
  if (at == CLI_COUNT(s->elsewhere)) return;
  snprintf(s->elsewhere[at], URL_MAX, "%s", url);
  s->urls[s->count++] = s->elsewhere[at];
}

/* Adds the store of the nearest parent directory that has one. */
static void find_above(struct stores *s) {
  char path[URL_MAX - sizeof "sqlite:/" CLI_RUN_PATH], url[URL_MAX];
  if (!getcwd(path, sizeof path)) return;
  for (char *slash; (slash = strrchr(path, '/'));) {
    struct stat about;
    *slash = '\0';
    snprintf(url, sizeof url, "sqlite:%s/" CLI_RUN_PATH, path);
    if (stat(file_of(url), &about) != 0) continue;
    if (about.st_uid == geteuid()) add_elsewhere(s, url);
    return;
  }
}

/* $FF_DATA_DIR may refer to this directory's own store. */
static void find_stores(struct stores *s) {
  char path[URL_MAX - 8];
  bool own = access(CLI_RUN_PATH, R_OK) == 0, ours = own && is_ours(CLI_RUN_PATH);
  s->count = 0;
  bool served = cli_find_served(s->served, s->server) && strcmp(s->served, CLI_RUN_URL) != 0;
  if (served) s->urls[s->count++] = s->served;
  if (ours) s->urls[s->count++] = CLI_RUN_URL;
  if (cli_default_file(path, sizeof path) && access(path, F_OK) == 0 &&
      !(own && is_same_file(path, CLI_RUN_PATH))) {
    snprintf(s->usual, sizeof s->usual, "sqlite:%s", path);
    s->urls[s->count++] = s->usual;
  }
  if (own && !ours) s->urls[s->count++] = CLI_RUN_URL;
  s->here = s->count;
  find_above(s);
  cli_each_served(add_elsewhere, s);
}

/* Opens the store with CLI_READ, which is necessary to read the file after a crash. */
static bool store_has_id(const char *url, const char *id) {
  struct cli look = {.url = url, .quiet = true, .timeout_ms = -1, .token = (char[]){""}};
  if (!cli_open_silently(&look, CLI_READ)) return false;
  bool there = cli_look_for(look.engine, id) == 1;
  cli_close(&look);
  return there;
}

/* Whether the store has a live worker, or an unfinished run among its newest. With `ended`, any run counts. */
static bool is_in_use(const char *url, bool ended) {
  struct cli look = {.url = url, .quiet = true, .timeout_ms = -1, .token = (char[]){""}};
  struct ff_query_executions_args query = FF_ARGS(query_executions);
  struct ff_query_executions_result found;
  struct ff_list_workers_args list = FF_ARGS(list_workers);
  struct ff_list_workers_result workers;
  bool used = false;
  if (!cli_open_silently(&look, CLI_WATCH)) return false;
  if (!ended) query.public_state = ff_text(UNENDED);
  query.newest_first = true;
  query.limit = list.limit = 1;
  if (ff_query_executions(look.engine, &query, &found, NULL) == FF_OK) {
    used = found.executions.count > 0;
    ff_clear(&found);
  }
  if (!used && ff_list_workers(look.engine, &list, &workers, NULL) == FF_OK) {
    used = workers.workers.count > 0;
    ff_clear(&workers);
  }
  cli_close(&look);
  return used;
}

/* Prints one line if runs may be in a store that this command doesn't use, or if it should name its store. Finished
 * runs count too if the user may be looking for them: those of `ff run` while `ff dev` serves another store here,
 * and those in other directories. */
static void note_stores(const struct cli *cli, const struct stores *s, const char *id,
                        enum cli_choice choice) {
  char others[STORES_MAX * (URL_MAX + 32)] = "";
  size_t len = 0;
  for (size_t i = id ? s->here : 0; i < s->count; i++) { /* the others were searched for the ID */
    char url[URL_MAX];
    bool ended =
        choice != CLI_TO_WRITE && s->urls[i] != s->usual && (cli->url == s->served || i >= s->here);
    if (s->urls[i] == cli->url || !is_in_use(s->urls[i], ended)) continue;
    len += (size_t)snprintf(others + len, sizeof others - len, "%sff list --url %s",
                            len ? " and " : "", cli_quoted(s->urls[i], url, sizeof url));
  }
  if (!len && (id || choice != CLI_TO_SAY || cli->url == s->usual)) return;
  if (!cli->url) {
    if (len) cli_note(cli, "ff: note: other stores are in use: %s", others);
    return;
  }
  cli_note(cli, "ff: note: using %s%s%s%s",
           cli->url == s->served  ? "the store served by ff dev, "
           : cli->url == s->usual ? "the default store, "
                                  : "this directory's store, ",
           cli->url, len ? "; other stores are in use: " : "", others);
}

/* Returns the first store that has the ID. If none has it, returns the first store and records which were searched. */
static size_t find_store_with_id(struct cli *cli, struct stores *s, const char *id, bool *found) {
  size_t at = 0;
  *found = s->count == 1;
  if (*found) return 0;
  while (at < s->here && !store_has_id(s->urls[at], id)) at++;
  *found = at < s->here;
  if (*found || s->here == 1) return *found ? at : 0;
  for (size_t i = 0, len = 0; i < s->here; i++)
    len += (size_t)snprintf(s->all + len, sizeof s->all - len, "%s%s", i ? ", " : "", s->urls[i]);
  cli->looked_into = s->all;
  return 0;
}

/* $FF_API_TOKEN is meant for another server. */
static void set_token(struct cli *cli, const char *token) {
  if (!cli->token) cli->token = cli_copy(token, strlen(token));
}

void cli_choose_store(struct cli *cli, const char *id, enum cli_choice choice) {
  static struct stores s; /* cli->url points into this until the program exits */
  if (cli->url) return;
  find_stores(&s);
  struct selection selection = read_server_variables();
  if (selection.variable) {
    struct ff_error error;
    const char *local = s.here ? file_of(s.urls[0]) : NULL;
    /* `ff dev` only asks which store other commands would find. */
    if (cli->verb && local && selection_check_file(&selection, local, &error) != FF_OK)
      exit(cli_fail(cli, &error));
    cli->url = selection.store.url;
    cli->url_from = CLI_URL_ENVIRONMENT;
    return;
  }
  bool found = false;
  if (s.here) cli->url = s.urls[id ? find_store_with_id(cli, &s, id, &found) : 0];
  else if (!can_have_default_file()) cli->url = CLI_RUN_URL;
  if (cli->url && (cli->url == s.served || !file_of(cli->url)))
    set_token(cli, cli->url == s.served ? cli_served_token() : "");
  if (!found && !cli->quiet) note_stores(cli, &s, id, choice);
}

/* Prefers the server, because `ff run` can take a long time and a server lets other processes work concurrently. */
void cli_choose_run_store(struct cli *cli) {
  static char store[URL_MAX], server[URL_MAX]; /* must live until the program exits */
  if (cli->url) return;
  /* The file's progress is in this store, so a server's variables don't apply. Suggested commands must then name it. */
  bool has_other_store = read_server_variables().variable;
  if (has_other_store) cli->url_from = CLI_URL_OPTION;
  if (cli_find_served(store, server) && strcmp(store, CLI_RUN_URL) == 0) {
    cli->url = server;
    set_token(cli, cli_served_token());
    return;
  }
  cli->url = cli_own_store();
  if (has_other_store) cli_name_default_store(cli);
}
