/*
 * The file of profiles, and taking one for this invocation.
 *
 * The file and the files of tokens it names must belong to the user and be closed to everybody else: who can write the
 * first chooses where a token is sent. A token lives in memory only, is sent to the URL of its own profile only, and
 * never reaches a message or the environment of a command that ff runs.
 */
#include "profile.h"

#include "cli/args.h"
#include "base/os/file.h"
#include "cli/run/file.h"
#include "base/text_file.h"
#include "cli/input/yaml.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { PROFILES_MAX_BYTES = 1 << 20, TOKEN_MAX_BYTES = 8192 };

/* ---- files that are nobody else's ---- */

/* Why a file is not to be trusted with a token, or with where one goes; NULL when it is. */
static const char *distrust(const struct stat *about) {
  if (!S_ISREG(about->st_mode)) return "it is not a regular file";
  if (about->st_uid != geteuid() && about->st_uid != 0) return "it is owned by another user";
  if (about->st_mode & 077) return "other users can access it; run chmod 600 on it";
  return NULL;
}

/* Everything of a private file, NUL-terminated. CLI_MISSING, without a word, when there is none. */
static int read_private(const char *path, size_t limit, char **data, size_t *size) {
  struct stat about;
  int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  if (fd < 0 && errno == ENOENT) return CLI_MISSING;
  const char *why = fd < 0 || fstat(fd, &about) != 0 ? strerror(errno) : distrust(&about);
  if (!why && !cli_read_fd(fd, limit, data, size)) why = strerror(errno);
  else if (!why) why = text_file_decode(data, size);
  if (fd >= 0) close(fd);
  return why ? cli_error(CLI_USAGE, "config: cannot use %s: %s", path, why) : CLI_OK;
}

/* ---- the file of profiles ---- */

static bool find_file(char *out, size_t out_size) {
  const char *config = getenv("XDG_CONFIG_HOME"), *home = getenv("HOME");
  int len = 0;
  if (config && os_path_is_absolute(config))
    len = snprintf(out, out_size, "%s/flowfabric/profiles.yaml", config);
  else if (home && *home)
    len = snprintf(out, out_size, "%s/.config/flowfabric/profiles.yaml", home);
  return len > 0 && (size_t)len < out_size;
}

static const char *copy(struct arena *arena, struct ff_str text) {
  char *out = arena_zalloc(arena, text.len + 1);
  if (text.len) memcpy(out, text.ptr, text.len);
  return out;
}

static const char *join(struct arena *arena, const char *folder, size_t len, const char *name) {
  size_t size = len + strlen(name) + 2;
  char *out = arena_zalloc(arena, size);
  snprintf(out, size, "%.*s/%s", (int)len, folder, name);
  return out;
}

/* ~/ is the user's home; any other relative path begins where the profiles are. */
static const char *expand(struct cli_profiles *profiles, const char *path) {
  const char *home = getenv("HOME");
  if (!path || os_path_is_absolute(path)) return path;
  if (strncmp(path, "~/", 2) == 0 && home)
    return join(&profiles->arena, home, strlen(home), path + 2);
  return join(&profiles->arena, profiles->path,
              (size_t)(strrchr(profiles->path, '/') - profiles->path), path);
}

static bool take_member(struct run_reader *r, struct cli_profile *profile,
                        const struct json *m) {
  static const char expected[] = "url, token-file, token-env, output or namespace";
  const struct {
    const char *name, **out;
  } members[] = {{"url", &profile->url},
                 {"token-file", &profile->token_file},
                 {"token-env", &profile->token_env},
                 {"output", &profile->output},
                 {"namespace", &profile->namespace_}};
  const char *key = copy(&r->file->arena, m->key);
  if (strcmp(key, "token") == 0)
    return run_wrong(r, m->key_offset,
                     "tokens cannot be stored in this file; use token-file or token-env");
  for (size_t i = 0; i < CLI_COUNT(members); i++) {
    if (strcmp(key, members[i].name) != 0) continue;
    if (m->type != JSON_STRING || !m->text.len || memchr(m->text.ptr, 0, m->text.len))
      return run_wrong_type(r, m, "a string");
    *members[i].out = copy(&r->file->arena, m->text);
    return true;
  }
  return run_wrong(r, m->key_offset, "unknown field \"%s\"; expected %s", key, expected);
}

static void take_profile(struct run_reader *r, struct cli_profile *profile,
                         const struct json *v) {
  struct cli scratch;
  profile->name = copy(&r->file->arena, v->key);
  if (v->type != JSON_OBJECT) {
    run_wrong_type(r, v, "a mapping with \"url\"");
    return;
  }
  for (const struct json *m = v->first; m; m = m->next) take_member(r, profile, m);
  if (!profile->url) run_wrong(r, v->offset, "profile \"%s\" has no url", profile->name);
  if (profile->token_file && profile->token_env)
    run_wrong(r, v->offset, "profile \"%s\" has both token-file and token-env; use only one",
              profile->name);
  if (profile->output && !cli_take_format(&scratch, profile->output))
    run_wrong(r, v->offset, "\"output\" expects table, json or jsonl, got \"%s\"", profile->output);
}

/* The texts move to the arena of `profiles`. */
static int read_profiles(struct cli_profiles *profiles, const char *text, size_t len) {
  struct run_file file = {.name = profiles->path};
  struct run_reader reader = {.file = &file, .text = text, .len = len};
  struct json_error error = {0};
  const struct json *root = cli_yaml_parse(&file.arena, text, len, &error);
  if (!root) {
    run_wrong(&reader, error.offset, "%s", error.message);
  } else if (root->type == JSON_OBJECT) {
    profiles->items = arena_zalloc(&file.arena, root->count * sizeof(*profiles->items));
    for (const struct json *v = root->first; v; v = v->next)
      take_profile(&reader, &profiles->items[profiles->count++], v);
  } else if (root->type != JSON_NULL) {
    run_wrong(&reader, root->offset, "expected NAME: {url: …}, got %s",
              cli_json_type_name(root->type));
  }
  profiles->arena = file.arena;
  for (size_t i = 0; i < profiles->count; i++)
    profiles->items[i].token_file = expand(profiles, profiles->items[i].token_file);
  return reader.errors ? CLI_USAGE : CLI_OK;
}

int cli_profiles_load(struct cli_profiles *profiles) {
  char *text = NULL;
  size_t len = 0;
  if (!find_file(profiles->path, sizeof(profiles->path)))
    return cli_error(CLI_USAGE,
                     "config: cannot locate the profiles file; set XDG_CONFIG_HOME or HOME");
  int code = read_private(profiles->path, PROFILES_MAX_BYTES, &text, &len);
  profiles->there = code == CLI_OK;
  if (code == CLI_MISSING) return CLI_OK;
  if (code == CLI_OK) code = read_profiles(profiles, text, len);
  free(text);
  return code;
}

void cli_profiles_fini(struct cli_profiles *profiles) { arena_fini(&profiles->arena); }

/* ---- taking one ---- */

static int take_token(struct cli *cli, const struct cli_profile *profile) {
  size_t size = 0;
  if (profile->token_env) {
    const char *token = getenv(profile->token_env);
    if (!token || !*token)
      return cli_error(CLI_USAGE, "config: profile %s: $%s is not set", profile->name,
                       profile->token_env);
    cli->token = cli_copy(token, strlen(token));
  } else if (profile->token_file) {
    int code = read_private(profile->token_file, TOKEN_MAX_BYTES, &cli->token, &size);
    if (code == CLI_MISSING)
      return cli_error(CLI_USAGE, "config: profile %s: token file %s does not exist", profile->name,
                       profile->token_file);
    if (code != CLI_OK) return code;
    while (size && strchr(" \t\r\n", cli->token[size - 1])) cli->token[--size] = '\0';
    if (!size)
      return cli_error(CLI_USAGE, "config: profile %s: token file %s is empty", profile->name,
                       profile->token_file);
  }
  return CLI_OK;
}

/* What the command line says stays; $FF_URL yields to --profile but not to $FF_PROFILE. */
static int take(struct cli *cli, const struct cli_profile *profile) {
  enum cli_url_from from = cli->profile ? CLI_URL_OPTION : CLI_URL_ENVIRONMENT;
  if (profile->output && !cli->format_given) cli_take_format(cli, profile->output);
  if (profile->namespace_ && !cli->namespace_) cli->namespace_ = profile->namespace_;
  if (cli->url_from >= from) return CLI_OK;
  cli->url = profile->url;
  cli->url_from = from;
  return take_token(cli, profile);
}

int cli_profile_take(struct cli *cli) {
  const char *name = cli->profile ? cli->profile : getenv("FF_PROFILE");
  if (cli->profiles || !cli->verb || cli->verb->storeless || !name) return CLI_OK;
  if (!*name && (cli->profile || !cli->url))
    return cli_usage(cli, "%s is empty; name a profile", cli->profile ? "--profile" : "FF_PROFILE");
  if (!*name) return CLI_OK;
  cli->profiles = cli_alloc(sizeof(*cli->profiles));
  *cli->profiles = (struct cli_profiles){0};
  int code = cli_profiles_load(cli->profiles);
  if (code != CLI_OK) return code;
  for (size_t i = 0; i < cli->profiles->count; i++)
    if (strcmp(cli->profiles->items[i].name, name) == 0) return take(cli, &cli->profiles->items[i]);
  return cli_error(
      CLI_USAGE, "config: profile '%s' was not found in %s%s", name, cli->profiles->path,
      cli->profiles->there ? "; run `ff profiles` to list the profiles" : ", which does not exist");
}

static bool is_named(const char *variable, const char *name) {
  size_t len = strlen(name);
  return strncmp(variable, name, len) == 0 && variable[len] == '=';
}

bool cli_holds_token(const struct cli *cli, const char *variable) {
  bool holds = is_named(variable, "FF_API_TOKEN") || is_named(variable, "FF_WAITPOINT_HMAC_SECRET");
  for (size_t i = 0; !holds && cli->profiles && i < cli->profiles->count; i++) {
    const char *name = cli->profiles->items[i].token_env;
    holds = name && is_named(variable, name);
  }
  return holds;
}

void cli_profile_release(struct cli *cli) {
  if (cli->token) explicit_bzero(cli->token, strlen(cli->token));
  free(cli->token);
  cli->token = NULL;
  if (cli->profiles) cli_profiles_fini(cli->profiles);
  free(cli->profiles);
  cli->profiles = NULL;
}
