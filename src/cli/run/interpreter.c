/*
 * Finds the shell and asks it which bash features it has: see interpreter.h.
 *
 * The shell is probed, because its name proves nothing: /bin/sh may be bash, BusyBox or a dash with some of the
 * features. Each probe runs at most once, and only if a command uses the feature.
 */
#include "interpreter.h"

#include "cli/child/child.h"
#include "cli/output/out.h"
#include "file.h"
#include "shell.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static bool is_executable(const char *path) {
  struct stat about;
  return stat(path, &about) == 0 && S_ISREG(about.st_mode) && access(path, X_OK) == 0;
}

static bool find_program(const char *name, char path[PATH_MAX]) {
  const char *folders = getenv("PATH");
  if (strchr(name, '/'))
    return snprintf(path, PATH_MAX, "%s", name) < PATH_MAX && is_executable(path);
  for (const char *at = folders ? folders : "/usr/bin:/bin"; *at;) {
    size_t len = strcspn(at, ":");
    if (len && snprintf(path, PATH_MAX, "%.*s/%s", (int)len, at, name) < PATH_MAX &&
        is_executable(path))
      return true;
    at += len + (at[len] == ':');
  }
  return false;
}

static int64_t never_wake(void *user) {
  (void)user;
  return INT64_MAX;
}

static bool script_succeeds(struct interpreter *shell, const char *script) {
  static char option[] = "-c";
  char quiet[200];
  snprintf(quiet, sizeof quiet, "exec >/dev/null 2>&1\n%s", script);
  char *argv[INTERPRETER_OPTIONS_MAX + 4] = {shell->path};
  memcpy(argv + 1, shell->options, shell->option_count * sizeof *argv);
  argv[shell->option_count + 1] = option;
  argv[shell->option_count + 2] = quiet;
  struct child_program program = {shell->path, argv, environ, {-1, -1, -1, -1}, false};
  struct child_care care = {.wake = {-1, -1}, .look = never_wake};
  struct child child;
  return child_start(&child, NULL, &program) == 0 && child_watch(&child, &care) == 0;
}

/* Splits words in place. Returns false if there are too many. */
static bool add_options(struct interpreter *shell, char *words) {
  while (*words && shell->option_count < INTERPRETER_OPTIONS_MAX) {
    shell->options[shell->option_count++] = words;
    for (words += strcspn(words, " "); *words == ' ';) *words++ = '\0';
  }
  return !*words;
}

int interpreter_choose(const struct cli *cli, struct interpreter *shell, const char *name) {
  shell->chosen = name;
  shell->option_count = 0;
  if (find_program(name, shell->path)) return CLI_OK;
  snprintf(shell->words, sizeof shell->words, "%s", name);
  char *rest = strstr(shell->words, " -");
  if (rest) *rest++ = '\0';
  if (!rest || !find_program(shell->words, shell->path))
    return cli_usage(cli, "--shell expects the name or path of an installed shell, got '%s'", name);
  /* With an option such as -n, every line would complete without running. */
  if (add_options(shell, rest) && script_succeeds(shell, "exit 0") &&
      !script_succeeds(shell, "exit 1"))
    return CLI_OK;
  return cli_usage(cli,
                   "--shell expects a shell and up to %d words of options with which it runs "
                   "commands, such as 'bash -o pipefail', got '%s'",
                   INTERPRETER_OPTIONS_MAX, name);
}

int interpreter_choose_for_flow(const struct cli *cli, struct interpreter *shell) {
  if (!shell->chosen && !find_program("bash", shell->path))
    return cli_usage(cli, "bash was not found; install it, or pass --shell 'sh -e'");
  if (shell->option_count || strcmp(strrchr(shell->path, '/') + 1, "bash") != 0) return CLI_OK;
  /* inherit_errexit applies -e inside $(...). Bash 3.2, which macOS has, would reject the option. */
  bool can_inherit = script_succeeds(shell, "shopt -s inherit_errexit");
  /* With xpg_echo, echo expands backslashes as it does in /bin/sh. */
  snprintf(shell->words, sizeof shell->words, "-e -o pipefail%s%s",
           can_inherit ? " -O inherit_errexit" : "", shell->chosen ? "" : " -O xpg_echo");
  (void)add_options(shell, shell->words);
  return CLI_OK;
}

static bool has_feature(struct interpreter *shell, enum bashism which) {
  if (shell->features[which] == FEATURE_UNKNOWN)
    shell->features[which] =
        script_succeeds(shell, bashism_rules[which].probe) ? FEATURE_PRESENT : FEATURE_MISSING;
  return shell->features[which] == FEATURE_PRESENT;
}

/* JSON and YAML shift a command's text, so find the same occurrence of the construct's first two bytes. */
static size_t offset_in_source(const struct run_reader *reader, size_t offset,
                               struct ff_str command, struct shell_span construct) {
  const char *start = command.ptr + construct.at;
  size_t earlier = 0;
  for (const char *at = command.ptr; at < start; at++) earlier += memcmp(at, start, 2) == 0;
  for (size_t at = offset; at + 2 <= reader->len; at++)
    if (memcmp(reader->text + at, start, 2) == 0 && earlier-- == 0) return at;
  return offset;
}

/* A command that tests for bash already handles other shells. */
static bool tests_for_bash(struct ff_str command) {
  return memmem(command.ptr, command.len, "BASH_VERSION", strlen("BASH_VERSION")) != NULL;
}

bool interpreter_check(struct interpreter *shell, struct run_reader *reader, struct ff_str command,
                       size_t offset) {
  struct bashisms found;
  size_t errors = reader->errors;
  /* Naming the shell overrides the check, for the rare command that means what it says. */
  if (shell->chosen) return true;
  shell_find_bashisms(command.ptr, command.len, &found);
  for (enum bashism which = 0; which < BASHISM_COUNT; which++) {
    const struct bashism_rule *rule = &bashism_rules[which];
    struct shell_span span = found.first[which];
    char shown[48];
    if (!span.len || has_feature(shell, which)) continue;
    if (tests_for_bash(command)) break;
    run_wrong(reader, offset_in_source(reader, offset, command, span),
              "\"%s\" needs bash, and %s would %s; %s, or %s",
              cli_line((struct ff_str){command.ptr + span.at, span.len}, shown, sizeof shown),
              shell->path, rule->effect, shell->remedy ? shell->remedy : "use --shell bash",
              rule->rewrite);
  }
  return reader->errors == errors;
}
