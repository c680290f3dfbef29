/*
 * Reading a job file: shell commands, JSON lines, and every way they can be wrong.
 *
 * Nothing is submitted from here, and no line is taken before all are right. A bad line is named as file:line:column,
 * columns counting bytes from 1, with what was expected there.
 */
#include "file.h"

#include "cli/args.h"
#include "cli/output/out.h"
#include "interpreter.h"
#include "place.h"
#include "shell.h"
#include "base/text_file.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

enum { ERRORS_SHOWN = 20, TIMEOUT_MAX_DAYS = 365 };

uint64_t run_hash(const void *data, size_t size) {
  const unsigned char *at = data;
  uint64_t hash = 0xcbf29ce484222325u;
  for (size_t i = 0; i < size; i++) hash = (hash ^ at[i]) * 0x100000001b3u;
  return hash;
}

/* Where an offset is: in the lines under the reader, or in the whole file. */
static void place(const struct run_reader *line, size_t offset, uint32_t *number, size_t *column) {
  size_t start = 0;
  *number = line->number ? line->number : 1;
  for (size_t i = 0; i < offset && i < line->len; i++)
    if (line->text[i] == '\n') {
      start = i + 1;
      ++*number;
    }
  *column = offset - start + 1;
}

CLI_PRINTF(4, 0)
static void report(const struct run_reader *line, const char *label, size_t offset,
                   const char *format, va_list values) {
  uint32_t number;
  size_t column;
  if (line->silent) return;
  place(line, offset, &number, &column);
  char *text = cli_formatted(format, values), *name = cli_clean_copy(line->file->name);
  fprintf(stderr, "ff: %s: %s:%" PRIu32 ":%zu: %s\n", label, name, number, column, text);
  free(text);
  free(name);
}

bool run_wrong(struct run_reader *line, size_t offset, const char *format, ...) {
  va_list values;
  va_start(values, format);
  if (++line->errors <= ERRORS_SHOWN) report(line, "invalid_input", offset, format, values);
  va_end(values);
  return false;
}

bool run_warn(struct run_reader *line, size_t offset, const char *format, ...) {
  va_list values;
  va_start(values, format);
  report(line, "warning", offset, format, values);
  va_end(values);
  return true;
}

bool run_wrong_type(struct run_reader *line, const struct json *member, const char *expected) {
  const char *got = cli_json_type_name(member->type);
  if (member->type == JSON_ARRAY && !member->count) got = "an empty array";
  if (member->type == JSON_OBJECT && !member->count) got = "an empty object";
  return run_wrong(line, member->offset, "\"%.*s\" expects %s, got %s", (int)member->key.len,
                   member->key.ptr, expected, got);
}

bool run_check_shell(struct run_reader *reader, const struct json *member) {
  struct shell_problem problem;
  if (!shell_text(member->text.ptr, member->text.len, &problem))
    return run_wrong(reader, member->offset, "invalid shell command: %s", problem.what);
  return !reader->shell || interpreter_check(reader->shell, reader, member->text, member->offset);
}

static bool take_command(struct run_reader *line, struct run_job *job,
                         const struct json *member) {
  if (member->type != JSON_STRING)
    return run_wrong_type(line, member, "a shell command as a string");
  if (strspn(member->text.ptr, " \t\r\n") == member->text.len)
    return run_wrong(line, member->offset,
                     "\"command\" expects a shell command, got only whitespace");
  job->command = member->text;
  return run_check_shell(line, member);
}

/* The lane of that name, made on first sight; UINT32_MAX when there are too many. */
static uint32_t lane_index(struct run_file *file, const char *sublane, size_t len) {
  char name[80];
  snprintf(name, sizeof(name), "%s:%.*s", file->lanes[0], (int)len, sublane);
  for (uint32_t i = 0; i < file->lane_count; i++)
    if (strcmp(file->lanes[i], name) == 0) return i;
  if (file->lane_count == RUN_LANES_MAX) return UINT32_MAX;
  memcpy(file->lanes[file->lane_count], name, sizeof(name));
  return file->lane_count++;
}

bool run_take_lane(struct run_reader *line, struct run_job *job, const struct json *member) {
  if (member->type != JSON_STRING) return run_wrong_type(line, member, "a string");
  bool ok = member->text.len > 0 && member->text.len <= RUN_SUBLANE_MAX;
  for (size_t i = 0; ok && i < member->text.len; i++)
    ok = member->text.ptr[i] >= 0x20 && member->text.ptr[i] <= 0x7e;
  if (!ok)
    return run_wrong(line, member->offset,
                     "a queue name must be 1 to %d printable ASCII characters",
                 RUN_SUBLANE_MAX);
  job->lane = lane_index(line->file, member->text.ptr, member->text.len);
  if (job->lane == UINT32_MAX)
    return run_wrong(line, member->offset, "too many queues; a file can name at most %d",
                 RUN_LANES_MAX - 1);
  return true;
}

bool run_take_integer(struct run_reader *line, const struct json *member, int64_t high,
                         int32_t *out) {
  int64_t number;
  if (member->type != JSON_NUMBER) return run_wrong_type(line, member, "a whole number");
  if (!json_i64(member, &number) || number < 0 || number > high)
    return run_wrong(
        line, member->offset, "\"%.*s\" expects a whole number from 0 to %" PRId64 ", got %.*s",
        (int)member->key.len, member->key.ptr, high, (int)member->text.len, member->text.ptr);
  *out = (int32_t)number;
  return true;
}

bool run_take_timeout(struct run_reader *line, struct run_job *job, const struct json *member) {
  char text[40];
  if (member->type != JSON_NUMBER && member->type != JSON_STRING)
    return run_wrong_type(line, member, "seconds or a duration such as \"10s\"");
  bool fits = member->text.len > 0 && member->text.len < sizeof(text) &&
              !memchr(member->text.ptr, 0, member->text.len);
  if (fits) cli_str(member->text, text, sizeof(text));
  if (!fits || !cli_parse_duration(text, &job->timeout_ms) || job->timeout_ms < 1 ||
      job->timeout_ms > TIMEOUT_MAX_DAYS * 86400000LL)
    return run_wrong(
        line, member->offset,
        "\"timeout\" expects seconds or a duration such as \"10s\", more than 0 and at most %d "
        "days",
        TIMEOUT_MAX_DAYS);
  return true;
}

static bool check_capability(struct run_reader *line, const struct json *token) {
  if (token->type != JSON_STRING)
    return run_wrong(line, token->offset, "\"capabilities\" expects strings, got %s",
                 cli_json_type_name(token->type));
  bool ok = token->text.len > 0 && token->text.len <= 256;
  for (size_t i = 0; ok && i < token->text.len; i++) {
    unsigned char byte = (unsigned char)token->text.ptr[i];
    ok = byte > 0x20 && byte != 0x7f && byte != ',';
  }
  return ok || run_wrong(line, token->offset,
                     "a capability must be 1 to 256 bytes long, without whitespace or commas");
}

bool run_take_capabilities(struct run_reader *line, struct run_job *job,
                              const struct json *member) {
  if (member->type != JSON_ARRAY) return run_wrong_type(line, member, "an array of strings");
  if (member->count > 256)
    return run_wrong(line, member->offset, "\"capabilities\" expects at most 256 strings");
  struct ff_str *items = arena_zalloc(&line->file->arena, (member->count + 1) * sizeof(*items));
  size_t count = 0, bytes = 0;
  for (const struct json *token = member->first; token; token = token->next) {
    if (!check_capability(line, token)) return false;
    items[count++] = token->text;
    bytes += token->text.len + 1;
  }
  if (bytes > 4096)
    return run_wrong(line, member->offset, "\"capabilities\" expects at most 4096 bytes in total");
  job->capabilities = (struct ff_strs){items, count};
  return true;
}

/* ---- limits and shares: what the engine would refuse is named before anything is submitted ---- */

enum { LIMITS_MAX = 4, LIMIT_NAME_MAX = 64, KEY_MAX = 128 };

static bool is_key(struct ff_str text) {
  bool ok = text.len > 0 && text.len <= KEY_MAX && cli_is_text(text.ptr, text.len);
  for (size_t i = 0; ok && i < text.len; i++)
    ok = (unsigned char)text.ptr[i] > 0x20 && text.ptr[i] != 0x7f;
  return ok;
}

static bool is_limit(struct ff_str text) {
  const char *colon = text.len ? memchr(text.ptr, ':', text.len) : NULL;
  size_t name = colon ? (size_t)(colon - text.ptr) : text.len;
  struct ff_str key = {colon ? colon + 1 : "", text.len - name - (colon != NULL)};
  bool ok = name > 0 && name <= LIMIT_NAME_MAX;
  for (size_t i = 0; ok && i < name; i++) {
    char c = text.ptr[i];
    ok = (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') ||
         (c && strchr("_-.", c));
  }
  return ok && (!colon || (is_key(key) && !(key.len == 1 && key.ptr[0] == '*')));
}

bool run_take_limits(struct run_reader *line, struct run_job *job, const struct json *member) {
  if (member->type != JSON_ARRAY) return run_wrong_type(line, member, "an array of limits");
  if (member->count > LIMITS_MAX)
    return run_wrong(line, member->offset, "\"limits\" expects at most %d limits", LIMITS_MAX);
  struct ff_str *items = arena_zalloc(&line->file->arena, (member->count + 1) * sizeof(*items));
  size_t count = 0;
  for (const struct json *name = member->first; name; name = name->next) {
    if (name->type != JSON_STRING || !is_limit(name->text))
      return run_wrong(line, name->offset,
                       "invalid limit name; expected NAME or NAME:KEY, such as openai or "
                       "tenant:acme, where NAME has letters, digits, '.', '_' and '-'");
    items[count++] = name->text;
  }
  job->limits = (struct ff_strs){items, count};
  return true;
}

bool run_take_share(struct run_reader *line, struct run_job *job, const struct json *member) {
  if (member->type != JSON_STRING) return run_wrong_type(line, member, "a string");
  job->share = member->text;
  return is_key(member->text) ||
         run_wrong(line, member->offset, "\"share\" expects 1 to %d bytes without whitespace",
                   KEY_MAX);
}

static bool take_member(struct run_reader *line, struct run_job *job,
                        const struct json *member) {
  static const char *const names[] = {"command",      "queue",  "priority", "retries", "timeout",
                                      "capabilities", "limits", "share",    "lane"};
  size_t which = 0;
  while (which < CLI_COUNT(names) && (strlen(names[which]) != member->key.len ||
                                      memcmp(names[which], member->key.ptr, member->key.len) != 0))
    which++;
  switch (which) {
  case 0: return take_command(line, job, member);
  case 1:
  case 8: return run_take_lane(line, job, member);
  case 2: return run_take_integer(line, member, 9000, &job->priority);
  case 3: return run_take_integer(line, member, RUN_RETRIES_MAX, &job->retries);
  case 4: return run_take_timeout(line, job, member);
  case 5: return run_take_capabilities(line, job, member);
  case 6: return run_take_limits(line, job, member);
  case 7: return run_take_share(line, job, member);
  default:
    return run_wrong(line, member->key_offset,
                 "unknown field \"%.*s\"; expected command, queue, priority, retries, timeout, "
                 "capabilities, limits or share",
                 member->key.len > 64 ? 64 : (int)member->key.len, member->key.ptr);
  }
}

static bool take_json(struct run_reader *line, struct run_job *job, size_t start) {
  struct json_error error;
  const struct json *object = cli_json_parse(&line->file->arena, line->text, line->len, &error);
  if (!object) {
    const char *shell =
        error.offset > start + 2
            ? ""
            : "; a line that starts with { is read as JSON, so write a shell group as ( ... )";
    return run_wrong(line, error.offset, "%s%s", error.message, shell);
  }
  for (const struct json *member = object->first; member; member = member->next)
    if (!take_member(line, job, member)) return false;
  if (!job->command.ptr) return run_wrong(line, start, "the required field \"command\" is missing");
  return true;
}

void run_file_add(struct run_file *file, const struct run_job *job) {
  if (file->job_count == file->job_capacity) {
    file->job_capacity = file->job_capacity ? file->job_capacity * 2 : 256;
    file->jobs = cli_grow(file->jobs, file->job_capacity * sizeof(*file->jobs));
  }
  file->jobs[file->job_count++] = *job;
}

static bool check_text(struct run_reader *line) {
  return line->len <= RUN_LINE_MAX ||
         run_wrong(line, RUN_LINE_MAX, "the command is longer than 1 MiB; move it to a script "
                                       "file");
}

/* As many lines as a shell would read before it runs anything. */
static bool take_shell(struct run_reader *line, struct run_job *job, size_t start,
                       const char *end, bool *unclosed) {
  struct shell_problem problem = {0};
  size_t one = line->len, len;
  line->len = (size_t)(end - line->text);
  len = shell_command(line->text + start, line->len - start, &problem);
  *unclosed = problem.unclosed;
  if (!len) run_wrong(line, start + problem.at, "invalid shell command: %s", problem.what);
  line->len = len ? start + len : one;
  if (len && line->text[line->len - 1] == '\n') line->len--;
  job->command = (struct ff_str){line->text + start, line->len - start};
  return len && check_text(line) &&
         (!line->shell || interpreter_check(line->shell, line, job->command, start));
}

/* One command; line->len becomes the length of its lines. False: nobody can tell where it ends. */
static bool take_line(struct run_reader *line, const char *end) {
  size_t start = 0;
  struct run_job job = {.line = line->number, .key_line = line->number, .retries = -1};
  bool unclosed = false;
  while (start < line->len && (line->text[start] == ' ' || line->text[start] == '\t')) start++;
  if (start == line->len || line->text[start] == '#' || !check_text(line)) return true;
  bool ok = line->text[start] == '{' ? take_json(line, &job, start)
                                     : take_shell(line, &job, start, end, &unclosed);
  job.hash = run_hash(line->text, line->len);
  if (ok) run_file_add(line->file, &job);
  return !unclosed;
}

int run_reader_end(const struct run_reader *line) {
  if (line->errors > ERRORS_SHOWN)
    cli_error(CLI_USAGE, "… and %zu more errors", line->errors - ERRORS_SHOWN);
  if (line->errors) return cli_error(CLI_USAGE, "%s: nothing was submitted", line->file->name);
  return CLI_OK;
}

static int take_lines(struct run_file *file, struct interpreter *shell) {
  struct run_reader line = {.file = file, .number = 1, .shell = shell};
  const char *problem = text_file_decode(&file->data, &file->size);
  if (problem) return cli_error(CLI_USAGE, "config: cannot read %s: %s", file->name, problem);
  const char *at = file->data, *end = file->data + file->size;
  for (bool more = true; more && at < end;) {
    const char *stop = memchr(at, '\n', (size_t)(end - at));
    line.text = at;
    line.len = (size_t)((stop ? stop : end) - at);
    more = take_line(&line, end);
    for (const char *to = at + line.len; at <= to; at++) line.number += at < end && *at == '\n';
  }
  return run_reader_end(&line);
}

int run_file_resolve(struct cli *cli, const char *name, char **path) {
  struct stat about;
  *path = strcmp(name, "-") == 0 ? NULL : realpath(name, NULL);
  if (*path) return CLI_OK;
  int problem = errno;
  if (strcmp(name, "-") != 0 && stat(name, &about) != 0)
    return cli_error(CLI_USAGE, "config: cannot read %s: %s", name, strerror(problem));
  return cli_usage(
      cli,
                   "%s is a pipe; save its contents to a regular file, because ff identifies "
                   "the file by its path", name);
}

void run_lane_of(const char *kind, const char *path, const char *key, char *out, size_t out_size) {
  uint64_t hash = run_hash(path, strlen(path));
  if (key) {
    uint64_t both[] = {hash, run_hash(key, strlen(key))};
    hash = run_hash((const char *)both, sizeof(both));
  }
  snprintf(out, out_size, "%s-%016" PRIx64, kind, hash);
}

void run_file_lanes(struct run_file *file, const char *kind, const char *key) {
  file->lanes = cli_alloc(RUN_LANES_MAX * sizeof(*file->lanes));
  file->lane_count = 1;
  run_lane_of(kind, file->known_path, key, file->lanes[0], sizeof(file->lanes[0]));
}

int cli_run_lane(struct cli *cli, const char *name, char *out, size_t out_size) {
  char *path;
  int code = run_file_resolve(cli, name, &path);
  if (code != CLI_OK) return code;
  char *known = run_place_find(cli, path, "run", NULL);
  run_lane_of("run", known, NULL, out, out_size);
  free(known);
  free(path);
  return CLI_OK;
}

int run_file_load(struct cli *cli, const char *name, struct interpreter *shell,
                  struct run_file *file) {
  *file = (struct run_file){.name = name};
  int code = run_file_resolve(cli, name, &file->path);
  if (code != CLI_OK) return code;
  if (!cli_read_file(file->path, RUN_FILE_MAX, &file->data, &file->size))
    return cli_error(CLI_USAGE, "config: cannot read the job file %s: %s", name,
                     errno == EFBIG ? "the file is larger than 1 GiB" : strerror(errno));
  file->known_path = run_place_find(cli, file->path, "run", NULL);
  run_file_lanes(file, "run", NULL);
  return take_lines(file, shell);
}

void run_file_fini(struct run_file *file) {
  free(file->path);
  free(file->known_path);
  free(file->data);
  free(file->jobs);
  free(file->lanes);
  arena_fini(&file->arena);
  *file = (struct run_file){0};
}

void run_file_key(const struct run_file *file, const struct run_job *job, char out[257]) {
  size_t len = strlen(file->known_path);
  char hashed[40];
  snprintf(hashed, sizeof(hashed), "path-%016" PRIx64, run_hash(file->known_path, len));
  const char *path = len <= 220 && cli_is_text(file->known_path, len) ? file->known_path : hashed;
  snprintf(out, 257, "%s:%" PRIu32 ":%016" PRIx64, path, job->key_line, job->hash);
}
