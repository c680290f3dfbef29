/*
 * ff schedule apply: puts the schedules of a file, and deletes those that were removed from it.
 *
 * The file's `name`, or else its path, becomes the `source` of its schedules. Everything is validated before anything
 * is changed.
 */
#include "schedule.h"

#include "cli/args.h"
#include "cli/flow/file.h"
#include "cli/operation.h"
#include "cli/output/out.h"
#include "cli/run/interpreter.h"
#include "base/text_file.h"
#include "cli/input/yaml.h"
#include "crontab.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

struct plan {
  struct ff_str source;
  struct ff_put_schedule_args *items;
  size_t count;
};

/* ---- reading ---- */

static bool take_text(struct run_reader *r, const struct json *m, struct ff_str *out) {
  if (m->type != JSON_STRING && m->type != JSON_NUMBER) return run_wrong_type(r, m, "a string");
  *out = m->text;
  return true;
}

static bool take_word(struct run_reader *r, const struct json *m, enum ff_word_enum words,
                      const char *expected, uint8_t *out) {
  struct ff_str text = {0};
  if (!take_text(r, m, &text)) return false;
  int word = ff_word_parse(words, text);
  if (word < 0)
    return run_wrong(r, m->offset, "\"%.*s\" expects %s", (int)m->key.len, m->key.ptr, expected);
  *out = (uint8_t)word;
  return true;
}

static bool take_jitter(struct run_reader *r, const struct json *m, uint64_t *out) {
  struct ff_str text = {0};
  char copy[32];
  int64_t ms;
  if (!take_text(r, m, &text)) return false;
  if (!cli_parse_duration(cli_str(text, copy, sizeof(copy)), &ms))
    return run_wrong(r, m->offset, "\"jitter\" expects a duration such as 30s");
  *out = (uint64_t)ms;
  return true;
}

static bool take_time(struct run_reader *r, const struct json *m, int64_t *out) {
  struct ff_str text = {0};
  char copy[64];
  if (!take_text(r, m, &text)) return false;
  if (cli_parse_time(cli_str(text, copy, sizeof(copy)), out)) return true;
  return run_wrong(r, m->offset, "\"%.*s\" expects a time such as 2031-05-06T09:00:00Z, got '%s'",
                   (int)m->key.len, m->key.ptr, copy);
}

static bool take_tags(struct run_reader *r, const struct json *m, struct ff_pairs *out) {
  if (m->type != JSON_OBJECT) return run_wrong_type(r, m, "a mapping of KEY: VALUE");
  struct ff_pair *items = arena_zalloc(&r->file->arena, (m->count + 1) * sizeof(*items));
  size_t count = 0;
  bool ok = true;
  for (const struct json *tag = m->first; tag; tag = tag->next) {
    items[count].key = tag->key;
    ok = take_text(r, tag, &items[count++].value) && ok;
  }
  *out = (struct ff_pairs){items, count};
  return ok;
}

static bool take_member(struct run_reader *r, struct ff_put_schedule_args *s,
                        const struct json *m) {
  struct ff_str payload = {0};
  if (text_equal_c(m->key, "times")) return take_text(r, m, &s->expression);
  if (text_equal_c(m->key, "zone")) return take_text(r, m, &s->zone);
  if (text_equal_c(m->key, "task") || text_equal_c(m->key, "kind"))
    return take_text(r, m, &s->execution_kind);
  if (text_equal_c(m->key, "queue") || text_equal_c(m->key, "lane"))
    return take_text(r, m, &s->lane_id);
  if (text_equal_c(m->key, "policy")) return take_text(r, m, &s->policy);
  if (text_equal_c(m->key, "tags")) return take_tags(r, m, &s->tags);
  if (text_equal_c(m->key, "jitter")) return take_jitter(r, m, &s->jitter_ms);
  if (text_equal_c(m->key, "start_at")) return take_time(r, m, &s->start_at);
  if (text_equal_c(m->key, "end_at")) return take_time(r, m, &s->end_at);
  if (text_equal_c(m->key, "priority")) return run_take_integer(r, m, 9000, &s->priority);
  if (text_equal_c(m->key, "missed"))
    return take_word(r, m, FF_WORD_schedule_missed, "latest, all or none", &s->missed);
  if (text_equal_c(m->key, "overlap"))
    return take_word(r, m, FF_WORD_schedule_overlap, "skip, queue, allow or cancel", &s->overlap);
  if (text_equal_c(m->key, "payload")) {
    if (!take_text(r, m, &payload)) return false;
    s->input_payload = (struct ff_bytes){payload.ptr, payload.len};
    return true;
  }
  return run_wrong(
      r, m->key_offset,
      "unknown field \"%.*s\"; expected times, task, zone, queue, payload, missed, overlap, "
      "jitter, start_at, end_at, priority, tags or policy",
      (int)m->key.len, m->key.ptr);
}

static void take_schedule(struct run_reader *r, struct ff_put_schedule_args *s,
                          const struct json *v) {
  struct ff_calendar_time next;
  struct ff_error error = {0};
  size_t errors = r->errors;
  s->name = v->key;
  if (v->type != JSON_OBJECT) {
    run_wrong_type(r, v, "a mapping with times and task");
    return;
  }
  for (const struct json *m = v->first; m; m = m->next) take_member(r, s, m);
  if (r->errors != errors) return;
  if (!s->expression.len || !s->execution_kind.len)
    run_wrong(r, v->offset, "schedule \"%.*s\" must have \"times\" and \"task\"", (int)v->key.len,
              v->key.ptr);
  else if (ff_calendar_next(s->expression, s->zone, cli_now_ms(), &next, &error) != FF_OK)
    run_wrong(r, v->offset, "%s", error.detail);
}

static void read_plan(struct run_reader *r, const struct cli *cli, bool json, struct plan *plan) {
  struct json_error error = {0};
  const struct json *schedules = NULL;
  const struct json *root = json ? cli_json_parse(&r->file->arena, r->text, r->len, &error)
                                 : cli_yaml_parse(&r->file->arena, r->text, r->len, &error);
  if (!root) {
    run_wrong(r, error.offset, "%s", error.message);
    return;
  }
  for (const struct json *m = root->type == JSON_OBJECT ? root->first : NULL; m; m = m->next) {
    if (text_equal_c(m->key, "schedules")) schedules = m;
    else if (text_equal_c(m->key, "name")) take_text(r, m, &plan->source);
    else
      run_wrong(r, m->key_offset, "unknown field \"%.*s\"; expected name or schedules",
                (int)m->key.len, m->key.ptr);
  }
  bool none = schedules && schedules->type == JSON_NULL;
  if (!schedules || (!none && schedules->type != JSON_OBJECT)) {
    run_wrong(r, root->offset,
              "expected a \"schedules\" field with a mapping of NAME: {times: …, task: …}");
    return;
  }
  plan->items = arena_zalloc(&r->file->arena, (schedules->count + 1) * sizeof(*plan->items));
  for (const struct json *m = schedules->first; m; m = m->next) {
    struct ff_put_schedule_args *s = &plan->items[plan->count++];
    *s = (struct ff_put_schedule_args)FF_ARGS(put_schedule);
    s->namespace_ = ff_text(cli->namespace_);
    take_schedule(r, s, m);
  }
}

/* ---- deleting schedules that were removed from the file ---- */

static bool plan_has(const struct plan *plan, struct ff_str name) {
  for (size_t i = 0; i < plan->count; i++)
    if (text_equal(plan->items[i].name, name)) return true;
  return false;
}

struct names {
  char **items;
  size_t count;
};

/* Searches only the current namespace, even if that is the empty one. */
static int find_gone(struct cli *cli, const struct plan *plan, struct names *gone) {
  struct ff_list_schedules_args call = FF_ARGS(list_schedules);
  struct cli_pager pager = {cli, "list_schedules", "schedules", &call};
  call.omit = ff_text("dynamic");
  call.namespace_ = cli->namespace_ ? ff_text(cli->namespace_) : (struct ff_str){"", 0};
  call.limit = 1000;
  for (const struct ff_schedule *s; (s = cli_pager_next(&pager));) {
    if (!text_equal(s->source, plan->source) || plan_has(plan, s->name)) continue;
    gone->items = cli_grow(gone->items, (gone->count + 1) * sizeof(*gone->items));
    gone->items[gone->count++] = cli_copy(s->name.ptr, s->name.len);
  }
  return cli_pager_end(&pager);
}

/* Validates the schedules in an in-memory store, so that an invalid file is not partly applied. */
static int validate_plan(struct cli *cli, const struct plan *plan) {
  struct ff_error error = {0};
  struct ff_engine *trial;
  char name[300];
  int code = CLI_OK;
  if (ff_open("memory:", NULL, &trial, &error) != FF_OK) return cli_fail(cli, &error);
  for (size_t i = 0; i < plan->count && code == CLI_OK; i++) {
    const struct ff_put_schedule_args *s = &plan->items[i];
    if (s->policy.len) code = cli_check_policy(cli, s->policy);
    if (code == CLI_OK && ff_put_schedule(trial, s, NULL, &error) != FF_OK)
      code = cli_fail_about(cli, cli_line(s->name, name, sizeof(name)), &error);
  }
  ff_close(trial);
  return code;
}

static int bring_in_line(struct cli *cli, const struct plan *plan) {
  struct names gone = {0};
  for (size_t i = 0; i < plan->count; i++) plan->items[i].source = plan->source;
  int code = validate_plan(cli, plan);
  for (size_t i = 0; i < plan->count && code == CLI_OK; i++)
    code = cli_schedule_put(cli, &plan->items[i]);
  if (code == CLI_OK) code = find_gone(cli, plan, &gone);
  for (size_t i = 0; i < gone.count; i++) {
    if (code == CLI_OK) code = cli_schedule_delete(cli, ff_text(cli->namespace_), gone.items[i]);
    free(gone.items[i]);
  }
  free(gone.items);
  return code;
}

static int read_file(const struct cli *cli, struct run_file *file,
                     const struct ff_put_schedule_args *options, struct plan *plan) {
  struct interpreter shell = {.path = INTERPRETER_DEFAULT, .remedy = "set SHELL=/bin/bash"};
  struct run_reader reader = {.file = file, .text = file->data, .len = file->size, .shell = &shell};
  size_t len = strlen(file->name);
  plan->source = options->source.len ? options->source : ff_text(file->path);
  if (options->execution_kind.len) plan->items = crontab_read(&reader, options, &plan->count);
  else if (crontab_recognize((struct ff_str){file->data, file->size}))
    run_wrong(&reader, 0,
              "this file is a crontab, and a schedule needs a task to run its commands; add "
              "--task cron, and start a worker with `ff work cron -- sh`");
  else read_plan(&reader, cli, len > 5 && strcmp(file->name + len - 5, ".json") == 0, plan);
  return run_reader_end(&reader);
}

int cli_schedule_apply(struct cli *cli, const char *name,
                       const struct ff_put_schedule_args *options) {
  struct run_file file = {.name = name};
  struct plan plan = {{0}};
  int code = run_file_resolve(cli, name, &file.path);
  if (code != CLI_OK) return code;
  if (!cli_read_file(file.path, FLOW_FILE_MAX, &file.data, &file.size))
    code = cli_error(CLI_USAGE, "config: cannot read %s: %s", name,
                     errno == EFBIG ? "the file is larger than 1 MiB" : strerror(errno));
  const char *problem = code == CLI_OK ? text_file_decode(&file.data, &file.size) : NULL;
  if (problem) code = cli_error(CLI_USAGE, "config: cannot read %s: %s", name, problem);
  if (code == CLI_OK) code = read_file(cli, &file, options, &plan);
  if (code == CLI_OK && options->execution_kind.len)
    code = crontab_match_stored(cli, &file.arena, plan.source, plan.items, plan.count);
  if (code == CLI_OK) code = bring_in_line(cli, &plan);
  run_file_fini(&file);
  return code;
}
