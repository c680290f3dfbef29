/*
 * The format of crontab(5): see crontab.h.
 *
 * A line has no name, so its schedule is named after a hash of the file's name or path and the command. Editing the
 * times of a line or moving it therefore updates its schedule.
 */
#include "crontab.h"

#include "cli/args.h"
#include "cli/output/out.h"
#include "cli/run/background.h"
#include "cli/run/interpreter.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { TIME_FIELDS = 5, LINES_MAX = 1000, USER_MAX_BYTES = 32 };

struct crontab {
  struct run_reader *reader;
  struct ff_put_schedule_args defaults;
  struct ff_put_schedule_args *schedules;
  size_t count;
  const char *assignments; /* the variables so far, quoted for a shell, each followed by a space */
  const char *shell;
  bool lacks_zone; /* that error has been reported */
};

static struct ff_str skip_bytes(struct ff_str text, size_t count) {
  return (struct ff_str){text.ptr + count, text.len - count};
}

static struct ff_str trim(struct ff_str text) {
  while (text.len && isblank((unsigned char)text.ptr[0])) text = skip_bytes(text, 1);
  while (text.len && isblank((unsigned char)text.ptr[text.len - 1])) text.len--;
  return text;
}

/* Removes lines from `rest` up to the first one that is not blank or a comment. Returns false at the end. */
static bool next_line(struct ff_str *rest, struct ff_str *line) {
  while (rest->len) {
    const char *newline = memchr(rest->ptr, '\n', rest->len);
    size_t len = newline ? (size_t)(newline - rest->ptr) : rest->len;
    *line = trim((struct ff_str){rest->ptr, len});
    *rest = skip_bytes(*rest, len + (newline != NULL));
    if (line->len && line->ptr[0] != '#') return true;
  }
  return false;
}

/* NAME=VALUE. Cron allows blanks around the = and one pair of quotes around the value. */
static bool split_assignment(struct ff_str line, struct ff_str *name, struct ff_str *value) {
  size_t len = 0;
  while (len < line.len && (line.ptr[len] == '_' || isalnum((unsigned char)line.ptr[len]))) len++;
  struct ff_str rest = trim(skip_bytes(line, len));
  if (!len || isdigit((unsigned char)line.ptr[0]) || !rest.len || rest.ptr[0] != '=') return false;
  *name = (struct ff_str){line.ptr, len};
  *value = rest = trim(skip_bytes(rest, 1));
  if (rest.len > 1 && (rest.ptr[0] == '"' || rest.ptr[0] == '\'') &&
      rest.ptr[rest.len - 1] == rest.ptr[0])
    *value = (struct ff_str){rest.ptr + 1, rest.len - 2};
  return true;
}

bool crontab_recognize(struct ff_str text) {
  struct ff_str line, name, value;
  return next_line(&text, &line) &&
         (line.ptr[0] == '*' || line.ptr[0] == '@' || isdigit((unsigned char)line.ptr[0]) ||
          split_assignment(line, &name, &value));
}

/* Returns the new end. Windows has no stpcpy. */
static char *append(char *end, const char *text) {
  size_t len = strlen(text);
  return (char *)memcpy(end, text, len + 1) + len;
}

/* Joins the strings before the NULL. */
static const char *join(const struct crontab *tab, const char *const *parts) {
  size_t size = 1;
  for (size_t i = 0; parts[i]; i++) size += strlen(parts[i]);
  char *joined = arena_zalloc(&tab->reader->file->arena, size), *out = joined;
  for (size_t i = 0; parts[i]; i++) out = append(out, parts[i]);
  return joined;
}

/* Not cli_quoted, which writes a tab in a syntax that dash lacks. */
static const char *quote(const struct crontab *tab, struct ff_str text) {
  char *quoted = arena_zalloc(&tab->reader->file->arena, 4 * text.len + 3), *out = quoted;
  *out++ = '\'';
  for (size_t i = 0; i < text.len; i++)
    if (text.ptr[i] == '\'') out = append(out, "'\\''");
    else *out++ = text.ptr[i];
  memcpy(out, "'", 2);
  return quoted;
}

static size_t offset_of(const struct crontab *tab, const char *at) {
  return (size_t)(at - tab->reader->text);
}

static void read_variable(struct crontab *tab, struct ff_str name, struct ff_str value) {
  if (text_equal(name, ff_text("CRON_TZ"))) tab->defaults.zone = value;
  if (text_equal(name, ff_text("SHELL")))
    tab->shell =
        memcpy(arena_zalloc(&tab->reader->file->arena, value.len + 1), value.ptr, value.len);
  if (text_equal(name, ff_text("MAILTO")) && value.len)
    run_warn(tab->reader, offset_of(tab, name.ptr),
             "MAILTO has no effect; a command's output is stored as the result of its run");
  tab->assignments = join(
      tab, (const char *[]){tab->assignments, quote(tab, name), "=", quote(tab, value), " ", NULL});
}

/* Cron turns \% into %, and sends whatever follows a bare % to the command's standard input. */
static bool unescape_command(const struct crontab *tab, struct ff_str written,
                             struct ff_str *command) {
  char *out = arena_zalloc(&tab->reader->file->arena, written.len + 1);
  size_t len = 0;
  for (size_t i = 0; i < written.len; i++) {
    if (written.ptr[i] == '%')
      return run_wrong(tab->reader, offset_of(tab, written.ptr + i),
                       "cron ends the command at %% and passes the rest as standard input, which "
                       "is not supported; write \\%% for a percent sign, or use a pipe");
    if (written.ptr[i] == '\\' && i + 1 < written.len && written.ptr[++i] != '%') out[len++] = '\\';
    out[len++] = written.ptr[i];
  }
  *command = (struct ff_str){out, len};
  return true;
}

static bool is_name_taken(const struct crontab *tab, const char *name) {
  for (size_t i = 0; i < tab->count; i++)
    if (text_equal(tab->schedules[i].name, ff_text(name))) return true;
  return false;
}

static const char *name_schedule(const struct crontab *tab, struct ff_str command) {
  struct ff_str source = tab->defaults.source;
  const char *path = source.len ? source.ptr : tab->reader->file->path;
  char name[32];
  for (uint64_t seed[] = {run_hash(path, strlen(path)), run_hash(command.ptr, command.len), 0};;
       seed[2]++) {
    snprintf(name, sizeof name, "cron-%012" PRIx64, run_hash(seed, sizeof seed) >> 16);
    if (!is_name_taken(tab, name)) return join(tab, (const char *[]){name, NULL});
  }
}

/* The file may be meant for another machine, so the usual accounts count even if they are missing here. */
static bool is_user_name(const char *word) {
  static const char *const usual[] = {"root", "www-data", "deploy", "ubuntu", "ec2-user"};
  char entry[1024];
  size_t len = strlen(word);
  bool found = false;
  for (size_t i = 0; i < CLI_COUNT(usual); i++)
    if (strcmp(word, usual[i]) == 0) return true;
  FILE *users = fopen("/etc/passwd", "r");
  if (!users) return false;
  while (!found && fgets(entry, sizeof entry, users))
    found = strncmp(entry, word, len) == 0 && entry[len] == ':';
  (void)fclose(users);
  return found;
}

static bool is_on_path(const char *word) {
  char file[4096];
  for (const char *at = getenv("PATH"); at && *at;) {
    size_t len = strcspn(at, ":");
    snprintf(file, sizeof file, "%.*s/%s", (int)len, at, word);
    if (access(file, F_OK) == 0) return true;
    at += len + (at[len] == ':');
  }
  return false;
}

static void warn_about_user_column(const struct crontab *tab, struct ff_str command) {
  char word[USER_MAX_BYTES + 1];
  size_t len = 0;
  while (len < command.len && !isblank((unsigned char)command.ptr[len])) len++;
  if (len == command.len || len > USER_MAX_BYTES) return;
  cli_str(text_of(command.ptr, len), word, sizeof word);
  if (is_user_name(word) && !is_on_path(word))
    run_warn(tab->reader, offset_of(tab, command.ptr),
             "\"%s\" looks like a user name, but will be run as the command; if this is a system "
             "crontab, remove its user column",
             word);
}

static void read_job(struct crontab *tab, struct ff_str line) {
  struct run_reader *reader = tab->reader;
  struct ff_put_schedule_args schedule = tab->defaults;
  struct ff_str written = line, command = {0};
  struct ff_calendar_time next;
  struct ff_error error = {0};
  for (int fields = line.ptr[0] == '@' ? 1 : TIME_FIELDS; fields > 0; fields--) {
    while (written.len && !isblank((unsigned char)written.ptr[0])) written = skip_bytes(written, 1);
    written = trim(written);
  }
  schedule.expression = trim((struct ff_str){line.ptr, (size_t)(written.ptr - line.ptr)});
  if (!written.len) {
    run_wrong(reader, offset_of(tab, line.ptr),
              "expected five time fields followed by a command, or NAME=VALUE");
  } else if (!schedule.zone.len) {
    if (!tab->lacks_zone)
      run_wrong(reader, offset_of(tab, line.ptr),
                "cron uses the machine's time zone; name it, as in --zone Europe/Berlin");
    tab->lacks_zone = true;
  } else if (ff_calendar_next(schedule.expression, schedule.zone, cli_now_ms(), &next, &error) !=
             FF_OK) {
    run_wrong(reader, offset_of(tab, line.ptr), "%s", error.detail);
  } else if (unescape_command(tab, written, &command) &&
             (tab->shell ||
              interpreter_check(reader->shell, reader, command, offset_of(tab, written.ptr)))) {
    const char *shell = tab->shell ? tab->shell : INTERPRETER_DEFAULT;
    struct ff_str awaited = background_script(&reader->file->arena, shell, command);
    const char *script =
        join(tab, (const char *[]){"cd; exec env ", tab->assignments,
                                   tab->shell ? quote(tab, ff_text(shell)) : shell, " -c ",
                                   quote(tab, awaited), " </dev/null\n", NULL});
    warn_about_user_column(tab, written);
    schedule.name = ff_text(name_schedule(tab, command));
    schedule.input_payload = (struct ff_bytes){script, strlen(script)};
    tab->schedules[tab->count++] = schedule;
  }
}

struct ff_put_schedule_args *crontab_read(struct run_reader *reader,
                                          const struct ff_put_schedule_args *defaults,
                                          size_t *count) {
  struct crontab tab = {.reader = reader, .defaults = *defaults, .assignments = ""};
  struct ff_str text = {reader->text, reader->len}, line, name, value;
  const char *path = reader->file->path;
  size_t lines = 0;
  for (struct ff_str rest = text; next_line(&rest, &line);) lines++;
  if (strcmp(path, "/etc/crontab") == 0 || strstr(path, "/etc/cron.d/"))
    run_wrong(reader, 0,
              "a system crontab names a user before each command, which is not supported; copy "
              "the lines to another file and remove the user names");
  else if (!text.len) /* what a failed `crontab -l >FILE` leaves */
    run_wrong(reader, 0, "the file is empty; to delete all its schedules, leave a comment in it");
  else if (lines > LINES_MAX)
    run_wrong(reader, 0, "a crontab can have at most %d lines, got %zu", LINES_MAX, lines);
  *count = 0;
  if (reader->errors) return NULL;
  tab.schedules = arena_zalloc(&reader->file->arena, (lines + 1) * sizeof *tab.schedules);
  while (next_line(&text, &line))
    if (split_assignment(line, &name, &value)) read_variable(&tab, name, value);
    else read_job(&tab, line);
  *count = tab.count;
  return tab.schedules;
}
